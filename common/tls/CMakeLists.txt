# The certificates of a cluster, and TLS over any transport.
cairn_library(tls
  SOURCES
    certificate.cc
    credentials.cc
    open_peers.cc
    peer_check.cc
    secure_stream.cc
    tls_session.cc
    tls_settings.cc
    tls_transport.cc
    web_transport.cc
  DEPS cairn::base cairn::runtime
  PRIVATE_DEPS OpenSSL::SSL OpenSSL::Crypto)
