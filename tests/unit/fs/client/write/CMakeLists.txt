cairn_test(chunk_writer_test SOURCES chunk_writer_test.cc DEPS cairn::client)
# The parts of a FileWriter: one program, because they share a header that compiles slowly.
cairn_test(file_writer_test
  SOURCES chunk_opener_test.cc committer_test.cc exclusive_lease_test.cc file_writer_test.cc outside_changes_test.cc
          recall_test.cc sender_test.cc
  DEPS cairn::client)
cairn_test(known_holes_test SOURCES known_holes_test.cc DEPS cairn::client)
cairn_test(outcome_test SOURCES outcome_test.cc DEPS cairn::client)
cairn_test(pending_attributes_test SOURCES pending_attributes_test.cc DEPS cairn::client)
cairn_test(recent_writes_test SOURCES recent_writes_test.cc DEPS cairn::client)
cairn_test(retained_writes_test SOURCES retained_writes_test.cc DEPS cairn::client)
cairn_test(unsent_writes_test SOURCES unsent_writes_test.cc DEPS cairn::client)
cairn_test(write_back_test SOURCES write_back_test.cc DEPS cairn::client)
cairn_test(written_chunks_test SOURCES written_chunks_test.cc DEPS cairn::client)
