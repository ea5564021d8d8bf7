cairn_test(base_test
  SOURCES
    buffer_test.cc
    bytes_test.cc
    capability_test.cc
    config_test.cc
    crc32c_test.cc
    error_from_text_test.cc
    error_test.cc
    ids_test.cc
    log_test.cc
    metrics_test.cc
    printable_test.cc
    shell_word_test.cc
    quantity_test.cc
    random_test.cc
  DEPS cairn::base Threads::Threads)
