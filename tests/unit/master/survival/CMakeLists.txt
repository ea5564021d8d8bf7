cairn_test(master_survival_test
  SOURCES survival_test.cc
  DEPS cairn::master_survival)
