// The changes of a MirrorOp at the receiving end: its role, and its rounds from one state to the next.
#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/namespace/mirror_fields.h"
#include "common/namespace/mirror_phase.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/mirror/carried_settings.h"
#include "master/namespace/mirror/mirror_change.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/snapshot_locks/lock_rules.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

// A receiver must be able to rename any directory, and to change everything.
Result<void> check_can_be_mirror(const Transaction& tx, InodeId top) {
  Result<void> possible = check_outside_mirrors(tx, top, "no other mirror can lie in it");
  tx.trees.each([&](InodeId directory, const TreeRecord& tree) {
    if (possible && tree.mirror && lies_within(tx, directory, top))
      possible = Error(ErrorCode::kInvalid, "it contains the mirror " + path_of(tx, directory));
  });
  if (tx.counters().needs_level_12) return possible;  // quotas below the top rest
  tx.accounts.each([&](AccountId id, const AccountRecord& account) {
    const InodeId directory{id.number};
    if (!possible || id.kind != AccountKind::kTree || !account.limits.any() || directory == top) return;
    if (!lies_within(tx, directory, top)) return;
    possible = Error(ErrorCode::kInvalid, "a mirror can have a quota only at its top: remove the quota of " +
                                              path_of(tx, directory) + ", and set it again after 'promote'");
  });
  return possible;
}

Result<void> claim_mirror(MirrorChangeContext& change) {
  const SessionRecord& session = change.op.record;
  if (!is_receiver(session)) return Error(ErrorCode::kInvalid, "only 'cairn mirror' and 'cairn receive' may do this");
  change.tree.claim = Claim{.host = session.host, .mountpoint = session.mountpoint};
  change.op.tx.counters().trees.had_claims = true;
  return {};
}

Result<void> hand_over(MirrorChangeContext& change, MirrorRecord& mirror) {
  const Result<uint64_t> epoch = change.take_snapshot(change.asked.name, SnapshotLife::kWhileNeeded);
  if (!epoch) return epoch.error();
  mirror.base = *epoch;
  mirror.handed_to = change.asked.peer;
  return {};
}

// A resync discards data. So only an administrator begins one, or gives it another source.
Result<void> check_resync(const MirrorRound& earlier, const MirrorRound& asked) {
  if (asked.compares && !earlier.compares) return Error(ErrorCode::kConflict, "no resync has begun");
  if (!earlier.compares) return {};
  if (!asked.compares)
    return Error(ErrorCode::kConflict, "a resync is unfinished: complete it with 'cairn mirror pull' of version 0.6.0");
  if (earlier.source.empty() || earlier.source == asked.source) return {};
  return Error(ErrorCode::kConflict, "its resync began with the source " + earlier.source + ", not " + asked.source +
                                         ". Correct --from, or repeat the command that began the resync");
}

// Blocks of an abandoned round would stay in a later state. So an unfinished round can only be resumed or reverted.
// A resync compares all blocks, so it needs no base, and may begin again with another target.
Result<void> begin_round(MirrorChangeContext& change, MirrorRecord& mirror) {
  const MirrorOp& asked = change.asked;
  const Transaction& tx = change.op.tx;
  const SnapshotRecord* snapshot = snapshot_with_epoch(tx, change.tree, mirror.base);
  const StateId base = snapshot != nullptr ? state_of(tx, change.op.cluster.cluster, *snapshot).id : StateId();
  if (change.upgraded()) {
    if (Result<void> fits = check_resync(mirror.round.value_or(MirrorRound()), asked.round); !fits) return fits;
  }
  const bool compares = phase_of(mirror) == MirrorPhase::kResyncing;
  if (asked.base != base && !compares)
    return Error(ErrorCode::kConflict, "the stream does not begin at the mirror's newest state");
  if (!asked.round.target || !check_name(asked.round.name)) return Error(ErrorCode::kInvalid, "the state has no name");
  const std::optional<MirrorRound>& earlier = mirror.round;
  const std::string& position = asked.round.position;
  const bool is_the_same = earlier && earlier->target == asked.round.target &&
                           earlier->position.starts_with(position.substr(0, kRoundOrderBytes));
  if (earlier && !is_the_same && !compares)
    return Error(ErrorCode::kConflict, "another round is unfinished: complete it, or run 'cairn mirror revert'");
  if (position.size() != kRoundOrderBytes && !(is_the_same && earlier->position == position))
    return Error(ErrorCode::kConflict, "the stream begins in the middle of a round that did not stop there");
  MirrorRound round = asked.round;
  const auto age = static_cast<int64_t>(std::min(asked.age_ms, kTreeTimeMaxMs)) * 1'000'000;
  round.current_at = change.now() - age;
  round.session = change.op.session;
  round.revert_from = round.revert_to = 0;
  mirror.round = std::move(round);
  mirror.reverted = mirror.is_final = false;
  mirror.report = asked.report;
  const bool repaired = asked.repaired_at != 0 && asked.repaired_at != mirror.check.source_repaired_at;
  if (!repaired) return {};
  mirror.check.source_repaired_at = asked.repaired_at;
  doubt(mirror.check, change.now());
  return {};
}

// The directory's present content stays as a snapshot, unless it is empty. Instead of half of a round, the newest
// state does.
Result<void> begin_revert(MirrorChangeContext& change, MirrorRecord& mirror) {
  MirrorRound round{.session = change.op.session, .revert_to = change.asked.round.revert_to};
  if (round.revert_to != 0) {
    const SnapshotRecord* snapshot = snapshot_with_epoch(change.op.tx, change.tree, round.revert_to);
    if (snapshot == nullptr) return Error(ErrorCode::kStale, "the snapshot was deleted");
    const MirrorState state = state_of(change.op.tx, change.op.cluster.cluster, *snapshot);
    round.target = state.id;
    round.name = state.name;
    round.current_at = state.current_at;
  }
  const SnapshotLife life = mirror.round || mirror.base == 0 ? SnapshotLife::kWhileNeeded : SnapshotLife::kLasting;
  const Result<uint64_t> epoch = change.take_snapshot(change.asked.name, life);
  if (!epoch) return epoch.error();
  if (change.upgraded() && abandons_base(mirror, round.revert_to) &&
      snapshot_with_epoch(change.op.tx, change.tree, mirror.base) != nullptr)
    change.op.tx.snapshots.edit(mirror.base % kSnapshotSlots).life = SnapshotLife::kLasting;
  round.revert_from = *epoch;
  round.source = mirror.source;
  round.is_final = mirror.is_final && round.revert_to == mirror.base;
  mirror.round = std::move(round);
  return {};
}

// The directory's content stays as a snapshot. If that is half of a round, the last whole state stays, too.
Result<void> enter_resync(MirrorChangeContext& change, MirrorRecord& mirror) {
  if (phase_of(mirror) != MirrorPhase::kResyncing) {
    if (mirror.round && snapshot_with_epoch(change.op.tx, change.tree, mirror.base) != nullptr)
      change.op.tx.snapshots.edit(mirror.base % kSnapshotSlots).life = SnapshotLife::kLasting;
    const Result<uint64_t> epoch = change.take_snapshot(change.asked.name, SnapshotLife::kLasting);
    if (!epoch) return epoch.error();
  }
  if (mirror.base == 0) mirror.demoted = false;
  mirror.round = MirrorRound{.source = change.asked.round.source, .compares = true};
  mirror.is_final = false;
  mirror.report.error.clear();
  return {};
}

// A revert also ends with a new snapshot: restored files have new inodes, and a base must have those of the live tree.
Result<void> finish_round(MirrorChangeContext& change, MirrorRecord& mirror, const MirrorRound& round) {
  const bool reverts = round.revert_from != 0;
  mirror.base = 0;
  if (round.target) {
    const SnapshotLife received = change.asked.expires ? SnapshotLife::kExpiring : SnapshotLife::kLasting;
    const Result<uint64_t> epoch = change.take_snapshot(round.name, reverts ? SnapshotLife::kWhileNeeded : received);
    if (!epoch) return epoch.error();
    SnapshotRecord& snapshot = change.op.tx.snapshots.edit(*epoch % kSnapshotSlots);
    snapshot.origin = round.target;
    snapshot.current_at = round.current_at;
    mirror.base = *epoch;
    std::optional<LockCounts> locks;
    if (!reverts) lock_by_policy(change.op.tx, *epoch, lock_policy(change.tree, change.asked.lock_ms), locks);
  } else {
    mirror.since = change.now();
    mirror.check = {.source_repaired_at = mirror.check.source_repaired_at};
  }
  if (round.compares) {
    mirror.check = {.verified_at = change.now(), .source_repaired_at = mirror.check.source_repaired_at};
    for (MirrorPin& pin : change.tree.pins)  // its own mirrors may have received the damage
      pin.repaired_at = std::max(change.now(), pin.repaired_at + 1);
  }
  mirror.source = round.source;
  mirror.is_final = round.is_final;
  mirror.demoted = false;
  mirror.handed_to.clear();
  mirror.reverted = reverts;
  mirror.report.error.clear();
  if (!round.resent.empty()) mirror.check.resend = false;
  if (!reverts) std::erase_if(change.tree.pins, [&round](const MirrorPin& pin) { return pin.mirror == round.source; });
  return {};
}

// A session that has ended may have lost changes. So only the one that began the round can vouch for it.
Result<void> continue_round(MirrorChangeContext& change, MirrorRecord& mirror) {
  if (!mirror.round || mirror.round->session != change.op.session)
    return Error(ErrorCode::kConflict, "the session that began the round has ended");
  if (change.asked.change == MirrorChange::kCheckpoint) {
    mirror.round->position = change.asked.round.position;
    return {};
  }
  const MirrorRound round = std::exchange(mirror.round, std::nullopt).value_or(MirrorRound());
  return finish_round(change, mirror, round);
}

// With `base`, the source has just said whether that state is its final one.
void note_report(MirrorChangeContext& change, MirrorRecord& mirror) {
  mirror.report = change.asked.report;
  const SnapshotRecord* snapshot = snapshot_with_epoch(change.op.tx, change.tree, mirror.base);
  if (!change.asked.base || mirror.round || snapshot == nullptr || snapshot->origin != change.asked.base) return;
  mirror.is_final = change.asked.round.is_final;
  if (mirror.is_final) change.op.tx.snapshots.edit(mirror.base % kSnapshotSlots).current_at = change.now();
}

// Progress from before a repair does not count.
void note_check(MirrorChangeContext& change, MirrorCheck& check) {
  const MirrorCheck& asked = change.asked.check;
  if (asked.doubted_at != check.doubted_at) return;
  check.cursor = asked.cursor;
  check.damaged = asked.damaged;
  check.difference = asked.difference;
  check.resend = asked.resend;
  if (change.asked.completes) check.verified_at = std::max(change.now(), check.doubted_at);
}

// The former source needs the base to become a mirror in turn.
Result<void> promote(MirrorChangeContext& change, MirrorRecord mirror) {
  if (phase_of(mirror) != MirrorPhase::kFinal && !change.asked.force)
    return Error(ErrorCode::kConflict, "it does not have its source's final state");
  if (!mirror.check.damaged.empty() && !change.asked.force)
    return Error(ErrorCode::kConflict, "it differs from its source at " + mirror.check.damaged +
                                           ". Keep the source, with 'cairn mirror promote --force' there");
  if (!mirror.check.difference.empty() && !change.asked.force)
    return Error(ErrorCode::kConflict, "it cannot be compared with its source: " + mirror.check.difference +
                                           ". Wait until that file can be read, or add --force");
  change.tree.mirror.reset();
  change.tree.claim.reset();
  // The successor may have been promoted meanwhile. It must not pass for the last site that took over.
  for (MirrorPin& pin : change.tree.pins) {
    if (change.upgraded() && pin.mirror == mirror.handed_to) pin.report.host.clear();
  }
  // A failover must also work if there is no room for another pin.
  if (const Result<MirrorPin*> pin = pin_of(change, mirror.source)) {
    confirm(**pin, mirror.base);
    (*pin)->report = {.max_lag_ms = mirror.report.max_lag_ms};
    (*pin)->damage = known_damage(mirror.check);
  }
  return {};
}

}  // namespace

Result<void> take_mirror(MirrorChangeContext& change) {
  TreeRecord& tree = change.tree;
  const Transaction& tx = change.op.tx;
  if (!tree.mirror) {
    if (!change.asked.create) return Error(ErrorCode::kInvalid, "it is not a mirror");
    const Result<InodeRecord> directory = find_directory(tx, change.asked.directory);
    if (!directory || directory->attributes.size != 0 || tree.named != 0)
      return Error(ErrorCode::kNotEmpty,
                   "it is not a mirror. A former source needs 'cairn mirror demote' first, and a new mirror needs an "
                   "empty directory without snapshots");
    if (Result<void> possible = check_can_be_mirror(tx, change.asked.directory); !possible) return possible;
    tree.mirror = MirrorRecord{.since = change.now()};
  } else if (tree.claim && !belongs_to(*tree.claim, change.op.record) && !change.asked.force &&
             is_connected(tx, *tree.claim)) {
    return Error(ErrorCode::kBusy, "another command on " + tree.claim->host + " writes the mirror");
  }
  return claim_mirror(change);
}

Result<void> demote_source(MirrorChangeContext& change) {
  std::optional<MirrorRecord>& mirror = change.tree.mirror;
  if (!mirror && change.tree.claim)
    return Error(ErrorCode::kBusy,
                 "a mount on " + change.tree.claim->host + " has claimed it: run 'cairn claim release'");
  if (!mirror) {
    if (Result<void> possible = check_can_be_mirror(change.op.tx, change.asked.directory); !possible) return possible;
  }
  mirror = MirrorRecord{.demoted = true, .since = change.now(), .report = change.asked.report};
  return claim_mirror(change);
}

Result<void> change_as_receiver(MirrorChangeContext& change) {
  CHECK(change.tree.mirror);
  MirrorRecord& mirror = *change.tree.mirror;
  switch (change.asked.change) {
    case MirrorChange::kHandOver:
      return hand_over(change, mirror);
    case MirrorChange::kBegin:
      return begin_round(change, mirror);
    case MirrorChange::kRevert:
      return begin_revert(change, mirror);
    case MirrorChange::kResync:
      return enter_resync(change, mirror);
    case MirrorChange::kPromote:
      return promote(change, mirror);
    case MirrorChange::kSettings:
      return store_carried_settings(change);
    case MirrorChange::kReport:
      note_report(change, mirror);
      return {};
    case MirrorChange::kVerify:
      note_check(change, mirror.check);
      return {};
    default:
      return continue_round(change, mirror);
  }
}

}  // namespace cairn
