#include "master/sessions/lock_requests.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kWait = std::chrono::seconds(15);          // then the client gets an answer, and asks again
constexpr Duration kMargin = std::chrono::milliseconds(500);  // before the request's own deadline
// Per session. Each wait occupies a request on the session's connection, which needs some for other purposes.
constexpr size_t kLockWaitsMax = 4096;
// By then, a client that was woken has set its lock, or will not. The next ones may try.
constexpr Duration kTurnTime = std::chrono::seconds(1);

std::string lock_was_needed(InodeId inode) {
  return "another mount needed its lock on inode " + to_string(inode);
}
}  // namespace

LockRequests::LockRequests(MasterCore& core, Recalls& recalls, Lapses& lapses)
    : core_(core),
      recalls_(recalls),
      lapses_(lapses),
      changed_(core.world().executor()),
      waiting_(core.world().metrics().gauge("cairn_master_locks_waited_for", "Requests that wait for a lock.")),
      deadlocks_(core.world().metrics().counter("cairn_master_lock_deadlocks_total",
                                                "Lock requests that were refused because of a deadlock.")),
      tasks_(core.world().executor(), core.world().clock()) {}

bool LockRequests::locked_elsewhere(InodeId inode, SessionId session) const {
  for (auto it = interested_.lower_bound({inode, SessionId()}); it != interested_.end() && it->first == inode; ++it) {
    if (it->second != session) return true;
  }
  return waits_.others_wait(inode, session) || core_.machine().locks(inode).has_others(session);
}

Task<Result<WaitLockReply>> LockRequests::wait(WaitLockRequest request, TimePoint deadline) {
  request.lock.session = request.session;
  Result<void> right = check_lock(request.lock);
  if (!right) co_return right.error();
  if (waits_.of_session(request.session) >= kLockWaitsMax)
    co_return Error(ErrorCode::kWait, "this session is waiting for too many locks");
  TimePoint until = std::min(core_.world().clock().now() + kWait, deadline - kMargin);
  Interest interested = interest(request.inode, request.session);
  auto wake = std::make_shared<Condition>(core_.world().executor());
  LockWaits::Id id = waits_.add(request.inode, request.lock, request.place);
  uint64_t place = waits_.find(id)->place;  // the client keeps its place however the wait ends
  const Number number(request.session, request.wait);
  waiters_[id] = {.wake = wake, .number = number};
  // A request that was sent again replaces the first one.
  cancel({.session = request.session, .wait = request.wait});
  numbers_[number] = id;
  waiting_.set(static_cast<double>(waits_.size()));
  // A session that decides about these locks must hand them over first. No other one gets that right while this one
  // waits.
  Result<void> waited = co_await recalls_.wait_written(request.inode, request.session, until);
  const auto has_no_turn = [this, id] { return waiters_.contains(id) && !waiters_.at(id).has_turn; };
  if (waited && has_no_turn()) waited = co_await wait_in_queue(request.inode, id, wake, until);
  if (has_no_turn()) let_go(id);
  if (!waited) co_return waited.error();
  co_return WaitLockReply{.place = place};
}

Task<Result<void>> LockRequests::wait_in_queue(InodeId inode, LockWaits::Id id, std::shared_ptr<Condition> wake,
                                               TimePoint until) {
  if (waits_.in_a_circle(id, [this](InodeId file) { return core_.machine().locks(file); })) {
    deadlocks_.add();
    co_return Error(ErrorCode::kDeadlock, "the lock's owner is waiting for the caller");
  }
  need_awaited_holders(inode);
  std::vector<LockWaits::Id> free = waits_.free_now(inode, core_.machine().locks(inode));
  if (std::ranges::contains(free, id)) {
    begin_turn(id);
  } else {
    (void)co_await wake->wait_until(core_.world().clock(), until);
  }
  co_return Result<void>();
}

Task<Result<void>> LockRequests::need_silent_holders(InodeId inode, FileLock wanted, TimePoint deadline) {
  Result<void> gone;
  while (gone && !lapses_.silent().empty() && wanted.mode != LockMode::kUnlock && check_lock(wanted)) {
    const std::optional<FileLock> conflict = core_.machine().locks(inode).conflict(wanted);
    if (!conflict || !lapses_.is_silent(conflict->session)) break;
    gone = co_await lapses_.wait_gone(conflict->session, lock_was_needed(inode), deadline);
  }
  co_return gone;
}

void LockRequests::need_awaited_holders(InodeId inode) {
  if (lapses_.silent().empty()) return;
  const InodeLocks locks = core_.machine().locks(inode);
  for (const FileLock& wanted : waits_.of_inode(inode)) {
    if (const std::optional<FileLock> conflict = locks.conflict(wanted))
      lapses_.need(conflict->session, lock_was_needed(inode));
  }
}

void LockRequests::let_go(LockWaits::Id id) {
  waits_.remove(id);
  auto found = waiters_.find(id);
  if (found == waiters_.end()) return;
  found->second.wake->notify_all();
  if (auto own = numbers_.find(found->second.number); own != numbers_.end() && own->second == id) numbers_.erase(own);
  waiters_.erase(found);
  waiting_.set(static_cast<double>(waits_.size()));
}

// ---------------------------------------------------------------- turns

void LockRequests::begin_turn(LockWaits::Id id) {
  Waiter& waiter = waiters_.at(id);
  if (std::exchange(waiter.has_turn, true)) return;
  waits_.wake(id);
  waiter.wake->notify_all();
  tasks_.spawn(limit_turn(waits_.find(id)->inode, id));
}

Task<void> LockRequests::limit_turn(InodeId inode, LockWaits::Id id) {
  (void)co_await tasks_.sleep_for(kTurnTime);
  if (!waiters_.contains(id)) co_return;
  let_go(id);
  changed(inode);
}

void LockRequests::end_turns(InodeId inode, SessionId session, std::optional<uint64_t> owner) {
  for (const LockWaits::Id id : waits_.queue_of(inode)) {
    const FileLock& lock = waits_.find(id)->lock;
    if (waiters_.at(id).has_turn && lock.session == session && owner.value_or(lock.owner) == lock.owner) let_go(id);
  }
}

// A mount sets one lock of a file at a time. So a session with a turn never waits, or two could wait for each other.
bool LockRequests::would_overtake(InodeId inode, const FileLock& wanted) const {
  bool overtakes = false;
  for (const LockWaits::Id id : waits_.queue_of(inode)) {
    const FileLock& lock = waits_.find(id)->lock;
    const bool has_turn = waiters_.at(id).has_turn;
    if (lock.session == wanted.session) {
      if (has_turn) return false;
    } else if (in_the_way(lock, wanted) && (has_turn || releases_.contains({inode, {}}))) {
      overtakes = true;
    }
  }
  return overtakes;
}

Task<void> LockRequests::wait_for_turns(InodeId inode, FileLock wanted) {
  const TimePoint until = core_.world().clock().now() + kTurnTime;
  for (Result<void> in_time; in_time && would_overtake(inode, wanted);)
    in_time = co_await changed_.wait_until(core_.world().clock(), until);
}

// ---------------------------------------------------------------- changes of the queue

void LockRequests::cancel(const CancelWaitRequest& request) {
  auto found = numbers_.find({request.session, request.wait});
  if (found == numbers_.end()) return;
  const LockWaits::Wait* wait = waits_.find(found->second);
  InodeId inode = wait ? wait->inode : InodeId();
  let_go(found->second);
  if (inode) changed(inode);  // those behind it in the queue may not have to wait any more
}

void LockRequests::changed(InodeId inode) {
  for (const LockWaits::Id id : waits_.free_now(inode, core_.machine().locks(inode)))
    begin_turn(id);
  need_awaited_holders(inode);
  changed_.notify_all();
}

void LockRequests::drop_waits(SessionId session) {
  std::vector<LockWaits::Id> gone;
  for (const auto& [number, id] : numbers_) {
    if (number.first == session) gone.push_back(id);
  }
  for (LockWaits::Id id : gone)
    let_go(id);
  for (InodeId inode : waits_.inodes())
    changed(inode);
  changed_.notify_all();
}

}  // namespace cairn
