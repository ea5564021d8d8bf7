cairn_test(tls_test
  SOURCES
    certificate_test.cc
    tls_transport_test.cc
  DEPS cairn::tls)
