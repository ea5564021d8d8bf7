#include "master/namespace/mirror/mirror_change.h"

#include <fmt/core.h>

#include "common/namespace/mirror_phase.h"
#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

Error refusal_in(MirrorPhase phase, const MirrorChangeContext& change) {
  switch (change.asked.change) {
    case MirrorChange::kTakeState:
      return {ErrorCode::kReadOnly, path_of(change.op.tx, change.asked.directory) +
                                        " is a mirror, so it can only pass on the states that it receives"};
    case MirrorChange::kDemote:
      return {ErrorCode::kExists, "it is a mirror already"};
    case MirrorChange::kHandOver:
      return {ErrorCode::kInvalid, "it has its final state already"};
    case MirrorChange::kCheckpoint:
    case MirrorChange::kFinish:
      return {ErrorCode::kConflict, "the session that began the round has ended"};
    case MirrorChange::kPromote:
      if (phase == MirrorPhase::kEmpty) return {ErrorCode::kInvalid, "it has no complete state"};
      return {ErrorCode::kConflict, "a round is unfinished"};
    default:
      if (phase == MirrorPhase::kDemoting)
        return {ErrorCode::kInvalid, "'cairn mirror demote' was interrupted: run it again"};
      return {ErrorCode::kConflict, "another round is unfinished: complete it, or run 'cairn mirror revert'"};
  }
}

}  // namespace

Result<void> check_allowed(const MirrorChangeContext& change) {
  const MirrorChange asked = change.asked.change;
  const MirrorPhase phase = phase_of(change.tree.mirror);
  if (phase == MirrorPhase::kWritable && !allows(phase, asked)) return Error(ErrorCode::kInvalid, "it is not a mirror");
  const bool needs_claim = (asked >= MirrorChange::kHandOver && asked <= MirrorChange::kPromote) ||
                           asked == MirrorChange::kSettings || asked == MirrorChange::kResync;
  if (needs_claim && !(change.tree.claim && belongs_to(*change.tree.claim, change.op.record)))
    return Error(ErrorCode::kConflict, "another command has taken over the mirror");
  if (!allows(phase, asked)) return refusal_in(phase, change);
  return {};
}

Result<uint64_t> MirrorChangeContext::take_snapshot(const std::string& name, SnapshotLife life) {
  constexpr size_t kStemBytesMax = kMaxNameBytes - 21;  // leaves room for any number
  if (Result<void> frozen = check_frozen(op.tx, asked.sessions_below); !frozen) return frozen.error();
  std::string free = name;
  for (uint64_t number = 2; find_snapshot(op.tx, asked.directory, free) != nullptr; ++number)
    free = fmt::format("{}-{}", name.substr(0, kStemBytesMax), number);
  const Result<uint64_t> epoch = make_named_snapshot(op, asked.directory, free, true);
  if (!epoch) return epoch;
  SnapshotRecord& snapshot = op.tx.snapshots.edit(*epoch % kSnapshotSlots);
  snapshot.by_admin = true;
  snapshot.life = life;
  tree.epochs = tree_of(op.tx, asked.directory).epochs;
  return epoch;
}

}  // namespace cairn
