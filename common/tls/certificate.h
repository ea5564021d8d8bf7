// The certificates of a cluster: creates its certificate authority (CA), issues certificates, and reads them.
// Certificates and keys are PEM texts; callers read and write the files.
//
// A URI in the alternative names of a certificate identifies its owner: "cairn://CLUSTER/ROLE/NAME", or
// "cairn://CLUSTER" for the CA. CLUSTER is the cluster's id with 16 hexadecimal digits. Keys are ECDSA P-256: a
// handshake signs once and verifies twice, which takes about 0.2 ms. Certificates of servers are valid for both ends of
// a connection, those of clients only for the dialing end. docs/internals/formats.md lists all fields.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "common/runtime/peer_identity.h"

namespace cairn {

inline constexpr size_t kPeerNameBytesMax = 64;

// "master", "chunkserver", "client", "admin"
std::string_view to_string(PeerRole role);
Result<PeerRole> parse_role(std::string_view text);
// "cairn://00000000000000ab/master/one"
std::string to_string(const PeerIdentity& identity);
// kInvalid if it has another form.
Result<PeerIdentity> parse_identity(std::string_view uri);

struct KeyPair {
  std::string certificate;  // PEM
  std::string key;          // PEM, not encrypted
};

// Creates a certificate authority that is valid for `days` from now on.
Result<KeyPair> make_authority(ClusterId cluster, WallTime now, uint32_t days);
// Creates a key and a certificate for it, which expires no later than the authority. kInvalid: `name` contains other
// characters than letters, digits and ".-_", or `authority` is not a certificate authority.
Result<KeyPair> issue_certificate(const KeyPair& authority, PeerRole role, const std::string& name, WallTime now,
                                  uint32_t days);

// Certificates are valid from this long before they were issued, because clocks differ.
inline constexpr int64_t kEarlySeconds = 3600;

struct CertificateInfo {
  ClusterId cluster;
  std::optional<PeerIdentity> identity;  // none for a certificate authority
  WallTime not_before;
  WallTime not_after;
  std::string serial;  // hexadecimal
};
// Accurate to the second.
inline WallTime issued_at(const CertificateInfo& info) {
  return {info.not_before.ns + kEarlySeconds * 1'000'000'000};
}
// All certificates in a PEM text. kInvalid if there are none, or if one is not from Cairn.
Result<std::vector<CertificateInfo>> read_certificates(std::string_view pem);
// Of a program's certificate, with the CA certificates in `ca_pem` that it depends on. Checks no signature.
Result<CertificateTerm> read_term(std::string_view pem, std::string_view ca_pem);

// "2027-03-01 12:00 UTC"
std::string date_of(WallTime time);
// "2027-03-01 12:00:05 UTC"
std::string date_and_second_of(WallTime time);

}  // namespace cairn
