#include "fs/admin/setup/join_token.h"

#include <fmt/format.h>
#include <vector>

#include "common/base/crc32c.h"
#include "common/tls/certificate.h"

namespace cairn {

namespace {

constexpr std::string_view kBegin = "cairn@";
constexpr size_t kLineBytes = 64;

// The text between the BEGIN and END lines.
std::string body_of(std::string_view pem) {
  std::string out;
  bool inside = false;
  while (!pem.empty()) {
    const std::string_view line = pem.substr(0, pem.find('\n'));
    pem.remove_prefix(std::min(pem.size(), line.size() + 1));
    if (line.starts_with("-----")) {
      inside = line.starts_with("-----BEGIN ");
      if (inside && !out.empty()) out += ',';
    } else if (inside) {
      out += line;
    }
  }
  std::erase(out, '\r');
  return out;
}

std::string pem_of(std::string_view bodies, std::string_view kind) {
  std::string out;
  while (!bodies.empty()) {
    std::string_view body = bodies.substr(0, bodies.find(','));
    bodies.remove_prefix(std::min(bodies.size(), body.size() + 1));
    out += fmt::format("-----BEGIN {}-----\n", kind);
    for (; !body.empty(); body.remove_prefix(std::min(body.size(), kLineBytes)))
      out += std::string(body.substr(0, kLineBytes)) + "\n";
    out += fmt::format("-----END {}-----\n", kind);
  }
  return out;
}

std::string checksum_of(std::string_view text) {
  return fmt::format("{:08x}", crc32c(text));
}

}  // namespace

std::string encode_token(const JoinToken& token) {
  std::string out = fmt::format("{}{}@{}@{}@{}@{}", kBegin, to_string(token.role), token.masters,
                                body_of(token.authority), body_of(token.certificate), body_of(token.key));
  return out + "@" + checksum_of(out);
}

bool is_token(std::string_view text) {
  return text.starts_with(kBegin);
}

Result<JoinToken> decode_token(std::string_view text) {
  if (!is_token(text))
    return Error(ErrorCode::kInvalid,
                 "not a token: use the output of 'cairn cluster token', which begins with 'cairn@'");
  const size_t end = text.rfind('@');
  std::vector<std::string_view> fields;
  for (std::string_view rest = text.substr(0, end); fields.size() < 7; rest.remove_prefix(fields.back().size() + 1)) {
    fields.push_back(rest.substr(0, rest.find('@')));
    if (fields.back().size() == rest.size()) break;
  }
  if (fields.size() != 6 || text.substr(end + 1) != checksum_of(text.substr(0, end)))
    return Error(ErrorCode::kInvalid, "the token is incomplete: copy the whole output of 'cairn cluster token'");
  Result<PeerRole> role = parse_role(fields[1]);
  if (!role) return role.error();
  return JoinToken{.role = *role,
                   .masters = std::string(fields[2]),
                   .authority = pem_of(fields[3], "CERTIFICATE"),
                   .certificate = pem_of(fields[4], "CERTIFICATE"),
                   .key = pem_of(fields[5], "PRIVATE KEY")};
}

}  // namespace cairn
