// The overlaps of calls on one file that can open a known gap. Strict seeds avoid them, as programs do with locks.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "tests/support/gap.h"

namespace cairn {

// What a pending call does with a file.
struct FileUse {
  enum class Kind {
    kRead,
    kLoad,
    kStore,
    kUnsynced,  // a store has returned, and its pages may be dirty
    kWrite,     // through the kernel's pages
    kDirectWrite,
    kAppend,
    kCopy,  // into the file
    kReserve,
    kZero,
    kTruncate,
    kTruncatingOpen,
    kChmod,
    kSetAttributes,  // utime or link
  };
  Kind kind = Kind::kRead;
  size_t mount = 0;
  uint64_t inode = 0;
  uint64_t first = 0, end = 0;    // cells
  bool extends = false;           // it may end past the file's end
  bool trusts_fstat = false;      // it needs the size that fstat leaves in the kernel
  bool may_know_old_end = false;  // its kernel may have missed another mount's truncation

  bool only_reads() const { return kind == Kind::kRead || kind == Kind::kLoad; }
  bool is_mapped_change() const { return kind == Kind::kStore || kind == Kind::kUnsynced; }
  bool truncates() const { return kind == Kind::kTruncate || kind == Kind::kTruncatingOpen; }
};

// The gap that `use` could open beside the `pending` ones. `clears_tail`: as in SimKernelSettings.
std::optional<Gap> gap_beside(const FileUse& use, std::span<const FileUse> pending, bool clears_tail);
// Whether a truncation among `uses` may hold back dirty pages of its mount. Returns that truncation.
const FileUse* holding_back(std::span<const FileUse> uses);

}  // namespace cairn
