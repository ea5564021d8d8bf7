#include "fs/admin/metadata/scratch_memory.h"

#include <cstdlib>
#include <fcntl.h>
#include <memory>
#include <sys/mman.h>
#include <unistd.h>

namespace cairn {

namespace {
constexpr size_t kMappingBytes = 64 * kMiB;
}  // namespace

std::string scratch_folder() {
  const char* folder = std::getenv("TMPDIR");
  return folder != nullptr && folder[0] != '\0' ? folder : "/tmp";
}

ScratchMemory::~ScratchMemory() {
  for (const std::span<std::byte> mapping : mappings_)
    ::munmap(mapping.data(), mapping.size());
}

// The space is allocated first: a full disk would otherwise end the process with SIGBUS.
bool ScratchMemory::map_more(size_t bytes) {
  if (!file_) {
    std::string name = scratch_folder() + "/cairn-fsck-XXXXXX";
    file_ = OwnedFile(::mkstemp(name.data()));
    if (!file_) return false;
    ::unlink(name.c_str());
  }
  const size_t size = (bytes / kMappingBytes + 1) * kMappingBytes;
  const auto offset = static_cast<off_t>(file_bytes_);
  if (::fallocate(file_.fd(), 0, offset, static_cast<off_t>(size)) != 0) return false;
  void* mapped = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, file_.fd(), offset);
  if (mapped == MAP_FAILED) return false;
  mappings_.emplace_back(static_cast<std::byte*>(mapped), size);
  file_bytes_ += size;
  free_ = mapped;
  free_bytes_ = size;
  return true;
}

void* ScratchMemory::do_allocate(size_t bytes, size_t alignment) {
  if (bytes <= heap_left_bytes_) {
    heap_left_bytes_ -= bytes;
    return heap_.allocate(bytes, alignment);
  }
  if (!std::align(alignment, bytes, free_, free_bytes_) && !map_more(bytes)) return heap_.allocate(bytes, alignment);
  void* taken = free_;
  free_ = static_cast<std::byte*>(free_) + bytes;
  free_bytes_ -= bytes;
  return taken;
}

}  // namespace cairn
