#include "common/tls/tls_session.h"

#include <algorithm>
#include <cstring>
#include <fmt/format.h>

#include "common/base/check.h"

namespace cairn {

namespace {

// The input buffer takes four records at a time: few system calls, and the data stays in the processor's cache. It
// starts small and grows when needed, because a master has thousands of connections, and most of them receive only a
// few bytes at a time.
constexpr size_t kInputBytes = 4 * (TlsSession::kRecordBytes + 256);
constexpr size_t kFirstInputBytes = 4 * 1024;
// AES-GCM may protect 2^24.5 full records (388 GiB) with one key (RFC 8446, 5.5). This is far below that.
constexpr uint64_t kBytesPerKey = 64ull << 30;
constexpr unsigned char kRecordAlert = 21;
constexpr unsigned char kRecordHandshake = 22;
// Cairn's protocol after the handshake, as ALPN encodes it: its length and its name.
constexpr unsigned char kProtocol[] = {7, 'c', 'a', 'i', 'r', 'n', '/', '1'};

// Explains an alert with which the other side refuses this side's certificate, and how to solve the problem.
std::string meaning_of_alert(int alert, const TlsContext& own, WallTime now) {
  const std::string name = "this side's certificate " + to_string(own.identity);
  switch (alert) {
    case SSL_AD_CERTIFICATE_REQUIRED:
      return "it requires a certificate, but this side has none";
    case SSL_AD_CERTIFICATE_REVOKED:
      return name + " was revoked. An administrator can issue a new one: cairn cluster issue";
    case SSL_AD_CERTIFICATE_EXPIRED:
      return fmt::format(
          "{} is not valid now: it is valid from {} to {}, but this machine's clock says {}. {}", name,
          date_of(own.not_before), date_of(own.not_after), date_of(now),
          now > own.not_after ? "Issue a new one: cairn cluster issue" : "Compare the clocks of both machines");
    case SSL_AD_UNKNOWN_CA:
      return "it does not know the certificate authority of " + name + ", which may belong to another cluster";
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_CERTIFICATE_UNKNOWN:
    case SSL_AD_DECRYPT_ERROR:
      return "it does not accept " + name + ". 'cairn cluster revoked' lists revoked certificates";
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
      return name + " has a role that it does not accept";
    case SSL_AD_PROTOCOL_VERSION:
      return "it does not speak TLS 1.3";
    case SSL_AD_NO_APPLICATION_PROTOCOL:
      return "it speaks TLS, but not Cairn's protocol";
    default:
      return {};
  }
}

}  // namespace

TlsSession::TlsSession(std::shared_ptr<const TlsContext> context, Side side, WallTime now, std::string other)
    : context_(std::move(context)),
      side_(side),
      now_(now),
      other_(std::move(other)),
      input_(kFirstInputBytes),
      check_(*context_),
      ssl_(SSL_new(context_->ssl.get())) {
  CHECK(ssl_);
  SSL* ssl = ssl_.get();
  BIO* bio = BIO_new(bio_method());
  CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
  SSL_set_app_data(ssl, this);
  SSL_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, on_verify);
  X509_VERIFY_PARAM_set_time(SSL_get0_param(ssl), static_cast<time_t>(now.ns / 1'000'000'000));
  if (side == Side::kAccept) {
    SSL_set_accept_state(ssl);
    SSL_CTX_set_alpn_select_cb(context_->ssl.get(), on_choose_protocol, nullptr);
    return;
  }
  SSL_set_connect_state(ssl);
  SSL_set_alpn_protos(ssl, kProtocol, sizeof(kProtocol));
}

// ---- bytes in and out

const BIO_METHOD* TlsSession::bio_method() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "cairn");
    CHECK(made != nullptr);
    BIO_meth_set_read_ex(made, on_bio_read);
    BIO_meth_set_write_ex(made, on_bio_write);
    BIO_meth_set_ctrl(made, on_bio_control);
    return made;
  }();
  return method;
}

int TlsSession::on_bio_read(BIO* bio, char* out, size_t size, size_t* got) {
  auto* self = static_cast<TlsSession*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  *got = std::min(size, self->input_end_ - self->input_begin_);
  if (*got == 0) {
    BIO_set_retry_read(bio);
    return 0;
  }
  std::memcpy(out, self->input_.data() + self->input_begin_, *got);
  self->input_begin_ += *got;
  return 1;
}

int TlsSession::on_bio_write(BIO* bio, const char* data, size_t size, size_t* written) {
  auto* self = static_cast<TlsSession*>(BIO_get_data(bio));
  const auto* bytes = reinterpret_cast<const std::byte*>(data);
  self->output_.insert(self->output_.end(), bytes, bytes + size);
  *written = size;
  return 1;
}

long TlsSession::on_bio_control(BIO*, int command, long, void*) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

std::span<std::byte> TlsSession::input_space() {
  if (input_begin_ != 0) {
    std::memmove(input_.data(), input_.data() + input_begin_, input_end_ - input_begin_);
    input_end_ -= input_begin_;
    input_begin_ = 0;
  }
  if (input_was_full_ && input_.size() < kInputBytes) input_.resize(std::min(4 * input_.size(), kInputBytes));
  return std::span(input_).subspan(input_end_);
}

void TlsSession::received(size_t count) {
  input_end_ += count;
  input_was_full_ = input_end_ == input_.size();
}

// ---- the handshake

int TlsSession::on_choose_protocol(SSL*, const unsigned char** out, unsigned char* out_size, const unsigned char* in,
                                   unsigned in_size, void*) {
  int chosen =
      SSL_select_next_proto(const_cast<unsigned char**>(out), out_size, kProtocol, sizeof(kProtocol), in, in_size);
  return chosen == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

int TlsSession::on_verify(int preverified, X509_STORE_CTX* store) {
  auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  return static_cast<TlsSession*>(SSL_get_app_data(ssl))->check_.accept(store, preverified == 1) ? 1 : 0;
}

std::optional<Error> TlsSession::not_tls() {
  if (first_byte_seen_ || input_begin_ == input_end_) return std::nullopt;
  first_byte_seen_ = true;
  auto first = static_cast<unsigned char>(input_[input_begin_]);
  if (first == kRecordHandshake || (side_ == Side::kDial && first == kRecordAlert)) return std::nullopt;
  if (side_ == Side::kDial && first == 'H')
    return refused(
        "it speaks HTTP: that port is for /metrics and /health; use the port of master.listen or chunkserver.listen");
  if (side_ == Side::kDial) return refused("it does not use TLS: it has no certificate, or its tls.mode is \"off\"");
  // Repeat the alert (handshake_failure) until it is longer than a frame header. If the other side is a Cairn program
  // without TLS, it takes the bytes for a frame header and reports the problem (common/rpc/frame.cc).
  static constexpr unsigned char kAlert[] = {kRecordAlert, 3, 3, 0, 2, 2, SSL_AD_HANDSHAKE_FAILURE};
  for (int i = 0; i < 16; ++i) {
    for (unsigned char byte : kAlert)
      output_.push_back(static_cast<std::byte>(byte));
  }
  return refused("it does not use TLS: it has no certificate, or its tls.mode is \"off\"");
}

Result<bool> TlsSession::handshake() {
  if (std::optional<Error> error = not_tls()) return *error;
  ERR_clear_error();
  int result = SSL_do_handshake(ssl_.get());
  if (result == 1) {
    CHECK(check_.identity());  // set by every successful verification
    const unsigned char* name = nullptr;
    unsigned size = 0;
    SSL_get0_alpn_selected(ssl_.get(), &name, &size);
    if (size == 0) return refused("it speaks TLS, but not Cairn's protocol");
    return true;
  }
  if (SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_READ) return false;
  return failure(result, "the TLS handshake failed");
}

Error TlsSession::failure(int result, std::string_view doing) {
  int kind = SSL_get_error(ssl_.get(), result);
  if (kind == SSL_ERROR_ZERO_RETURN) return Error(ErrorCode::kUnavailable, "the other side closed the connection");
  if (check_.refusal()) {
    ERR_clear_error();
    return Error(check_.refusal()->code, other_ + ": " + check_.refusal()->context);
  }
  int reason = ERR_GET_REASON(ERR_peek_error());
  if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
    ERR_clear_error();
    return refused("it did not present a certificate");
  }
  if (reason >= SSL_AD_REASON_OFFSET && reason < SSL_AD_REASON_OFFSET + 256) {
    std::string meaning = meaning_of_alert(reason - SSL_AD_REASON_OFFSET, *context_, now_);
    if (meaning.empty()) return openssl_error(failed_, other_ + ": it refused the connection");
    ERR_clear_error();
    return refused(std::move(meaning));
  }
  return openssl_error(failed_, other_ + ": " + std::string(doing));
}

// ---- data

// Calls of OpenSSL are costly even if they find nothing, and so is clearing its errors.
Result<size_t> TlsSession::read(std::span<std::byte> out) {
  size_t total = 0;
  if (has_input()) ERR_clear_error();
  while (!read_error_ && total < out.size() && has_input()) {
    size_t got = 0;
    const int result = SSL_read_ex(ssl_.get(), out.subspan(total).data(), out.size() - total, &got);
    total += result == 1 ? got : 0;
    if (result == 1) continue;
    if (SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_READ) break;
    read_error_ = failure(result, "its data is not TLS, or was altered in transit");
  }
  if (total == 0 && read_error_) return *read_error_;
  return total;
}

Result<void> TlsSession::write(std::span<const std::byte> bytes) {
  if (bytes.empty()) return {};
  if (sent_since_new_key_ >= kBytesPerKey) {
    SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED);
    sent_since_new_key_ = 0;
  }
  sent_since_new_key_ += bytes.size();
  ERR_clear_error();
  size_t written = 0;
  int result = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written);
  if (result != 1) return failure(result, "encrypting");
  CHECK(written == bytes.size());
  return {};
}

}  // namespace cairn
