cairn_test(codec_test
  SOURCES
    codec_bad_input_test.cc
    codec_test.cc
    goal_test.cc
  DEPS cairn::proto cairn::base)
cairn_long_test(codec_bad_input_long_test PROGRAM codec_test SOURCE codec_bad_input_test.cc)
