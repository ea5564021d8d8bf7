// Makes and deletes snapshots. Both take one record, whatever the size of the tree: history.h does the rest.
#include <algorithm>
#include <bitset>
#include <utility>

#include "common/base/crc32c.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/snapshot_locks/lock_rules.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

Result<void> check_snapshot_name(const Transaction& tx, InodeId directory, std::string_view name) {
  if (!check_name(name)) return Error(ErrorCode::kInvalid, "a snapshot's name has 1 to 255 bytes, and no '/'");
  if (find_snapshot(tx, directory, name))
    return Error(ErrorCode::kExists, "a snapshot with this name exists: choose another name, or delete it");
  if (tx.dentry(directory, kSnapshotsName))
    return Error(ErrorCode::kExists, "the directory has an entry named '.snapshots': rename it first");
  return {};
}

// It could show half of a round. And below the top, it would keep a round from removing its directory.
Result<void> check_no_mirror(const Transaction& tx, InodeId directory) {
  // Replies are stored, so their words must be those of 0.5.0 while it may run.
  const std::string remedy = tx.counters().needs_level_12 ? ". 'cairn mirror keep' keeps one of them for a backup" : "";
  return check_outside_mirrors(tx, directory, "it has only the snapshots that it receives" + remedy);
}

// The slots that programs see in inode numbers (shown_number()). No two visible snapshots may have the same one.
class ShownSlots {
 public:
  explicit ShownSlots(const Transaction& tx) {
    taken_.set(0);
    tx.snapshots.each([this](uint64_t slot, const SnapshotRecord& snapshot) {
      if (!snapshot.deleting && !snapshot.name.empty())
        taken_.set(snapshot.shown_slot != 0 ? snapshot.shown_slot : slot);
    });
  }

  // Gives a new snapshot the slot `wanted`, or else a free one. There is one, because the snapshot has got a real slot.
  void assign(SnapshotRecord& snapshot, uint64_t wanted) {
    constexpr uint64_t kStep = 12'347;  // odd, so it reaches all slots; large, so it leaves a run of taken ones
    uint64_t slot = wanted % kSnapshotSlots;
    while (taken_[slot])
      slot = (slot + kStep) % kSnapshotSlots;
    taken_.set(slot);
    if (slot != snapshot.epoch % kSnapshotSlots) snapshot.shown_slot = static_cast<uint16_t>(slot);
  }

 private:
  std::bitset<kSnapshotSlots> taken_;
};

}  // namespace

Result<uint64_t> make_snapshot(Transaction& tx, InodeId directory, std::string name, bool scheduled) {
  if (tx.snapshots.size() + 1 >= kSnapshotSlots)
    return Error(ErrorCode::kNoSpace, "the cluster has 65,535 snapshots, the maximum: delete some");
  if (!tx.trees.find(directory) && tx.trees.size() >= kTreesMax)
    return Error(ErrorCode::kNoSpace, "100,000 directories have settings or snapshots, the maximum");
  if (Result<void> added = add_blocks(tx); !added) return added.error();
  uint64_t& epoch = tx.counters().trees.last_epoch;
  do {
    ++epoch;
  } while (epoch % kSnapshotSlots == 0 || tx.snapshots.find(epoch % kSnapshotSlots));
  TreeRecord tree = tree_of(tx, directory);
  tree.epochs.push_back(epoch);
  tree.named += name.empty() ? 0 : 1;
  tree.change = std::max(tree.change + 1, tx.context().index);
  if (scheduled) tree.scheduled = tx.context().wall_ns;
  const bool by_admin = scheduled && tree.schedule.by_admin;
  put_tree(tx, directory, std::move(tree));
  SnapshotRecord& snapshot = tx.snapshots.edit(epoch % kSnapshotSlots);
  snapshot.epoch = epoch;
  snapshot.root = directory;
  snapshot.name = std::move(name);
  snapshot.created = tx.context().wall_ns;
  snapshot.scheduled = scheduled;
  snapshot.by_admin = by_admin;
  tx.known_spans.clear();
  return epoch;
}

Result<uint64_t> make_named_snapshot(OpContext& op, InodeId directory, const std::string& name, bool extended) {
  Transaction& tx = op.tx;
  if (const Result<void> named = check_snapshot_name(tx, directory, name); !named) return named.error();
  ShownSlots shown(tx);
  const Result<uint64_t> made = make_snapshot(tx, directory, name, false);
  if (!made) return made;
  shown.assign(tx.snapshots.edit(*made % kSnapshotSlots), extended ? crc32c(to_string(directory) + '/' + name) : *made);
  op.snapshots.push_back({directory, name});
  return made;
}

Result<void> delete_snapshot(Transaction& tx, uint64_t epoch) {
  const SnapshotRecord* found = tx.snapshots.find(epoch % kSnapshotSlots);
  if (!found || found->epoch != epoch || found->deleting) return ErrorCode::kNotFound;
  if (Result<void> unlocked = check_unlocked(tx, *found); !unlocked) return unlocked;
  if (found->unfilled > 0)
    return Error(ErrorCode::kBusy, "a clone of this snapshot is still being filled: try again in a moment");
  TreeRecord tree = tree_of(tx, found->root);
  if (Result<void> unpinned = check_not_pinned(tree, epoch, tx.counters().needs_level_12); !unpinned) return unpinned;
  SnapshotRecord& snapshot = tx.snapshots.edit(epoch % kSnapshotSlots);
  snapshot.deleting = true;
  ++tx.counters().trees.deleting;
  std::erase(tree.epochs, epoch);
  tree.named -= snapshot.name.empty() ? 0 : 1;
  tree.change = std::max(tree.change + 1, tx.context().index);
  put_tree(tx, snapshot.root, std::move(tree));
  return {};
}

Result<MutationReply> apply_op(OpContext& op, const SnapshotOp& snapshot) {
  Result<InodeRecord> directory = find_directory(op.tx, snapshot.directory);
  if (!directory) return directory.error();
  Result<void> done = may_snapshot(op.tx, snapshot.user, *directory);
  if (done && snapshot.lock_ms > 0 && !snapshot.user.admin)
    done = Error(ErrorCode::kPermission, "only root may lock snapshots");
  if (done && (snapshot.remove || snapshot.lock_only)) {
    const SnapshotRecord* found = find_snapshot(op.tx, snapshot.directory, snapshot.name);
    if (!found) return Error(ErrorCode::kNotFound, "there is no snapshot with this name: see 'cairn snapshot list'");
    if (snapshot.remove && found->by_admin && !snapshot.user.admin)
      return Error(ErrorCode::kPermission, "root has taken or scheduled this snapshot, so only root may delete it");
    done = snapshot.remove ? delete_snapshot(op.tx, found->epoch) : lock_by_hand(op.tx, found->epoch, snapshot.lock_ms);
    return done ? Result<MutationReply>(MutationReply{}) : done.error();
  }
  if (done) done = check_snapshot_name(op.tx, snapshot.directory, snapshot.name);
  if (done) done = check_no_mirror(op.tx, snapshot.directory);
  if (done) done = check_name_index(op.tx);
  if (done) done = check_frozen(op.tx, snapshot.sessions_below);
  if (!done) return done.error();
  const Result<uint64_t> made = make_named_snapshot(op, snapshot.directory, snapshot.name, snapshot.extended);
  if (!made) return made.error();
  if (snapshot.extended) {
    op.tx.counters().trees.needs_level_10 = true;
    op.tx.snapshots.edit(*made % kSnapshotSlots).by_admin = snapshot.user.admin;
  }
  done = lock_by_hand(op.tx, *made, snapshot.lock_ms);
  return done ? Result<MutationReply>(MutationReply{}) : done.error();
}

// A directory that fails stops no other one. The reply has its position and the reason.
Reply apply_command(Transaction& tx, const MakeSnapshots& make) {
  if (Result<void> frozen = check_frozen(tx, make.sessions_below); !frozen) return frozen.error();
  MutationReply reply;
  ShownSlots shown(tx);
  std::optional<LockCounts> locks;
  std::vector<ChangeBatch::Snapshot> taken;
  for (uint32_t i = 0; i < make.directories.size(); ++i) {
    const TreeRecord* tree = tx.trees.find(make.directories[i]);
    if (!tree || tree->schedule.every_ms == 0) continue;
    const LockPolicy policy = lock_policy(*tree, make.lock_max_ms);
    tx.savepoint();
    Result<void> named = check_snapshot_name(tx, make.directories[i], make.name);
    if (named) named = check_no_mirror(tx, make.directories[i]);
    Result<uint64_t> made = named ? make_snapshot(tx, make.directories[i], make.name, true) : named.error();
    if (made) {
      shown.assign(tx.snapshots.edit(*made % kSnapshotSlots), *made);
      lock_by_policy(tx, *made, policy, locks);
      taken.push_back({make.directories[i], make.name});
      continue;
    }
    tx.rollback();
    reply.refusals.push_back({i, static_cast<uint16_t>(made.code()), made.error().context});
  }
  if (tx.counters().trees.change_lists > 0) {
    ChangeBatch changes(tx, {});
    changes.add_snapshots(taken);
    changes.write();
  }
  return ReplyBody{std::move(reply)};
}

Reply apply_command(Transaction& tx, const DeleteSnapshots& remove) {
  for (uint64_t epoch : remove.epochs)
    (void)delete_snapshot(tx, epoch);  // the leader tries again if a clone still needs it
  return ReplyBody{EmptyReply{}};
}

}  // namespace cairn
