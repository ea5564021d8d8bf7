// The units in which the kernel caches files: pages, and folios of several pages. Pure.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace cairn {

inline constexpr uint64_t kFileEnd = UINT64_MAX;

struct ByteRange {
  uint64_t begin = 0;
  uint64_t end = 0;  // exclusive

  bool overlaps(const ByteRange& other) const { return begin < other.end && other.begin < end; }
  bool operator==(const ByteRange&) const = default;
};

// The parts of `range` that are not in `taken`, in order.
std::vector<ByteRange> without(ByteRange range, std::vector<ByteRange> taken);

// Both sizes are powers of two.
struct KernelPages {
  uint64_t page_bytes = 4096;  // 16 or 64 KiB on some machines
  // Newer kernels combine pages into folios. A folio has any power of two of pages, up to this size, and is aligned to
  // its size. The kernel locks and drops it as a whole.
  uint64_t folio_bytes_max = 4096;

  ByteRange page_of(uint64_t offset) const;
  // All pages that the range touches.
  ByteRange whole_pages(ByteRange range) const;
  // The largest folio that may contain the page, and its parts. The folio that the kernel really uses contains each
  // part completely or not at all. The parts outside of it come first, and the page itself is last.
  ByteRange folio_around(ByteRange page) const;
  std::vector<ByteRange> folio_parts(ByteRange page) const;
};

// For this machine.
KernelPages kernel_pages();
// For a kernel release as reported by uname(2).
KernelPages kernel_pages_of(uint64_t page_bytes, std::string_view release);

}  // namespace cairn
