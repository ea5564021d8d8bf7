cairn_test(coding_test
  SOURCES
    compute_part_test.cc
    part_layout_test.cc
  DEPS cairn::coding)
