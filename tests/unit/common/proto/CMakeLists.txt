cairn_test(codec_test
  SOURCES
    codec_bad_input_test.cc
    codec_test.cc
  DEPS cairn::proto cairn::base)
