#include "fs/client/write/exclusive_lease.h"

#include <utility>

namespace cairn {

namespace {
constexpr Duration kLeaseAgain = std::chrono::milliseconds(5);  // after a lease that was recalled before it arrived
constexpr Duration kBatch = std::chrono::milliseconds(10);      // after the grant of the lease
constexpr Duration kBatchPause = std::chrono::milliseconds(1);  // between two writes of a batch
}  // namespace

ExclusiveLease::ExclusiveLease(WriterShared& shared, const Inode& inode, const PendingAttributes& pending,
                               OutsideChanges& changes, const WriteErrors& errors, TaskGroup& tasks)
    : shared_(shared),
      leases_(shared.leases),
      inode_(inode),
      pending_(pending),
      changes_(changes),
      errors_(errors),
      tasks_(tasks),
      asking_mutex_(shared.world.executor()) {}

Task<Result<void>> ExclusiveLease::take(TimePoint until, bool beside_recall) {
  for (;;) {
    changes_.let_go_of_idle();
    if (pending_.end_unknown()) {
      Result<void> asked = co_await changes_.ask_end(until);
      if (!asked) co_return asked;
      continue;
    }
    if (batching_ && may_write()) co_return Result<void>();
    // A request to lower the lease may still be in flight, and would lower the new one.
    while (!leases_.may_ask(inode_) && !(beside_recall && recall_is_over() && !inode_.lease.lowering)) {
      Result<void> waited = co_await leases_.wait_news(until);
      if (!waited) co_return Error(ErrorCode::kIo, "the lease was not returned in time");
    }
    if (pending_.size_in_doubt() && !pending_.dirty()) {
      Result<void> asked = co_await changes_.ask_size(until);
      if (!asked) co_return asked;
      continue;
    }
    if (may_write() || (beside_recall && has_page_slot())) co_return Result<void>();
    Result<void> valid = co_await shared_.master.wait_valid(until);
    if (!valid) co_return valid;
    Semaphore::Permit lock = co_await asking_mutex_.lock();
    if (held()) continue;
    if (shared_.patience.is_over(until))
      co_return Error(ErrorCode::kIo, "the masters did not grant an exclusive lease in time");
    WriteLeaseRequest request{.inode = inode_.id()};
    // Recalls of the lease that this mount holds are answered meanwhile, so two writers do not wait for each other.
    auto reply = co_await shared_.master.ask_until(request, until);
    if (!reply) co_return reply.error();
    SessionId session = shared_.master.session();
    co_await changes_.heard(reply->attributes, reply->lease);
    if (session != shared_.master.session()) continue;  // the lease has ended with it
    if (leases_.granted_exclusive(inode_.id(), reply->lease, !reply->locked_elsewhere)) {
      granted_ = shared_.world.clock().now();
      continue;
    }
    Result<void> slept = co_await tasks_.sleep_for(kLeaseAgain);
    if (!slept) co_return slept;
  }
}

// ---------------------------------------------------------------- dirty pages of mappings

bool ExclusiveLease::has_page_slot() const {
  bool slot = held() || slot_recall_ == leases_.newest_recall(inode_);
  return slot && leases_.going(inode_);
}

Task<Result<void>> ExclusiveLease::take_for_pages(TimePoint until, WriteErrors::Moment began) {
  bool asked = false;
  while (!errors_.session_ended_since(began)) {
    if (may_write_pages()) co_return Result<void>();
    if (leases_.going(inode_) && !recall_is_over()) {
      Result<void> slot = co_await ask_for_page_slot(until);
      if (!slot) co_return slot;
      continue;
    }
    if (!asking_for_pages_) {
      if (none_for_pages_ && asked) co_return *std::exchange(none_for_pages_, std::nullopt);
      none_for_pages_.reset();  // an error for a caller that did not wait for it
      asking_for_pages_ = true;
      tasks_.spawn(ask_for_pages(Patience::for_request(until, 0)));
    }
    asked = true;
    Result<void> waited = co_await leases_.wait_news(until);
    if (!waited) co_return Error(ErrorCode::kIo, "the masters did not grant an exclusive lease in time");
  }
  co_return errors_.last();
}

// Other sessions that are being recalled may have dirty pages of the same chunk, so only one writes at a time.
Task<Result<void>> ExclusiveLease::ask_for_page_slot(TimePoint until) {
  uint64_t recall = leases_.newest_recall(inode_);
  const uint64_t reports = leases_.reports();
  WriteLeaseRequest request{.inode = inode_.id(), .renew = true};
  auto reply = co_await shared_.master.ask_until(request, until);
  if (!reply && !reply.failed_with(ErrorCode::kWait)) co_return reply.error();
  // kWait: the master is not waiting for this session, which must get the lease like any other writer. But the recall
  // here ends only when these pages are written.
  if (!reply) over_ = recall;
  leases_.tell_news();
  if (!reply || recall != leases_.newest_recall(inode_)) co_return Result<void>();
  co_await changes_.heard(reply->attributes, reply->lease);
  if (reports == leases_.reports()) slot_recall_ = recall;  // otherwise a new leader may not know of the slot
  co_return Result<void>();
}

// Runs concurrently with take_for_pages(), which must also notice a recall.
Task<void> ExclusiveLease::ask_for_pages(TimePoint until) {
  Result<void> leased = co_await take(until, true);
  asking_for_pages_ = false;
  none_for_pages_.reset();
  if (!leased) none_for_pages_ = leased.error();
  leases_.tell_news();
}

// ---------------------------------------------------------------- recalls

Task<void> ExclusiveLease::finish_batch() {
  Clock& clock = shared_.world.clock();
  TimePoint end = granted_ + kBatch;
  batching_ = true;
  for (bool goes_on = true; goes_on && clock.now() < end && held();) {
    uint64_t before = pending_.generation();
    leases_.tell_news();  // wakes writes that wait
    Result<void> slept = co_await tasks_.sleep_for(kBatchPause);
    goes_on = slept && (pending_.generation() != before || in_use());
  }
  batching_ = false;
}

}  // namespace cairn
