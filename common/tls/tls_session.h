// TlsSession: TLS 1.3 with certificates on both sides, without I/O. The owner passes in received bytes and sends the
// output. Internal to common/tls. For one thread at a time.
//
//   received bytes -> input_space(), received() -> handshake(), read()
//   write()        -> output(), which the owner sends and empties
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/tls/peer_check.h"

namespace cairn {

class TlsSession {
 public:
  enum class Side { kDial, kAccept };

  // `now` is used to check the validity of certificates. `other` is the name of the other side in errors.
  TlsSession(std::shared_ptr<const TlsContext> context, Side side, WallTime now, std::string other);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // Memory for received bytes. Not empty if handshake() or read() has processed the previous ones.
  std::span<std::byte> input_space();
  void received(size_t count);

  // Returns true when the handshake is finished and identity() is known, and false if more bytes must be received
  // first. Returns kUnauthorized, or kWrongCluster for a certificate of another cluster, also if the other side
  // refuses. There may be output in all cases.
  Result<bool> handshake();
  const PeerIdentity& identity() const { return *check_.identity(); }
  CertificatePtr peer_certificate() const { return CertificatePtr(SSL_get1_peer_certificate(ssl_.get())); }

  // Call this when both sides have accepted each other. Later failures are then reported as broken connections
  // (kUnavailable), not as refusals.
  void established() { failed_ = ErrorCode::kUnavailable; }

  // Decrypts as much as has been received and fits, and returns the number of bytes; 0: more must be received first.
  // kUnavailable at the end of the connection. An error follows the data before it.
  Result<size_t> read(std::span<std::byte> out);
  Result<void> write(std::span<const std::byte> bytes);
  std::vector<std::byte>& output() { return output_; }

  static constexpr size_t kRecordBytes = 16 * 1024;  // maximum size of a record's content

 private:
  static int on_bio_read(BIO* bio, char* out, size_t size, size_t* got);
  static int on_bio_write(BIO* bio, const char* data, size_t size, size_t* written);
  static long on_bio_control(BIO* bio, int command, long number, void* pointer);
  static const BIO_METHOD* bio_method();
  static int on_verify(int preverified, X509_STORE_CTX* store);
  static int on_choose_protocol(SSL* ssl, const unsigned char** out, unsigned char* out_size, const unsigned char* in,
                                unsigned in_size, void* self);
  bool has_input() const { return input_begin_ != input_end_ || SSL_pending(ssl_.get()) > 0; }
  // Detects from the first byte that the other side does not use TLS.
  std::optional<Error> not_tls();
  // The error of a call that returned `result`.
  Error failure(int result, std::string_view doing);
  Error refused(std::string why) const { return Error(failed_, other_ + ": " + std::move(why)); }

  std::shared_ptr<const TlsContext> context_;
  Side side_;
  WallTime now_;
  std::string other_;
  std::vector<std::byte> input_;
  size_t input_begin_ = 0;
  size_t input_end_ = 0;
  bool input_was_full_ = false;
  std::vector<std::byte> output_;
  PeerCheck check_;
  ErrorCode failed_ = ErrorCode::kUnauthorized;
  std::optional<Error> read_error_;
  bool first_byte_seen_ = false;
  uint64_t sent_since_new_key_ = 0;
  SslPtr ssl_;  // last member, because it uses the others
};

}  // namespace cairn
