#include "fs/fuse/caches/kernel_size.h"

#include <algorithm>

namespace cairn {

bool KernelSize::is_being_written_to(uint64_t size, int thread) const {
  return writer_ && size == min_ && (thread == 0 || thread != *writer_);
}

std::optional<LateAnswer> KernelSize::late_before(uint64_t size, bool may_be_mapped, TimePoint now) const {
  const bool would_undo = late_.directory ? late_.size != size : may_be_mapped && late_.size < size;
  return would_undo && now < late_.until ? std::optional(late_) : std::nullopt;
}

void KernelSize::told(uint64_t size, const KernelPages& pages) {
  last_ = size;
  min_ = std::min(min_, size);
  max_ = std::max(max_, size);
  // If the kernel already has this size, its last page keeps the data past the size.
  read_end_ = std::min(read_end_, pages.whole_pages({0, size}).end);
}

void KernelSize::set(uint64_t size) {
  const bool clears_tail = size == 0 || size < min_;
  if (clears_tail) read_end_ = std::min(read_end_, size);
  last_ = min_ = size;
  max_ = std::max(max_, size);
  writer_.reset();
}

void KernelSize::written(uint64_t end, int thread) {
  if (end > min_) writer_ = thread;
  if (last_) last_ = std::max(*last_, end);
  min_ = std::max(min_, end);
  max_ = std::max(max_, end);
}

// The write-back of a mapping takes no lock. It ends inside a page only at the kernel's size.
void KernelSize::write_arrived(ByteRange range, bool from_mapping, const KernelPages& pages) {
  if (!from_mapping) {
    file_locked();
    tail_cleared(range.begin);
  } else if ((range.end - range.begin) % pages.page_bytes != 0) {
    tail_cleared(kFileEnd);
  }
}

// The kernel reads no page past its size, so only the highest one can be its last.
void KernelSize::read_answered(ByteRange asked, uint64_t bytes) {
  const uint64_t end = asked.begin + bytes;
  if (asked.overlaps(cleared_)) cleared_ = {};
  if (bytes > 0 && end > min_) read_end_ = std::max(read_end_, end);
  // If the kernel has another size, it clears the page past `last_` when it applies an answer, even after this READ.
  if (last_ && (min_ < max_ || was_in_doubt_) && asked.begin < *last_ && *last_ < end) cleared_end_ = *last_;
  if (end < asked.end) may_end_at(end);
}

// The last size is also in doubt if the kernel may have ignored it, and kept a larger one.
void KernelSize::may_end_at(uint64_t end) {
  min_ = std::min(min_, end);
  if (end < max_ || last_ != max_) last_.reset();
}

void KernelSize::file_locked() {
  late_ = {};
  was_in_doubt_ = false;
}

void KernelSize::will_be_replaced() {
  file_locked();
  was_in_doubt_ = min_ < max_;
  max_ = last_.value_or(min_);
}

void KernelSize::tail_cleared(uint64_t end) {
  if (min_ >= std::min(end, read_end_)) return;
  cleared_end_ = read_end_;
  if (last_ && max_ < read_end_ && cleared_.end == 0) cleared_ = {max_, read_end_};
}

void KernelSize::cleared_page_dropped(uint64_t end) {
  if (cleared_end_ != end) return;
  cleared_end_ = 0;
  cleared_ = {};
}

// A thread that has seen the new size may have stored into the page already.
ByteRange KernelSize::cleared_in(uint64_t offset, std::string_view data) const {
  if (!cleared_.overlaps({offset, offset + data.size()})) return {};
  data = data.substr(0, cleared_.end - offset);
  const uint64_t zeros_begin = offset + (data.find_last_not_of('\0') + 1);
  return {std::max(cleared_.begin, zeros_begin), offset + data.size()};
}

void KernelSize::grows_during_read(uint64_t size, const KernelPages& pages) {
  if (last_ && *last_ < size && min_ < max_ && *last_ % pages.page_bytes != 0) cleared_end_ = *last_;
}

void KernelSize::o_direct_write_ended(TimePoint began, bool failed, TimePoint now) {
  has_o_direct_ = true;
  if (failed) o_direct_failed_ = now;
  if (began <= o_direct_failed_) rollback_until_ = now + kRollbackWithin;
}

}  // namespace cairn
