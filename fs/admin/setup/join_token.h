// JoinToken: one line of text with everything that adds a machine to a cluster: its certificate and key, the
// certificate of the authority, and the addresses of the masters. Keep it secret: it is the identity of that machine.
//
//   cairn@ROLE@MASTERS@AUTHORITY@CERTIFICATE@KEY@CHECKSUM
//
// Certificates and keys are the base64 of their PEM form, several of one kind separated by commas. The checksum detects
// an incomplete copy.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/runtime/peer_identity.h"

namespace cairn {

struct JoinToken {
  PeerRole role = PeerRole::kClient;
  std::string masters;                      // "HOST:PORT,HOST:PORT"
  std::string authority, certificate, key;  // PEM

  bool operator==(const JoinToken&) const = default;
};

std::string encode_token(const JoinToken& token);
// Whether the text starts like a token.
bool is_token(std::string_view text);
// kInvalid: the message describes the mistake.
Result<JoinToken> decode_token(std::string_view text);

}  // namespace cairn
