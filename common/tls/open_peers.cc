#include "common/tls/open_peers.h"

#include <utility>

#include "common/tls/peer_check.h"

namespace cairn {

namespace {
constexpr size_t kChecksPerPass = 16;
constexpr Duration kPassPause = std::chrono::milliseconds(1);
}  // namespace

class OpenPeers::Peer final : public Stream {
 public:
  Peer(std::shared_ptr<OpenPeers> all, uint64_t number, SecuredStream secured, TlsSession::Side side,
       std::shared_ptr<const TlsContext> context)
      : all_(std::move(all)),
        number_(number),
        stream_(std::move(secured.stream)),
        certificate_(std::move(secured.certificate)),
        side_(side),
        context_(std::move(context)) {
    read_term();
  }
  ~Peer() override { all_->peers_.erase(number_); }

  Task<Result<size_t>> read_some(std::span<std::byte> out) override { return stream_->read_some(out); }
  Task<Result<void>> write(std::span<const std::span<const std::byte>> pieces) override {
    return stream_->write(pieces);
  }
  void close() override { stream_->close(); }
  std::string peer() const override { return stream_->peer(); }
  const PeerIdentity* identity() const override { return stream_->identity(); }
  std::optional<CertificateTerm> certificate() const override { return term_; }
  uint64_t retransmissions() const override { return stream_->retransmissions(); }
  MovedStream move_to_thread() override { return stream_->move_to_thread(); }
  void on_revoked(std::function<void(const Error&)> callback) override { revoked_ = std::move(callback); }

  // Returns whether the certificate was verified, which takes time.
  bool judge(const std::shared_ptr<const TlsContext>& context, WallTime now) {
    if (gone_ || (context == context_ && now <= term_.expires)) return false;
    Result<void> accepted = check_again(*context, certificate_.get(), side_ == TlsSession::Side::kDial, now);
    if (!accepted) {
      revoke(accepted.error());
    } else if (side_ == TlsSession::Side::kDial && !same_certificate(*context, *context_)) {
      revoke(Error(ErrorCode::kAgain, "this side has a new certificate"));
    }
    context_ = context;
    read_term();
    return true;
  }

 private:
  // The end of the CA can change with the context.
  void read_term() { term_ = term_of(certificate_.get(), *context_->authorities).value_or(CertificateTerm()); }
  static bool same_certificate(const TlsContext& a, const TlsContext& b) {
    return X509_cmp(SSL_CTX_get0_certificate(a.ssl.get()), SSL_CTX_get0_certificate(b.ssl.get())) == 0;
  }
  void revoke(const Error& why) {
    gone_ = true;
    if (!revoked_) return stream_->close();
    std::exchange(revoked_, nullptr)(why);
  }

  std::shared_ptr<OpenPeers> all_;  // shared: streams may outlive their transport
  uint64_t number_;
  std::unique_ptr<Stream> stream_;
  CertificatePtr certificate_;
  TlsSession::Side side_;
  std::shared_ptr<const TlsContext> context_;  // of the last check
  CertificateTerm term_;
  bool gone_ = false;
  std::function<void(const Error&)> revoked_;
};

std::unique_ptr<Stream> OpenPeers::add(SecuredStream secured, TlsSession::Side side,
                                       std::shared_ptr<const TlsContext> context) {
  uint64_t number = next_number_++;
  auto peer = std::make_unique<Peer>(shared_from_this(), number, std::move(secured), side, std::move(context));
  peers_.emplace(number, peer.get());
  return peer;
}

Task<void> OpenPeers::judge(TaskGroup* tasks, std::shared_ptr<const TlsContext> context, WallTime now) {
  uint64_t last = 0;
  size_t checks = 0;
  for (auto next = peers_.begin(); next != peers_.end(); next = peers_.upper_bound(last)) {
    last = next->first;
    if (!next->second->judge(context, now) || ++checks % kChecksPerPass != 0) continue;
    Result<void> slept = co_await tasks->sleep_for(kPassPause);
    if (!slept) co_return;
  }
}

}  // namespace cairn
