// Applies a MirrorOp (mirror/mirror_change.h), and deletes the snapshots that it leaves without a purpose.
#include <algorithm>
#include <utility>

#include "common/namespace/mirror_fields.h"
#include "common/namespace/operations.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/mirror/mirror_change.h"
#include "master/namespace/mirror/mirror_quotas.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/snapshot_locks/lock_rules.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

// All of this stays in memory.
bool fits_into_record(const MirrorOp& asked) {
  const size_t longest_name = std::max({asked.peer.size(), asked.round.source.size(), asked.round.position.size(),
                                        asked.round.name.size(), asked.report.host.size()});
  const size_t longest_text = std::max({asked.round.resent.size(), asked.report.error.size(),
                                        asked.check.damaged.size(), asked.check.difference.size()});
  return longest_name <= kMaxNameBytes && longest_text <= kMirrorTextBytesMax &&
         asked.check.cursor.size() <= kCheckCursorBytesMax;
}

Result<void> exempt_from_expiry(Transaction& tx, const MirrorOp& asked) {
  const SnapshotRecord* snapshot = find_snapshot(tx, asked.directory, asked.name);
  if (snapshot == nullptr) return Error(ErrorCode::kNotFound, "it has no snapshot " + asked.name);
  if (snapshot->scheduled)
    return Error(ErrorCode::kInvalid, asked.name + " is from a schedule, so --keep does not apply to it");
  SnapshotLife& life = tx.snapshots.edit(snapshot->epoch % kSnapshotSlots).life;
  if (asked.expires && life == SnapshotLife::kKept) life = SnapshotLife::kExpiring;
  if (!asked.expires && life != SnapshotLife::kLasting) life = SnapshotLife::kKept;
  return {};
}

Result<void> make_mirror_change(MirrorChangeContext& change) {
  if (Result<void> allowed = check_allowed(change); !allowed) return allowed;
  switch (change.asked.change) {
    case MirrorChange::kTake:
      return take_mirror(change);
    case MirrorChange::kDemote:
      return demote_source(change);
    case MirrorChange::kPin:
      return pin_states(change);
    case MirrorChange::kTakeState:
      return take_state(change);
    case MirrorChange::kKeepState:
      return exempt_from_expiry(change.op.tx, change.asked);
    case MirrorChange::kForget:
      return forget_mirror(change);
    case MirrorChange::kAccept:
      return accept_damage(change);
    default:
      return change_as_receiver(change);
  }
}

// A snapshot that is pinned, or that a clone still needs, stays until a later operation.
void delete_unneeded(Transaction& tx, const MirrorOp& asked) {
  const TreeRecord tree = tree_of(tx, asked.directory);
  for (const uint64_t epoch : tree.epochs) {
    const SnapshotRecord* snapshot = snapshot_with_epoch(tx, tree, epoch);
    if (snapshot == nullptr || snapshot->life == SnapshotLife::kLasting) continue;
    if (snapshot->life == SnapshotLife::kWhileNeeded || std::ranges::binary_search(asked.expired, epoch))
      (void)delete_snapshot(tx, epoch);
  }
}

}  // namespace

Result<MutationReply> apply_op(OpContext& op, const MirrorOp& asked) {
  if (const Result<InodeRecord> directory = find_directory(op.tx, asked.directory); !directory)
    return directory.error();
  if (!asked.user.admin) return Error(ErrorCode::kPermission, "only root may do this");
  if (!fits_into_record(asked)) return Error(ErrorCode::kInvalid, "a name or a text is too long");
  if (const Result<void> ready = check_name_index(op.tx); !ready) return ready.error();
  if (op.tx.trees.find(asked.directory) == nullptr && op.tx.trees.size() >= kTreesMax)
    return Error(ErrorCode::kNoSpace, "100,000 directories have settings, claims or snapshots, the maximum");
  MirrorChangeContext change{.op = op, .asked = asked, .tree = tree_of(op.tx, asked.directory)};
  if (const Result<void> done = make_mirror_change(change); !done) return done.error();
  if (const Result<void> fits = settle_quotas(change); !fits) return fits.error();
  TreeRecord tree = tree_of(op.tx, asked.directory);
  tree.mirror = std::move(change.tree.mirror);
  tree.pins = std::move(change.tree.pins);
  tree.claim = std::move(change.tree.claim);
  if (asked.change == MirrorChange::kReport && asked.stores_keep) {
    tree.keep = MirrorKeep{.rules = asked.keep, .lock_ms = asked.lock_ms};
    note_rules_changed(op.tx, tree);
  }
  if (!change.upgraded()) drop_level_12_fields(tree);
  put_tree(op.tx, asked.directory, std::move(tree));
  if (changes_snapshots(asked.change)) delete_unneeded(op.tx, asked);
  return MutationReply{};
}

}  // namespace cairn
