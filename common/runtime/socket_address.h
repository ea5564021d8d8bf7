// Socket addresses for the kernel, and name lookups. Internal to common/runtime.
#pragma once

#include <memory>
#include <string>
#include <sys/socket.h>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/dialer.h"
#include "common/runtime/executor.h"
#include "common/runtime/transport.h"

namespace cairn {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = 0;

  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  int family() const { return storage.ss_family; }
};

// The address of a Unix path or a numeric host, which needs no lookup. Empty for a name. kInvalid if the path is too
// long.
Result<std::vector<SocketAddress>> numeric_address(const Address& address);
// Blocks in getaddrinfo(3). Try the addresses in the returned order.
Result<std::vector<SocketAddress>> look_up_blocking(const Address& address);
// The reverse conversion, for logs and Listener::address().
Address from_socket_address(const SocketAddress& address);

// Looks up names on its own threads. getaddrinfo(3) may hang for long, so the destructor does not join these threads.
// They use only `shared_`.
class Resolver {
 public:
  explicit Resolver(Executor& executor);
  ~Resolver();
  // See Dialer::Network.
  void look_up(const std::string& name, Dialer::Answer answer);

 private:
  struct Shared;
  std::shared_ptr<Shared> shared_;
};

}  // namespace cairn
