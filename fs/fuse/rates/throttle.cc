#include "fs/fuse/rates/throttle.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

namespace cairn {

namespace {
// Buckets keep their allowance for much longer, so this delays single calls, but does not lower the rate.
constexpr Duration kThrottleRound = std::chrono::milliseconds(10);
// Looking at a caller reads /proc.
constexpr uint64_t kRoundsPerSignalCheck = 5;
constexpr uint64_t kRoundsPerCallerCheck = 100;
}  // namespace

Throttle::Waiter::Waiter(Throttle& throttle_in, Reply& reply_in, Cost cost_in)
    : throttle(throttle_in), reply(reply_in), cost(cost_in), released(throttle_in.tasks_.executor()) {
  throttle.waiters_.push_back(*this);
  throttle.waiting_bytes_ += cost.memory_bytes();
}

Throttle::Waiter::~Waiter() {
  if (is_linked()) throttle.remove(*this);
}

void Throttle::Waiter::wait_for(std::shared_ptr<RateBucket> next) {
  if (bucket) --bucket->waiting;
  bucket = std::move(next);
  if (bucket) ++bucket->waiting;
}

Throttle::Throttle(Executor& executor, FileSystem& file_system, KernelInodes& inodes, const Notifier& notifier,
                   const CallerInfo& callers, TaskGroup& tasks)
    : file_system_(file_system),
      inodes_(inodes),
      notifier_(notifier),
      callers_(callers),
      tasks_(tasks),
      rates_(file_system, inodes, tasks),
      resumed_(executor) {}

void Throttle::limits_exist(bool exist) {
  const bool existed = std::exchange(on_, exist);
  if (exist || !existed) return;
  release_waiting();
  rates_.clear();
}

uint64_t Throttle::bytes_per_second(InodeId inode) {
  uint64_t lowest = UINT64_MAX;
  for (const std::shared_ptr<RateBuckets>& buckets : rates_.of(inode, tasks_.clock().now())) {
    if (buckets->bytes.is_limited()) lowest = std::min(lowest, buckets->bytes.per_second());
  }
  return lowest;
}

// ---------------------------------------------------------------- calls

Task<void> Throttle::change(Reply* reply, InodeId inode, uint64_t count) {
  return admit(reply, {.inode = inode, .measure = &RateBuckets::changes, .amount = count});
}

Task<void> Throttle::write(Reply* reply, InodeId file, uint64_t bytes) {
  return admit(reply, {.inode = file, .measure = &RateBuckets::bytes, .amount = bytes});
}

// Data that was read ahead is charged when programs read it, so that they see an even rate.
Task<void> Throttle::read(Reply* reply, InodeId file, uint64_t bytes) {
  const Cost cost{.inode = file,
                  .measure = &RateBuckets::bytes,
                  .amount = file_system_.take_fetched_bytes(file, bytes),
                  .is_read = true};
  if (cost.amount > 0) co_await admit(reply, cost);
}

void Throttle::charge_change(InodeId inode) {
  charge({.inode = inode, .measure = &RateBuckets::changes, .amount = 1}, Turn::kEarly);
}

void Throttle::charge_bytes(InodeId file, uint64_t bytes) {
  charge({.inode = file, .measure = &RateBuckets::bytes, .amount = bytes}, Turn::kEarly);
}

Task<void> Throttle::write_back(InodeId file, uint64_t bytes) {
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    Waiter& waiter = *next++;
    const Cost& cost = waiter.cost;
    if (cost.inode == file && cost.measure == &RateBuckets::bytes && !cost.is_read) release(waiter);
  }
  charge_bytes(file, bytes);
  if (resuming_ > 0) co_await resumed_.wait();
}

// ---------------------------------------------------------------- waiting

std::shared_ptr<RateBucket> Throttle::obstacle(const Cost& cost, bool is_new) {
  const TimePoint now = tasks_.clock().now();
  for (const std::shared_ptr<RateBuckets>& buckets : rates_.of(cost.inode, now)) {
    RateBucket& bucket = (*buckets).*cost.measure;
    if (bucket.has_debt(now) || (is_new && bucket.waiting > 0)) return {buckets, &bucket};
  }
  return nullptr;
}

void Throttle::charge(const Cost& cost, Turn turn) {
  const TimePoint now = tasks_.clock().now();
  for (const std::shared_ptr<RateBuckets>& buckets : rates_.of(cost.inode, now)) {
    RateBucket& bucket = (*buckets).*cost.measure;
    if (turn == Turn::kDue) {
      bucket.charge(cost.amount, now);
    } else {
      bucket.charge_out_of_turn(cost.amount, now);
    }
  }
}

Task<void> Throttle::admit(Reply* reply, Cost cost) {
  std::shared_ptr<RateBucket> bucket = obstacle(cost, true);
  if (!bucket || tasks_.stop_requested()) co_return charge(cost, Turn::kDue);
  Waiter waiter(*this, *reply, cost);
  waiter.wait_for(std::move(bucket));
  Future<void> released = waiter.released.future();
  const auto queue_length = [](const Waiter& one) { return one.bucket->waiting; };
  while (waiters_.size() > kWaitingMax || waiting_bytes_ > kWaitingBytesMax)
    release(*std::ranges::max_element(waiters_, {}, queue_length));
  if (!std::exchange(serving_, true)) tasks_.spawn(serve_waiters());
  const NamedWait wait(tasks_.executor().causes(), tasks_.clock());
  reply->limit_begins();
  (void)co_await std::move(released);
  if (--resuming_ == 0) resumed_.notify_all();
  reply->limit_ends();
  wait.end(WaitKind::kRateLimit);
}

void Throttle::remove(Waiter& waiter) {
  waiters_.erase(waiters_.iterator_to(waiter));
  waiting_bytes_ -= waiter.cost.memory_bytes();
  waiter.wait_for(nullptr);
}

// A call that is released early is charged like any other, so the limit holds on average.
void Throttle::release(Waiter& waiter, Turn turn) {
  remove(waiter);
  charge(waiter.cost, turn);
  ++resuming_;
  waiter.released.set(Result<void>());
}

void Throttle::release_waiting() {
  while (!waiters_.empty())
    release(waiters_.front());
}

// Each round finds the limits of each call again, because they may have been raised or removed.
Task<void> Throttle::serve_waiters() {
  while (!waiters_.empty()) {
    const Result<void> slept = co_await tasks_.sleep_for(kThrottleRound);
    if (!slept) release_waiting();
    for (auto next = waiters_.begin(); next != waiters_.end();) {
      Waiter& waiter = *next++;
      waiter.wait_for(obstacle(waiter.cost, false));
      if (!waiter.bucket) release(waiter, Turn::kDue);
    }
    release_needed();
    if (++rounds_ % kRoundsPerSignalCheck == 0) release_stopped_callers(rounds_ % kRoundsPerCallerCheck == 0);
  }
  serving_ = false;
}

// Releases the calls that hold up a recall. The kernel may hold pages for them, or a directory's lock, and an
// invalidation of pages ends only after all READs. Other recalls release nothing: two mounts that change one directory
// would release each other's calls forever.
void Throttle::release_needed() {
  const std::vector<InodeId> blocked = notifier_.blocked_inodes();
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    Waiter& waiter = *next++;
    const bool in_pass = waiter.cost.is_read && inodes_.get(waiter.cost.inode)->traffic().in_pass();
    if (in_pass || std::ranges::count(blocked, waiter.cost.inode) > 0) release(waiter);
  }
}

// Other signals change nothing, so programs with timers get neither EINTR nor more than their limit. The kernel reports
// no signal for requests in the background, such as the parts of a large direct write.
void Throttle::release_stopped_callers(bool also_without_signal) {
  std::map<int, CallerState> states;
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    Waiter& waiter = *next++;
    const bool signalled = waiter.reply.interrupted();
    if (!signalled && !also_without_signal) continue;
    const auto [state, is_new] = states.try_emplace(waiter.reply.caller());
    if (is_new) state->second = callers_.state(waiter.reply.caller());
    if (state->second == CallerState::kKilled || (signalled && state->second == CallerState::kAskedToStop))
      release(waiter);
  }
}

}  // namespace cairn
