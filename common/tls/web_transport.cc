#include "common/tls/web_transport.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "common/tls/openssl.h"

namespace cairn {

namespace {

constexpr size_t kWebPieceBytes = size_t{16} * 1024;

// The first read makes the handshake.
class WebStream final : public Stream {
 public:
  WebStream(std::unique_ptr<Stream> plain, SslPtr ssl) : plain_(std::move(plain)), ssl_(std::move(ssl)) {
    SSL_set_bio(ssl_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_accept_state(ssl_.get());
  }

  Task<Result<size_t>> read_some(std::span<std::byte> out) override {
    for (;;) {
      size_t count = 0;
      ERR_clear_error();
      const int result = SSL_read_ex(ssl_.get(), out.data(), out.size(), &count);
      const bool failed = result != 1 && SSL_get_error(ssl_.get(), result) != SSL_ERROR_WANT_READ;
      ERR_clear_error();
      const Result<void> sent = co_await send_output();
      if (!sent || failed) co_return Error(ErrorCode::kUnavailable, "the TLS connection has ended");
      if (result == 1) co_return count;
      const Result<size_t> got = co_await plain_->read_some(piece_);
      if (!got) co_return got.error();
      BIO_write(SSL_get_rbio(ssl_.get()), piece_.data(), static_cast<int>(*got));
    }
  }

  Task<Result<void>> write(std::span<const std::span<const std::byte>> pieces) override {
    for (std::span<const std::byte> rest : pieces) {
      for (size_t count = 0; !rest.empty(); rest = rest.subspan(count)) {
        if (SSL_write_ex(ssl_.get(), rest.data(), std::min(rest.size(), kWebPieceBytes), &count) != 1)
          co_return openssl_error(ErrorCode::kUnavailable, "sending");
        const Result<void> sent = co_await send_output();
        if (!sent) co_return sent;
      }
    }
    co_return Result<void>();
  }

  void close() override { plain_->close(); }
  std::string peer() const override { return plain_->peer(); }

 private:
  Task<Result<void>> send_output() {
    for (size_t count = 0; BIO_read_ex(SSL_get_wbio(ssl_.get()), piece_.data(), piece_.size(), &count) == 1;) {
      const std::array<std::span<const std::byte>, 1> pieces{std::span(piece_).first(count)};
      const Result<void> sent = co_await plain_->write(pieces);
      if (!sent) co_return sent;
    }
    co_return Result<void>();
  }

  std::unique_ptr<Stream> plain_;
  SslPtr ssl_;
  std::vector<std::byte> piece_ = std::vector<std::byte>(kWebPieceBytes);
};

class WebListener final : public Listener {
 public:
  WebListener(std::unique_ptr<Listener> plain, const ContextPtr& context)
      : plain_(std::move(plain)), context_(context) {}

  Task<Result<std::unique_ptr<Stream>>> accept() override {
    Result<std::unique_ptr<Stream>> stream = co_await plain_->accept();
    if (!stream) co_return stream;
    SslPtr ssl(SSL_new(context_.get()));
    if (!ssl) co_return openssl_error(ErrorCode::kIo, "accepting a connection");
    co_return std::unique_ptr<Stream>(std::make_unique<WebStream>(std::move(*stream), std::move(ssl)));
  }
  void close() override { plain_->close(); }
  Address address() const override { return plain_->address(); }

 private:
  std::unique_ptr<Listener> plain_;
  const ContextPtr& context_;  // the transport's current one
};

class WebTransportOfFiles final : public WebTransport {
 public:
  WebTransportOfFiles(Transport& plain, std::string certificate, std::string key)
      : plain_(plain), certificate_(std::move(certificate)), key_(std::move(key)) {}

  // Open connections keep their own reference to the previous context.
  Result<void> reload() override {
    ContextPtr context(SSL_CTX_new(TLS_server_method()));
    if (!context || SSL_CTX_set_min_proto_version(context.get(), TLS1_3_VERSION) != 1)
      return openssl_error(ErrorCode::kIo, "setting up TLS");
    if (SSL_CTX_use_certificate_chain_file(context.get(), certificate_.c_str()) != 1)
      return openssl_error(ErrorCode::kInvalid, "reading the certificate " + certificate_);
    if (SSL_CTX_use_PrivateKey_file(context.get(), key_.c_str(), SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_check_private_key(context.get()) != 1)
      return openssl_error(ErrorCode::kInvalid, "reading the key " + key_ + ", which must belong to the certificate");
    context_ = std::move(context);
    return {};
  }

  Task<Result<std::unique_ptr<Stream>>> connect(Address /*address*/, TimePoint /*deadline*/) override {
    co_return Error(ErrorCode::kNotSupported, "this transport only listens");
  }
  Result<std::unique_ptr<Listener>> listen(const Address& address) override {
    Result<std::unique_ptr<Listener>> listener = plain_.listen(address);
    if (!listener) return listener;
    return std::unique_ptr<Listener>(std::make_unique<WebListener>(std::move(*listener), context_));
  }

 private:
  Transport& plain_;
  const std::string certificate_;
  const std::string key_;
  ContextPtr context_;
};

}  // namespace

Result<std::unique_ptr<WebTransport>> make_web_transport(Transport& plain, const std::string& certificate,
                                                         const std::string& key) {
  std::unique_ptr<WebTransport> transport = std::make_unique<WebTransportOfFiles>(plain, certificate, key);
  if (const Result<void> loaded = transport->reload(); !loaded) return loaded.error();
  return transport;
}

}  // namespace cairn
