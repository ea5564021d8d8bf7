cairn_test(mount_process_test
  SOURCES
    cache_folder_test.cc
    gate/durable_wait_test.cc
    gate/gate_parts_test.cc
    hang_watch_test.cc
    mount_registry_test.cc
    process_id_test.cc
    replay/replayer_test.cc
    restart/succession_test.cc
    user_mount_test.cc
  DEPS cairn::mount)
