#include "fs/admin/changes/change_watch.h"

#include <algorithm>
#include <chrono>
#include <sys/stat.h>
#include <utility>

namespace cairn {
namespace {

constexpr uint32_t kWatchWaitMs = 5000;

InodeId inode_of_directory(const MountedDirectory& directory) {
  struct stat found{};
  return InodeId(::fstat(directory.descriptor(), &found) == 0 ? found.st_ino : 0);
}

// The earlier run has passed over the changes of this directory.
void begin_with_gap(ReadChangesReply& page, const ChangePosition& after) {
  if (!page.changes.empty() && page.changes.front().kind == ChangeKind::kGap) return;
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  page.changes.insert(page.changes.begin(), {.kind = ChangeKind::kGap,
                                             .time = page.changes.empty() ? now.count() : page.changes.front().time,
                                             .record = after.record,
                                             .item = after.item,
                                             .author = static_cast<uint16_t>(page.authors.size()),
                                             .text = "the position belongs to another directory, which had this path"});
  page.authors.emplace_back();
}

}  // namespace

ChangeWatch::ChangeWatch(MountedDirectory directory, Start start, bool once)
    : directory_(std::move(directory)),
      inode_(inode_of_directory(directory_)),
      request_(std::move(start.request)),
      is_other_directory_(start.directory && start.directory != inode_),
      once_(once) {}

Result<ReadChangesReply> ChangeWatch::next() {
  Result<ReadChangesReply> page = directory_.read_changes(request_);
  if (!page) return page;
  const auto has_no_author = [&page](const ListedChange& change) { return change.author >= page->authors.size(); };
  if (std::ranges::any_of(page->changes, has_no_author))
    return Error(ErrorCode::kBadMessage, "the masters have sent a change without its author");
  if (std::exchange(is_other_directory_, false)) begin_with_gap(*page, request_.after);
  names_.complete(directory_, page->changes);
  had_gap_ = had_gap_ || std::ranges::count(page->changes, ChangeKind::kGap, &ListedChange::kind) > 0;
  if ((once_ || had_gap_) && (!end_ || page->next.list != request_.after.list)) end_ = page->end;
  is_current_ = page->next.record >= page->end;
  // Only the next page tells whether another list goes on.
  if (page->is_rest && !had_gap_) end_.reset();
  request_ = {.after = page->next,
              .wait_ms = is_current_ && !end_ && !once_ ? kWatchWaitMs : 0,
              .has_read_rest = page->is_rest && is_current_};
  return page;
}

}  // namespace cairn
