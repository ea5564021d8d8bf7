#include "master/trees/mirror_expiry.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/namespace/keep_rules.h"
#include "common/namespace/mirror_phase.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kExpiredAtOnce = 1000;
constexpr Duration kExpiryAttempt = std::chrono::seconds(5);
constexpr Duration kStillFullFor = std::chrono::minutes(2);  // longer than the pauses between attempts of `pull`

}  // namespace

Result<void> MirrorExpiry::check_rules(const MirrorOp& op) {
  const auto is_sound = [](const KeepRule& rule) {
    return rule.every_ms > 0 && std::max(rule.every_ms, rule.for_ms) <= kTreeTimeMaxMs;
  };
  if (op.keep.size() <= kKeepRulesMax && std::ranges::all_of(op.keep, is_sound)) return {};
  return Error(ErrorCode::kInvalid, "the rules of --keep are too many, or have an invalid time");
}

// Without new states, a history ages only by this time. So a mirror whose source is lost keeps all of it.
uint64_t MirrorExpiry::note_wait_for_space_ms(const MirrorRecord& mirror) {
  const TimePoint now = core_.world().clock().now();
  const bool is_full = now < chunks_.space_lacked_at() + kStillFullFor;
  if (!is_full || phase_of(mirror) != MirrorPhase::kReceiving) return 0;
  return static_cast<uint64_t>((now - full_since_.try_emplace(mirror.base, now).first->second) / 1ms);
}

// By the times of arrival, so the source cannot make old states expire. `finish` is null between rounds.
std::vector<uint64_t> MirrorExpiry::expired_in(const RecordReader& records, const TreeRecord& tree,
                                               const MirrorOp* finish) {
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
  const uint64_t waited_ms = finish != nullptr ? 0 : note_wait_for_space_ms(*tree.mirror);
  std::vector<uint64_t> expired;
  for (const size_t position : expired_snapshots(created, rules, waited_ms))
    expired.push_back(epochs[position]);
  readers_.spare(expired, rules, core_.world().clock().now());
  expired.resize(std::min(expired.size(), kExpiredAtOnce));
  return expired;
}

void MirrorExpiry::find_expired(MirrorOp& op) {
  op.expired.clear();
  if (op.change != MirrorChange::kFinish || !op.expires) return;
  const auto find = [&](const RecordReader& records) -> Result<std::vector<uint64_t>> {
    return expired_in(records, tree_of(records, op.directory), &op);
  };
  op.expired = *core_.machine().read(ReadMode::kMemoryOnly, find);
}

std::vector<uint64_t> MirrorExpiry::deletable_in(InodeId directory) {
  const auto find = [&](const RecordReader& records) -> Result<std::vector<uint64_t>> {
    const TreeRecord tree = tree_of(records, directory);
    std::vector<uint64_t> expired = expired_in(records, tree, nullptr);
    std::erase_if(expired, [&](uint64_t epoch) {
      return snapshot_with_epoch(records, tree, epoch)->unfilled != 0 || !check_not_pinned(tree, epoch);
    });
    return expired;
  };
  return *core_.machine().read(ReadMode::kMemoryOnly, find);
}

Task<void> MirrorExpiry::delete_expired() {
  if (!core_.machine().counters().trees.had_claims) co_return;
  std::vector<InodeId> mirrors;
  std::set<uint64_t> bases;
  (void)core_.machine().read(ReadMode::kMemoryOnly, [&](const RecordReader& records) {
    records.trees.each([&](InodeId directory, const TreeRecord& tree) {
      if (!tree.mirror || !tree.keep) return;
      mirrors.push_back(directory);
      bases.insert(tree.mirror->base);
    });
    return Result<void>();
  });
  std::erase_if(full_since_, [&bases](const auto& one) { return !bases.contains(one.first); });
  for (const InodeId directory : mirrors) {
    if (deletable_in(directory).empty()) continue;
    SnapshotGate::Pass pass;
    std::vector<InodeId> directories{directory};
    const Result<void> entered =
        co_await gate_.enter(pass, std::move(directories), std::nullopt, core_.world().clock().now() + kExpiryAttempt);
    DeleteSnapshots command{deletable_in(directory)};  // the readers or the rules may have changed
    if (entered && !command.epochs.empty()) (void)co_await core_.propose(std::move(command), true);
  }
}

}  // namespace cairn
