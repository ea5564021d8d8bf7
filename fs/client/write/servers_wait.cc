#include "fs/client/write/servers_wait.h"

#include <algorithm>

#include "common/rpc/room_hint.h"

namespace cairn {

namespace {
constexpr Duration kAskAgain = std::chrono::milliseconds(500);
}  // namespace

Deadline ServersWait::count_from(TimePoint began) {
  began_ = std::max(began_, began);
  if (!deadline_.is_patient()) deadline_ = began_ + shared_.patience.timeout();
  return deadline_;
}

Task<Result<void>> ServersWait::pause_after(Error refusal, TaskGroup& tasks) {
  Patience& patience = shared_.patience;
  if (waits_for_room(refusal)) {
    if (space_.note_full(deadline_, 2 * kAskAgain)) co_return Error(ErrorCode::kNoSpace, refusal.context);
  } else {
    space_.reset();
    patience.note_outage("chunkservers", refusal);
    if (patience.is_over(began_ + kServersWait)) {
      bool gives_up = true;
      if (deadline_.is_patient()) gives_up = co_await shared_.master.has_lost(inode_, index_, {});
      if (gives_up) co_return refusal;
      began_ = patience.now();
    }
  }
  if (patience.is_over(deadline_)) co_return refusal;
  const Result<void> slept = co_await tasks.sleep_for(kAskAgain);
  co_return slept;
}

}  // namespace cairn
