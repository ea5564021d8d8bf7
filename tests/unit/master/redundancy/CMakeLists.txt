cairn_test(master_redundancy_test
  SOURCES redundancy_test.cc spread_test.cc
  DEPS cairn::master_redundancy)
