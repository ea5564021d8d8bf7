cairn_instrument(ON)  # much of the tested code is in headers

cairn_test(runtime_test
  SOURCES
    address_test.cc
    backoff_test.cc
    causes_test.cc
    data_place_test.cc
    dialer_test.cc
    disk_test.cc
    folder_owner_test.cc
    ../sim/memory_disk_test.cc
    poll_governor_test.cc
    read_predictor_test.cc
    real_loop_test.cc
    real_transport_test.cc
    resource_limits_test.cc
    ../sim/sim_network_test.cc
    ../sim/sim_world_test.cc
    sync_test.cc
    task_group_test.cc
    task_test.cc
    test_worlds.cc
    timer_queue_test.cc
    transport_test.cc
  DEPS cairn::tls cairn::runtime)
