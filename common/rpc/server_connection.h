// ServerConnection: one connection of an RpcServer. Its requests run as tasks of the server and share ownership of it.
// When the connection breaks, they run to their end, and their answers are dropped.
//
// Loop thread only. Handlers may keep it (as RpcConnection) longer than the server exists.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/rpc/frame_reader.h"
#include "common/rpc/frame_thread.h"
#include "common/rpc/frame_writer.h"
#include "common/rpc/rpc.h"
#include "common/runtime/scoped_timer.h"
#include "common/runtime/sync.h"

namespace cairn {

class ServerConnection final : public RpcConnection {
 public:
  ServerConnection(World& world, uint64_t id, std::unique_ptr<Stream> stream);

  uint64_t id() const override { return id_; }
  std::string peer() const override { return peer_; }
  const Hello& hello() const override { return hello_; }
  bool open() const override { return open_; }
  // From the other side's certificate; none without TLS.
  const std::optional<PeerIdentity>& identity() const { return identity_; }
  std::string certificate_name() const override { return identity_ ? identity_->name : std::string(); }
  PeerRole role() const override { return identity_ ? identity_->role : PeerRole::kClient; }
  std::optional<CertificateTerm> certificate() const override {
    return stream_ ? stream_->certificate() : std::nullopt;
  }
  bool was_refused() const { return role_refused_; }
  // True on the first call: only the first request that the client's role does not permit is logged.
  bool first_refusal() { return !std::exchange(role_refused_, true); }

  // Reads the other side's hello. kTimeout if it does not arrive before `deadline`.
  Task<Result<Hello>> receive_hello(TimePoint deadline);
  Task<Result<Frame>> receive() { return thread_ ? thread_->receive_frame() : in_.receive_frame(); }

  // The memory that a request counts for, until its handler has finished. One more may wait for room.
  static uint64_t charge_of(const FrameHeader& header);
  bool has_room_for(uint64_t charge, const RpcServerOptions& options) const;
  // Waits until memory is released, for at most kSignOfLife.
  Task<void> wait_for_room();
  void charge(uint64_t bytes);
  void release(uint64_t bytes);

  void push(FrameHeader header, std::string message, Payload payload = {});
  // The task that writes. It closes the stream when it ends.
  Task<void> write();

  void greeted(Hello hello);
  // The connection's authorization has ended (Stream::on_revoked).
  void revoked(const Error& why);
  // Sends what is queued and a goodbye with the reason, then closes the connection. Takes at most kLinger.
  void close_gently(const Error& why);
  // Closes the connection immediately, and drops queued frames.
  void close();
  bool closing() const { return closing_; }
  // Waits until write() has ended, then destroys the stream.
  Task<void> wait_for_writer();
  // Call after the server's tasks have been destroyed.
  void drop_stream();

 private:
  static constexpr Duration kLinger = std::chrono::milliseconds(100);
  static constexpr Duration kSignOfLife =
      std::chrono::milliseconds(100);  // far less than a client's keep_alive timeout

  void show_life();
  void note_received();

  World& world_;
  uint64_t id_;
  std::string peer_;
  std::optional<PeerIdentity> identity_;  // a copy, because handlers may outlive the stream
  bool role_refused_ = false;
  std::unique_ptr<Stream> stream_;
  FrameReader in_;
  FrameWriter out_;
  std::unique_ptr<FrameThread> thread_;  // if not null, it replaces in_
  Condition room_;
  Condition writer_ended_;
  Hello hello_;
  bool open_ = false;
  bool closing_ = false;
  bool writing_ = true;
  std::optional<ScopedTimer> linger_timer_;
  uint64_t charged_bytes_ = 0;
  uint32_t requests_ = 0;
  // The first read from the stream since the last frame was sent.
  struct Silence {
    TimePoint since;
    uint64_t received_bytes;
  };
  std::optional<Silence> silence_;
};

}  // namespace cairn
