#include "common/runtime/socket_address.h"

#include <arpa/inet.h>
#include <cstring>
#include <deque>
#include <map>
#include <mutex>
#include <netdb.h>
#include <netinet/in.h>
#include <string>
#include <sys/un.h>
#include <thread>
#include <utility>

#include "common/runtime/start_thread.h"

namespace cairn {

namespace {

using Addresses = std::vector<SocketAddress>;

Result<Addresses> ask(const Address& address, int flags) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* list = nullptr;
  int failed = ::getaddrinfo(address.host_or_path.c_str(), std::to_string(address.port).c_str(), &hints, &list);
  if (failed != 0) {
    if (failed == EAI_NONAME && (flags & AI_NUMERICHOST)) return Addresses{};
    return Error(ErrorCode::kUnavailable, ::gai_strerror(failed));
  }
  Addresses found;
  for (addrinfo* entry = list; entry; entry = entry->ai_next) {
    SocketAddress one;
    std::memcpy(&one.storage, entry->ai_addr, entry->ai_addrlen);
    one.size = entry->ai_addrlen;
    found.push_back(one);
  }
  ::freeaddrinfo(list);
  return found;
}

Result<Dialer::Hosts> hosts_of(const std::string& name) {
  Result<Addresses> found = ask({.host_or_path = name}, 0);
  if (!found) return found.error();
  Dialer::Hosts hosts;
  for (const SocketAddress& one : *found) {
    char text[NI_MAXHOST];  // with the scope of an IPv6 address
    if (::getnameinfo(one.get(), one.size, text, sizeof text, nullptr, 0, NI_NUMERICHOST) == 0)
      hosts.emplace_back(text);
  }
  return hosts;
}

}  // namespace

Result<Addresses> numeric_address(const Address& address) {
  if (address.kind == Address::Kind::kTcp) return ask(address, AI_NUMERICHOST);
  SocketAddress one;
  auto* path = reinterpret_cast<sockaddr_un*>(&one.storage);
  if (address.host_or_path.size() >= sizeof(path->sun_path)) {
    return Error(ErrorCode::kInvalid, to_string(address) + ": the path of a Unix socket has at most " +
                                          std::to_string(sizeof(path->sun_path) - 1) + " bytes");
  }
  path->sun_family = AF_UNIX;
  std::memcpy(path->sun_path, address.host_or_path.c_str(), address.host_or_path.size() + 1);
  one.size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address.host_or_path.size() + 1);
  return Addresses{one};
}

Result<Addresses> look_up_blocking(const Address& address) {
  Result<Addresses> found = ask(address, 0);
  if (!found) return found.error().in(to_string(address));
  return found;
}

Address from_socket_address(const SocketAddress& address) {
  char text[INET6_ADDRSTRLEN] = "";
  switch (address.family()) {
    case AF_INET: {
      auto* in = reinterpret_cast<const sockaddr_in*>(&address.storage);
      ::inet_ntop(AF_INET, &in->sin_addr, text, sizeof(text));
      return Address{Address::Kind::kTcp, text, ntohs(in->sin_port)};
    }
    case AF_INET6: {
      auto* in = reinterpret_cast<const sockaddr_in6*>(&address.storage);
      ::inet_ntop(AF_INET6, &in->sin6_addr, text, sizeof(text));
      return Address{Address::Kind::kTcp, text, ntohs(in->sin6_port)};
    }
    default: {
      auto* un = reinterpret_cast<const sockaddr_un*>(&address.storage);
      bool named = address.size > offsetof(sockaddr_un, sun_path);
      return Address{Address::Kind::kUnix, named ? un->sun_path : "", 0};
    }
  }
}

struct Resolver::Shared {
  // A lookup takes 5 s for each name server that is down, and a mount may need the names of all chunkservers at once.
  static constexpr size_t kThreadsMax = 256;

  std::mutex mutex;
  size_t threads = 0;                                  // guarded by mutex
  std::deque<std::string> queue;                       // guarded by mutex
  Executor* executor = nullptr;                        // guarded by mutex; null after the Resolver is destroyed
  std::multimap<std::string, Dialer::Answer> waiting;  // loop thread only

  void answer(const std::string& name, Result<Dialer::Hosts> found) {
    auto done = waiting.extract(name);
    if (done) done.mapped()(std::move(found));
  }

  static void work(const std::shared_ptr<Shared>& shared) {
    std::unique_lock lock(shared->mutex);
    while (shared->executor && !shared->queue.empty()) {
      const std::string name = std::move(shared->queue.front());
      shared->queue.pop_front();
      lock.unlock();
      Result<Dialer::Hosts> found = hosts_of(name);
      lock.lock();
      if (!shared->executor) break;
      shared->executor->post([shared, name, found = std::move(found)] { shared->answer(name, found); });
    }
    --shared->threads;
  }
};

Resolver::Resolver(Executor& executor) : shared_(std::make_shared<Shared>()) {
  shared_->executor = &executor;
}

Resolver::~Resolver() {
  {
    std::lock_guard lock(shared_->mutex);
    shared_->executor = nullptr;
  }
  shared_->waiting.clear();
}

void Resolver::look_up(const std::string& name, Dialer::Answer answer) {
  shared_->waiting.emplace(name, std::move(answer));
  std::unique_lock lock(shared_->mutex);
  shared_->queue.push_back(name);
  if (shared_->threads == Shared::kThreadsMax) return;
  std::optional<std::thread> thread =
      start_thread("lookup", shared_->threads, [shared = shared_] { Shared::work(shared); });
  if (thread) {
    ++shared_->threads;
    thread->detach();
  } else if (shared_->threads == 0) {
    shared_->queue.clear();
    lock.unlock();
    shared_->answer(name, Error(ErrorCode::kUnavailable, "the system permits no thread for the lookup"));
  }
}

}  // namespace cairn
