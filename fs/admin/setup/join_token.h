// JoinToken: everything that adds a machine to a cluster in one role: its certificate and key, the certificate of the
// authority, and the addresses of the masters. Keep it secret: it is the identity of that machine. The tokens of all
// roles of a machine make one word:
//
//   cairn@ROLE,ROLE@MASTERS@AUTHORITY@CERTIFICATE;CERTIFICATE@KEY;KEY@CHECKSUM
//
// Certificates and keys are the base64 of their PEM form, several of one kind separated by commas. The checksum detects
// an incomplete copy. A comma after the last key means `cluster_exists`.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/peer_identity.h"

namespace cairn {

struct JoinToken {
  PeerRole role = PeerRole::kClient;
  std::string masters;                      // "HOST:PORT,HOST:PORT"
  std::string authority, certificate, key;  // PEM
  bool cluster_exists = false;              // so a master must not create one

  bool operator==(const JoinToken&) const = default;
};

// "client,master" gives these roles in the order in which a machine starts them: master, chunkserver, client, admin.
Result<std::vector<PeerRole>> parse_roles(std::string_view text);
std::string roles_text(const std::vector<JoinToken>& tokens);

// `tokens`: at least one, in the order of parse_roles(). They differ only in their role, certificate and key.
std::string encode_tokens(const std::vector<JoinToken>& tokens);
// Whether the text starts like a token.
bool is_token(std::string_view text);
// kInvalid: the message describes the mistake.
Result<std::vector<JoinToken>> decode_tokens(std::string_view text);

}  // namespace cairn
