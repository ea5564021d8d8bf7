// TlsTransport: the network transport of all Cairn programs. TCP connections use TLS 1.3 with certificates on both
// sides. A program without a certificate may use unencrypted TCP, but only within its own machine unless the
// configuration permits more. Unix sockets are not encrypted; the kernel identifies the user at the other end
// (common/runtime/tcp_transport).
//
// The transport also reloads the credentials when their files change, and ends connections whose authorization has
// ended.
//
// A listener paces its handshakes, and drops connections that it cannot serve in time. So connect() returns kOverload
// if the other side has accepted the connection, but closes it or lets the deadline pass during the handshake.
//
// Loop thread only. The world and the plain transport must outlive it and all its streams and listeners.
#pragma once

#include <memory>

#include "common/runtime/world.h"
#include "common/tls/credentials.h"

namespace cairn {

struct TlsOptions {
  // For programs without a certificate: permit unencrypted connections to other machines (tls.mode = "off").
  bool clear_anywhere = false;
  // Time limit for the handshake of an accepted connection.
  Duration handshake_time = std::chrono::seconds(5);
  // Maximum number of concurrent handshakes per listener. Beyond it, one that has taken a second is aborted.
  size_t handshakes_max = 256;
};

// `credentials`: null if this program has no certificate.
std::unique_ptr<Transport> make_tls_transport(World& world, Transport& plain, std::shared_ptr<Credentials> credentials,
                                              TlsOptions options);

// True for "localhost", 127.0.0.0/8, ::1 and Unix sockets, which other machines cannot intercept.
bool stays_on_this_machine(const Address& address);

}  // namespace cairn
