#include "common/tls/credentials.h"

#include <fmt/format.h>
#include <fstream>
#include <sstream>
#include <sys/stat.h>
#include <utility>

#include "common/base/log.h"
#include "common/tls/tls_context.h"

namespace cairn {

namespace {

// AES-128 first: it is as strong as the certificates' P-256 keys, and the fastest with hardware support for AES.
constexpr const char* kCipherSuites = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";

bool is_client(PeerRole role) {
  return role == PeerRole::kClient || role == PeerRole::kAdmin;
}

Error unfit(const std::string& path, std::string_view why) {
  return Error(ErrorCode::kUnauthorized, path + ": " + std::string(why));
}

Result<void> check_key_file(const std::string& path) {
  struct stat status{};
  if (::stat(path.c_str(), &status) != 0) return errno_error(path);
  if ((status.st_mode & S_IRWXO) != 0)
    return unfit(path, "other users can read this private key: run 'chmod 600' on it");
  return {};
}

Result<ContextPtr> make_context(PeerRole role) {
  ContextPtr made(SSL_CTX_new(TLS_method()));
  if (!made) return openssl_error(ErrorCode::kIo, "OpenSSL");
  SSL_CTX* ssl = made.get();
  SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION);
  // No session resumption: connections are long-lived, so it would save little.
  SSL_CTX_set_num_tickets(ssl, 0);
  SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
  // The other side has the CA certificate, so it need not be sent.
  SSL_CTX_set_mode(ssl, SSL_MODE_NO_AUTO_CHAIN);
  // A master has thousands of connections, most of them idle. Releasing their buffers saves 16 KiB or more for each.
  // Other programs keep them, because allocating one for each record of bulk data would cost more.
  if (role == PeerRole::kMaster) SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_options(ssl, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_NO_RENEGOTIATION);
  if (SSL_CTX_set_ciphersuites(ssl, kCipherSuites) != 1 || SSL_CTX_set1_groups_list(ssl, "X25519:P-256") != 1)
    return openssl_error(ErrorCode::kIo, "configuring OpenSSL's cipher suites");
  return made;
}

}  // namespace

Result<std::string> read_pem_file(const std::string& path) {
  errno = 0;
  std::ifstream in(path);
  std::stringstream text;
  text << in.rdbuf();
  if (!in || !text) return errno == 0 ? Error(ErrorCode::kIo, path + " is empty") : errno_error(path);
  return text.str();
}

Result<std::shared_ptr<Credentials>> Credentials::load(TlsFiles files, PeerRole role, WallTime now) {
  std::shared_ptr<Credentials> made(new Credentials(std::move(files), role));
  Found found = find(made->files_, role, std::nullopt, now);
  if (!*found.context) return found.context->error();
  made->loaded_ = found.stamp;
  made->context_ = std::move(**found.context);
  // A server starts anyway: its clock may be set only after the machine has booted. A command or mount would only fail
  // later.
  if (is_client(role)) {
    Result<void> valid = made->still_valid(now);
    if (!valid) return valid.error();
  }
  made->warn_if_soon(now);
  return made;
}

Result<std::shared_ptr<Credentials>> Credentials::resume(TlsPems pems, PeerRole role, WallTime now) {
  std::shared_ptr<Credentials> made(new Credentials(pems.files, role));
  // Accept an expired certificate, too. Otherwise the mount would end, and not return with the renewal.
  Result<std::shared_ptr<const TlsContext>> context = parse(std::move(pems), role, WallTime{});
  if (!context) return context.error();
  made->context_ = std::move(*context);
  made->warn_if_soon(now);
  return made;
}

const TlsPems& Credentials::pems() const {
  return context_->pems;
}
const PeerIdentity& Credentials::identity() const {
  return context_->identity;
}
WallTime Credentials::expires() const {
  return context_->not_after;
}

Result<void> Credentials::still_valid(WallTime now) const {
  if (now > context_->not_after) return unfit(files_.certificate, "it expired on " + date_of(context_->not_after));
  if (now >= context_->not_before) return {};
  return unfit(files_.certificate, "it is valid from " + date_of(context_->not_before) +
                                       " on, but this machine's clock says " + date_of(now) + ": set the clock");
}

CertificateTerm Credentials::term() const {
  return *term_of(SSL_CTX_get0_certificate(context_->ssl.get()), *context_->authorities);  // parse() has checked it
}

Result<std::shared_ptr<const TlsContext>> Credentials::read(const TlsFiles& files, PeerRole role, WallTime now) {
  Result<std::string> ca_pem = read_pem_file(files.ca);
  if (!ca_pem) return ca_pem.error();
  Result<std::string> certificate_pem = read_pem_file(files.certificate);
  if (!certificate_pem) return certificate_pem.error();
  Result<void> private_enough = check_key_file(files.key);
  if (!private_enough) return private_enough.error();
  Result<std::string> key_pem = read_pem_file(files.key);
  if (!key_pem) return key_pem.error();
  return parse({files, std::move(*ca_pem), std::move(*certificate_pem), std::move(*key_pem)}, role, now);
}

Result<std::shared_ptr<const TlsContext>> Credentials::parse(TlsPems pems, PeerRole role, WallTime now) {
  const TlsFiles& files = pems.files;
  Result<std::vector<CertificatePtr>> authorities = parse_certificates(pems.ca);
  if (!authorities) return unfit(files.ca, authorities.error().context);
  Result<std::vector<CertificatePtr>> own = parse_certificates(pems.certificate);
  if (!own) return unfit(files.certificate, own.error().context);
  Result<KeyPtr> key = parse_key(pems.key);
  if (!key) return unfit(files.key, key.error().context);
  Result<CertificateInfo> info = info_of(own->front().get());
  if (!info) return unfit(files.certificate, info.error().context);
  if (!info->identity) return unfit(files.certificate, "this is an authority's certificate, not a program's");
  bool fits = info->identity->role == role || (is_client(role) && is_client(info->identity->role));
  if (!fits) {
    return unfit(files.certificate, "this is the certificate of a " + std::string(to_string(info->identity->role)) +
                                        ", but a " + std::string(to_string(role)) + " certificate is required");
  }
  if (info->not_after < now) return unfit(files.certificate, "it expired on " + date_of(info->not_after));
  if (X509_check_private_key(own->front().get(), key->get()) != 1)
    return unfit(files.key, "not the key of " + files.certificate);

  Result<ContextPtr> ssl = make_context(role);
  if (!ssl) return ssl.error();
  bool issued_here = false;
  for (const CertificatePtr& authority : *authorities) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl->get()), authority.get());
    KeyPtr issuer(X509_get_pubkey(authority.get()));
    issued_here = issued_here || X509_verify(own->front().get(), issuer.get()) == 1;
  }
  ERR_clear_error();
  if (!issued_here) return unfit(files.certificate, "not issued by the certificate authority in " + files.ca);
  if (SSL_CTX_use_certificate(ssl->get(), own->front().get()) != 1 ||
      SSL_CTX_use_PrivateKey(ssl->get(), key->get()) != 1)
    return openssl_error(ErrorCode::kUnauthorized, files.certificate);
  auto trusted = std::make_shared<const std::vector<CertificatePtr>>(std::move(*authorities));
  return std::make_shared<const TlsContext>(TlsContext{.ssl = std::move(*ssl),
                                                       .identity = *info->identity,
                                                       .not_before = info->not_before,
                                                       .not_after = info->not_after,
                                                       .authorities = std::move(trusted),
                                                       .pems = std::move(pems)});
}

Credentials::Stamp Credentials::stamp(const TlsFiles& files) {
  Stamp out{};
  size_t i = 0;
  for (const std::string* path : {&files.ca, &files.certificate, &files.key}) {
    struct stat status{};
    if (::stat(path->c_str(), &status) == 0)  // `cp -p` can keep both the inode and the mtime
      out[i] = {status.st_ctim.tv_sec, status.st_ctim.tv_nsec, static_cast<int64_t>(status.st_ino)};
    ++i;
  }
  return out;
}

Credentials::Found Credentials::find(const TlsFiles& files, PeerRole role, const std::optional<Stamp>& known,
                                     WallTime now) {
  Found found{.stamp = stamp(files), .context = std::nullopt};
  if (found.stamp != known) found.context = read(files, role, now);
  return found;
}

Task<void> Credentials::look(BlockingPool* pool, WallTime now) {
  auto look = [files = files_, role = role_, known = loaded_, now]() -> Result<Found> {
    return find(files, role, known, now);
  };
  Stamp known = loaded_;
  Result<Found> found = co_await pool->run(std::move(look));
  if (found && known == loaded_) take(std::move(*found));  // otherwise reload() has replaced them in the meantime
  warn_if_soon(now);
}

void Credentials::reload(WallTime now) {
  refusal_ = {};
  take(find(files_, role_, std::nullopt, now));
  warn_if_soon(now);
}

void Credentials::use(const TlsContext& context) {
  auto next = std::make_shared<TlsContext>(context);
  next->revoked = revoked_;
  context_ = std::move(next);
}

void Credentials::set_revoked(std::vector<RevokedName> revoked) {
  revoked_ = std::make_shared<const std::vector<RevokedName>>(std::move(revoked));
  use(*context_);
  if (revoked_changed_) revoked_changed_();
}

void Credentials::take(Found found) {
  if (!found.context) return;
  // Keep trying: the files can become usable without a new stamp, as after a lack of descriptors.
  if (!*found.context) {
    const std::pair refusal(found.stamp, found.context->error().message());
    if (std::exchange(refusal_, refusal) != refusal)
      log_error("tls.not_reloaded", "error={}", cairn::quoted(refusal.second));
    return;
  }
  loaded_ = found.stamp;
  use(***found.context);
  if (on_loaded_) on_loaded_(pems());
  warned_ = {};
  log_info("tls.loaded", "certificate={} identity={} expires={}", quoted(files_.certificate),
           to_string(context_->identity), quoted(date_of(context_->not_after)));
}

void Credentials::warn_if_soon(WallTime now) {
  if (context_->not_after.ns - now.ns > kWarnBefore.count()) return;
  bool expired = !still_valid(now);
  if (warned_.ns != 0 && expired == warned_expired_ && now.ns - warned_.ns < kWarnEvery.count()) return;
  warned_ = now;
  warned_expired_ = expired;
  constexpr const char* kFields = "certificate={} expires={} do=\"replace it with a new one (cairn cluster issue)\"";
  if (expired) {
    log_error("tls.expired", kFields, quoted(files_.certificate), quoted(date_of(context_->not_after)));
  } else {
    log_warning("tls.expires_soon", kFields, quoted(files_.certificate), quoted(date_of(context_->not_after)));
  }
}

}  // namespace cairn
