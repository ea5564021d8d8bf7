#include "master/namespace/mirror/mirror_states.h"

#include <algorithm>
#include <fmt/core.h>
#include <vector>

#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {

const SnapshotRecord* snapshot_with_epoch(const RecordReader& records, const TreeRecord& tree, uint64_t epoch) {
  if (!std::ranges::binary_search(tree.epochs, epoch)) return nullptr;
  const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
  return snapshot != nullptr && !snapshot->name.empty() ? snapshot : nullptr;
}

MirrorState state_of(const RecordReader& records, ClusterId cluster, const SnapshotRecord& snapshot) {
  const StateId own{.cluster = cluster, .epoch = snapshot.epoch, .created = snapshot.created};
  return {.id = snapshot.origin ? snapshot.origin : own,
          .name = snapshot.name,
          .epoch = snapshot.epoch,
          .top = inode_in_slot(records, snapshot.epoch % kSnapshotSlots, snapshot.root),
          .current_at = snapshot.origin ? snapshot.current_at : snapshot.created,
          .arrived_at = snapshot.life == SnapshotLife::kExpiring ? snapshot.created : 0};
}

uint64_t epoch_of_state(const RecordReader& records, ClusterId cluster, const TreeRecord& tree, const StateId& id) {
  for (size_t left = tree.epochs.size(); left > 0; --left) {
    const SnapshotRecord* snapshot = snapshot_with_epoch(records, tree, tree.epochs[left - 1]);
    if (snapshot != nullptr && state_of(records, cluster, *snapshot).id == id) return snapshot->epoch;
  }
  return 0;
}

std::string mirror_name(ClusterId cluster, InodeId directory) {
  return fmt::format("{}-{}", to_string(cluster).substr(0, 8), directory);
}

Result<void> check_not_pinned(const TreeRecord& tree, uint64_t epoch, bool upgraded) {
  for (const MirrorPin& pin : tree.pins) {
    if (std::ranges::count(pin.epochs, epoch) == 0) continue;
    const std::string rest = upgraded
                                 ? ", for its next round or for a failback. To end a mirror for good, see mirror.md"
                                 : ". If that mirror has ended, run 'cairn mirror forget DIRECTORY " + pin.mirror + "'";
    return Error(ErrorCode::kBusy, "the mirror " + pin.mirror + " needs this snapshot" + rest);
  }
  if (!tree.mirror) return {};
  if (tree.mirror->base == epoch)
    return Error(ErrorCode::kBusy, "it is the mirror's newest state, from which the next round begins");
  const std::optional<MirrorRound>& round = tree.mirror->round;
  if (round && (round->revert_from == epoch || round->revert_to == epoch))
    return Error(ErrorCode::kBusy, "an unfinished 'cairn mirror revert' needs this snapshot");
  return {};
}

InodeId mirror_above(const RecordReader& records, InodeId directory) {
  if (!records.counters().trees.had_claims) return {};
  InodeId top;
  records.each_above(directory, [&](InodeId above) {
    const TreeRecord* tree = records.trees.find(above);
    if (tree != nullptr && tree->mirror) top = above;
    return !top;
  });
  return top;
}

Result<void> check_outside_mirrors(const RecordReader& records, InodeId directory, const std::string& what) {
  const InodeId top = mirror_above(records, directory);
  if (!top) return {};
  return Error(ErrorCode::kReadOnly, path_of(records, top) + " is a mirror, so " + what);
}

bool is_reverting(const RecordReader& records, SessionId id, const SessionRecord& session) {
  if (!is_receiver(session)) return false;
  bool found = false;
  records.trees.each([&](InodeId /*directory*/, const TreeRecord& tree) {
    found = found || (tree.mirror && tree.mirror->round && tree.mirror->round->session == id &&
                      tree.mirror->round->revert_from != 0);
  });
  return found;
}

void doubt_mirrors(Transaction& tx) {
  std::vector<InodeId> directories;
  tx.trees.each([&directories](InodeId directory, const TreeRecord& tree) {
    if (tree.mirror || !tree.pins.empty()) directories.push_back(directory);
  });
  for (const InodeId directory : directories) {
    TreeRecord& tree = tx.trees.edit(directory);
    for (MirrorPin& pin : tree.pins)
      pin.repaired_at = std::max(tx.context().wall_ns, pin.repaired_at + 1);
    if (!tree.mirror) continue;
    doubt(tree.mirror->check, tx.context().wall_ns);
    // The end of a resync clears the doubt, so it must begin again.
    if (std::optional<MirrorRound>& round = tree.mirror->round; round && round->compares)
      round = MirrorRound{.source = round->source, .compares = true};
  }
}

void doubt(MirrorCheck& check, int64_t now) {
  check.cursor.clear();
  check.doubted_at = std::max({now, check.doubted_at + 1, check.verified_at + 1});
}

}  // namespace cairn
