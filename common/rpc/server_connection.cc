#include "common/rpc/server_connection.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"

namespace cairn {

namespace {
// Memory of a request in addition to its bytes: coroutine frames and its entry in the task group.
constexpr uint64_t kRequestOverheadBytes = 1024;
// Less data delays no ping noticeably.
constexpr uint64_t kSilentBytesMax = 16 * 1024;

std::optional<PeerIdentity> identity_of(const Stream& stream) {
  if (stream.identity() == nullptr) return std::nullopt;
  return *stream.identity();
}
}  // namespace

ServerConnection::ServerConnection(World& world, uint64_t id, std::unique_ptr<Stream> stream)
    : world_(world),
      id_(id),
      peer_(stream->peer()),
      identity_(identity_of(*stream)),
      stream_(std::move(stream)),
      in_(world, *stream_),
      out_(world.executor(), *stream_),
      room_(world.executor()),
      writer_ended_(world.executor()) {
  out_.on_written([this] { room_.notify_all(); });
  in_.on_received([this] { note_received(); });
  stream_->on_revoked([this](const Error& why) { revoked(why); });
}

Task<Result<Hello>> ServerConnection::receive_hello(TimePoint deadline) {
  bool late = false;
  ScopedTimer timer(world_.clock(), deadline, [this, &late] {
    late = true;
    close();
  });
  Result<FrameHeader> header = co_await in_.receive_header();
  if (late) co_return Error(ErrorCode::kTimeout, "no hello came");
  if (!header) co_return header.error();
  if (header->kind != FrameKind::kHello) co_return Error(ErrorCode::kBadMessage, "the first frame is not a hello");
  Result<std::string> message = co_await in_.receive_message(*header);
  if (late) co_return Error(ErrorCode::kTimeout, "no hello came");
  if (!message) co_return message.error();
  co_return decode_hello(*message);
}

uint64_t ServerConnection::charge_of(const FrameHeader& header) {
  return kRequestOverheadBytes + header.message_bytes + header.payload_bytes + header.answer_bytes;
}

bool ServerConnection::has_room_for(uint64_t charge, const RpcServerOptions& options) const {
  // Queued answers count, too: if a client does not read its answers, the server reads no more of its requests.
  uint64_t used = charged_bytes_ + out_.queued_bytes();
  if (requests_ >= options.requests_per_connection_max) return false;
  return used == 0 || used + charge <= options.memory_per_connection_bytes;
}

Task<void> ServerConnection::wait_for_room() {
  TimePoint soon = world_.clock().now() + kSignOfLife;
  Result<void> changed = co_await room_.wait_until(world_.clock(), soon);
  if (!changed) show_life();  // the server reads no pings in the meantime
}

// An answer with request id 0 shows the client that the server is alive. A client that does not read gets only one.
void ServerConnection::show_life() {
  if (open_ && out_.queued_bytes() == 0) push(FrameHeader{.kind = FrameKind::kAnswer}, std::string());
}

// On a slow link, the client's pings wait behind its large requests.
void ServerConnection::note_received() {
  const TimePoint now = world_.clock().now();
  const uint64_t received = thread_ ? thread_->received_bytes() : in_.received_bytes();
  if (!silence_) silence_ = Silence{.since = now, .received_bytes = received};
  const bool much = received > silence_->received_bytes + kSilentBytesMax;
  if (much && now >= silence_->since + kSignOfLife) show_life();
}

void ServerConnection::charge(uint64_t bytes) {
  charged_bytes_ += bytes;
  ++requests_;
}

void ServerConnection::release(uint64_t bytes) {
  CHECK(requests_ > 0 && charged_bytes_ >= bytes);
  charged_bytes_ -= bytes;
  --requests_;
  room_.notify_all();
}

void ServerConnection::push(FrameHeader header, std::string message, Payload payload) {
  silence_.reset();
  out_.push(header, std::move(message), std::move(payload));
}

Task<void> ServerConnection::write() {
  (void)co_await out_.run();  // the reading task gets the same error
  close();
  linger_timer_.reset();
  writing_ = false;
  writer_ended_.notify_all();
}

void ServerConnection::greeted(Hello hello) {
  hello_ = std::move(hello);
  open_ = true;
  if (hello_.bulk) thread_ = FrameThread::take_over(world_.executor(), *stream_, in_, out_);
  if (thread_) thread_->on_received([this] { note_received(); });
}

void ServerConnection::revoked(const Error& why) {
  if (closing_) return;
  log_warning("rpc.revoked", "peer={} program={} reason={}", peer_, quoted(hello_.program), quoted(why.context));
  close_gently(why);
}

void ServerConnection::close_gently(const Error& why) {
  if (closing_) return;
  closing_ = true;
  open_ = false;
  out_.push(FrameHeader{.kind = FrameKind::kGoodbye}, encode_error(why));
  out_.finish();
  if (writing_) linger_timer_.emplace(world_.clock(), world_.clock().now() + kLinger, [this] { close(); });
  room_.notify_all();
}

void ServerConnection::close() {
  closing_ = true;
  open_ = false;
  out_.close();
  if (stream_) stream_->close();
  room_.notify_all();
}

Task<void> ServerConnection::wait_for_writer() {
  while (writing_)
    co_await writer_ended_.wait();
  stream_.reset();
  thread_.reset();
}

void ServerConnection::drop_stream() {
  linger_timer_.reset();
  open_ = false;
  stream_.reset();
  thread_.reset();
}

}  // namespace cairn
