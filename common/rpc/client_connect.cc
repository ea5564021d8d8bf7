// ClientCore: connecting, the exchange of hellos, and receiving.
#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "common/base/error_detail.h"
#include "common/base/log.h"
#include "common/rpc/client_core.h"
#include "common/runtime/scoped_timer.h"

namespace cairn {

namespace {
// How long calls may continue over a connection that has been replaced. Most end within milliseconds, and clients
// repeat those that wait for news from a master.
constexpr Duration kRetiredFor = std::chrono::seconds(10);

// Larger than any packet, including jumbo frames (9,216 bytes), and small enough to be sent immediately.
constexpr size_t kFullPacketBytes = 10 * 1024;
constexpr Duration kLaneIdleTime = std::chrono::minutes(1);
constexpr Duration kRefusedLanePause = std::chrono::seconds(30);
constexpr Duration kFullPacketsEvery = std::chrono::seconds(30);
// The system's resolver waits 5 s for each name server that is down, and may do so for several search domains.
constexpr Duration kNameWaitMax = std::chrono::seconds(30);
constexpr Duration kNameWaitStep = std::chrono::milliseconds(100);  // delays stop()

Task<void> begin_lookup(World* world, Address address) {
  (void)co_await world->transport().look_up(std::move(address), world->clock().now());
}

RpcMessage full_packet_ping() {
  RpcMessage ping;
  ping.payload.push_back(Buffer::zeros(kFullPacketBytes));
  return ping;
}
}  // namespace

void ClientCore::look_up_early() {
  tasks_->spawn(begin_lookup(&world_, address_));
}

void ClientCore::dial() {
  dialing_ = true;
  tasks_->spawn(run_connection());
}

void ClientCore::dial_failed(Error error, bool overloaded) {
  dialing_ = false;
  connection_.reset();
  metrics_.failed_connects.add();
  // A server that is down loses nothing by frequent attempts, but an overloaded one does.
  const Duration pause_max = std::max(options_.reconnect_pause_max, overloaded ? options_.connect_timeout : Duration());
  pause_ = std::clamp(2 * pause_, options_.reconnect_pause_min, pause_max);
  if (options_.hello.bulk && error.code == ErrorCode::kOverload) pause_ = kRefusedLanePause;
  // Up to a quarter more at random, so that clients that lost their server together do not return together.
  uint64_t jitter = static_cast<uint64_t>(pause_.count()) / 4;
  no_dial_before_ = world_.clock().now() + pause_ + Duration(jitter == 0 ? 0 : random_->below(jitter));
  last_dial_error_ = std::move(error);
  posts_.clear();
  if (!stopping_) fail_waiting(*last_dial_error_);
}

Task<Result<void>> ClientCore::wait_for_name() {
  Clock& clock = world_.clock();
  const TimePoint began = clock.now();
  Result<void> known = co_await world_.transport().look_up(address_, began);
  if (!known.failed_with(ErrorCode::kTimeout)) co_return known;
  looked_up_at_ = kNever;
  while (known.failed_with(ErrorCode::kTimeout) && !stopping_ && clock.now() < began + kNameWaitMax)
    known = co_await world_.transport().look_up(address_, clock.now() + kNameWaitStep);
  looked_up_at_ = clock.now();
  for (PendingCall* call : waiting_) {
    if (call->options.deadline != kNever) call->options.deadline += looked_up_at_ - call->started;
    watch_deadline(*call);
  }
  co_return stopping_ ? Result<void>(ErrorCode::kCancelled) : known;
}

Task<void> ClientCore::run_connection() {
  Result<void> known;
  if (!std::exchange(has_dialed_, true)) known = co_await wait_for_name();
  TimePoint deadline = world_.clock().now() + options_.connect_timeout;
  Result<std::unique_ptr<Stream>> stream = known ? Error(ErrorCode::kUnavailable) : known.error();
  if (known) stream = co_await world_.transport().connect(address_, deadline);
  if (!stream || stopping_) {
    Error error = stream ? Error(ErrorCode::kCancelled) : stream.error();
    // Callers need not distinguish between no answer and a refused connection.
    const bool overloaded = error.code == ErrorCode::kOverload;
    if (error.code == ErrorCode::kTimeout || overloaded) error.code = ErrorCode::kUnavailable;
    std::string doing = "connecting to " + to_string(address_);
    dial_failed(error.context.starts_with(doing) ? error : error.in(doing), overloaded);
    co_return;
  }
  auto connection = std::make_shared<Connection>(world_, std::move(*stream));
  connection->out.on_written([this, raw = connection.get()] {
    if (!raw->unwritten.empty()) release_written(*raw);
  });
  connection_ = connection;
  tasks_->spawn(write(connection));
  Result<void> greeted = co_await greet(connection, deadline);
  if (greeted && !stopping_) {
    dialing_ = false;
    ready_ = true;
    pause_ = Duration::zero();
    metrics_.connections.add(1);
    log_debug("rpc.connected", "address={} program={}", to_string(address_), quoted(server_hello_->program));
    if (options_.hello.bulk) {
      connection->thread =
          FrameThread::take_over(world_.executor(), *connection->stream, connection->in, connection->out);
    }
    connection->stream->on_revoked([this, raw = connection.get()](const Error& why) { retire(*raw, why); });
    if (options_.keep_alive > Duration::zero()) tasks_->spawn(keep_alive(connection));
    pump();
    Error end = co_await receive(connection);
    if (end.code == ErrorCode::kBadMessage)
      log_warning("rpc.bad_frame", "address={} error={}", to_string(address_), quoted(end.context));
    if (end.code == ErrorCode::kUnauthorized)
      log_warning("rpc.shut_out", "address={} reason={}", to_string(address_), quoted(end.context));
    lose(*connection, end);
  } else {
    connection->lost = true;
    connection->stream->close();
    connection->out.close();
    Error error = greeted ? Error(ErrorCode::kCancelled) : greeted.error();
    dial_failed(error.in("connecting to " + to_string(address_)));
  }
  while (connection->writing)
    co_await connection->writer_ended.wait();
}

Task<void> ClientCore::keep_alive(ConnectionPtr connection) {
  TimePoint next_full{};
  uint64_t heard_at_full = 0;
  for (;;) {
    Result<void> slept = co_await tasks_->sleep_for(options_.keep_alive);
    if (!slept || connection->lost || connection_ != connection) co_return;
    TimePoint now = world_.clock().now();
    uint64_t heard = connection->received_bytes();
    bool full = now >= next_full && heard != heard_at_full;  // skipped while the connection is idle
    bool somebody_waits = slots_.size() > free_slots_.size();
    if (options_.hello.bulk && !somebody_waits && now >= used_at_ + kLaneIdleTime) {
      retire(*connection, Error(ErrorCode::kAgain, "the lane is not used"));
      co_return;
    }
    const bool pings = std::ranges::any_of(slots_, [](const PendingCall* call) { return call && call->options.pings; });
    if (!pings && !full) continue;
    PendingCall ping(shared_from_this(), kPingMethod, full ? full_packet_ping() : RpcMessage(),
                     RpcClient::CallOptions{.deadline = now + 2 * options_.keep_alive});
    submit(ping);
    co_await ping;
    if (connection->lost || connection_ != connection) co_return;
    if (full) {
      next_full = now + kFullPacketsEvery;
      heard_at_full = connection->received_bytes();
    }
    if (!ping.result->failed_with(ErrorCode::kTimeout) || connection->received_bytes() != heard) continue;
    doubted_ = true;
    lose(*connection, Error(ErrorCode::kUnavailable, to_string(address_) + " no longer responds"));
    co_return;
  }
}

Task<Result<void>> ClientCore::greet(ConnectionPtr connection, TimePoint deadline) {
  const Hello ours = options_.hello;
  const TimePoint sent = world_.clock().now();
  connection->out.push(FrameHeader{.kind = FrameKind::kHello}, encode_hello(ours));
  bool late = false;
  ScopedTimer timer(world_.clock(), deadline, [&late, raw = connection.get()] {
    late = true;
    raw->stream->close();
  });
  Result<Hello> theirs = co_await receive_hello(connection);
  if (late) co_return Error(ErrorCode::kUnavailable, "no hello came in time");
  if (!theirs) {
    if (theirs.failed_with(ErrorCode::kCancelled)) co_return Error(ErrorCode::kUnavailable, "closed before its hello");
    co_return theirs.error();
  }
  // The server must have checked this, too. Do not rely on it.
  Result<uint16_t> version = agree(ours, *theirs);
  if (!version) co_return version.error();
  // Such a server keeps no room for the main connections of other clients.
  if (ours.bulk && !theirs->bulk) co_return Error(ErrorCode::kOverload, "the server has no lanes");
  round_trip_ = std::min(round_trip_, world_.clock().now() - sent);
  server_hello_ = std::move(*theirs);
  name_server(server_hello_->program);
  if (!doubted_) co_return Result<void>();
  Result<void> passed = co_await pass_full_packets(connection);
  if (!passed && !late) co_return passed;
  doubted_ = late;
  if (!late && loses_full_packets_) log_info("rpc.full_packets_arrive", "address={}", to_string(address_));
  if (late && !loses_full_packets_) {
    log_warning("rpc.full_packets_vanish", "address={} do=\"check the MTU of each link to this address\"",
                to_string(address_));
  }
  loses_full_packets_ = late;
  if (!late) co_return Result<void>();
  co_return Error(ErrorCode::kUnavailable,
                  "small packets arrive, but full-size packets are lost: the MTU of a link on the way is probably "
                  "smaller than that of the two machines");
}

Task<Result<void>> ClientCore::pass_full_packets(ConnectionPtr connection) {
  RpcMessage ping = full_packet_ping();
  connection->out.push(FrameHeader{.kind = FrameKind::kRequest, .method = kPingMethod, .deadline_ms = kNoDeadlineMs},
                       std::string(), std::move(ping.payload));
  Result<Frame> answer = co_await connection->in.receive_frame();
  if (!answer) co_return answer.error();
  if (answer->header.kind == FrameKind::kGoodbye) co_return decode_error(answer->message);
  co_return Result<void>();
}

Task<Result<Hello>> ClientCore::receive_hello(ConnectionPtr connection) {
  Result<FrameHeader> header = co_await connection->in.receive_header();
  if (!header) co_return header.error();
  Result<std::string> message = co_await connection->in.receive_message(*header);
  if (!message) co_return message.error();
  if (header->kind == FrameKind::kError || header->kind == FrameKind::kGoodbye) co_return decode_error(*message);
  if (header->kind != FrameKind::kHello) co_return Error(ErrorCode::kBadMessage, "the first frame is not a hello");
  co_return decode_hello(*message);
}

Task<void> ClientCore::write(ConnectionPtr connection) {
  // stop() limits the time that this takes.
  Result<void> written = co_await connection->out.run();
  connection->stream->close();
  lose(*connection, written ? Error(ErrorCode::kCancelled) : written.error());
  connection->writing = false;
  connection->writer_ended.notify_all();
}

void ClientCore::lose(Connection& connection, const Error& why) {
  bool current = connection_.get() == &connection && ready_;
  if (connection.lost || (!current && !connection.retired)) {
    connection.stream->close();
    return;
  }
  ConnectionPtr keep;
  if (current) {
    keep = std::exchange(connection_, nullptr);
    ready_ = false;
  } else {
    auto place = std::ranges::find(retired_, &connection, &ConnectionPtr::get);
    keep = std::move(*place);
    retired_.erase(place);
  }
  connection.lost = true;
  connection.stream->close();
  connection.out.close();
  metrics_.connections.add(-1);
  Error error(ErrorCode::kUnavailable,
              fmt::format("lost the connection to {}: {}", to_string(address_),
                          why.context.empty() ? std::string(to_string(why.code)) : why.context));
  if (!stopping_) log_debug("rpc.lost", "address={} reason={}", to_string(address_), quoted(why.message()));
  for (PendingCall* call : slots_) {
    if (call && call->connection == &connection) finish(*call, error);
  }
  release_written(connection);
  if (!stopping_ && !waiting_.empty() && !connection_ && !dialing_) dial();
  if (!current) return;
  world_.executor().post([weak = weak_from_this()] {
    std::shared_ptr<ClientCore> self = weak.lock();
    if (self && self->disconnected_) self->disconnected_();
  });
}

void ClientCore::retire(Connection& connection, const Error& why) {
  if (connection_.get() != &connection || !ready_ || stopping_) return;
  if (why.code == ErrorCode::kUnauthorized)
    log_warning("rpc.no_longer_trusted", "address={} reason={}", to_string(address_), quoted(why.context));
  connection.retired = true;
  retired_.push_back(std::exchange(connection_, nullptr));
  ready_ = false;
  if (connection.calls == 0) {
    end_gently(connection, why);
  } else {
    tasks_->spawn(end_retired(retired_.back(), why));
  }
  if (!waiting_.empty()) dial();
}

Task<void> ClientCore::end_retired(ConnectionPtr connection, Error why) {
  Result<void> slept = co_await tasks_->sleep_for(kRetiredFor);
  if (slept) lose(*connection, why);
}

void ClientCore::end_gently(Connection& connection, const Error& why) {
  connection.out.push(FrameHeader{.kind = FrameKind::kGoodbye}, encode_error(why));
  connection.out.finish();
}

// ---- receiving

Task<Error> ClientCore::receive(ConnectionPtr connection) {
  for (;;) {
    Result<Frame> frame = co_await connection->receive();
    if (!frame) co_return frame.error();
    const FrameHeader& header = frame->header;
    metrics_.received_bytes.add(static_cast<double>(header.frame_bytes()));
    if (header.kind == FrameKind::kGoodbye) co_return decode_error(frame->message);
    if (header.kind != FrameKind::kAnswer && header.kind != FrameKind::kError) {
      co_return Error(ErrorCode::kBadMessage,
                      fmt::format("a frame of kind {} from a server", static_cast<int>(header.kind)));
    }
    PendingCall* call = find(header.request_id);
    if (!call) {
      note_late_answer(*frame);
      continue;
    }
    call->server_waits = take_waits(*frame);
    if (header.kind == FrameKind::kError) {
      finish(*call, named(decode_error(frame->message)));
      continue;
    }
    RpcMessage answer{.message = std::move(frame->message), .payload = {}, .checksums = std::move(frame->checksums)};
    if (!frame->payload.empty()) answer.payload.push_back(std::move(frame->payload));
    finish(*call, std::move(answer));
  }
}

Error ClientCore::named(Error error) const {
  if (!detail_of<UnknownMethod>(error) || !server_hello_) return error;
  // The server's text has only the number of the method, which means nothing to users. The detail is dropped: if this
  // program passes the error on to its own client, it must not seem to be the server that lacks the method.
  return {error.code, fmt::format("{} at {} does not know this request: it is another kind of server, or too old",
                                  server_hello_->program, to_string(address_))};
}

}  // namespace cairn
