#include "common/runtime/tcp_transport.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/runtime/dialer.h"
#include "common/runtime/fd_wait.h"
#include "common/runtime/gather_cursor.h"
#include "common/runtime/scoped_timer.h"
#include "common/runtime/socket_address.h"

namespace cairn {

namespace {

using For = WaitableFd::For;
using Pieces = std::span<const std::span<const std::byte>>;

// A peer that acknowledges nothing for this long has failed. Requests have their own, shorter deadlines.
constexpr int kUserTimeoutMs = 15'000;
constexpr int kKeepaliveIdleSeconds = 10;
constexpr int kKeepaliveIntervalSeconds = 3;
constexpr int kKeepaliveProbes = 3;
// When the process has no descriptors left, accept() waits this long for some to be closed.
constexpr Duration kAcceptPause = 100ms;

// All errors of a connection mean the same to its user: the peer does not answer.
Error broken(std::string_view what, int error_number) {
  return Error(ErrorCode::kUnavailable, std::string(what) + ": " + std::strerror(error_number));
}

void set_option(int fd, int level, int option, int value) {
  ::setsockopt(fd, level, option, &value, sizeof(value));
}

void tune(int fd, int family) {
  if (family == AF_UNIX) return;
  set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, kKeepaliveIdleSeconds);
  set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, kKeepaliveIntervalSeconds);
  set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, kKeepaliveProbes);
  set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, kUserTimeoutMs);
}

// ---- Stream
// The coroutines hold the descriptor, not the stream, because the stream may be destroyed while they wait.

Task<Result<size_t>> receive(std::shared_ptr<WaitableFd> socket, std::span<std::byte> out) {
  CHECK(!out.empty());
  bool told = false;  // the reactor has reported data
  while (true) {
    if (socket->closed()) co_return socket->reason();
    if (!told && !socket->reads.worth_trying()) {
      co_await socket->ready(For::kRead);
      told = true;
      continue;
    }
    ssize_t n = ::recv(socket->fd(), out.data(), out.size(), MSG_DONTWAIT);
    if (n < 0 && errno == EINTR) continue;
    bool empty = n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK);
    if (!told) socket->reads.found(!empty);
    if (n > 0) co_return static_cast<size_t>(n);
    if (n == 0) co_return Error(ErrorCode::kUnavailable, "the other side closed the connection");
    if (!empty) co_return broken("receiving", errno);
    co_await socket->ready(For::kRead);
    told = true;
  }
}

ssize_t send_once(int fd, const GatherCursor& rest) {
  std::array<iovec, 64> vectors;  // far below IOV_MAX; the next call sends the rest
  msghdr message{};
  message.msg_iov = vectors.data();
  message.msg_iovlen = rest.fill(vectors);
  return ::sendmsg(fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

Task<Result<void>> send_all(std::shared_ptr<WaitableFd> socket, Pieces pieces) {
  for (GatherCursor rest(pieces); !rest.done();) {
    if (socket->closed()) co_return socket->reason();
    ssize_t n = send_once(socket->fd(), rest);
    if (n >= 0) {
      rest.advance(static_cast<size_t>(n));
    } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
      co_await socket->ready(For::kWrite);
    } else if (errno != EINTR) {
      co_return broken("sending", errno);
    }
  }
  co_return Result<void>();
}

class SocketStream final : public Stream {
 public:
  // `threads`: null if the stream cannot be moved.
  SocketStream(std::shared_ptr<WaitableFd> socket, std::string peer, IoThreads* threads)
      : socket_(std::move(socket)), peer_(std::move(peer)), threads_(threads) {}
  ~SocketStream() override { close(); }

  Task<Result<size_t>> read_some(std::span<std::byte> out) override { return receive(socket_, out); }
  Task<Result<void>> write(Pieces pieces) override { return send_all(socket_, pieces); }
  void close() override {
    auto close_socket = [](WaitableFd& socket) {
      socket.close(Error(ErrorCode::kCancelled, "the connection was closed on this side"));
    };
    close_socket(*socket_);
    if (!thread_) return;
    std::exchange(thread_, nullptr)->post([close_socket, moved = std::move(moved_)] { close_socket(*moved); });
  }
  std::string peer() const override { return peer_; }
  uint64_t retransmissions() const override {
    tcp_info info{};
    socklen_t size = sizeof(info);
    if (socket_->closed() || ::getsockopt(socket_->fd(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return 0;
    return info.tcpi_total_retrans;
  }
  MovedStream move_to_thread() override {
    std::shared_ptr<AsioLoop> thread = threads_ && !socket_->closed() ? threads_->take() : nullptr;
    if (!thread) return {};
    Result<std::shared_ptr<WaitableFd>> moved = socket_->move_to(thread->io());
    if (!moved) return {};  // the connection is closed
    thread_ = std::move(thread);
    moved_ = std::move(*moved);
    return {std::make_unique<SocketStream>(moved_, peer_, nullptr), thread_.get(), thread_.get()};
  }

 private:
  std::shared_ptr<WaitableFd> socket_;
  std::string peer_;
  IoThreads* threads_;
  std::shared_ptr<AsioLoop> thread_;   // that the connection was moved to
  std::shared_ptr<WaitableFd> moved_;  // only for that thread
};

// ---- Listener

std::string peer_name(const SocketAddress& from, const Address& listening) {
  Address peer = from_socket_address(from);
  // The client's end of a Unix socket has no name, so use the listener's address.
  return to_string(peer.kind == Address::Kind::kUnix ? listening : peer);
}

// Whether the user at the other end of a Unix socket may connect.
bool may_come_in(int fd, const UnixUsers& users, const Address& listening) {
  ucred who{};
  socklen_t size = sizeof(who);
  if (::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &size) != 0) return false;
  if (who.uid == 0 || who.uid == ::geteuid() || std::ranges::find(users.allowed, who.uid) != users.allowed.end())
    return true;
  log_warning("transport.user_refused", "address={} user={} process={}", to_string(listening), who.uid, who.pid);
  return false;
}

Task<Result<std::unique_ptr<Stream>>> accept_one(AsioLoop* loop, IoThreads* threads, std::shared_ptr<WaitableFd> socket,
                                                 Address listening, std::shared_ptr<const UnixUsers> unix_users) {
  while (true) {
    if (socket->closed()) co_return socket->reason();
    SocketAddress from;
    from.size = sizeof(from.storage);
    int fd =
        ::accept4(socket->fd(), reinterpret_cast<sockaddr*>(&from.storage), &from.size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
      if (listening.kind == Address::Kind::kUnix && !may_come_in(fd, *unix_users, listening)) {
        ::close(fd);
        continue;
      }
      tune(fd, from.family());
      Result<std::shared_ptr<WaitableFd>> accepted = WaitableFd::make(loop->io(), fd);
      if (!accepted) continue;
      co_return std::make_unique<SocketStream>(std::move(*accepted), peer_name(from, listening), threads);
    }
    if (errno == EAGAIN || errno == EWOULDBLOCK) {
      co_await socket->ready(For::kRead);
    } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
      log_warning("transport.accept_failed", "address={} error={}", to_string(listening), quoted(std::strerror(errno)));
      Promise<void> pause(*loop);
      ScopedTimer timer(*loop, loop->now() + kAcceptPause, [&pause] { pause.set({}); });
      Result<void> paused = co_await pause.future();
      (void)paused;
    } else if (errno == EBADF || errno == EINVAL || errno == ENOTSOCK) {
      co_return broken("accepting on " + to_string(listening), errno);
    }
    // Any other error concerns only the connection that failed: accept the next one.
  }
}

class SocketListener final : public Listener {
 public:
  SocketListener(AsioLoop& loop, IoThreads& threads, std::shared_ptr<WaitableFd> socket, Address address,
                 std::shared_ptr<const UnixUsers> unix_users)
      : loop_(loop),
        threads_(threads),
        socket_(std::move(socket)),
        address_(std::move(address)),
        unix_users_(std::move(unix_users)) {}
  ~SocketListener() override { close(); }

  Task<Result<std::unique_ptr<Stream>>> accept() override {
    return accept_one(&loop_, &threads_, socket_, address_, unix_users_);
  }
  void close() override {
    if (socket_->closed()) return;
    if (address_.kind == Address::Kind::kUnix) ::unlink(address_.host_or_path.c_str());
    socket_->close(Error(ErrorCode::kCancelled, "no longer listening on " + to_string(address_)));
  }
  Address address() const override { return address_; }

 private:
  AsioLoop& loop_;
  IoThreads& threads_;
  std::shared_ptr<WaitableFd> socket_;
  Address address_;
  std::shared_ptr<const UnixUsers> unix_users_;  // shared, because it may be set after listeners exist
};

// True if a process accepts connections at the Unix path, or may do so (its queue is full).
bool answers(const SocketAddress& address) {
  int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return true;
  bool refused = ::connect(fd, address.get(), address.size) != 0 && errno == ECONNREFUSED;
  ::close(fd);
  return !refused;
}

// Removes a socket that a dead process has left at this path.
void remove_stale_socket(const Address& address, const SocketAddress& where) {
  struct stat status{};
  const char* path = address.host_or_path.c_str();
  if (::lstat(path, &status) != 0 || !S_ISSOCK(status.st_mode)) return;
  if (!answers(where)) ::unlink(path);
}

Error listen_error(const Address& address, int error_number) {
  if (error_number == EADDRINUSE) return Error(ErrorCode::kBusy, to_string(address) + " is in use");
  return Error(from_errno(error_number), "listening on " + to_string(address) + ": " + std::strerror(error_number));
}

// ---- Transport

class TcpTransport final : public Transport {
 public:
  TcpTransport(AsioLoop& loop, IoThreads& threads, std::shared_ptr<const UnixUsers> unix_users)
      : loop_(loop),
        threads_(threads),
        dialer_(loop, loop,
                {.look_up = [this](const std::string& name,
                                   Dialer::Answer answer) { resolver_.look_up(name, std::move(answer)); },
                 .dial = [this](Address named, std::string host,
                                TimePoint deadline) { return dial(std::move(named), std::move(host), deadline); }}),
        resolver_(loop),
        unix_users_(std::move(unix_users)) {}

  Task<Result<void>> look_up(Address address, TimePoint deadline) override;
  Task<Result<std::unique_ptr<Stream>>> connect(Address address, TimePoint deadline) override;
  Result<std::unique_ptr<Listener>> listen(const Address& address) override;

 private:
  Task<Result<std::unique_ptr<Stream>>> dial(Address named, std::string host, TimePoint deadline);
  Task<Result<std::shared_ptr<WaitableFd>>> connect_socket(SocketAddress to, std::string name, TimePoint deadline);
  Result<std::unique_ptr<Listener>> listen_at(const Address& address, const SocketAddress& where);

  AsioLoop& loop_;
  IoThreads& threads_;
  Dialer dialer_;
  Resolver resolver_;  // destroyed first, so that no answer reaches the dialer afterwards
  std::shared_ptr<const UnixUsers> unix_users_;
};

// If the coroutine is destroyed while it connects, this ends the attempt. Otherwise the reactor would keep it alive.
struct Dialling {
  std::shared_ptr<WaitableFd> socket;
  ~Dialling() {
    if (socket) socket->close(Error(ErrorCode::kCancelled));
  }
};

Task<Result<std::shared_ptr<WaitableFd>>> TcpTransport::connect_socket(SocketAddress to, std::string name,
                                                                       TimePoint deadline) {
  int fd = ::socket(to.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) co_return errno_error("a socket for " + name);
  tune(fd, to.family());
  Result<std::shared_ptr<WaitableFd>> made = WaitableFd::make(loop_.io(), fd);
  if (!made) co_return made.error();
  Dialling dialling{*made};
  const std::shared_ptr<WaitableFd>& socket = dialling.socket;
  if (::connect(fd, to.get(), to.size) == 0) co_return std::exchange(dialling.socket, nullptr);
  if (errno == EACCES && to.family() == AF_UNIX) {
    co_return Error(ErrorCode::kUnauthorized,
                    "connecting to " + name + ": this user may not use the socket: act as its owner, or as root");
  }
  // EAGAIN: the queue of a Unix socket is full. No event reports when it has space again, so treat it as unavailable.
  if (errno != EINPROGRESS) co_return broken("connecting to " + name, errno);
  ScopedTimer timer(loop_, deadline,
                    [&socket, &name] { socket->close(Error(ErrorCode::kTimeout, "connecting to " + name)); });
  co_await socket->ready(For::kWrite);
  if (socket->closed()) co_return socket->reason();
  int error_number = 0;
  socklen_t size = sizeof(error_number);
  ::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error_number, &size);
  if (error_number != 0) co_return broken("connecting to " + name, error_number);
  co_return std::exchange(dialling.socket, nullptr);
}

// `host`: a numeric address, or the path of a Unix socket.
Task<Result<std::unique_ptr<Stream>>> TcpTransport::dial(Address named, std::string host, TimePoint deadline) {
  const std::string name = to_string(named);
  Result<std::vector<SocketAddress>> found = numeric_address({named.kind, std::move(host), named.port});
  if (!found) co_return found.error();
  if (found->empty()) co_return Error(ErrorCode::kUnavailable, name + ": no address");
  if (loop_.now() >= deadline) co_return Error(ErrorCode::kTimeout, "connecting to " + name);
  Result<std::shared_ptr<WaitableFd>> socket = co_await connect_socket(found->front(), name, deadline);
  if (!socket) co_return socket.error();
  co_return std::make_unique<SocketStream>(std::move(*socket), name, &threads_);
}

bool has_host_name(const Address& address) {
  const Result<std::vector<SocketAddress>> numeric = numeric_address(address);
  return numeric && numeric->empty();
}

Task<Result<void>> TcpTransport::look_up(Address address, TimePoint deadline) {
  if (has_host_name(address)) return dialer_.look_up(std::move(address), deadline);
  return Transport::look_up(std::move(address), deadline);
}

Task<Result<std::unique_ptr<Stream>>> TcpTransport::connect(Address address, TimePoint deadline) {
  if (has_host_name(address)) return dialer_.connect(std::move(address), deadline);
  return dial(address, address.host_or_path, deadline);
}

// Uses the first address of a name that this machine has.
Result<std::unique_ptr<Listener>> TcpTransport::listen(const Address& address) {
  Result<std::vector<SocketAddress>> found = numeric_address(address);
  // Looking up a name may block here: it is this machine's own name, and the program is only starting.
  if (found && found->empty()) found = look_up_blocking(address);
  if (!found) return found.error();
  Result<std::unique_ptr<Listener>> listener = Error(ErrorCode::kUnavailable, to_string(address) + ": no address");
  for (const SocketAddress& where : *found) {
    listener = listen_at(address, where);
    if (listener || listener.failed_with(ErrorCode::kBusy)) break;
  }
  return listener;
}

Result<std::unique_ptr<Listener>> TcpTransport::listen_at(const Address& address, const SocketAddress& where) {
  int fd = ::socket(where.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return errno_error("a socket for " + to_string(address));
  Result<std::shared_ptr<WaitableFd>> socket = WaitableFd::make(loop_.io(), fd);
  if (!socket) return socket.error();
  if (address.kind == Address::Kind::kTcp) {
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (where.family() == AF_INET6) set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  } else {
    remove_stale_socket(address, where);
  }
  if (::bind(fd, where.get(), where.size) != 0) return listen_error(address, errno);
  Address bound = address;
  if (address.kind == Address::Kind::kTcp) {
    SocketAddress chosen;
    chosen.size = sizeof(chosen.storage);
    if (::getsockname(fd, reinterpret_cast<sockaddr*>(&chosen.storage), &chosen.size) == 0) {
      bound.port = from_socket_address(chosen).port;
    }
  }
  if (::listen(fd, SOMAXCONN) != 0) return listen_error(address, errno);
  return std::make_unique<SocketListener>(loop_, threads_, std::move(*socket), std::move(bound), unix_users_);
}

}  // namespace

std::unique_ptr<Transport> make_tcp_transport(AsioLoop& loop, IoThreads& threads,
                                              std::shared_ptr<const UnixUsers> unix_users) {
  return std::make_unique<TcpTransport>(loop, threads, std::move(unix_users));
}

}  // namespace cairn
