#include "fs/admin/changes/change_watch.h"

#include <algorithm>

namespace cairn {
namespace {
constexpr uint32_t kWatchWaitMs = 5000;
}  // namespace

Result<ReadChangesReply> ChangeWatch::next() {
  Result<ReadChangesReply> page = directory_.read_changes(request_);
  if (!page) return page;
  const auto has_no_author = [&page](const ListedChange& change) { return change.author >= page->authors.size(); };
  if (std::ranges::any_of(page->changes, has_no_author))
    return Error(ErrorCode::kBadMessage, "the masters have sent a change without its author");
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
