#include "fs/client/master/lease_keeper.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "fs/client/write/file_writer.h"

namespace cairn {

namespace {
constexpr Duration kTakeWait = std::chrono::seconds(20);
constexpr Duration kTakeAgain = std::chrono::milliseconds(50);  // after a failure
constexpr Duration kCatchUpWait = std::chrono::seconds(5);
constexpr Duration kAnswerWait = std::chrono::seconds(5);
constexpr size_t kAnswersMax = 4096;
constexpr size_t kReleasedMax = 4096;  // chunks in one message; writing one that is left out needs a new version
constexpr size_t kReturnsMax = 1024;   // leases in one request
constexpr Duration kReturnPause = std::chrono::milliseconds(20);  // gathers some for one request
constexpr size_t kTakeRoundsMax = 100;  // of catch_up()
constexpr uint8_t kToldInVainMax = 4;   // recalls in a row without a use in between
// Of one directory: files that were recalled since this mount has used any of them.
constexpr uint8_t kFilesInVainMin = 3;
constexpr uint8_t kFilesInVainMax = 10;  // so one recall looks at 4,096 names at most
constexpr size_t kFirstFilesReturned = 32;

bool takes_away(const Recall& recall) {
  return recall.kind == RecallKind::kContent || recall.kind == RecallKind::kExclusive;
}

// Such a file may lie in no export, so that a new leader ignores its lease. It can still return from the trash.
bool is_removed_and_idle(const Inode& inode) {
  const bool is_known = inode.attributes.change != 0;  // a lease can arrive before the attributes
  if (!is_known || inode.attributes.nlink > 0 || inode.in_journal) return false;
  return inode.uses == 0 && !inode.has_handles() && (!inode.writer() || inode.writer()->idle());
}
}  // namespace

LeaseKeeper::LeaseKeeper(World& world, MasterLink& master, Inodes& inodes, size_t leases_max, Duration late_max)
    : world_(world),
      master_(master),
      inodes_(inodes),
      leases_max_(std::max<size_t>(leases_max, 1)),
      late_max_(late_max),
      recalls_taken_(world.clock().now()),
      news_(world.executor()),
      answers_there_(world.executor()),
      returns_there_(world.executor()),
      lowering_there_(world.executor()),
      received_(world.metrics().counter("cairn_client_recalls_total", "recalls received from the masters")),
      tasks_(std::make_unique<TaskGroup>(world.executor(), world.clock())) {}

void LeaseKeeper::start(Handler handler, Forget forget) {
  handler_ = std::move(handler);
  forget_ = std::move(forget);
  tasks_->on_stop([this] {
    answers_there_.notify_all();
    returns_there_.notify_all();
    lowering_there_.notify_all();
  });
  tasks_->spawn(take_forever());
  tasks_->spawn(answer_forever());
  tasks_->spawn(return_forever());
  tasks_->spawn(lower_forever());
}

Task<void> LeaseKeeper::stop() {
  stopping_ = true;
  co_await tasks_->stop();
}

// ---------------------------------------------------------------- leases that are held

bool LeaseKeeper::shared(const Inode& inode) const {
  return inode.lease.stage == Stage::kHeld && !master_.suspended();
}

bool LeaseKeeper::exclusive(const Inode& inode) const {
  return inode.lease.tenure != 0 && shared(inode);
}

bool LeaseKeeper::reads_as_before(const Inode& inode) const {
  return inode.recalls && !inode.recalls->for_nobody && !master_.suspended();
}

// Calling usable() would read the clock a second time. valid_left() is already zero while the session is suspended.
Duration LeaseKeeper::left(const Inode& inode) const {
  return inode.lease.stage == Stage::kHeld && !recalling(inode) ? master_.valid_left() : Duration::zero();
}

bool LeaseKeeper::accept(InodeId id, const Lease& lease, bool exclusive) {
  if (lease.duration_ms == 0 || !id || lease.term < master_.term()) return false;
  LeaseOrder order{lease.term, lease.sequence};
  if (past_.covers(id, order)) return false;
  Inode* known = inodes_.find(id);
  const bool holds = known && known->lease.stage != Stage::kNone;
  // A new leader knows only the leases in the report, so the old leader can add none.
  const bool adds = !holds || (exclusive && known->lease.tenure == 0);
  if (adds && reporting_ && lease.term == master_.term()) return false;
  if (holds) {
    if (known->lease.stage == Stage::kInDoubt) return false;  // the return is newer than this grant
    // The rest of the answer may be older than the cache.
    if (order < LeaseOrder{known->lease.term, known->lease.sequence}) return false;
  }
  Inode& inode = known ? *known : inodes_.get(id);
  HeldState& held = inode.lease;
  if (held.stage == Stage::kNone) ++count_;
  if (held.stage != Stage::kHeld) uses_.push_back(inode);
  held.stage = Stage::kHeld;
  held.term = order.term;
  held.sequence = order.sequence;
  if (exclusive && held.tenure == 0) {
    held.tenure = ++last_tenure_;
    ++exclusive_count_;
    watch(inode);
  }
  used(inode);
  inodes_.keep(inode);
  if (uses_.size() > leases_max_) give_back_least_used(uses_.size() - leases_max_);
  return true;
}

bool LeaseKeeper::granted(InodeId id, const Lease& lease) {
  const Inode* known = inodes_.find(id);
  // A grant from before the master knew that this mount has lowered the lease.
  bool lowering = known && known->lease.lowering;
  if (!accept(id, lease, lease.exclusive && !lowering)) return false;
  Inode& inode = *inodes_.find(id);
  if (lease.exclusive) inode.synced = inode.synced || inodes_.synced_before(inode);
  return true;
}

bool LeaseKeeper::granted_exclusive(InodeId inode, const Lease& lease, bool locks_too) {
  const uint64_t tenure = hold_exclusive(inode, lease);
  allow_writes(inode, tenure, locks_too);
  return tenure != 0;
}

uint64_t LeaseKeeper::hold_exclusive(InodeId inode, const Lease& lease) {
  return accept(inode, lease, true) ? inodes_.find(inode)->lease.tenure : 0;
}

void LeaseKeeper::allow_writes(InodeId id, uint64_t tenure, bool locks_too) {
  Inode* inode = inodes_.find(id);
  if (tenure == 0 || !inode || inode->lease.tenure != tenure) return;
  inode->lease.writes = true;
  if (locks_too) decide_locks(id, tenure);
}

void LeaseKeeper::restore(Inode& inode, const KeptInode& kept) {
  if ((kept.flags & KeptInode::kLeased) == 0) return;
  // The number of the grant is unknown, so any recall applies to it.
  inode.lease = {.term = kept.term, .stage = Stage::kHeld, .claimed = (kept.flags & KeptInode::kClaimed) != 0};
  ++count_;
  uses_.push_back(inode);
  if ((kept.flags & KeptInode::kExclusive) == 0) return;
  inode.lease.tenure = ++last_tenure_;
  ++exclusive_count_;
  watch(inode);
}

void LeaseKeeper::watch(const Inode& inode) {
  watched_.push_back(
      {.inode = inode.id(), .tenure = inode.lease.tenure, .journaled = inode.journaled, .since = world_.clock().now()});
}

std::vector<Inode*> LeaseKeeper::quiet(Duration time) {
  std::vector<Inode*> found;
  TimePoint old = world_.clock().now() - time;
  while (!watched_.empty() && watched_.front().since < old) {
    Watched watched = watched_.front();
    watched_.pop_front();
    Inode* inode = inodes_.find(watched.inode);
    if (!inode || inode->lease.tenure != watched.tenure || watched.tenure == 0) continue;
    if (inode->in_journal || inode->journaled != watched.journaled) {
      watch(*inode);
    } else {
      found.push_back(inode);
    }
  }
  return found;
}

void LeaseKeeper::used(Inode& inode) {
  inode.lease.told_in_vain = inode.lease.files_in_vain = 0;
  if (Inode* directory = inodes_.find(inode.parent)) directory->lease.files_in_vain = 0;
  if (inode.lease.stage == Stage::kHeld) uses_.splice(uses_.end(), uses_, uses_.iterator_to(inode));
}

bool LeaseKeeper::decides_locks(InodeId id) const {
  const Inode* inode = inodes_.find(id);
  return inode && inode->lease.decides_locks && exclusive(*inode);
}

uint64_t LeaseKeeper::tenure(InodeId id) const {
  const Inode* inode = inodes_.find(id);
  return inode ? tenure(*inode) : 0;
}

void LeaseKeeper::decide_locks(InodeId id, uint64_t tenure) {
  if (tenure == 0 || this->tenure(id) != tenure) return;
  Inode& inode = *inodes_.find(id);
  if (!recalling(inode)) inode.lease.decides_locks = true;
}

void LeaseKeeper::stop_deciding_locks(InodeId id) {
  if (Inode* inode = inodes_.find(id)) inode->lease.decides_locks = false;
}

void LeaseKeeper::lowered(Inode& inode) {
  if (inode.lease.tenure == 0) return;
  inode.lease.tenure = 0;
  inode.lease.writes = inode.lease.decides_locks = false;
  --exclusive_count_;
  inodes_.keep(inode);
}

void LeaseKeeper::drop(Inode& inode) {
  HeldState& held = inode.lease;
  if (held.stage == Stage::kNone) return;
  lowered(inode);
  if (held.stage == Stage::kHeld) uses_.erase(uses_.iterator_to(inode));
  held = {.returns = held.returns, .lowering = held.lowering};
  --count_;
  inodes_.keep(inode);
  inodes_.forget(inode);  // the cached attributes depend on this lease
  inodes_.let_go(inode);
}

void LeaseKeeper::lost() {
  uses_.clear();
  inodes_.each([](Inode& inode) {
    inode.lease = {};
    if (!inode.recalls) return;
    inode.recalls->waiting.clear();  // the one being handled is completed
    inode.recalls->for_nobody = true;
  });
  count_ = exclusive_count_ = 0;
  reporting_ = false;
  returns_.clear();
  lowering_.clear();
  watched_.clear();
  news_.notify_all();
  answers_.clear();
  recalls_.clear();
  after_ = 0;
  term_ = 0;
}

// ---------------------------------------------------------------- a new leader

std::vector<HeldLease> LeaseKeeper::held() {
  std::vector<HeldLease> all;
  all.reserve(count_);
  reporting_ = true;
  ++reports_;
  inodes_.each([this, &all](Inode& inode) {
    HeldState& held = inode.lease;
    // Leases in doubt are left out, because another session may have them by now. told() drops them.
    held.claimed = (held.stage == Stage::kHeld || held.stage == Stage::kReturning) && !is_removed_and_idle(inode);
    if (held.claimed) all.push_back({.inode = inode.id(), .exclusive = held.tenure != 0});
    inodes_.keep(inode);
  });
  std::ranges::sort(all, {}, &HeldLease::inode);
  return all;
}

void LeaseKeeper::told(uint64_t term) {
  reporting_ = false;
  std::vector<InodeId> unknown;
  inodes_.each([this, term, &unknown](Inode& inode) {
    HeldState& held = inode.lease;
    if (held.stage == Stage::kNone) return;
    if (held.claimed && held.term < term) {
      held.term = term;
      held.sequence = 0;  // numbers restart: any recall by this leader applies to it
      inodes_.keep(inode);
    }
    if (held.term < term) unknown.push_back(inode.id());  // not in the report
  });
  for (InodeId id : unknown) {
    drop(*inodes_.find(id));
    if (forget_) tasks_->spawn(forget_(id));
  }
}

// ---------------------------------------------------------------- recalls

Task<Result<size_t>> LeaseKeeper::take(uint64_t after, bool at_once) {
  const TakeRecallsRequest request{.term = term_, .after = after, .at_once = at_once};
  TimePoint deadline = world_.clock().now() + (at_once ? kCatchUpWait : kTakeWait);
  auto reply = co_await master_.ask_session(request, deadline, true);
  if (!reply) co_return reply.error();
  size_t count = reply->recalls.size();
  received(std::move(*reply));
  co_return count;
}

Task<void> LeaseKeeper::take_forever() {
  while (!stopping_) {
    Result<size_t> taken = co_await take(after_, false);
    if (taken || taken.failed_with(ErrorCode::kTimeout)) continue;
    after_ = 0;  // get all recalls again that have no answer
    Result<void> slept = co_await tasks_->sleep_for(kTakeAgain);
    if (!slept) co_return;
  }
}

Task<bool> LeaseKeeper::catch_up() {
  Result<size_t> taken = co_await take(0, true);
  for (size_t round = 1; taken && *taken > 0 && round < kTakeRoundsMax; ++round)
    taken = co_await take(after_, true);
  co_return taken.has_value();
}

void LeaseKeeper::received(TakeRecallsReply reply) {
  if (reply.term < term_) return;
  if (reply.term > term_) {
    term_ = reply.term;
    after_ = 0;
    recalls_.clear();
    answers_.clear();
  }
  forget_past();
  TimePoint now = world_.clock().now();
  for (Recall& recall : reply.recalls) {
    after_ = std::max(after_, recall.sequence);
    auto [known, is_new] = recalls_.try_emplace(recall.sequence, Received{.at = now});
    if (!is_new) {
      if (known->second.handled) answers_.push_back({.sequence = recall.sequence});
      continue;
    }
    received_.add();
    if (recall.inode) past_.note(recall.inode, {reply.term, recall.sequence}, now - suspended_for_);
    if (recall.kind == RecallKind::kGiveBack) {
      give_back_least_used(recall.count);
      worked_on(reply.term, recall);
      continue;
    }
    Inode& inode = inodes_.get(recall.inode);
    bool working = recalling(inode);
    if (!working) inode.recalls = std::make_unique<PendingRecalls>();
    // A recall by an earlier leader may be waiting until pages of a mapping are written. That needs a lease, which this
    // leader grants only after the new recall is answered. So handle both concurrently.
    if (recall.kind == RecallKind::kAttributes && working && inode.recalls->term < reply.term) {
      ++inode.recalls->beside;
      tasks_->spawn(work_beside(inode, reply.term, std::move(recall)));
      continue;
    }
    inode.recalls->waiting.emplace_back(reply.term, std::move(recall));
    inode.recalls->newest = ++queued_;
    inode.recalls->for_nobody = false;
    if (!working) tasks_->spawn(work_on(inode.id()));
    news_.notify_all();
  }
  if (!answers_.empty()) answers_there_.notify_all();
}

void LeaseKeeper::given_back(InodeId inode, const LeaseNumberReply& number) {
  past_.note(inode, {number.term, number.sequence}, world_.clock().now() - suspended_for_);
}

// Time in which the session was suspended does not count: an operation can hold an old grant through a whole silence.
void LeaseKeeper::forget_past() {
  const TimePoint now = world_.clock().now();
  const TimePoint before = std::exchange(recalls_taken_, now);
  if (master_.suspended()) suspended_for_ += now - before;
  const TimePoint old = now - 2 * late_max_;
  past_.forget_before(old - suspended_for_);
  while (!recalls_.empty() && recalls_.begin()->second.handled && recalls_.begin()->second.at < old)
    recalls_.erase(recalls_.begin());
}

void LeaseKeeper::released(Inode& inode, std::vector<ReleasedChunk> chunks) {
  if (inode.recalls) inode.recalls->released = std::move(chunks);
}

// The inode is not deleted while it has recalls.
Task<void> LeaseKeeper::work_on(InodeId id) {
  Inode& inode = *inodes_.find(id);
  while (!inode.recalls->waiting.empty() || inode.recalls->beside > 0) {
    if (inode.recalls->waiting.empty()) {
      co_await news_.wait();
      continue;
    }
    auto [term, recall] = std::move(inode.recalls->waiting.front());
    inode.recalls->waiting.pop_front();
    inode.recalls->term = term;
    inode.recalls->going = takes_away(recall);
    inode.recalls->released.clear();
    news_.notify_all();
    co_await handler_(recall);
    worked_on(term, recall);
  }
  inode.recalls.reset();
  inodes_.let_go(inode);
  news_.notify_all();
}

// The inode is not deleted while work_on() runs, which waits for this.
Task<void> LeaseKeeper::work_beside(Inode& inode, uint64_t term, Recall recall) {
  co_await handler_(recall);
  worked_on(term, recall);
  --inode.recalls->beside;
  news_.notify_all();
}

void LeaseKeeper::worked_on(uint64_t term, const Recall& recall) {
  Inode* inode = recall.inode ? inodes_.find(recall.inode) : nullptr;
  if (inode && inode->lease.stage != Stage::kNone) {
    // A lease that was granted after the recall is not affected.
    bool same = LeaseOrder{inode->lease.term, inode->lease.sequence} < LeaseOrder{term, recall.sequence};
    if (same && takes_away(recall)) {
      drop(*inode);
    } else if (same && recall.kind == RecallKind::kReader) {
      lowered(*inode);
    } else if (same) {
      told_in_vain(*inode);
    }
  }
  if (term != term_) return;  // no master waits for this answer any more
  recalls_[recall.sequence].handled = true;
  RecallAnswer answer{.sequence = recall.sequence};
  // The master may believe that the lease is held here, because it granted it in an answer that came too late.
  answer.returned = !takes_away(recall) && inode && inode->lease.stage == Stage::kNone;
  if (inode && inode->recalls) answer.released = std::exchange(inode->recalls->released, {});
  answers_.push_back(std::move(answer));
  answers_there_.notify_all();
}

Task<void> LeaseKeeper::answer_forever() {
  while (!stopping_) {
    if (answers_.empty()) {
      co_await answers_there_.wait();
      continue;
    }
    AnswerRecallsRequest request{.term = term_};
    size_t count = std::min(answers_.size(), kAnswersMax);
    request.answers.assign(answers_.begin(), answers_.begin() + static_cast<ptrdiff_t>(count));
    answers_.erase(answers_.begin(), answers_.begin() + static_cast<ptrdiff_t>(count));
    size_t room = kReleasedMax;
    for (RecallAnswer& answer : request.answers) {
      if (answer.released.size() > room) answer.released.resize(room);
      room -= answer.released.size();
    }
    SessionId session = master_.session();
    std::vector<RecallAnswer> sent = request.answers;
    uint64_t term = request.term;
    auto reply = co_await master_.ask_session(std::move(request), world_.clock().now() + kAnswerWait);
    if (reply || term != term_ || session != master_.session()) continue;
    log_debug("client.recall_answers_failed", "error={}", quoted(reply.error().message()));
    answers_.insert(answers_.begin(), sent.begin(), sent.end());
    Result<void> slept = co_await tasks_->sleep_for(kTakeAgain);
    if (!slept) co_return;
  }
}

// ---------------------------------------------------------------- returning leases

void LeaseKeeper::lower(Inode& inode) {
  if (!exclusive(inode) || recalling(inode)) return;
  lowered(inode);
  inode.lease.lowering = true;
  lowering_.push_back(inode.id());
  lowering_there_.notify_all();
}

Task<void> LeaseKeeper::lower_forever() {
  while (!stopping_) {
    if (lowering_.empty()) {
      co_await lowering_there_.wait();
      continue;
    }
    ReturnLeasesRequest request{.term = master_.term()};
    auto count = static_cast<ptrdiff_t>(std::min(lowering_.size(), kReturnsMax));
    request.lowered.assign(lowering_.begin(), lowering_.begin() + count);
    SessionId session = master_.session();
    auto reply = co_await master_.ask_session(std::move(request), world_.clock().now() + kAnswerWait);
    if (session != master_.session()) continue;
    if (!reply) {
      // The request may still arrive. Until an attempt is answered, `lowering` prevents a request for the exclusive
      // lease.
      Result<void> slept = co_await tasks_->sleep_for(kTakeAgain);
      if (!slept) co_return;
      continue;
    }
    for (ptrdiff_t i = 0; i < count; ++i) {
      Inode& inode = *inodes_.find(lowering_.front());
      lowering_.pop_front();
      given_back(inode.id(), *reply);
      inode.lease.lowering = false;
      inodes_.let_go(inode);
    }
    news_.notify_all();
  }
}

void LeaseKeeper::return_at(Inode& inode, TimePoint when) {
  ++inode.lease.returns;
  returns_.push_back({inode.id(), when});
}

// If another mount keeps changing an inode that this one does not use, returns the lease: the other one can then get
// the exclusive one, and needs no more recalls.
void LeaseKeeper::told_in_vain(Inode& inode) {
  Inode* directory = inodes_.find(inode.parent);
  if (directory && inode.lease.told_in_vain == 0) file_told_in_vain(*directory);
  if (++inode.lease.told_in_vain >= kToldInVainMax) return_soon(inode);
}

// Another mount changes one file of a directory after another, as `rm -r` and `cp -l` do. Each such recall returns
// twice as many leases of the other files, so that a few changes do not empty the cache of a large directory.
void LeaseKeeper::file_told_in_vain(Inode& directory) {
  uint8_t& files = directory.lease.files_in_vain;
  files = std::min<uint8_t>(files + 1, kFilesInVainMax);
  if (files < kFilesInVainMin || !inodes_in_) return;
  bool any = false;
  for (const InodeId id : inodes_in_(directory.id(), kFirstFilesReturned << (files - kFilesInVainMin))) {
    Inode* file = inodes_.find(id);
    if (file && return_soon(*file)) any = true;
  }
  if (!any) files = 0;
}

// Returns false if the lease is not held, or in use. The last one is returned first.
bool LeaseKeeper::return_soon(Inode& inode) {
  bool used = inode.uses > 0 || inode.opening > 0 || inode.has_handles();
  if (inode.lease.stage != Stage::kHeld || inode.lease.tenure != 0 || used) return false;
  uses_.erase(uses_.iterator_to(inode));
  inode.lease.stage = Stage::kReturning;
  ++inode.lease.returns;
  returns_.push_front({inode.id(), world_.clock().now()});
  returns_there_.notify_all();
  return true;
}

void LeaseKeeper::give_back_least_used(size_t count) {
  // Until then, the kernel may use what it has cached under the lease.
  TimePoint when = world_.clock().now() + master_.valid_left();
  for (auto use = uses_.begin(); use != uses_.end() && count > 0;) {
    Inode& inode = *use;
    bool busy = inode.lease.tenure != 0 && busy_ && busy_(inode);
    if (inode.has_handles() || busy || recalling(inode)) {
      ++use;
      continue;
    }
    use = uses_.erase(use);
    inode.lease.stage = Stage::kReturning;
    return_at(inode, when);
    --count;
  }
  returns_there_.notify_all();
}

Task<void> LeaseKeeper::return_forever() {
  while (!stopping_) {
    if (returns_.empty()) {
      co_await returns_there_.wait();
      continue;
    }
    TimePoint next = returns_.front().when;
    if (returns_.size() < kReturnsMax) next = std::max(next, world_.clock().now() + kReturnPause);
    Result<void> slept = co_await tasks_->sleep_until(next);
    if (!slept) co_return;
    std::vector<InodeId> shared, exclusive;
    TimePoint now = world_.clock().now();
    SessionId session = master_.session();
    while (!returns_.empty() && returns_.front().when <= now && shared.size() + exclusive.size() < kReturnsMax) {
      Inode& inode = *inodes_.find(returns_.front().inode);
      returns_.pop_front();
      if (--inode.lease.returns > 0) continue;  // used again since, and to be returned later
      if (inode.lease.stage != Stage::kReturning && inode.lease.stage != Stage::kInDoubt) continue;
      inode.lease.stage = Stage::kInDoubt;
      inodes_.keep(inode);
      (inode.lease.tenure != 0 ? exclusive : shared).push_back(inode.id());
      if (forget_) co_await forget_(inode.id());
    }
    if (session != master_.session()) continue;  // the leases have ended with it
    Result<void> returned = co_await give_back(shared, exclusive);
    if (session != master_.session()) continue;
    shared.insert(shared.end(), exclusive.begin(), exclusive.end());
    for (InodeId id : shared) {
      Inode* inode = inodes_.find(id);
      if (!inode || inode->lease.stage != Stage::kInDoubt) continue;
      if (returned) {
        drop(*inode);
      } else {
        return_at(*inode, now);
      }
    }
  }
}

Task<Result<void>> LeaseKeeper::give_back(std::vector<InodeId> shared, std::vector<InodeId> exclusive) {
  for (InodeId inode : exclusive) {
    const ReleaseWriteLeaseRequest request{.inode = inode};
    auto reply = co_await master_.ask_session(request, world_.clock().now() + kAnswerWait);
    if (!reply) co_return reply.error();
    given_back(inode, *reply);
  }
  if (shared.empty()) co_return Result<void>();
  ReturnLeasesRequest request{.term = master_.term(), .inodes = shared};
  auto reply = co_await master_.ask_session(std::move(request), world_.clock().now() + kAnswerWait);
  if (!reply) co_return reply.error();
  for (InodeId inode : shared)
    given_back(inode, *reply);
  co_return Result<void>();
}

}  // namespace cairn
