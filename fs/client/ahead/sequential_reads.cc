#include "fs/client/ahead/sequential_reads.h"

#include <algorithm>

namespace cairn {

namespace {
constexpr size_t kStreamsMax = 32;
constexpr uint64_t kRunBytesMin = 128 * kKiB;
constexpr uint64_t kWindowPerByteRead = 4;
constexpr uint64_t kReorderedBytesMax = 4 * kMiB;  // threads of the kernel may send their READs in any order
// The kernel reads around a page fault, in up to this many requests.
constexpr uint64_t kReadsOfOneFault = 4;
// The kernel may have requested this much for itself.
constexpr uint64_t kGuessedByKernelBytes = 2 * kKernelReadAheadBytes;
}  // namespace

uint64_t SequentialReads::Stream::window_bytes() const {
  const uint64_t run = next - begin;
  const bool sequential = begin == 0 ? reads > 1 : run > kReadsOfOneFault * largest_bytes;
  if (!sequential || run < kRunBytesMin) return 0;
  const uint64_t used = std::min(read_bytes, run);
  const uint64_t earned = (std::max(used + credit_bytes, kGuessedByKernelBytes) - kGuessedByKernelBytes) / 4 * 3;
  const uint64_t skipped = run - used;
  return std::min({earned - std::min(earned, skipped), kWindowPerByteRead * used, kReadAheadBytesMax});
}

void SequentialReads::Stream::share_credit(uint64_t& mount_credit_bytes, uint64_t file_bytes) {
  if (begin != 0) return;
  if (reads == 2) {
    credit_bytes = std::min(mount_credit_bytes, file_bytes);
    mount_credit_bytes -= credit_bytes;
  }
  if (next >= file_bytes && read_bytes >= file_bytes)
    mount_credit_bytes = std::min(mount_credit_bytes + file_bytes, kReadAheadBytesMax);
}

SequentialReads::Stream& SequentialReads::note(uint64_t offset, uint32_t size) {
  auto found = std::ranges::find_if(streams_, [offset](const Stream& stream) {
    if (stream.fetched == stream.next) return offset == stream.next;
    return offset > stream.begin && offset + kReorderedBytesMax >= stream.next && offset <= stream.fetched;
  });
  if (found != streams_.end()) {
    std::rotate(found, found + 1, streams_.end());
  } else {
    if (streams_.size() == kStreamsMax) streams_.erase(streams_.begin());
    streams_.push_back({.begin = offset, .next = offset});
  }
  Stream& stream = streams_.back();
  stream.next = std::max(stream.next, offset + size);
  stream.fetched = std::max(stream.fetched, stream.next);
  stream.largest_bytes = std::max(stream.largest_bytes, size);
  stream.read_bytes += size;
  ++stream.reads;
  return stream;
}

}  // namespace cairn
