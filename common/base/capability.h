// Capabilities: signed permissions for one chunk (docs/internals/protocol.md, "Versions" 12). Masters sign them,
// chunkservers verify them, and clients only pass them on. docs/internals/formats.md, "Capabilities", describes the
// format.
//
// A capability is valid for exactly one version of the chunk: a version bump invalidates all older ones, and the master
// signs new ones. It expires in log time.
//
// sign_capability() is thread-safe. A CapabilityVerifier belongs to one thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/ids.h"
#include "common/base/result.h"

namespace cairn {

// A set of bits.
enum class CapabilityRights : uint8_t {
  kNone = 0,
  kRead = 1,
  kWrite = 2,
  kCopy = 4,  // for chunkservers: copy the chunk, even while it is open
};
constexpr CapabilityRights operator|(CapabilityRights a, CapabilityRights b) {
  return static_cast<CapabilityRights>(static_cast<uint8_t>(a) | static_cast<uint8_t>(b));
}
constexpr bool includes(CapabilityRights all, CapabilityRights some) {
  return (static_cast<uint8_t>(all) & static_cast<uint8_t>(some)) == static_cast<uint8_t>(some);
}

struct Capability {
  ChunkId chunk;
  uint64_t version = 0;
  SessionId session;  // the holder; zero: a server
  CapabilityRights rights = CapabilityRights::kNone;
  uint64_t expires_ms = 0;  // log time; invalid from then on

  bool operator==(const Capability&) const = default;
};

inline constexpr size_t kCapabilityKeyBytes = 32;  // of new keys; shorter ones are ignored
inline constexpr size_t kCapabilityBytes = 54;

// `key` has at least kCapabilityKeyBytes. The capability contains `key_id`.
std::string sign_capability(const Capability& capability, uint32_t key_id, std::string_view key);

// Verifies capabilities, and remembers a limited number of valid ones, so that a stream of requests costs one HMAC.
class CapabilityVerifier {
 public:
  static constexpr size_t kRememberedMax = 8192;  // of about 150 bytes each

  // Sets the valid keys by id: the current one and its predecessor. If they changed, forgets remembered capabilities.
  void set_keys(std::map<uint32_t, std::string> keys);
  bool has_keys() const { return !keys_.empty(); }

  // kUnauthorized, with the reason: missing, malformed, signed with an unknown key, a wrong signature, or expired.
  Result<Capability> verify(std::string_view bytes, uint64_t log_time_ms);
  // Also checks that the capability grants `rights` for this version of this chunk. Parts count as their chunk.
  Result<Capability> verify(std::string_view bytes, uint64_t log_time_ms, ChunkId chunk, uint64_t version,
                            CapabilityRights rights);

  size_t remembered() const { return remembered_.size(); }

 private:
  Result<Capability> check_signature(std::string_view bytes) const;

  struct BytesHash {
    using is_transparent = void;
    size_t operator()(std::string_view bytes) const { return std::hash<std::string_view>()(bytes); }
  };
  std::map<uint32_t, std::string> keys_;
  std::unordered_map<std::string, Capability, BytesHash, std::equal_to<>> remembered_;  // by the whole capability
};

}  // namespace cairn
