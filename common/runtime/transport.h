// Transport: the interface to the network, with byte streams between two ends. It is implemented by TCP and Unix
// sockets, TLS on top of them (common/tls), and a simulated network. Loop thread only.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "common/runtime/executor.h"
#include "common/runtime/peer_identity.h"
#include "common/runtime/task.h"

namespace cairn {

// "HOST:PORT" or "tcp:HOST:PORT", where HOST is a name, an IPv4 address or an IPv6 address in brackets; or
// "unix:/PATH". To listen on any free port, use port 0.
struct Address {
  enum class Kind { kTcp, kUnix };
  Kind kind = Kind::kTcp;
  std::string host_or_path;
  uint16_t port = 0;

  auto operator<=>(const Address&) const = default;
};
Result<Address> parse_address(std::string_view text);
std::string to_string(const Address& address);
// The text of an address as people write it: without "tcp:".
inline std::string short_address(const std::string& text) {
  return text.starts_with("tcp:") ? text.substr(4) : text;
}

class Stream;

// A connection that only an I/O thread may use and destroy from now on.
struct MovedStream {
  std::unique_ptr<Stream> stream;  // null: it was not moved
  Executor* executor = nullptr;    // of that thread
  Clock* clock = nullptr;
};

// One connection. It allows one read and one write at a time. close() ends both immediately, with kCancelled or
// kUnavailable. The destructor closes the connection.
class Stream {
 public:
  virtual ~Stream() = default;
  // Reads at least one byte, and at most out.size(). kUnavailable at the end of the stream, or if the connection broke.
  // `out` must stay valid until the task ends.
  virtual Task<Result<size_t>> read_some(std::span<std::byte> out) = 0;
  // Reads until `out` is full.
  Task<Result<void>> read_exact(std::span<std::byte> out) {
    while (!out.empty()) {
      Result<size_t> count = co_await read_some(out);
      if (!count) co_return count.error();
      out = out.subspan(*count);
    }
    co_return Result<void>();
  }
  // Writes all pieces, which must stay valid until the task ends.
  virtual Task<Result<void>> write(std::span<const std::span<const std::byte>> pieces) = 0;
  virtual void close() = 0;
  virtual std::string peer() const = 0;  // for logs
  // The identity that the other side has proved; null without TLS.
  virtual const PeerIdentity* identity() const { return nullptr; }
  // Of the other side; none without TLS.
  virtual std::optional<CertificateTerm> certificate() const { return std::nullopt; }
  // The number of packets that this side has sent again. 0 if unknown, as after move_to_thread().
  virtual uint64_t retransmissions() const { return 0; }
  // With TLS, the connection's authorization can end: common/tls checks the certificates again when the credentials
  // change or one expires. `callback` then gets the reason, at most once, and ends the connection as its protocol
  // requires. kUnauthorized: the other side would be refused now. kAgain: this side has a new certificate, so a new
  // connection should replace this one. Without a callback, the stream is closed.
  virtual void on_revoked(std::function<void(const Error&)> /*callback*/) {}
  // Moves the connection to an I/O thread, if the program has any. No read or write may be under way. Afterwards this
  // object can do everything except read and write.
  virtual MovedStream move_to_thread() { return {}; }
};

class Listener {
 public:
  virtual ~Listener() = default;  // closes; removes the path of a Unix socket
  virtual Task<Result<std::unique_ptr<Stream>>> accept() = 0;
  virtual void close() = 0;
  virtual Address address() const = 0;  // with the port that was chosen
};

class Transport {
 public:
  virtual ~Transport() = default;
  // Looks up the host's name unless its addresses are known. That may take many seconds, but later lookups do not delay
  // connect() (dialer.h). kTimeout at the deadline: the lookup continues. kUnavailable: it has failed.
  virtual Task<Result<void>> look_up(Address /*address*/, TimePoint /*deadline*/) { co_return Result<void>(); }
  // kTimeout at the deadline, kUnavailable if there is no answer.
  virtual Task<Result<std::unique_ptr<Stream>>> connect(Address address, TimePoint deadline) = 0;
  // kBusy if the address is in use. Replaces a Unix socket if no process accepts connections there.
  virtual Result<std::unique_ptr<Listener>> listen(const Address& address) = 0;
  // Of this side; none without TLS.
  virtual std::optional<CertificateTerm> certificate() const { return std::nullopt; }
};

}  // namespace cairn
