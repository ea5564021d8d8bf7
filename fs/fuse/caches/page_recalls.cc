#include "fs/fuse/caches/page_recalls.h"

#include <cerrno>
#include <deque>
#include <utility>

namespace cairn {

namespace {

// From this pass on, new READs wait. Otherwise there might always be another pass.
constexpr int kHoldingPass = 3;
// Between later passes.
constexpr Duration kPause = std::chrono::milliseconds(2);
constexpr ByteRange kAllPages{0, kFileEnd};

Notification pages_of(const KernelInode& inode, ByteRange range) {
  return {.kind = Notification::Kind::kPages,
          .inode = inode.id(),
          .offset = range.begin,
          .size = range.end == kFileEnd ? 0 : range.end - range.begin};
}

}  // namespace

Task<void> PageRecalls::read_may_begin(InodeRef inode, ByteRange range) {
  inode->traffic().read_waits(range);
  while (inode->traffic().holds(range))
    co_await passes_.wait();
}

Task<void> PageRecalls::drop_range(InodeRef inode, ByteRange range) {
  Notifications::CallPtr call = notifications_.send(pages_of(*inode, range));
  // A READ ends without this call. Until then, the pages after it are outdated.
  for (bool is_read = true; is_read;) {
    is_read = inode->traffic().is_read(range);
    const std::optional<int> answer =
        co_await notifications_.answer_within(call, notifications_.options().long_patience);
    if (answer) co_return;
    is_read = is_read || inode->traffic().is_read(range);
  }
  notifications_.leave(call);
}

Task<bool> PageRecalls::drop_all(InodeRef inode) {
  if (inode->lookups() == 0 || !inode->may_have_pages()) co_return false;
  TaskGroup& tasks = notifications_.tasks();
  PageTraffic& traffic = inode->traffic();
  const KernelInode::Dropping dropping(*inode);
  while (traffic.in_pass())
    co_await passes_.wait();
  bool known = true;
  Moment given_last = inode->pages_given_last();
  bool all = traffic.partial_pages(kAllPages, kNever).empty();
  std::vector<ByteRange> ranges = {kAllPages};
  for (int pass = 1; !ranges.empty() && !tasks.stop_requested(); ++pass) {
    traffic.begin_pass(pass >= kHoldingPass);
    // A READ takes long, and the kernel does not hold its pages, so the notification did not wait for it.
    if (pass > kHoldingPass) {
      Result<void> slept = co_await tasks.sleep_for(kPause);
      if (!slept) ranges.clear();
    }
    // A notification for the page of a waiting READ would let that READ through, and so cause another pass. The program
    // would then read the dropped page again, without end.
    ranges = traffic.without_waiting_reads(ranges);
    if (!ranges.empty()) known = co_await pass_over(inode, std::move(ranges));
    ranges = traffic.end_pass();
    // An older answer may have filled a page after the notification had passed it. Repeat this once for all pages,
    // because any of them may have changed meanwhile.
    if (!ranges.empty() && pass + 1 < kHoldingPass) ranges = {kAllPages};
  }
  // Handles that bypass the pages need not drop anything from here on, not even after each WRITE.
  if (all && ranges.empty() && !tasks.stop_requested()) inode->pages_dropped(given_last);
  passes_.notify_all();
  co_return known;
}

Task<bool> PageRecalls::pass_over(InodeRef inode, std::vector<ByteRange> ranges) {
  const Duration patience = notifications_.options().patience;
  PageTraffic& traffic = inode->traffic();
  const KernelPages& kernel = traffic.kernel();
  bool known = true;
  struct Part {
    ByteRange range;
    uint64_t folio = 0;  // number of a folio that a WRITE may hold in part; 0: none
  };
  std::deque<Part> left;
  uint64_t folios = 0;
  // Splits a range into notifications. A folio that the kernel may hold until a WRITE is answered gets its own ones.
  auto plan = [&](ByteRange range, const std::vector<ByteRange>& pages) {
    std::vector<ByteRange> around;
    for (const ByteRange& page : pages)
      around.push_back(kernel.folio_around(page));
    for (const ByteRange& part : without(range, around))
      left.push_back({.range = part});
    for (const ByteRange& page : pages) {
      ++folios;
      for (const ByteRange& part : kernel.folio_parts(page)) {
        if (part.overlaps(range)) left.push_back({.range = part, .folio = folios});
      }
    }
  };
  for (const ByteRange& range : ranges)
    plan(range, traffic.partial_pages(range, clock_.now()));
  while (!left.empty()) {
    Part part = left.front();
    left.pop_front();
    Notifications::CallPtr call = notifications_.send(pages_of(*inode, part.range));
    bool apart = false;  // the WRITE does not hold this part
    for (;;) {
      std::optional<int> answer = co_await notifications_.answer_within(call, patience);
      if (answer) known = *answer != -ENOENT;
      if (answer) break;
      // It may be blocked behind a READ that this pass holds back.
      traffic.let_through(part.range);
      passes_.notify_all();
      std::vector<ByteRange> pages = traffic.partial_pages(part.range, clock_.now() - patience);
      // It is blocked behind a request that will be answered. The page of a concurrent WRITE may be up to date then. In
      // that case the kernel does not hold it, and it must still be dropped.
      if (apart || pages.empty() || traffic.read_or_written_back(part.range)) continue;
      // If the next part, which is closer to the page, is not blocked, this one is not in the folio of the page.
      if (part.folio != 0 && !left.empty() && left.front().folio == part.folio) {
        Notifications::CallPtr next = notifications_.send(pages_of(*inode, left.front().range));
        std::optional<int> next_answer = co_await notifications_.answer_within(next, patience);
        if (next_answer) {
          left.pop_front();
          std::erase_if(pages, [&](const ByteRange& page) { return !page.overlaps(part.range); });
          // The kernel holds it for a request that was answered, until the program behind that has run.
          apart = pages.empty();
          if (apart) continue;
          // A WRITE fills another page, which is in this part.
          notifications_.leave(call);
          plan(part.range, pages);
          break;
        }
        notifications_.leave(next);
      }
      // It is blocked behind one of this mount's own WRITEs, which may wait for another mount. So the folio is not up
      // to date, and no program reads it. It is dropped as a whole when the WRITE is answered.
      notifications_.leave(call);
      if (part.folio == 0 && pages != std::vector{part.range}) plan(part.range, pages);
      std::erase_if(left, [&](const Part& other) { return part.folio != 0 && other.folio == part.folio; });
      break;
    }
  }
  co_return known;
}

}  // namespace cairn
