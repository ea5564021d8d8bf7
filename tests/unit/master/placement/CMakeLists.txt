cairn_test(master_placement_test
  SOURCES
    balance_plan_test.cc
    can_write_test.cc
    choose_test.cc
    domain_test.cc
    fallen_together_test.cc
    levelled_test.cc
    parts_plan_test.cc
    random_layouts_test.cc
    repair_plan_test.cc
    repair_queue_test.cc
    server_lottery_test.cc
    storable_test.cc
    target_watch_test.cc
  DEPS cairn::master_placement)
