cairn_test(http_test
  SOURCES
    http_request_test.cc
    http_server_test.cc
    slow_peers_test.cc
  DEPS cairn::http cairn::sim_world)
