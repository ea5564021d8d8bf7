cairn_test(master_restore_test
  SOURCES
    import_test.cc
    old_dump_test.cc
    replay_test.cc
    surviving_master_test.cc
  DEPS cairn::master_check cairn::master_restore cairn::master_service)
