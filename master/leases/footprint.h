// Footprint: a superset of the inodes that a session holds, in a fixed size (docs/decisions/068-footprints.md). It has
// two bitmaps, in which each bit stands for ranges of inode numbers. FootprintSum is the union of several footprints.
//
// Pure. Not thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/ids.h"

namespace cairn {

// The bitmaps of a footprint. Each bit of kExclusive is also set in kAny.
enum class HoldKind : uint8_t {
  kAny,        // leases of both kinds, and open files
  kExclusive,  // exclusive leases and page slots
};

class Footprint {
 public:
  static constexpr size_t kBits = 4096;
  static constexpr uint8_t kShift = 9;

  // An inode's bit is (number >> shift) % kBits. Footprints that are combined must have the same shift.
  explicit Footprint(uint8_t shift = kShift) : shift_(shift) {}

  // Returns whether that has set a new bit.
  bool add(InodeId inode, HoldKind how);
  bool has(InodeId inode, HoldKind how) const;
  bool empty() const;
  bool operator==(const Footprint&) const = default;

  // The stored record (docs/internals/formats.md): 18 to 1,042 bytes.
  std::string encode() const;
  // No value if the record is damaged, or has another format or shift. Its session may then hold anything.
  static std::optional<Footprint> decode(std::string_view record, uint8_t shift);

 private:
  friend class FootprintSum;
  static constexpr size_t kWordBits = 64;
  using Bitmap = std::array<uint64_t, kBits / kWordBits>;
  static size_t bit_of(InodeId inode, uint8_t shift) { return (inode.value >> shift) % kBits; }

  uint8_t shift_;
  std::array<Bitmap, 2> bitmaps_{};  // by HoldKind
};

struct FootprintOptions {
  uint8_t shift = Footprint::kShift;
  uint32_t shrink_period_ms = 30'000;  // an unused bit is cleared after one or two
};

class FootprintSum {
 public:
  explicit FootprintSum(uint8_t shift) : shift_(shift) {}

  void add(const Footprint& footprint) { change(footprint, 1); }
  // The footprint must have been added.
  void remove(const Footprint& footprint) { change(footprint, -1); }
  bool has(InodeId inode, HoldKind how) const;

 private:
  void change(const Footprint& footprint, int32_t by);

  uint8_t shift_;
  std::array<std::array<int32_t, Footprint::kBits>, 2> counts_{};  // by HoldKind and bit
};

}  // namespace cairn
