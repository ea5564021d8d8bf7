// KernelSize tracks the size that the kernel has for one file (docs/internals/protocol.md, "What the kernel keeps").
// The kernel may ignore an answer, or apply it late, so the mount only knows bounds. Operations report events, and ask
// what an answer needs first: a dropped page, a wait, or a notice.
//
// Pure: time arrives as an argument. Owned by a KernelInode, whose report() passes the events on.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "common/base/ids.h"
#include "common/runtime/clock.h"
#include "fs/fuse/caches/kernel_pages.h"

namespace cairn {

// An answer to SETATTR, LINK or CREATE that the kernel may not have applied yet, and applies even after a newer one.
struct LateAnswer {
  uint64_t size = 0;
  TimePoint until{};  // the kernel has applied the answer by then
  InodeId directory;  // of a LINK, which locks it until then
  bool operator==(const LateAnswer&) const = default;
};

class KernelSize {
 public:
  KernelSize() = default;
  // For a file that the mount's previous process has told the kernel about.
  explicit KernelSize(std::optional<uint64_t> last) : last_(last), min_(0), max_(last.value_or(0)) {}

  // The last size that the kernel received, or the end of a later write. None if a short READ may have lowered it.
  std::optional<uint64_t> last() const { return last_; }
  // The bounds, once the kernel has processed all answers.
  uint64_t min() const { return min_; }
  uint64_t max() const { return max_; }
  bool may_end_before(uint64_t size) const { return extending_ || min_ < size; }
  // Whether another thread than `thread` has extended the file to `size`, in a call that may still run.
  bool is_being_written_to(uint64_t size, int thread) const;
  bool extending() const { return extending_; }  // a notice of SizeNotices is under way
  // The answer that the kernel must apply before it may receive `size`. After a SETATTR, the kernel drops its pages, so
  // only a file that `may_be_mapped` for writing can lose data.
  std::optional<LateAnswer> late_before(uint64_t size, bool may_be_mapped, TimePoint now) const;
  // The kernel reads whole pages, so its last one may have data that other mounts have written past its size. Recent
  // kernels clear that data when they extend the file, or write the page back. Drop the page that ends here; 0: none.
  uint64_t cleared_end() const { return cleared_end_; }
  // The end of this write-back of a mapping, if it has only the kernel's zeros in place of that data. Leave it out.
  ByteRange cleared_in(uint64_t offset, std::string_view data) const;
  // Whether the mount's next process must drop the pages, because it will not know of such data. After a restart, the
  // kernel's size is unknown, so any READ may have brought some.
  bool has_hidden_tail() const { return cleared_end_ != 0 || read_end_ > min_; }

  // ---- events
  void told(uint64_t size, const KernelPages& pages);  // in an answer, which the kernel may ignore
  // The kernel gets this size in a way that it never ignores: a truncation, or a notice.
  void set(uint64_t size);
  void set_extending(bool extending) { extending_ = extending; }
  // A call of `thread` has written up to `end`. The kernel takes that size only when the whole call ends.
  void written(uint64_t end, int thread);
  void write_arrived(ByteRange range, bool from_mapping, const KernelPages& pages);
  void read_answered(ByteRange asked, uint64_t bytes);
  void may_end_at(uint64_t end);      // the kernel may have lowered its size
  void file_locked();                 // a request has arrived for which the kernel locks the file
  void will_be_replaced();            // that request is a SETATTR or LINK
  void answered_late(LateAnswer answer) { late_ = answer; }
  void applied(LateAnswer answer) { late_ = late_ == answer ? LateAnswer() : late_; }
  // The kernel clears its last page from its size on, if that is below `end`.
  void tail_cleared(uint64_t end);
  // The size is about to grow, while a READ may hold the last page. If an answer has brought a new size, the kernel
  // waits for that READ, and then clears the page from that size on.
  void grows_during_read(uint64_t size, const KernelPages& pages);
  void cleared_page_dropped(uint64_t end);
  void pages_dropped() { read_end_ = 0; }
  void forgotten() { extending_ = std::exchange(*this, {}).extending_; }  // a notice is still under way

  // ---- If a write with O_DIRECT fails past the kernel's size, the kernel truncates the file to that size: a rollback.
  void used_with_o_direct() { has_o_direct_ = true; }
  bool has_o_direct() const { return has_o_direct_; }
  // The parts of a large write run in parallel, and the rollback follows the last.
  void o_direct_write_ended(TimePoint began, bool failed, TimePoint now);
  // Whether such a write has failed a moment ago. True only once.
  bool take_o_direct_failure(TimePoint now) { return now < std::exchange(rollback_until_, {}); }

 private:
  static constexpr Duration kRollbackWithin = std::chrono::seconds(10);

  std::optional<uint64_t> last_;
  uint64_t min_ = UINT64_MAX;  // the kernel always applies the first answer
  uint64_t max_ = 0;
  std::optional<int> writer_;  // the thread whose write has raised `min_`; 0: one that /proc does not show
  LateAnswer late_;            // to a SETATTR or LINK; the kernel locks the file for both, so there is at most one
  uint64_t read_end_ = 0;      // the highest end of a READ past `min_`
  uint64_t cleared_end_ = 0;
  ByteRange cleared_;  // the part of that page that was certainly past the size, until the page is read again
  TimePoint o_direct_failed_{};
  TimePoint rollback_until_{};
  bool was_in_doubt_ = false;  // before will_be_replaced(); the kernel keeps its size until it applies the answer
  bool has_o_direct_ = false;
  bool extending_ = false;
};

}  // namespace cairn
