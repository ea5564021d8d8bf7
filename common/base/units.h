// Sizes and limits that are used in many places.
#pragma once

#include <cstdint>

namespace cairn {

inline constexpr uint64_t kKiB = 1024;
inline constexpr uint64_t kMiB = 1024 * kKiB;
inline constexpr uint64_t kGiB = 1024 * kMiB;

inline constexpr uint64_t kChunkSizeBytes = 64 * kMiB;        // a file's chunk i holds [i * 64 MiB, (i + 1) * 64 MiB)
// A stream reads this much from one replica: enough for few seeks, and its read-ahead still keeps several disks busy.
inline constexpr uint64_t kStripeBytes = 16 * kMiB;
inline constexpr uint64_t kBlockSizeBytes = 4 * kKiB;         // one checksum per block
inline constexpr uint64_t kExtentGroupBytes = 256 * kKiB;     // extents and checksums are stored per group
inline constexpr uint64_t kMaxPayloadBytes = 4 * kMiB;        // raw data of one RPC
inline constexpr uint64_t kMaxMessageBytes = 1 * kMiB;        // Cap'n Proto message of one RPC
inline constexpr uint64_t kMaxFileSizeBytes = uint64_t{1} << 60;
inline constexpr uint32_t kDomainBytesMax = 255;              // of a mount's domain
inline constexpr uint32_t kMaxNameBytes = 255;                // NAME_MAX
inline constexpr uint32_t kMaxSymlinkBytes = 4095;            // PATH_MAX - 1
inline constexpr uint32_t kMaxLinks = 65000;                  // per file, as in ext4; subdirectories are not limited
inline constexpr uint32_t kMaxXattrValueBytes = 64 * kKiB;    // XATTR_SIZE_MAX

// The number of chunks in a file of this size without holes.
constexpr uint64_t chunks_in(uint64_t size_bytes) {
  return size_bytes / kChunkSizeBytes + (size_bytes % kChunkSizeBytes != 0);
}

}  // namespace cairn
