cairn_test(master_nearness_test
  SOURCES
    nearness_test.cc
  DEPS cairn::master_nearness)
