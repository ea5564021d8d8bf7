// TcpTransport: the real network, with TCP (no delay, keepalive, a time limit for acknowledgements) and Unix sockets.
// Internal to common/runtime; other code uses World::transport(). Loop thread only.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "common/runtime/asio_loop.h"
#include "common/runtime/io_threads.h"
#include "common/runtime/transport.h"

namespace cairn {

// Users that may connect to Unix sockets, besides root and this process's own user. The kernel reports who connects.
struct UnixUsers {
  std::vector<uint32_t> allowed;
};

// The loop and the threads must outlive the transport, its streams and its listeners.
std::unique_ptr<Transport> make_tcp_transport(AsioLoop& loop, IoThreads& threads,
                                              std::shared_ptr<const UnixUsers> unix_users);

}  // namespace cairn
