#include "common/tls/secure_stream.h"

#include <array>
#include <utility>

#include "common/runtime/scoped_timer.h"

namespace cairn {

namespace {

using Pieces = std::span<const std::span<const std::byte>>;

// The accepting side sends this byte when it has accepted the other certificate. In TLS 1.3, the handshake of the
// dialing side ends before that is known.
constexpr std::byte kAccepted{1};
// This much data is encrypted before it is sent: enough for few system calls, and little enough to stay in the
// processor's cache until the kernel copies it.
constexpr size_t kSendBytes = 256 * 1024;

// Shared by the stream and its coroutines, because the stream may be destroyed while they wait.
struct Secured {
  Secured(std::shared_ptr<Stream> plain_in, std::shared_ptr<const TlsContext> context, TlsSession::Side side,
          WallTime now)
      : plain(std::move(plain_in)), session(std::move(context), side, now, plain->peer()) {}
  std::shared_ptr<Stream> plain;
  TlsSession session;
  std::vector<std::byte> sending;  // the session's output that is being sent
  std::vector<std::byte> record;   // small pieces that are collected for one record
  bool closed = false;
};
using SecuredPtr = std::shared_ptr<Secured>;

Error closed_here() {
  return Error(ErrorCode::kCancelled, "the connection was closed on this side");
}

Task<Result<void>> send_output(SecuredPtr secured) {
  std::vector<std::byte>& output = secured->session.output();
  if (output.empty()) co_return Result<void>();
  secured->sending.clear();
  std::swap(secured->sending, output);
  std::span<const std::byte> piece = secured->sending;
  Result<void> sent = co_await secured->plain->write(std::span(&piece, 1));
  // Use the same memory again, because it is in the processor's cache. Only a read can have added output meanwhile.
  secured->sending.clear();
  if (output.empty()) std::swap(secured->sending, output);
  co_return sent;
}

Task<Result<void>> receive_input(SecuredPtr secured) {
  Result<size_t> got = co_await secured->plain->read_some(secured->session.input_space());
  if (!got) co_return got.error();
  secured->session.received(*got);
  co_return Result<void>();
}

Task<Result<size_t>> read_decrypted(SecuredPtr secured, std::span<std::byte> out) {
  for (;;) {
    if (secured->closed) co_return closed_here();
    Result<size_t> got = secured->session.read(out);
    if (!got || *got != 0) co_return got;
    Result<void> more = co_await receive_input(secured);
    if (!more) co_return more.error();
  }
}

// Writes full records. Large pieces are encrypted in place, and small ones are first copied together.
Task<Result<void>> write_all(SecuredPtr secured, Pieces pieces) {
  TlsSession& session = secured->session;
  std::vector<std::byte>& record = secured->record;
  record.clear();
  for (size_t i = 0; i < pieces.size(); ++i) {
    std::span<const std::byte> rest = pieces[i];
    while (!rest.empty()) {
      if (secured->closed) co_return closed_here();
      std::span<const std::byte> part;
      if (record.empty() && rest.size() >= TlsSession::kRecordBytes) {
        part = rest.first(std::min(rest.size() / TlsSession::kRecordBytes * TlsSession::kRecordBytes, kSendBytes));
        rest = rest.subspan(part.size());
      } else {
        size_t count = std::min(rest.size(), TlsSession::kRecordBytes - record.size());
        record.insert(record.end(), rest.begin(), rest.begin() + static_cast<ptrdiff_t>(count));
        rest = rest.subspan(count);
        if (record.size() < TlsSession::kRecordBytes) continue;
        part = record;
      }
      Result<void> encrypted = session.write(part);
      if (!encrypted) co_return encrypted;
      if (part.data() == record.data()) record.clear();
      if (session.output().size() < kSendBytes) continue;
      Result<void> sent = co_await send_output(secured);
      if (!sent) co_return sent;
    }
  }
  Result<void> encrypted = session.write(record);
  if (!encrypted) co_return encrypted;
  Result<void> sent = co_await send_output(secured);
  co_return sent;
}

class SecureStream final : public Stream {
 public:
  explicit SecureStream(SecuredPtr secured)
      : secured_(std::move(secured)), plain_(secured_->plain), identity_(secured_->session.identity()) {}
  ~SecureStream() override { close(); }

  Task<Result<size_t>> read_some(std::span<std::byte> out) override { return read_decrypted(secured_, out); }
  Task<Result<void>> write(Pieces pieces) override { return write_all(secured_, pieces); }
  void close() override {
    if (secured_) secured_->closed = true;
    plain_->close();
  }
  std::string peer() const override { return plain_->peer(); }
  const PeerIdentity* identity() const override { return &identity_; }
  uint64_t retransmissions() const override { return plain_->retransmissions(); }
  MovedStream move_to_thread() override {
    MovedStream moved = plain_->move_to_thread();
    if (!moved.stream) return moved;
    secured_->plain = std::move(moved.stream);
    moved.stream = std::make_unique<SecureStream>(std::move(secured_));
    return moved;
  }

 private:
  SecuredPtr secured_;  // null after move_to_thread()
  std::shared_ptr<Stream> plain_;
  PeerIdentity identity_;
};

Task<Result<void>> shake_hands(SecuredPtr secured) {
  for (;;) {
    Result<bool> finished = secured->session.handshake();
    // Send this also after a failure: it may be an alert with the reason.
    Result<void> sent = co_await send_output(secured);
    if (!finished) co_return finished.error();
    if (!sent) co_return sent;
    if (*finished) co_return Result<void>();
    Result<void> more = co_await receive_input(secured);
    if (!more) co_return more;
  }
}

Task<Result<void>> agree(SecuredPtr secured, TlsSession::Side side) {
  Result<void> shaken = co_await shake_hands(secured);
  if (!shaken) co_return shaken;
  if (side == TlsSession::Side::kAccept) {
    Result<void> said = secured->session.write(std::span(&kAccepted, 1));
    if (!said) co_return said;
    said = co_await send_output(secured);
    co_return said;
  }
  std::array<std::byte, 1> answer{};
  Result<size_t> heard = co_await read_decrypted(secured, answer);
  if (!heard) co_return heard.error();
  if (answer[0] != kAccepted) co_return Error(ErrorCode::kProtocol, "unexpected reply after the TLS handshake");
  co_return Result<void>();
}

}  // namespace

Task<Result<SecuredStream>> secure(Clock* clock, std::shared_ptr<Stream> plain,
                                   std::shared_ptr<const TlsContext> context, TlsSession::Side side,
                                   TimePoint deadline) {
  bool late = false;
  ScopedTimer timer(*clock, deadline, [&late, &plain] {
    late = true;
    plain->close();
  });
  auto secured = std::make_shared<Secured>(plain, std::move(context), side, clock->wall());
  Result<void> agreed = co_await agree(secured, side);
  if (late) co_return Error(ErrorCode::kTimeout, plain->peer() + ": the TLS handshake timed out");
  if (agreed.failed_with(ErrorCode::kUnavailable))
    co_return Error(ErrorCode::kUnavailable, plain->peer() + " ended the TLS handshake: " + agreed.error().context);
  if (!agreed) co_return agreed.error();
  secured->session.established();
  CertificatePtr certificate = secured->session.peer_certificate();
  co_return SecuredStream{.stream = std::make_unique<SecureStream>(std::move(secured)),
                          .certificate = std::move(certificate)};
}

}  // namespace cairn
