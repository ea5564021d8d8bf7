#include "master/sessions/unreported.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/namespace/snapshot_inodes.h"
#include "common/runtime/causes.h"

namespace cairn {

void Unreported::Group::add(const Session& session) {
  if (session.footprint) return sum.add(*session.footprint);
  ++without;
}

void Unreported::Group::remove(const Session& session) {
  if (session.footprint) return sum.remove(*session.footprint);
  --without;
}

Unreported::Unreported(MasterCore& core, const LeaseTable& leases, const Footprints& footprints, Lapses& lapses)
    : core_(core),
      leases_(leases),
      footprints_(footprints),
      lapses_(lapses),
      everyone_(footprints.shift()),
      journals_(footprints.shift()),
      trusting_(footprints.shift()),
      news_(core.world().executor()),
      tasks_(core.world().executor(), core.world().clock()) {}

void Unreported::start() {
  first_new_ = InodeId{core_.machine().counters().next_inode};
  std::vector<Unanswered> unanswered;
  for (const auto& [id, record] : core_.machine().sessions()) {
    if (record.ended) continue;
    Session& session = all_[id];
    session = {.footprint = footprints_.stored(id), .keeps_journal = record.keeps_journal, .trusts = !record.lapsed};
    everyone_.add(session);
    if (session.keeps_journal) journals_.add(session);
    if (session.trusts) trusting_.add(session);
    if (!session.trusts || !session.footprint || record.highest_sequence < record.first_unacknowledged) continue;
    unanswered.push_back({.session = id, .sequences = {}});
    for (uint64_t sequence = record.first_unacknowledged; sequence <= record.highest_sequence; ++sequence)
      unanswered.back().sequences.push_back(sequence);
  }
  if (unanswered.empty()) {
    created_.emplace();
  } else {
    tasks_.spawn(find_created(std::move(unanswered)));
  }
}

// A new file's number is known only when its creation is applied. The previous leader may have died before it logged
// that bit. The creator then repeats its request, and expects the file to be open.
Task<void> Unreported::find_created(std::vector<Unanswered> unanswered) {
  using Created = std::multimap<InodeId, SessionId>;
  auto ask = [all = std::move(unanswered)](Machine& machine) -> Result<Created> {
    Created created;
    for (const auto& [session, sequences] : all) {
      const Result<std::vector<InodeId>> files = machine.created(session, sequences, ReadMode::kMayBlock);
      if (!files) return files.error();
      for (const InodeId file : *files)
        created.emplace(file, session);
    }
    return created;
  };
  Result<Created> created = co_await core_.read_blocking(std::move(ask));
  if (!created) {  // then removals wait for all reports
    log_debug("master.replies_not_read", "error={}", quoted(created.error().message()));
    co_return;
  }
  created_ = std::move(*created);
  news_.notify_all();
}

void Unreported::erase(SessionId id) {
  const auto found = all_.find(id);
  if (found == all_.end()) return;
  everyone_.remove(found->second);
  if (found->second.keeps_journal) journals_.remove(found->second);
  if (found->second.trusts) trusting_.remove(found->second);
  all_.erase(found);
  if (all_.empty()) proven_ = decltype(proven_)();
  news_.notify_all();
}

void Unreported::fell_silent(SessionId id) {
  const auto found = all_.find(id);
  if (found == all_.end()) return;
  if (std::exchange(found->second.trusts, false)) trusting_.remove(found->second);
  news_.notify_all();
}

// ---------------------------------------------------------------- questions

bool Unreported::only_lapsed() const {
  return std::ranges::all_of(all_, [this](const auto& entry) { return lapses_.has_lapsed(entry.first); });
}

bool Unreported::may_get_leases(SessionId session) const {
  const auto found = all_.find(session);
  return found == all_.end() || !found->second.footprint;
}

bool Unreported::is_known(InodeId inode, InodeUse use) const {
  const Group& writers = use == InodeUse::kNames ? journals_ : everyone_;
  if (writers.without > 0) return false;
  if (is_new(inode)) return true;
  if (use == InodeUse::kRemove && may_be_open(inode)) return false;
  const bool may_be_held = writers.sum.has(inode, HoldKind::kExclusive) ||
                           (use >= InodeUse::kChange && trusting_.sum.has(inode, HoldKind::kAny));
  return !may_be_held || is_proven(inode, use);
}

// Snapshots show old inodes under high numbers.
bool Unreported::is_new(InodeId inode) const {
  return inode >= first_new_ && !in_snapshot(inode);
}

// An exclusive lease in the table excludes all other holders. A shared one excludes only the exclusive lease, but not a
// page slot. The void leases that a lapsed session reports never enter the table. An incomplete report proves nothing:
// it may begin again, and would then conflict with a change.
bool Unreported::is_proven(InodeId inode, InodeUse use) const {
  if (use <= InodeUse::kRead && in_snapshot(inode)) return true;
  const bool shared_suffices = use == InodeUse::kNames;
  if (const auto seen = proven_.find(inode); seen != proven_.end() && (shared_suffices || seen->second)) return true;
  if (!shared_suffices && !leases_.exclusive_holder(inode)) return false;
  for (const LeaseTable::Holder& holder : leases_.holders(inode)) {
    if (contains(holder.session)) continue;
    proven_[inode] = holder.exclusive;
    return true;
  }
  return false;
}

bool Unreported::may_be_open(InodeId inode) const {
  if (!created_ || trusting_.sum.has(inode, HoldKind::kAny)) return true;
  const auto [begin, end] = created_->equal_range(inode);
  return std::any_of(begin, end, [this](const auto& entry) {
    const auto creator = all_.find(entry.second);
    return creator != all_.end() && creator->second.trusts;
  });
}

// ---------------------------------------------------------------- waiting

// A bit stands for many inodes. So first the other sessions with this bit report: one of them may hold the inode.
void Unreported::need_silent_holders(InodeId inode, InodeUse use) {
  for (const SessionId id : lapses_.silent()) {
    const auto found = all_.find(id);
    if (found == all_.end() || (use == InodeUse::kNames && !found->second.keeps_journal)) continue;
    const std::optional<Footprint>& footprint = found->second.footprint;
    if (footprint && (!footprint->has(inode, HoldKind::kExclusive) || trusting_.sum.has(inode, HoldKind::kAny) ||
                      is_new(inode) || is_proven(inode, use)))
      continue;
    lapses_.need(id, "a new leader had to know whether it holds inode " + to_string(inode));
  }
}

Task<Result<void>> Unreported::wait_known(InodeId inode, InodeUse use, TimePoint deadline) {
  Result<void> waited;
  while (waited && !knows(inode, use)) {
    need_silent_holders(inode, use);
    waited = co_await wait_news(deadline);
  }
  co_return waited;
}

Task<Result<void>> Unreported::wait_empty(TimePoint deadline, Urgency urgency) {
  Result<void> waited;
  while (waited && !empty()) {
    for (const SessionId silent : lapses_.silent()) {
      if (contains(silent)) lapses_.need(silent, "a new leader had to know what it holds", urgency);
    }
    waited = co_await wait_news(deadline);
  }
  co_return waited;
}

Task<Result<void>> Unreported::wait_only_lapsed(TimePoint deadline) {
  Result<void> waited;
  while (waited && !only_lapsed())
    waited = co_await wait_news(deadline);
  co_return waited;
}

Task<Result<void>> Unreported::wait_for(SessionId session, TimePoint deadline) {
  while (contains(session)) {
    const Result<void> waited = co_await news_.wait_until(core_.world().clock(), deadline);
    if (!waited) co_return Error(ErrorCode::kOverload, "the session has not reported its leases and open files yet");
  }
  co_return Result<void>();
}

Task<Result<void>> Unreported::wait_news(TimePoint deadline) {
  const NamedWait wait(core_.world().executor().causes(), core_.world().clock());
  const Result<void> waited = co_await news_.wait_until(core_.world().clock(), deadline);
  wait.end(WaitKind::kReclaim);
  if (!waited) co_return Error(ErrorCode::kOverload, "some sessions have not reported their open files yet");
  co_return Result<void>();
}

}  // namespace cairn
