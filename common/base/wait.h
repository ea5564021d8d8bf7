// What a call has waited for, and how long (docs/decisions/031-causes.md). Thread-safe functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn {

// These numbers are sent. Receivers show unknown ones as kOther.
enum class WaitKind : uint8_t {
  kOther,         // the program's own work, pauses before retries, and waits that are forgotten
  kNetwork,       // includes connecting
  kServer,        // the server's own work and queues
  kNoAnswer = 4,  // an attempt that failed
  kDiskQueue,
  kDisk,
  kLog,      // until a majority of the masters has synced a change
  kRecall,   // until another mount has answered
  kLeader,   // until a master leads
  kReclaim,  // until the mounts have reported to a new leader
  kLock,
  kMemory,
  kFreeze,
  kQuota,
  kRateLimit,
};

struct Wait {
  WaitKind kind = WaitKind::kOther;
  std::string server = {};  // such as "master 10.0.0.1:9400"; empty: the program itself has waited
  std::string object = {};  // a disk's directory, a mount, or the reason why memory was full; may be empty
  uint64_t time_us = 0;

  bool operator==(const Wait&) const = default;
};

inline constexpr size_t kWaitsMax = 8;  // of one call
inline constexpr size_t kWaitNameBytesMax = 200;

// For scripts, such as "disk_queue".
std::string_view to_string(WaitKind kind);
// For people, without the time: "chunkserver 10.0.0.2:9410: disk /data/1".
std::string describe(const Wait& wait);

// Adds the time to an equal wait, or appends this one.
void add_wait(std::vector<Wait>& waits, Wait wait);
// Sorts the longest to the front, and keeps kWaitsMax.
void keep_longest(std::vector<Wait>& waits);

// The form in which a server appends its waits to an answer (docs/internals/formats.md, "Frames").
std::string encode_waits(const std::vector<Wait>& waits);
// Accepts untrusted input, and stops at its first fault.
std::vector<Wait> decode_waits(std::string_view bytes);

}  // namespace cairn
