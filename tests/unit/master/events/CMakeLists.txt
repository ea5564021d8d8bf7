cairn_test(master_events_test
  SOURCES
    ../../common/runtime/test_worlds.cc
    events_test.cc
    server_watch_test.cc
  DEPS cairn::master_service)
