cairn_test(master_leases_test
  SOURCES
    directory_offers_test.cc
    directory_turns_test.cc
    footprint_test.cc
    lease_table_random_test.cc
    lease_table_test.cc
    open_files_test.cc
    released_chunks_test.cc
  DEPS cairn::master_leases)
