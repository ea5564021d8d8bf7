#include "common/tls/certificate.h"

#include <algorithm>
#include <charconv>
#include <ctime>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <openssl/pem.h>
#include <utility>

#include "common/base/check.h"
#include "common/tls/openssl.h"

namespace cairn {

namespace {

constexpr std::string_view kScheme = "cairn://";
constexpr int64_t kNsPerSecond = 1'000'000'000;
constexpr int64_t kDaySeconds = 86400;
constexpr int kSerialBits = 127;  // positive, and at most 20 bytes (RFC 5280)

bool is_name(std::string_view name) {
  auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '-' ||
           c == '_';
  };
  return !name.empty() && name.size() <= kPeerNameBytesMax && std::ranges::all_of(name, allowed);
}

Result<ClusterId> parse_cluster(std::string_view text) {
  if (text.size() != 16 || text.find_first_not_of("0123456789abcdef") != std::string_view::npos)
    return Error(ErrorCode::kInvalid);
  uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value, 16);
  if (value == 0) return Error(ErrorCode::kInvalid);
  return ClusterId(value);
}

template <class Write>
Result<std::string> to_pem(Write write) {
  BioPtr out(BIO_new(BIO_s_mem()));
  CHECK(out);
  if (write(out.get()) != 1) return openssl_error(ErrorCode::kIo, "writing PEM");
  char* data = nullptr;
  long size = BIO_get_mem_data(out.get(), &data);
  return std::string(data, static_cast<size_t>(size));
}

Result<void> add_extension(X509* certificate, X509* issuer, int nid, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx_nodb(&context);
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str());
  bool added = extension != nullptr && X509_add_ext(certificate, extension, -1) == 1;
  X509_EXTENSION_free(extension);
  if (!added) return openssl_error(ErrorCode::kIo, "adding an extension to the certificate");
  return {};
}

struct Contents {
  std::string organizational_unit;
  std::string common_name;
  std::string uri;
  std::string basic_constraints;
  std::string key_usage;
  std::string extended_key_usage;  // empty: none
  int64_t not_before = 0;          // seconds since 1970
  int64_t not_after = 0;
};

void add_name(X509_NAME* name, const char* field, const std::string& text) {
  X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8, reinterpret_cast<const unsigned char*>(text.c_str()), -1, -1,
                             0);
}

Result<CertificatePtr> fill_in(const Contents& contents, EVP_PKEY* key, X509* issuer) {
  CertificatePtr made(X509_new());
  CHECK(made);
  X509* certificate = made.get();
  X509_set_version(certificate, X509_VERSION_3);
  BIGNUM* serial = BN_new();
  bool drawn = serial != nullptr && BN_rand(serial, kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
               BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) != nullptr;
  BN_free(serial);
  if (!drawn) return openssl_error(ErrorCode::kIo, "creating a serial number");
  ASN1_TIME_set(X509_getm_notBefore(certificate), static_cast<time_t>(contents.not_before));
  ASN1_TIME_set(X509_getm_notAfter(certificate), static_cast<time_t>(contents.not_after));
  X509_NAME* subject = X509_get_subject_name(certificate);
  add_name(subject, "O", "Cairn");
  add_name(subject, "OU", contents.organizational_unit);
  add_name(subject, "CN", contents.common_name);
  X509_set_issuer_name(certificate, issuer == nullptr ? subject : X509_get_subject_name(issuer));
  X509_set_pubkey(certificate, key);
  if (issuer == nullptr) issuer = certificate;
  std::pair<int, std::string> extensions[] = {{NID_basic_constraints, contents.basic_constraints},
                                              {NID_key_usage, contents.key_usage},
                                              {NID_ext_key_usage, contents.extended_key_usage},
                                              {NID_subject_alt_name, "URI:" + contents.uri},
                                              {NID_subject_key_identifier, "hash"},
                                              {NID_authority_key_identifier, "keyid"}};
  for (const auto& [nid, value] : extensions) {
    if (value.empty()) continue;
    Result<void> added = add_extension(certificate, issuer, nid, value);
    if (!added) return added.error();
  }
  return made;
}

// Creates a key and a certificate for it. If `issuer` and `signer` are null, the certificate is self-signed.
Result<KeyPair> make_key_pair(const Contents& contents, X509* issuer, EVP_PKEY* signer) {
  KeyPtr key(EVP_EC_gen("P-256"));
  if (!key) return openssl_error(ErrorCode::kIo, "creating a key");
  Result<CertificatePtr> made = fill_in(contents, key.get(), issuer);
  if (!made) return made.error();
  X509* certificate = made->get();
  if (signer == nullptr) signer = key.get();
  if (X509_sign(certificate, signer, EVP_sha256()) == 0) return openssl_error(ErrorCode::kIo, "signing");
  Result<std::string> certificate_pem = to_pem([&](BIO* out) { return PEM_write_bio_X509(out, certificate); });
  if (!certificate_pem) return certificate_pem.error();
  Result<std::string> key_pem = to_pem(
      [&](BIO* out) { return PEM_write_bio_PKCS8PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr); });
  if (!key_pem) return key_pem.error();
  return KeyPair{.certificate = std::move(*certificate_pem), .key = std::move(*key_pem)};
}

WallTime wall_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return {};
  // WallTime ends in 2262, but a certificate without a planned end has the year 9999 (RFC 5280, 4.1.2.5).
  constexpr int64_t kSecondsMax = 9'000'000'000;
  return {std::clamp<int64_t>(::timegm(&parts), 0, kSecondsMax) * kNsPerSecond};
}

}  // namespace

std::string_view to_string(PeerRole role) {
  switch (role) {
    case PeerRole::kMaster:
      return "master";
    case PeerRole::kChunkserver:
      return "chunkserver";
    case PeerRole::kClient:
      return "client";
    case PeerRole::kAdmin:
      return "admin";
  }
  return "unknown";
}

Result<PeerRole> parse_role(std::string_view text) {
  for (PeerRole role : {PeerRole::kMaster, PeerRole::kChunkserver, PeerRole::kClient, PeerRole::kAdmin}) {
    if (text == to_string(role)) return role;
  }
  return Error(ErrorCode::kInvalid, fmt::format("'{}' is not a role: use master, chunkserver, client or admin", text));
}

std::string to_string(const PeerIdentity& identity) {
  return fmt::format("{}{}/{}/{}", kScheme, to_string(identity.cluster), to_string(identity.role), identity.name);
}

Result<PeerIdentity> parse_identity(std::string_view uri) {
  Error bad(ErrorCode::kInvalid, fmt::format("'{}' is not cairn://CLUSTER/ROLE/NAME", uri.substr(0, 200)));
  if (!uri.starts_with(kScheme)) return bad;
  std::string_view rest = uri.substr(kScheme.size());
  size_t role_at = rest.find('/');
  size_t name_at = role_at == std::string_view::npos ? role_at : rest.find('/', role_at + 1);
  if (name_at == std::string_view::npos) return bad;
  Result<ClusterId> cluster = parse_cluster(rest.substr(0, role_at));
  Result<PeerRole> role = parse_role(rest.substr(role_at + 1, name_at - role_at - 1));
  std::string_view name = rest.substr(name_at + 1);
  if (!cluster || !role || !is_name(name)) return bad;
  return PeerIdentity{.cluster = *cluster, .role = *role, .name = std::string(name)};
}

Result<KeyPair> make_authority(ClusterId cluster, WallTime now, uint32_t days) {
  Contents contents;
  contents.organizational_unit = "authority";
  contents.common_name = "Cairn cluster " + to_string(cluster);
  contents.uri = std::string(kScheme) + to_string(cluster);
  contents.basic_constraints = "critical,CA:TRUE,pathlen:0";
  contents.key_usage = "critical,keyCertSign,cRLSign";
  contents.not_before = now.ns / kNsPerSecond - kEarlySeconds;
  contents.not_after = now.ns / kNsPerSecond + days * kDaySeconds;
  return make_key_pair(contents, nullptr, nullptr);
}

Result<KeyPair> issue_certificate(const KeyPair& authority, PeerRole role, const std::string& name, WallTime now,
                                  uint32_t days) {
  if (!is_name(name)) {
    return Error(ErrorCode::kInvalid,
                 fmt::format("'{}' is not a valid name: use 1 to {} letters, digits, '.', '-' and '_'", name,
                             kPeerNameBytesMax));
  }
  Result<std::vector<CertificatePtr>> issuers = parse_certificates(authority.certificate);
  if (!issuers) return issuers.error();
  X509* issuer = issuers->front().get();
  Result<CertificateInfo> issuer_info = info_of(issuer);
  if (!issuer_info) return issuer_info.error();
  Result<KeyPtr> signer = parse_key(authority.key);
  if (!signer) return signer.error();
  if (issuer_info->identity || X509_check_private_key(issuer, signer->get()) != 1)
    return Error(ErrorCode::kInvalid, "these are not the certificate and the key of a certificate authority");
  int64_t now_seconds = now.ns / kNsPerSecond;
  int64_t end_seconds = issuer_info->not_after.ns / kNsPerSecond;
  if (end_seconds <= now_seconds)
    return Error(ErrorCode::kInvalid, "the certificate authority expired on " + date_of(issuer_info->not_after));

  bool server = role == PeerRole::kMaster || role == PeerRole::kChunkserver;
  Contents contents;
  contents.organizational_unit = to_string(role);
  contents.common_name = name;
  contents.uri = to_string(PeerIdentity{.cluster = issuer_info->cluster, .role = role, .name = name});
  contents.basic_constraints = "critical,CA:FALSE";
  contents.key_usage = "critical,digitalSignature";
  contents.extended_key_usage = server ? "serverAuth,clientAuth" : "clientAuth";
  contents.not_before = now_seconds - kEarlySeconds;
  contents.not_after = std::min(now_seconds + days * kDaySeconds, end_seconds);
  return make_key_pair(contents, issuer, signer->get());
}

Result<std::vector<CertificateInfo>> read_certificates(std::string_view pem) {
  Result<std::vector<CertificatePtr>> certificates = parse_certificates(pem);
  if (!certificates) return certificates.error();
  std::vector<CertificateInfo> out;
  for (const CertificatePtr& certificate : *certificates) {
    Result<CertificateInfo> info = info_of(certificate.get());
    if (!info) return info.error();
    out.push_back(std::move(*info));
  }
  return out;
}

static std::tm utc_parts(WallTime time) {
  const time_t seconds = static_cast<time_t>(time.ns / kNsPerSecond);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  return parts;
}

std::string date_of(WallTime time) {
  return fmt::format("{:%Y-%m-%d %H:%M} UTC", utc_parts(time));
}
std::string date_and_second_of(WallTime time) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", utc_parts(time));
}

Error openssl_error(ErrorCode code, std::string_view doing) {
  std::string reason;
  while (unsigned long number = ERR_get_error()) {
    const char* text = ERR_reason_error_string(number);
    if (text != nullptr) reason += (reason.empty() ? "" : ", ") + std::string(text);
  }
  return Error(code, std::string(doing) + ": " + (reason.empty() ? "OpenSSL gave no reason" : reason));
}

Result<std::vector<CertificatePtr>> parse_certificates(std::string_view pem) {
  BioPtr in(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  CHECK(in);
  std::vector<CertificatePtr> out;
  while (X509* certificate = PEM_read_bio_X509(in.get(), nullptr, nullptr, nullptr))
    out.emplace_back(certificate);
  const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  ERR_clear_error();
  if (out.empty()) return Error(ErrorCode::kInvalid, "the file contains no certificate");
  // Without the rest of a list of CAs, a program would disconnect the holders of their certificates.
  if (!at_end) return Error(ErrorCode::kInvalid, "a certificate in the file is incomplete or damaged: copy it again");
  return out;
}

Result<KeyPtr> parse_key(std::string_view pem) {
  BioPtr in(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  CHECK(in);
  // Without this, OpenSSL would ask for a passphrase on the terminal.
  auto no_phrase = [](char*, int, int, void*) { return -1; };
  KeyPtr key(PEM_read_bio_PrivateKey(in.get(), nullptr, no_phrase, nullptr));
  if (!key) return openssl_error(ErrorCode::kInvalid, "reading the private key");
  return key;
}

std::optional<std::string> cairn_uri(X509* certificate) {
  auto* names = static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  std::optional<std::string> found;
  for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
    if (name->type != GEN_URI) continue;
    const ASN1_IA5STRING* uri = name->d.uniformResourceIdentifier;
    std::string text(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                     static_cast<size_t>(ASN1_STRING_length(uri)));
    if (!text.starts_with(kScheme)) continue;
    if (found) {  // ambiguous: the certificate could be used under two identities
      found.reset();
      break;
    }
    found = std::move(text);
  }
  GENERAL_NAMES_free(names);
  return found;
}

Result<CertificateInfo> info_of(X509* certificate) {
  std::optional<std::string> uri = cairn_uri(certificate);
  if (!uri) return Error(ErrorCode::kInvalid, "not a certificate of Cairn: it has no name of the form cairn://...");
  CertificateInfo info;
  info.not_before = wall_of(X509_get0_notBefore(certificate));
  info.not_after = wall_of(X509_get0_notAfter(certificate));
  BIGNUM* serial = ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), nullptr);
  char* digits = serial == nullptr ? nullptr : BN_bn2hex(serial);
  if (digits != nullptr) info.serial = digits;
  OPENSSL_free(digits);
  BN_free(serial);
  if (X509_check_ca(certificate) == 1) {
    Result<ClusterId> cluster = parse_cluster(std::string_view(*uri).substr(kScheme.size()));
    if (!cluster) return Error(ErrorCode::kInvalid, "'" + *uri + "' is not cairn://CLUSTER");
    info.cluster = *cluster;
    return info;
  }
  Result<PeerIdentity> identity = parse_identity(*uri);
  if (!identity) return identity.error();
  info.cluster = identity->cluster;
  info.identity = std::move(*identity);
  return info;
}

Result<CertificateTerm> term_of(X509* certificate, const std::vector<CertificatePtr>& authorities) {
  Result<CertificateInfo> info = info_of(certificate);
  if (!info) return info.error();
  if (!info->identity) return Error(ErrorCode::kInvalid, "this is an authority's certificate, not a program's");
  CertificateTerm term{
      .identity = *info->identity, .issued = issued_at(*info), .expires = info->not_after, .authority_expires = {}};
  const auto end = [](X509* one) { return wall_of(X509_get0_notAfter(one)); };
  for (size_t depth = 0; depth < authorities.size(); ++depth) {
    X509* issuer = nullptr;  // of several, verification uses one that is still valid
    for (const CertificatePtr& one : authorities) {
      if (X509_check_issued(one.get(), certificate) == X509_V_OK && (!issuer || end(one.get()) > end(issuer)))
        issuer = one.get();
    }
    if (!issuer || issuer == certificate) break;
    term.authority_expires = depth == 0 ? end(issuer) : std::min(term.authority_expires, end(issuer));
    certificate = issuer;
  }
  return term;
}

Result<CertificateTerm> read_term(std::string_view pem, std::string_view ca_pem) {
  const Result<std::vector<CertificatePtr>> own = parse_certificates(pem);
  if (!own) return own.error();
  const Result<std::vector<CertificatePtr>> authorities = parse_certificates(ca_pem);
  if (!authorities) return authorities.error();
  return term_of(own->front().get(), *authorities);
}

}  // namespace cairn
