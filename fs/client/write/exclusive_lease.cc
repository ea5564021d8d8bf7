#include "fs/client/write/exclusive_lease.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kLeaseAgain = std::chrono::milliseconds(5);  // after a grant that was void when it arrived
// From the first use of a grant. In between, a batch lasts as long as so many handovers.
constexpr Duration kBatchTimeMin = std::chrono::milliseconds(10);
constexpr Duration kBatchTimeMax = std::chrono::milliseconds(100);
constexpr int kHandoversPerBatch = 4;
constexpr Duration kBatchPause = std::chrono::milliseconds(1);  // between two writes of a batch
// A recall waits for calls for at most this part of the session's remaining time. The write-back needs the rest.
constexpr int kPartOfSessionTime = 4;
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

ExclusiveLease::Waiting::~Waiting() {
  --lease_.waiting_;
  if (grants_ == lease_.grants_ || --lease_.owed_ > 0) return;
  lease_.first_use_ = lease_.now();
  if (lease_.batching_) lease_.leases_.tell_news();
}

Task<Result<void>> ExclusiveLease::take(Deadline until, bool beside_recall) {
  const Waiting waiting(*this);
  for (;;) {
    changes_.let_go_of_idle();
    Result<void> done;
    // A request to lower the lease may still be in flight, and would lower the new one.
    const bool may_ask = leases_.may_ask(inode_) || (beside_recall && recall_is_over() && !inode_.lease.lowering);
    if (pending_.end_unknown()) {
      done = co_await changes_.ask_end(until);
    } else if (!may_ask && !may_write()) {
      done = co_await leases_.wait_news(until);
      if (!done) done = Error(ErrorCode::kIo, "the lease was not returned in time");
    } else if (pending_.size_in_doubt() && !pending_.dirty()) {
      done = co_await changes_.ask_size(until);
    } else if (may_write() || (beside_recall && has_page_slot())) {
      co_return done;
    } else {
      done = co_await ask(until);
    }
    if (!done) co_return done;
  }
}

// Recalls of the lease that this mount holds are answered meanwhile, so two writers do not wait for each other.
Task<Result<void>> ExclusiveLease::ask(Deadline until) {
  Result<void> done = co_await shared_.master.wait_valid(until);
  if (!done) co_return done;
  const Semaphore::Permit lock = co_await asking_mutex_.lock();
  if (held()) co_return done;
  if (shared_.patience.is_over(until))
    co_return Error(ErrorCode::kIo, "the masters did not grant an exclusive lease in time");
  const Result<WriteLeaseReply> reply = co_await ask_masters(false, until);
  if (!reply) co_return reply.error();
  // Before any co_await, because the next waiter's recall may follow the reply.
  ++grants_;
  owed_ = waiting_;
  const uint64_t tenure = leases_.hold_exclusive(inode_.id(), reply->lease);
  if (tenure == 0) {
    done = co_await tasks_.sleep_for(kLeaseAgain);
    co_return done;
  }
  // No write may begin before this has retired the chunks that have new versions.
  co_await changes_.heard(reply->attributes, reply->lease);
  leases_.allow_writes(inode_.id(), tenure, !reply->locked_elsewhere);
  if (batching_) leases_.tell_news();
  co_return done;
}

Task<Result<WriteLeaseReply>> ExclusiveLease::ask_masters(bool renew, Deadline until) {
  const LeaseKeeper::Handover handover = leases_.begin_handover(inode_.id());
  const WriteLeaseRequest request{.inode = inode_.id(), .renew = renew};
  Result<WriteLeaseReply> reply = co_await shared_.master.ask_until(request, until);
  co_return reply;
}

// ---------------------------------------------------------------- dirty pages of mappings

bool ExclusiveLease::has_page_slot() const {
  bool slot = held() || slot_recall_ == leases_.newest_recall(inode_);
  return slot && leases_.going(inode_);
}

Task<Result<void>> ExclusiveLease::take_for_pages(Deadline until, WriteErrors::Moment began) {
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
      tasks_.spawn(ask_for_pages(until.for_request(0)));
    }
    asked = true;
    Result<void> waited = co_await leases_.wait_news(until);
    if (!waited) co_return Error(ErrorCode::kIo, "the masters did not grant an exclusive lease in time");
  }
  co_return errors_.last();
}

// Other sessions that are being recalled may have dirty pages of the same chunk, so only one writes at a time.
Task<Result<void>> ExclusiveLease::ask_for_page_slot(Deadline until) {
  uint64_t recall = leases_.newest_recall(inode_);
  const uint64_t reports = leases_.reports();
  const Result<WriteLeaseReply> reply = co_await ask_masters(true, until);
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
Task<void> ExclusiveLease::ask_for_pages(Deadline until) {
  Result<void> leased = co_await take(until, true);
  asking_for_pages_ = false;
  none_for_pages_.reset();
  if (!leased) none_for_pages_ = leased.error();
  leases_.tell_news();
}

// ---------------------------------------------------------------- recalls

Task<void> ExclusiveLease::finish_batch() {
  if (!leases_.exclusive(inode_)) co_return;
  batching_ = true;
  if (is_awaited()) leases_.tell_news();
  Result<void> goes_on;
  const TimePoint limit = now() + shared_.master.valid_left() / kPartOfSessionTime;
  while (goes_on && owed_ > 0 && leases_.exclusive(inode_))
    goes_on = co_await leases_.wait_news(limit);
  const TimePoint end = first_use_ + std::clamp(kHandoversPerBatch * handover_, kBatchTimeMin, kBatchTimeMax);
  while (goes_on && held()) {
    const TimePoint next = std::min(end, (is_awaited() || in_use() ? now() : written_at_) + kBatchPause);
    if (next <= now()) break;
    goes_on = co_await tasks_.sleep_until(next);
  }
  batching_ = false;
  handover_began_ = now();
}

void ExclusiveLease::handed_over() {
  if (handover_began_) handover_ = now() - *std::exchange(handover_began_, std::nullopt);
}

}  // namespace cairn
