#include "master/trees/freezer.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kFreezeMax = std::chrono::seconds(1);  // of the first attempt; doubled for the next
constexpr Duration kFreezeAgain = std::chrono::milliseconds(100);
constexpr Duration kAnnounceWait = std::chrono::seconds(1);
constexpr uint32_t kOpenChunksLookedAt = 1024;
}  // namespace

Freezer::Freezer(MasterCore& core, Sessions::Kept& kept, Sessions& sessions, Chunks& chunks, Orders& orders)
    : core_(core),
      kept_(kept),
      sessions_(sessions),
      chunks_(chunks),
      orders_(orders),
      pauses_(core.world().metrics().histogram("cairn_master_freeze_seconds",
                                               "Time for which mounts were frozen for a snapshot or a quota.",
                                               latency_bounds_seconds())),
      never_(core.world().executor()) {}

// A mount's version is unknown while its session is being opened, or if another master has taken over and opened it.
// Such a mount must be neither refused nor left out, so the attempt fails, and freeze() repeats it.
Result<std::vector<SessionId>> Freezer::mounts(For purpose) const {
  std::vector<SessionId> found;
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (entry.session.ended || entry.session.mountpoint.empty()) continue;
    if (!sessions_.knows_version(entry.id))
      return Error(ErrorCode::kOverload, "the mount " + orders_.name_of(entry.id) + " is still starting");
    if (sessions_.takes_orders(entry.id)) {
      found.push_back(entry.id);
    } else if (purpose == For::kSnapshot) {
      return Error(ErrorCode::kNotSupported, "the mount " + orders_.name_of(entry.id) +
                                                 " runs an older version than 0.3.0 (" + entry.session.program +
                                                 "): upgrade it, and mount again");
    }
  }
  return found;
}

Task<void> Freezer::pause() {
  Clock& clock = core_.world().clock();
  (void)co_await never_.wait_until(clock, clock.now() + kFreezeAgain);
}

// A dead mount's files get their final size when its chunks are recovered. A snapshot must include that, because the
// mount may have confirmed the data. Chunks whose servers are down are not waited for.
Task<Result<void>> Freezer::wait_recovered(TimePoint deadline) {
  for (SessionId session : core_.machine().ended_sessions()) {
    for (ChunkId after;;) {
      auto ask = [session, after](Machine& machine) {
        return machine.open_chunks(session, after, kOpenChunksLookedAt);
      };
      Result<std::vector<ChunkEntry>> open = co_await core_.read_blocking(ask);
      if (!open) co_return open.error();
      const bool waits = std::ranges::any_of(*open, [this](const ChunkEntry& entry) {
        return entry.chunk.refs > 0 && !chunks_.cannot_recover(entry.chunk.owner);
      });
      if (!waits && open->size() < kOpenChunksLookedAt) break;
      if (!waits) after = open->back().id;
      if (waits && core_.world().clock().now() >= deadline)
        co_return Error(ErrorCode::kOverload, "the files of a mount that has died are still being recovered");
      if (waits) co_await pause();
    }
  }
  co_return Result<void>();
}

// Granted chunks do not count: a mount writes them only under a lease.
Task<Result<bool>> Freezer::has_open_chunk(SessionId session) {
  return core_.read_blocking([session](Machine& machine) -> Result<bool> {
    for (ChunkId after;;) {
      const Result<std::vector<ChunkEntry>> open = machine.open_chunks(session, after, kOpenChunksLookedAt);
      if (!open) return open.error();
      if (std::ranges::any_of(*open, [](const ChunkEntry& entry) { return entry.chunk.refs > 0; })) return true;
      if (open->size() < kOpenChunksLookedAt) return false;
      after = open->back().id;
    }
  });
}

// A mount keeps its chunks open for a while after it has lowered its lease, and would continue in them.
Task<Result<void>> Freezer::find_writers(std::vector<SessionId> mounts, For purpose) {
  Writers& writers = kept_.writers;
  writers.watch();
  for (SessionId session : mounts) {
    if (purpose == For::kRules || kept_.leases.exclusive_of(session) > 0) writers.add(session);
  }
  for (SessionId session : kept_.recalls.page_writers())
    writers.add(session);
  const Result<std::vector<SessionId>> holders =
      co_await core_.read_blocking([](Machine& machine) { return machine.sessions_with_open_chunks(); });
  if (!holders) co_return holders.error();
  for (SessionId session : *holders) {
    if (writers.members().contains(session) || !std::ranges::binary_search(mounts, session)) continue;
    const Result<bool> writes = co_await has_open_chunk(session);
    if (!writes) co_return writes.error();
    if (*writes) writers.add(session);
  }
  co_return Result<void>();
}

std::vector<SessionId> Freezer::writers_among(const std::vector<SessionId>& mounts) const {
  std::vector<SessionId> found;
  std::ranges::set_intersection(mounts, kept_.writers.members(), std::back_inserter(found));
  return found;
}

Task<Result<uint64_t>> Freezer::try_freeze(For purpose, Duration pause_max, TimePoint deadline) {
  Result<void> done = co_await sessions_.wait_reclaimed(deadline);
  if (!done) co_return done.error();
  const uint64_t sessions_below = core_.machine().counters().next_session;
  Result<std::vector<SessionId>> all = mounts(purpose);
  if (!all) co_return all.error();
  done = co_await find_writers(*all, purpose);
  if (!done) co_return done.error();

  orders_.give(OrderKind::kFlush, writers_among(*all));
  done = co_await orders_.wait_done(writers_among(*all), deadline);
  std::erase_if(*all, [this](SessionId session) { return !core_.machine().session(session); });
  if (done) done = co_await wait_recovered(deadline);
  if (!done) co_return done.error();

  frozen_at_ = core_.world().clock().now();
  kept_.writers.close();
  frozen_ = writers_among(*all);
  orders_.give(OrderKind::kFreeze, frozen_);
  done = co_await orders_.wait_done(frozen_, std::min(deadline, frozen_at_ + pause_max));
  if (done && !std::ranges::all_of(frozen_, [this](SessionId session) { return orders_.is_done(session); }))
    done = Error(ErrorCode::kOverload, "a mount has ended meanwhile");
  if (done) co_return sessions_below;
  thaw();
  co_return done.error();
}

Task<Result<uint64_t>> Freezer::freeze(For purpose, TimePoint deadline) {
  for (Duration pause_max = kFreezeMax;; pause_max = 2 * kFreezeMax) {
    Result<uint64_t> frozen = co_await try_freeze(purpose, pause_max, deadline);
    if (!frozen) kept_.writers.release();
    if (!frozen.failed_with(ErrorCode::kOverload)) co_return frozen;
    co_await pause();
    if (core_.world().clock().now() + kFreezeAgain >= deadline) co_return frozen;
  }
}

void Freezer::thaw() {
  pauses_.observe(std::chrono::duration<double>(core_.world().clock().now() - frozen_at_).count());
  orders_.give(OrderKind::kRun, std::exchange(frozen_, {}));
  kept_.writers.release();
}

Task<void> Freezer::announce() {
  orders_.run_all();
  std::vector<SessionId> sessions;
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (sessions_.may_hold(entry.id) && sessions_.takes_orders(entry.id)) sessions.push_back(entry.id);
  }
  (void)co_await orders_.wait_done(std::move(sessions), core_.world().clock().now() + kAnnounceWait);
}

}  // namespace cairn
