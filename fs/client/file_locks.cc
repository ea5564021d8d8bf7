#include "fs/client/file_locks.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kWaitAtMaster = std::chrono::seconds(20);  // longer than the master keeps such a request
// A longer wait moves to the master, which detects deadlocks and orders the waiters of all mounts.
constexpr Duration kWaitHere = std::chrono::milliseconds(100);
constexpr Duration kLockAgain = std::chrono::milliseconds(100);
constexpr Duration kHandOverAgain = std::chrono::milliseconds(500);
constexpr Duration kKeepLease = std::chrono::seconds(5);  // after the last lock or unlock
// After this many locks in a row without a competitor, take the exclusive lease even if other mounts have shared ones.
constexpr uint32_t kAloneMax = 4;
// After a request had to wait, this many more probably must, too. They wait first, because an attempt that fails costs
// an entry in the masters' log, and delays the unlock that it waits for.
constexpr uint32_t kWaitFirst = 16;
constexpr size_t kKeptHandlesMax = 16;  // per owner
constexpr int kWaitBitsPerProcess = 32;

FileLock unlocked(FileLock lock) {
  lock.mode = LockMode::kUnlock;
  return lock;
}

// As on the master, a flock that changes its mode is released first (flock(2)).
bool gives_up_first(const FileLock& wanted, const std::vector<FileLock>& had) {
  return wanted.kind == LockKind::kFlock && !had.empty() && had.front().mode != wanted.mode;
}

// Returns whether it has released a lock.
bool give_up_before(const FileLock& wanted, InodeLocks& locks) {
  return gives_up_first(wanted, locks.within(wanted)) && locks.set(unlocked(wanted));
}

// The locks that are certain while it is unknown whether the master has set `wanted`.
InodeLocks at_least(InodeLocks locks, const FileLock& wanted) {
  give_up_before(wanted, locks);
  if (wanted.mode == LockMode::kExclusive) return locks;
  for (FileLock piece : locks.within(wanted)) {
    piece.mode = wanted.mode;
    (void)locks.set(piece);
  }
  return locks;
}

// The calls of InodeLocks::set() that restore `had`, the locks that `lock` has replaced.
std::vector<FileLock> ways_back(const FileLock& lock, const std::vector<FileLock>& had) {
  std::vector<FileLock> steps = had;
  uint64_t at = lock.start;
  bool to_the_end = false;
  for (const FileLock& piece : had) {
    FileLock gap = unlocked(lock);
    gap.start = at;
    gap.end = piece.start - 1;
    if (piece.start > at) steps.push_back(gap);
    at = piece.end + 1;
    to_the_end = piece.end >= lock.end;
  }
  FileLock rest = unlocked(lock);
  rest.start = at;
  if (!to_the_end) steps.push_back(rest);
  return steps;
}
}  // namespace

class FileLocks::Using {
 public:
  Using(FileLocks& locks, InodeId inode)
      : locks_(locks), state_(locks.states_.try_emplace(inode, locks.world_.executor()).first->second) {
    ++state_.users;
  }
  ~Using() {
    --state_.users;
    state_.last_use = locks_.world_.clock().now();
  }
  Using(const Using&) = delete;
  Using& operator=(const Using&) = delete;
  State& operator*() const { return state_; }
  State* operator->() const { return &state_; }

 private:
  FileLocks& locks_;
  State& state_;
};

FileLocks::FileLocks(World& world, MasterLink& master, LeaseKeeper& leases)
    : world_(world),
      master_(master),
      leases_(leases),
      here_(world.metrics().counter("cairn_client_locks_total", "locks set and released", {{"decided", "here"}})),
      at_master_(
          world.metrics().counter("cairn_client_locks_total", "locks set and released", {{"decided", "at_master"}})),
      tasks_(std::make_unique<TaskGroup>(world.executor(), world.clock())) {}

FileLocks::State* FileLocks::find(InodeId inode) {
  auto found = states_.find(inode);
  return found == states_.end() ? nullptr : &found->second;
}

bool FileLocks::any(InodeId inode) const {
  auto found = states_.find(inode);
  return found != states_.end() && !found->second.used.empty();
}

bool FileLocks::decides(InodeId inode, const State& state) const {
  return leases_.decides_locks(inode) && state.waiting == 0 && !state.unsure;
}

// ---------------------------------------------------------------- for the mount's next process

void FileLocks::keep(InodeId inode, State& state, const InodeLocks& locks) {
  state.changed.notify_all();
  if (!master_.memory().enabled()) return;
  std::string tail;
  std::set<uint64_t> owners;
  for (const FileLock& lock : locks.all()) {
    tail += bytes_of_record(KeptLock{.owner = lock.owner,
                                     .start = lock.start,
                                     .end = lock.end,
                                     .pid = lock.pid,
                                     .kind = static_cast<uint16_t>(lock.kind),
                                     .mode = static_cast<uint16_t>(lock.mode)});
    owners.insert(lock.owner);
  }
  for (uint64_t owner : owners) {
    auto used = state.used.find(owner);
    if (used == state.used.end()) continue;
    // A record has a limited size. With fewer handles, a RELEASE could only end the owner's locks earlier.
    for (HandleId handle : used->second | std::views::take(kKeptHandlesMax))
      tail += bytes_of_record(KeptLockUse{.owner = owner, .handle = handle});
  }
  master_.memory().put(state.record, KeptLocks{.inode = inode.value, .locks = locks.all().size()}, tail);
}

void FileLocks::restore(const std::function<bool(HandleId)>& is_open) {
  // The master may still have waits of the previous process.
  next_wait_ = master_.memory().next_serial() << kWaitBitsPerProcess;
  for (auto& [record, kept, tail, data] : master_.memory().take<KeptLocks>()) {
    Using state(*this, InodeId(kept.inode));
    std::vector<KeptLock> locks(kept.locks);
    for (KeptLock& lock : locks)
      lock = take_from_record<KeptLock>(tail);
    while (!tail.empty()) {
      const auto use = take_from_record<KeptLockUse>(tail);
      if (is_open(use.handle)) state->used[use.owner].insert(use.handle);
    }
    for (const KeptLock& lock : locks) {
      if (!state->used.contains(lock.owner)) continue;  // it was being released
      state->mine.add({.session = {},
                       .owner = lock.owner,
                       .kind = static_cast<LockKind>(lock.kind),
                       .mode = static_cast<LockMode>(lock.mode),
                       .start = lock.start,
                       .end = lock.end,
                       .pid = lock.pid});
    }
    state->unsure = true;
    state->record = std::move(record);
  }
}

void FileLocks::report_restored() {
  for (const auto& [inode, state] : states_)
    tasks_->spawn(tell_later(inode, Duration::zero()));
}

// ---------------------------------------------------------------- setting

Task<Result<void>> FileLocks::set(InodeId inode, HandleId handle, FileLock lock, std::shared_ptr<LockWait> wait) {
  lock.session = {};
  Result<void> right = check_lock(lock);
  if (!right) co_return right;
  Using state(*this, inode);
  const SessionId session = master_.session();
  Queueing queueing{.began = world_.clock().now()};
  for (bool first = true;; first = false) {
    if (wait && wait->given_up()) co_return Error(ErrorCode::kInterrupted);
    // Only before waiting for the mutex: if the process is killed meanwhile, release() queues behind this request.
    if (lock.mode != LockMode::kUnlock) state->used[lock.owner].insert(handle);
    Semaphore::Permit guard = co_await state->mutex.lock();
    // Other mounts wait for a turn at the master until this one has asked for the lock there.
    if (const std::optional<uint64_t> turn = std::exchange(queueing.turn, std::nullopt);
        turn && (wait->given_up() || decides(inode, *state)))
      tasks_->spawn(cancel_wait(*turn));
    if (wait && wait->given_up()) co_return Error(ErrorCode::kInterrupted);
    if (session != master_.session()) co_return session_ended(ErrorCode::kSessionEnded);
    if (lock.mode == LockMode::kUnlock && state->mine.within(lock).empty() && !state->unsure) co_return Result<void>();
    std::vector<FileLock> had = state->mine.within(lock);
    if (first && wait && state->wait_first > 0 && lock.mode != LockMode::kUnlock && had.empty() &&
        !decides(inode, *state)) {
      --state->wait_first;
    } else {
      Result<bool> got = co_await attempt(inode, *state, lock, std::move(had), wait);
      if (!got) co_return got.error();
      if (*got) co_return Result<void>();
      if (!wait) co_return Error(ErrorCode::kAgain);
      state->wait_first = kWaitFirst;
    }
    Result<void> waited = co_await wait_for_turn(inode, *state, std::move(guard), lock, wait, queueing);
    if (!waited) co_return waited;
  }
}

Task<Result<bool>> FileLocks::attempt(InodeId inode, State& state, FileLock lock, std::vector<FileLock> had,
                                      std::shared_ptr<LockWait> wait) {
  Result<std::optional<FileLock>> in_the_way = co_await try_set(inode, state, lock);
  if (in_the_way.failed_with(ErrorCode::kSessionEnded)) co_return in_the_way.error();
  // Programs seldom check whether an unlock succeeded: the next report to the master must not lock the range again.
  if (!in_the_way && lock.mode == LockMode::kUnlock) apply_unsure(inode, state, lock);
  if (!in_the_way) co_return in_the_way.error();
  if (!*in_the_way && wait && wait->given_up()) {
    co_await put_back(inode, state, lock, std::move(had));
    co_return Error(ErrorCode::kInterrupted);
  }
  co_return !*in_the_way;
}

Task<Result<std::optional<FileLock>>> FileLocks::try_set(InodeId inode, State& state, FileLock lock) {
  if (!decides(inode, state) && state.mine != state.known) {
    // The session may only be suspended for a moment.
    SessionId session = master_.session();
    Result<void> valid = co_await master_.wait_valid(master_.request_deadline());
    if (!valid) co_return valid.error();
    // This file's locks have ended with the session.
    if (session != master_.session()) co_return session_ended(ErrorCode::kSessionEnded);
  }
  if (decides(inode, state)) {
    here_.add();
    const bool has_given_up = give_up_before(lock, state.mine);
    std::optional<FileLock> in_the_way = state.mine.conflict(lock);
    if (in_the_way && !has_given_up) co_return in_the_way;  // waking the waiters would change their order
    Result<void> set = in_the_way ? Result<void>() : state.mine.set(lock);
    keep(inode, state, state.mine);
    if (!set) co_return set.error();
    co_return in_the_way;
  }
  Result<void> told = co_await tell_all(inode, state);
  if (!told) co_return told.error();
  Result<std::optional<FileLock>> set = co_await set_at_master(inode, state, lock);
  co_return set;
}

Task<Result<std::optional<FileLock>>> FileLocks::set_at_master(InodeId inode, State& state, FileLock lock) {
  at_master_.add();
  uint64_t tenure = leases_.tenure(inode);
  SessionId session = master_.session();
  SetLockOp op{.inode = inode, .lock = lock};
  keep(inode, state, at_least(state.mine, lock));
  Result<MutationReply> reply = co_await master_.mutate_in(session, std::move(op));
  if (session != master_.session()) co_return session_ended(ErrorCode::kSessionEnded);
  if (!reply) {
    // The lock may have been set or not. Report the locks of this mount as soon as a master responds.
    state.unsure = state.unsure || outcome_unknown(reply.code());
    if (state.unsure) tasks_->spawn(tell_later(inode));
    keep(inode, state, state.mine);
    co_return reply.error();
  }
  give_up_before(lock, state.mine);
  if (!reply->conflict) (void)state.mine.set(lock);
  state.known = state.mine;
  keep(inode, state, state.mine);
  consider_lease(inode, state, *reply, tenure);
  co_return reply->conflict;
}

void FileLocks::consider_lease(InodeId inode, State& state, const MutationReply& reply, uint64_t tenure) {
  state.alone = reply.locked_elsewhere ? 0 : state.alone + 1;
  if (reply.locked_elsewhere) return;
  if (tenure != 0) {
    leases_.decide_locks(inode, tenure);
    return;
  }
  if ((!reply.leased_elsewhere || state.alone >= kAloneMax) && want_lease_) {
    state.alone = 0;
    want_lease_(inode);
  }
}

// Undoes a lock that is no longer wanted, by restoring the previous locks.
Task<void> FileLocks::put_back(InodeId inode, State& state, FileLock lock, std::vector<FileLock> had) {
  if (gives_up_first(lock, had)) had.clear();
  for (const FileLock& step : ways_back(lock, had)) {
    Result<std::optional<FileLock>> done = co_await try_set(inode, state, step);
    if (done.failed_with(ErrorCode::kSessionEnded)) co_return;  // all locks have ended with the session
    if (!done || *done) log_warning("client.lock_not_put_back", "inode={}", inode);
    if (!done) apply_unsure(inode, state, step);
  }
}

void FileLocks::apply_unsure(InodeId inode, State& state, const FileLock& lock) {
  (void)state.mine.set(lock);
  keep(inode, state, state.mine);
  state.unsure = true;
  tasks_->spawn(tell_later(inode));
}

// ---------------------------------------------------------------- reports to the master

Task<Result<void>> FileLocks::tell_all(InodeId inode, State& state) {
  if (state.mine == state.known && !state.unsure) co_return Result<void>();
  InodeLocks telling = state.mine;
  SessionId session = master_.session();
  ReplaceLocksOp op{.inode = inode, .locks = telling.all()};
  Result<MutationReply> reply = co_await master_.mutate_in(session, std::move(op));
  if (session != master_.session()) co_return session_ended(ErrorCode::kSessionEnded);
  if (reply.failed_with(ErrorCode::kConflict)) {
    // Another session has a conflicting lock, so the locks that were set here are lost.
    lose(state);
    state.unsure = true;
    keep(inode, state, state.mine);
    tasks_->spawn(tell_later(inode));
    co_return Error(ErrorCode::kIo, "the locks of this file were lost");
  }
  bool gone = reply.failed_with(ErrorCode::kStale);  // the file was deleted, and its locks with it
  if (!reply && !gone) {
    state.unsure = true;
    co_return reply.error();
  }
  state.known = std::move(telling);
  state.unsure = false;
  co_return Result<void>();
}

Task<void> FileLocks::hand_over(InodeId inode) {
  leases_.stop_deciding_locks(inode);
  State* known = find(inode);
  if (known) known->changed.notify_all();
  // No lock is decided here from now on. If the master knows all of them, there is nothing to wait for.
  if (!known || known->mine == known->known) co_return;
  Using state(*this, inode);
  while (!tasks_->stop_requested()) {
    Semaphore::Permit guard = co_await state->mutex.lock();
    SessionId session = master_.session();
    Result<void> told = co_await tell_all(inode, *state);
    if (told || session != master_.session()) co_return;
    log_warning("client.locks_not_handed_over", "inode={} error={}", inode, quoted(told.error().message()));
    guard = {};
    Result<void> slept = co_await tasks_->sleep_for(kHandOverAgain);
    if (!slept) co_return;
  }
}

Task<void> FileLocks::tell_later(InodeId inode, std::optional<Duration> delay) {
  Result<void> slept = co_await tasks_->sleep_for(delay.value_or(kHandOverAgain));
  while (slept && find(inode)) {
    Using state(*this, inode);
    Semaphore::Permit guard = co_await state->mutex.lock();
    if (!state->unsure) co_return;
    SessionId session = master_.session();
    Result<void> told = co_await tell_all(inode, *state);
    if (told || session != master_.session()) co_return;
    guard = {};
    slept = co_await tasks_->sleep_for(kHandOverAgain);
  }
}

// ---------------------------------------------------------------- waiting and testing

Task<Result<void>> FileLocks::wait_for_turn(InodeId inode, State& state, Semaphore::Permit guard, FileLock lock,
                                            std::shared_ptr<LockWait> wait, Queueing& queueing) {
  if (wait->given_up()) co_return Error(ErrorCode::kInterrupted);
  const TimePoint here_until = queueing.began + kWaitHere;
  const bool is_here = decides(inode, state) && world_.clock().now() < here_until;
  Result<void> waited;
  if (!is_here) {
    ++state.waiting;
    state.changed.notify_all();  // those that wait here follow, in their order
    waited = co_await tell_all(inode, state);
  }
  guard = {};
  if (waited) {
    if (const TimePoint now = world_.clock().now(); !wait->queued)
      wait->queued = LockWait::Queued{.from = now, .before = world_.executor().causes().explain(queueing.began, now)};
    wait->queued->until.reset();
    Task<Result<void>> waiting =
        is_here ? wait_here(inode, state, lock, wait, here_until) : wait_at_master(inode, lock, wait, queueing);
    waited = co_await std::move(waiting);
    wait->queued->until = world_.clock().now();
  }
  if (!is_here) --state.waiting;
  co_return waited;
}

// A change wakes all waiters in their order, and those that must wait again keep that order.
Task<Result<void>> FileLocks::wait_here(InodeId inode, State& state, FileLock lock, std::shared_ptr<LockWait> wait,
                                        TimePoint until) {
  wait->when_given_up([&state] { state.changed.notify_all(); });
  Result<void> woken;
  while (woken && !wait->given_up() && decides(inode, state) && state.mine.conflict(lock))
    woken = co_await state.changed.wait_until(world_.clock(), until);
  wait->when_given_up(nullptr);
  co_return wait->given_up() ? Error(ErrorCode::kInterrupted) : Result<void>();
}

Task<Result<void>> FileLocks::wait_at_master(InodeId inode, const FileLock& lock, std::shared_ptr<LockWait> wait,
                                             Queueing& queueing) {
  if (wait->given_up()) co_return Error(ErrorCode::kInterrupted);
  const uint64_t number = next_wait_++;
  const WaitLockRequest request{.inode = inode, .lock = lock, .wait = number, .place = queueing.place};
  wait->when_given_up([this, number] { tasks_->spawn(cancel_wait(number)); });
  auto reply = co_await master_.ask_session(request, world_.clock().now() + kWaitAtMaster, true);
  wait->when_given_up(nullptr);
  if (wait->given_up()) co_return Error(ErrorCode::kInterrupted);
  if (reply) queueing.place = reply->place;
  if (reply) queueing.turn = number;
  if (reply || reply.failed_with(ErrorCode::kTimeout)) co_return Result<void>();
  if (reply.failed_with(ErrorCode::kDeadlock)) co_return reply.error();
  // If no master responds, the next attempt to set the lock returns the error.
  Result<void> slept = co_await tasks_->sleep_for(kLockAgain);
  co_return slept;
}

Task<void> FileLocks::cancel_wait(uint64_t number) {
  auto reply = co_await master_.ask(CancelWaitRequest{.wait = number});
  if (!reply) log_debug("client.wait_not_cancelled", "error={}", quoted(reply.error().message()));
}

Task<Result<std::optional<FileLock>>> FileLocks::test(InodeId inode, FileLock lock) {
  lock.session = {};
  Result<void> right = check_lock(lock);
  if (!right) co_return right.error();
  {
    Using state(*this, inode);
    Semaphore::Permit guard = co_await state->mutex.lock();
    if (decides(inode, *state)) co_return state->mine.conflict(lock);
    Result<void> told = co_await tell_all(inode, *state);
    if (!told && !told.failed_with(ErrorCode::kSessionEnded)) co_return told.error();
  }
  auto reply = co_await master_.ask(TestLockRequest{.inode = inode, .lock = lock});
  if (!reply) co_return reply.error();
  // A process id on another machine has no meaning here.
  if (reply->conflict && reply->conflict->session != master_.session()) reply->conflict->pid = 0;
  co_return reply->conflict;
}

// ---------------------------------------------------------------- releasing

Task<void> FileLocks::release_owner(InodeId inode, uint64_t owner) {
  State* state = find(inode);
  if (!state) co_return;
  auto found = state->used.find(owner);
  if (found == state->used.end()) co_return;
  found->second.clear();
  co_await release(inode, {owner});
}

Task<void> FileLocks::release_handle(InodeId inode, HandleId handle) {
  State* state = find(inode);
  if (!state) co_return;
  // An owner keeps its locks if it has also locked through another handle. This one may have stayed open only because
  // of a mapping.
  std::vector<uint64_t> owners;
  for (auto& [owner, handles] : state->used) {
    if (handles.erase(handle) > 0 && handles.empty()) owners.push_back(owner);
  }
  if (!owners.empty()) co_await release(inode, std::move(owners));
}

Task<void> FileLocks::release(InodeId inode, std::vector<uint64_t> owners) {
  Using state(*this, inode);
  Semaphore::Permit guard = co_await state->mutex.lock();
  InodeLocks before = state->mine;
  bool had = state->unsure;
  for (uint64_t owner : owners) {
    // Any handles belong to requests that queue behind this one. The kernel reuses the numbers of owners.
    if (state->used[owner].empty()) state->used.erase(owner);
    had = state->mine.release({SessionId(), owner}) || had;
  }
  if (!had) co_return;
  keep(inode, *state, state->mine);
  (decides(inode, *state) ? here_ : at_master_).add();
  if (decides(inode, *state)) co_return;
  if (before != state->known || state->unsure) {
    Result<void> told = co_await tell_all(inode, *state);
    if (!told) tasks_->spawn(tell_later(inode));
    co_return;
  }
  SessionId session = master_.session();
  ReleaseLocksOp op{.inode = inode, .owners = std::move(owners)};
  Result<MutationReply> reply = co_await master_.mutate_in(session, std::move(op));
  if (session != master_.session()) co_return;
  if (reply) {
    state->known = state->mine;
  } else if (!tasks_->stop_requested()) {
    state->unsure = true;
    tasks_->spawn(tell_later(inode));
  }
}

bool FileLocks::keeps_lease(InodeId inode) const {
  auto found = states_.find(inode);
  if (found == states_.end()) return false;
  const State& state = found->second;
  bool recent = state.last_use + kKeepLease > world_.clock().now();
  return state.users > 0 || recent || !state.mine.empty() || state.mine != state.known;
}

std::vector<InodeId> FileLocks::forget_unused() {
  std::vector<InodeId> unused;
  for (auto it = states_.begin(); it != states_.end();) {
    State& state = it->second;
    // The master still has a lock that was released here. Report this before dropping the state.
    bool idle = state.users == 0 && state.used.empty() && state.mine.empty() && !state.unsure;
    if (idle && state.mine != state.known && state.last_use + kKeepLease <= world_.clock().now()) {
      state.unsure = true;
      tasks_->spawn(tell_later(it->first));
    }
    bool used = keeps_lease(it->first) || !state.used.empty() || state.unsure;
    if (!used) unused.push_back(it->first);
    it = used ? std::next(it) : states_.erase(it);
  }
  return unused;
}

std::set<FileLocks::HandleId> FileLocks::handles_of(const State& state) {
  std::set<HandleId> handles;
  for (const auto& [owner, used] : state.used) {
    if (state.mine.has_owner({SessionId(), owner})) handles.insert(used.begin(), used.end());
  }
  return handles;
}

void FileLocks::lose(State& state) {
  if (on_lost_) on_lost_(handles_of(state));
  state.mine = {};
}

Task<void> FileLocks::broken(InodeId inode) {
  if (!find(inode)) co_return;
  Using state(*this, inode);
  Semaphore::Permit guard = co_await state->mutex.lock();
  lose(*state);
  keep(inode, *state, state->mine);
  // The program learns that all its locks are lost, so also remove any that were set since.
  state->unsure = true;
  Result<void> told = co_await tell_all(inode, *state);
  if (!told) tasks_->spawn(tell_later(inode));
}

void FileLocks::lost() {
  for (auto& [inode, state] : states_) {
    lose(state);
    state.known = {};
    state.unsure = false;
    state.record.erase();
    state.changed.notify_all();
  }
}

}  // namespace cairn
