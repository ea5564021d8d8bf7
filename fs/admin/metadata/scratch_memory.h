// ScratchMemory is memory that the kernel can write to a disk if it is short of memory. The first `heap_bytes` come
// from the heap, the rest from a mapped file without a name in the directory for temporary files. If that has no space,
// the heap is used again. Nothing is freed before the end.
//
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory_resource>
#include <span>
#include <string>
#include <vector>

#include "common/base/units.h"
#include "common/runtime/owned_file.h"

namespace cairn {

// $TMPDIR, or /tmp.
std::string scratch_folder();

class ScratchMemory final : public std::pmr::memory_resource {
 public:
  explicit ScratchMemory(uint64_t heap_bytes = 256 * kMiB) : heap_left_bytes_(heap_bytes) {}
  ~ScratchMemory() override;
  ScratchMemory(const ScratchMemory&) = delete;
  ScratchMemory& operator=(const ScratchMemory&) = delete;

  uint64_t file_bytes() const { return file_bytes_; }

 private:
  void* do_allocate(size_t bytes, size_t alignment) override;
  void do_deallocate(void*, size_t, size_t) override {}
  bool do_is_equal(const memory_resource& other) const noexcept override { return this == &other; }
  bool map_more(size_t bytes);

  std::pmr::monotonic_buffer_resource heap_;
  uint64_t heap_left_bytes_;
  OwnedFile file_;
  uint64_t file_bytes_ = 0;
  std::vector<std::span<std::byte>> mappings_;
  void* free_ = nullptr;  // in the last mapping
  size_t free_bytes_ = 0;
};

}  // namespace cairn
