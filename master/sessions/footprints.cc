#include "master/sessions/footprints.h"

#include <string>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kTendFootprintsPause = std::chrono::milliseconds(500);
constexpr Duration kLogFootprintAgain = std::chrono::milliseconds(100);
// One call of tend() looks at about so many leases, which takes some milliseconds. A session counts as a thousand.
constexpr size_t kRecomputedAtOnce = 1'000'000;
constexpr size_t kRecomputedPerSession = 1000;
}  // namespace

Footprints::Footprints(MasterCore& core, LeaseTable& leases, OpenFiles& open_files, const Recalls& recalls,
                       FootprintOptions options)
    : core_(core),
      leases_(leases),
      open_files_(open_files),
      recalls_(recalls),
      options_(options),
      logged_(core.world().executor()),
      tasks_(core.world().executor(), core.world().clock()) {
  leases.on_added([this](SessionId session, InodeId inode, bool exclusive) {
    add(session, inode, exclusive ? HoldKind::kExclusive : HoldKind::kAny);
  });
  open_files.on_opened([this](SessionId session, InodeId inode) { add(session, inode, HoldKind::kAny); });
}

std::optional<Footprint> Footprints::stored(SessionId session) const {
  const std::optional<std::string> record = core_.machine().footprint(session);
  return record ? Footprint::decode(*record, options_.shift) : std::nullopt;
}

void Footprints::begin_session(SessionId id) {
  Session& session = sessions_.try_emplace(id, options_.shift).first->second;
  session.wanted = stored(id);
  if (session.wanted) session.due = core_.world().clock().now() + std::chrono::milliseconds(options_.shrink_period_ms);
}

void Footprints::end_session(SessionId session) {
  sessions_.erase(session);
  if (behind_.erase(session) != 0) logged_.notify_all();
}

void Footprints::add(SessionId id, InodeId inode, HoldKind how) {
  const auto found = sessions_.find(id);
  if (found == sessions_.end()) return;
  Session& session = found->second;
  if (!session.wanted || !session.recent.add(inode, how) || !session.wanted->add(inode, how)) return;
  ++session.added;
  session.changed = true;
  behind_.insert(id);
}

Task<Result<void>> Footprints::wait_logged(SessionId session, TimePoint deadline) {
  if (is_logged(session)) co_return Result<void>();
  const uint64_t needed = sessions_.at(session).added;
  start_logging(session, sessions_.at(session));
  while (!is_logged(session) && sessions_.at(session).logged < needed) {
    const Result<void> waited = co_await logged_.wait_until(core_.world().clock(), deadline);
    if (!waited) co_return Error(ErrorCode::kOverload, "the masters have not logged the leases of this mount yet");
  }
  co_return Result<void>();
}

void Footprints::start_logging(SessionId id, Session& session) {
  if (session.changed && !std::exchange(session.logging, true)) tasks_.spawn(log(id));
}

// Each command replaces the whole record, so a session has only one under way.
Task<void> Footprints::log(SessionId id) {
  for (auto found = sessions_.find(id); found != sessions_.end(); found = sessions_.find(id)) {
    if (!std::exchange(found->second.changed, false)) {
      found->second.logging = false;
      co_return;
    }
    const uint64_t added = found->second.added;
    SetFootprint command{.session = id, .record = found->second.wanted.value().encode()};
    const Result<ReplyBody> done = co_await core_.propose(std::move(command), true);  // reads need it, too
    found = sessions_.find(id);
    if (found == sessions_.end()) co_return;
    if (done) {
      found->second.logged = added;
      if (added == found->second.added) behind_.erase(id);
      logged_.notify_all();
      continue;
    }
    log_debug("master.footprint_failed", "session={} error={}", id, quoted(done.error().message()));
    found->second.changed = true;
    (void)co_await tasks_.sleep_for(kLogFootprintAgain);
  }
}

// Falls whenever the session lowers or loses a lease, or closes a file.
size_t Footprints::weight_of(SessionId session) const {
  return leases_.shared_of(session) + 2 * leases_.exclusive_of(session) + open_files_.count(session);
}

// Bits of recent grants stay, because the session would probably set them again.
void Footprints::recompute(SessionId id, Session& session) {
  Footprint held = std::exchange(session.recent, Footprint(options_.shift));
  session.exact_at = held.empty() ? std::optional(weight_of(id)) : std::nullopt;
  for (const InodeId inode : leases_.inodes_of(id))
    held.add(inode, HoldKind::kAny);
  for (const InodeId inode : open_files_.all_of(id))
    held.add(inode, HoldKind::kAny);
  for (const InodeId inode : leases_.exclusive_inodes_of(id))
    held.add(inode, HoldKind::kExclusive);
  for (const auto& [inode, writer] : recalls_.page_slots()) {
    if (writer == id) held.add(inode, HoldKind::kExclusive);
  }
  if (session.wanted == held) return;
  session.wanted = held;
  session.changed = true;
}

void Footprints::tend(const std::function<bool(SessionId)>& is_known) {
  const TimePoint now = core_.world().clock().now();
  if (now < next_tend_) return;
  next_tend_ = now + kTendFootprintsPause;
  size_t work = 0;
  for (auto& [id, session] : sessions_) {
    if (session.due <= now && work < kRecomputedAtOnce && is_known(id)) {
      session.due = now + std::chrono::milliseconds(options_.shrink_period_ms);
      const size_t weight = weight_of(id);
      if (session.exact_at != weight || !session.recent.empty()) {
        recompute(id, session);
        work += weight + kRecomputedPerSession;
      }
    }
    start_logging(id, session);  // also for bits that no reply has waited for
  }
}

}  // namespace cairn
