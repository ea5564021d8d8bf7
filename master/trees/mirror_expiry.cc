#include "master/trees/mirror_expiry.h"

#include <algorithm>
#include <utility>

#include "common/namespace/keep_rules.h"
#include "common/namespace/mirror_phase.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kExpiredAtOnce = 1000;
constexpr Duration kExpiryAttempt = std::chrono::seconds(5);
constexpr Duration kBetweenAttemptsMax = std::chrono::days(1);  // as with a nightly `pull --once`
constexpr Duration kStillFullFor = std::chrono::minutes(2);     // longer than the pauses between attempts of `pull`

}  // namespace

Result<void> MirrorExpiry::check_rules(const MirrorOp& op) {
  const auto is_sound = [](const KeepRule& rule) {
    return rule.every_ms > 0 && std::max(rule.every_ms, rule.for_ms) <= kTreeTimeMaxMs;
  };
  if (op.keep.size() <= kKeepRulesMax && std::ranges::all_of(op.keep, is_sound)) return {};
  return Error(ErrorCode::kInvalid, "the rules of --keep are too many, or have an invalid time");
}

bool MirrorExpiry::is_current(const Wait& wait, const TreeRecord& tree) {
  return tree.mirror && tree.mirror->base == wait.base && phase_of(tree.mirror) == MirrorPhase::kReceiving;
}

// Without new states, a history ages only by this time. A round stays unfinished if its source is lost, but no session
// works on it then. So such a mirror keeps its history, even in a full cluster.
void MirrorExpiry::note_wait_for_space(InodeId directory, const MirrorRecord& mirror) {
  const TimePoint now = core_.world().clock().now();
  const bool is_full = now < chunks_.space_lacked_at() + kStillFullFor;
  if (!is_full || !mirror.round || phase_of(mirror) != MirrorPhase::kReceiving) return;
  const SessionId id = mirror.round->session;
  Wait& wait = waits_.try_emplace(directory, Wait{.base = mirror.base, .session = id, .seen_at = now}).first->second;
  const Result<SessionRecord> session = core_.machine().session(id);
  if (std::exchange(wait.session, id) == id && (!session || session->ended)) return;
  wait.time += std::min<Duration>(now - std::exchange(wait.seen_at, now), kBetweenAttemptsMax);
}

// By the times of arrival, so the source cannot make old states expire. `finish` is null between rounds.
std::vector<uint64_t> MirrorExpiry::expired_in(const RecordReader& records, const TreeRecord& tree,
                                               const MirrorOp* finish, Duration waited) {
  if (!tree.mirror || (!tree.keep && finish == nullptr)) return {};
  const std::vector<KeepRule>& rules = tree.keep ? tree.keep->rules : finish->keep;
  std::vector<uint64_t> epochs;
  std::vector<int64_t> created;
  for (const uint64_t epoch : tree.epochs) {
    const SnapshotRecord* snapshot = snapshot_with_epoch(records, tree, epoch);
    if (snapshot == nullptr || snapshot->life != SnapshotLife::kExpiring) continue;
    epochs.push_back(epoch);
    created.push_back(snapshot->created);
  }
  if (finish != nullptr) created.push_back(core_.world().clock().wall().ns);  // the snapshot that it takes
  std::vector<uint64_t> expired;
  for (const size_t position : expired_snapshots(created, rules, static_cast<uint64_t>(waited / 1ms)))
    expired.push_back(epochs[position]);
  std::erase_if(expired, [&](uint64_t epoch) {
    return snapshot_with_epoch(records, tree, epoch)->lock.left_ms(core_.log_time_ms()) > 0;
  });
  readers_.spare(expired, rules, core_.world().clock().now());
  expired.resize(std::min(expired.size(), kExpiredAtOnce));
  return expired;
}

void MirrorExpiry::find_expired(MirrorOp& op) {
  op.expired.clear();
  if (op.change != MirrorChange::kFinish || !op.expires) return;
  const auto find = [&](const RecordReader& records) -> Result<std::vector<uint64_t>> {
    return expired_in(records, tree_of(records, op.directory), &op, {});
  };
  op.expired = core_.machine().read(ReadMode::kMemoryOnly, find).value_or(std::vector<uint64_t>());
}

std::vector<uint64_t> MirrorExpiry::deletable_in(InodeId directory) {
  const auto find = [&](const RecordReader& records) -> Result<std::vector<uint64_t>> {
    const TreeRecord tree = tree_of(records, directory);
    const auto wait = waits_.find(directory);
    const bool waits = wait != waits_.end() && is_current(wait->second, tree);
    std::vector<uint64_t> expired = expired_in(records, tree, nullptr, waits ? wait->second.time : Duration());
    std::erase_if(expired, [&](uint64_t epoch) {
      return snapshot_with_epoch(records, tree, epoch)->unfilled != 0 || !check_not_pinned(tree, epoch);
    });
    return expired;
  };
  return core_.machine().read(ReadMode::kMemoryOnly, find).value_or(std::vector<uint64_t>());
}

Task<void> MirrorExpiry::delete_expired() {
  if (!core_.machine().counters().trees.had_claims) co_return;
  std::map<InodeId, MirrorRecord> mirrors;
  (void)core_.machine().read(ReadMode::kMemoryOnly, [&](const RecordReader& records) {
    records.trees.each([&](InodeId directory, const TreeRecord& tree) {
      if (tree.mirror && tree.keep) mirrors.emplace(directory, *tree.mirror);
    });
    std::erase_if(waits_, [&](const auto& one) { return !is_current(one.second, tree_of(records, one.first)); });
    return Result<void>();
  });
  for (const auto& [directory, mirror] : mirrors) {
    note_wait_for_space(directory, mirror);
    if (deletable_in(directory).empty()) continue;
    SnapshotGate::Pass pass;
    std::vector<InodeId> directories{directory};
    const Result<void> entered = co_await gate_.enter(pass, std::move(directories), std::nullopt, Urgency::kCanWait,
                                                      core_.world().clock().now() + kExpiryAttempt);
    DeleteSnapshots command{deletable_in(directory)};  // the readers or the rules may have changed
    if (entered && !command.epochs.empty()) (void)co_await core_.propose(std::move(command), true);
  }
}

}  // namespace cairn
