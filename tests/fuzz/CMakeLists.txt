# One cairn_fuzzer() per decoder, with its corpus in corpus/.
cairn_instrument(ON)

add_library(cairn_replay_main STATIC replay_main.cc)
target_link_libraries(cairn_replay_main PRIVATE cairn_warnings)

cairn_fuzzer(codec_fuzz SOURCES codec_fuzz.cc CORPUS corpus/codec DEPS cairn::proto)
cairn_fuzzer(frame_fuzz SOURCES frame_fuzz.cc CORPUS corpus/frame DEPS cairn::rpc)
cairn_fuzzer(master_disk_fuzz SOURCES master_disk_fuzz.cc CORPUS corpus/master_disk
  DEPS cairn::master_core cairn::master_events cairn::master_consensus cairn::master_namespace)
cairn_fuzzer(chunk_disk_fuzz SOURCES chunk_disk_fuzz.cc CORPUS corpus/chunk_disk DEPS cairn::chunk_agent cairn::chunk_store)
cairn_fuzzer(compressed_segment_fuzz SOURCES compressed_segment_fuzz.cc CORPUS corpus/compressed_segment
  DEPS cairn::chunk_store cairn::sim_world)
cairn_fuzzer(cache_disk_fuzz SOURCES cache_disk_fuzz.cc CORPUS corpus/cache_disk DEPS cairn::client cairn::sim_world)
cairn_fuzzer(user_input_fuzz
  SOURCES user_input_fuzz.cc ${PROJECT_SOURCE_DIR}/fs/admin/setup/join_token.cc ${PROJECT_SOURCE_DIR}/fs/cli/mount_words.cc
    ${PROJECT_SOURCE_DIR}/fs/admin/doctor/secrets.cc ${PROJECT_SOURCE_DIR}/fs/admin/files/goal_text.cc
    ${PROJECT_SOURCE_DIR}/fs/admin/mirror/unit_options.cc ${PROJECT_SOURCE_DIR}/fs/admin/changes/position_file.cc
  CORPUS corpus/user_input
  DEPS cairn::history cairn::mount cairn::master_access cairn::dump cairn::http cairn::tls cairn::typed_values)
cairn_fuzzer(stream_fuzz SOURCES stream_fuzz.cc CORPUS corpus/stream DEPS cairn::mirror_stream cairn::sim_world)
