#include "master/trees/tree_needs.h"

#include <variant>

namespace cairn {

namespace {
TreeNeeds needs_of(const auto& /*op*/, bool freezes) {
  return {.gate = freezes ? TreeNeeds::Gate::kFreezeAll : TreeNeeds::Gate::kSkip};
}

TreeNeeds needs_of(const SetQuotaOp& op, bool freezes) {
  if (!freezes) return {};
  return {.gate = TreeNeeds::Gate::kFreezeAll,
          .tree = op.account.kind == AccountKind::kTree ? op.directory : kRootInode};
}

TreeNeeds needs_of(const SnapshotOp& op, bool freezes) {
  using enum TreeNeeds::Gate;
  return {.gate = freezes ? kFreezeTree : kEnter, .tree = op.directory, .changes_snapshots = true};
}

// A clone of a snapshot needs no freeze. But the limits of an ordinary user are checked inside the gate.
TreeNeeds needs_of(const CloneTreeOp& op, bool freezes) {
  using enum TreeNeeds::Gate;
  if (freezes) return {.gate = kFreezeTree, .tree = op.source};
  return {.gate = op.user.admin ? kSkip : kEnter};
}

// A recovery may still change the chunks of a dead writer. Other snapshots do not wait for chunkservers that are down,
// but a mirror takes a chunk with the same id for unchanged.
TreeNeeds needs_of(const MirrorOp& op, bool freezes) {
  using enum TreeNeeds::Gate;
  if (!op.user.admin || !changes_snapshots(op.change)) return {};
  const bool takes_state = op.change != MirrorChange::kRevert && op.change != MirrorChange::kResync;
  const TreeNeeds::Gate freeze = takes_state ? kFreezeRecovered : kFreezeTree;
  return {.gate = freezes ? freeze : kEnter, .tree = op.directory, .changes_snapshots = true};
}
}  // namespace

TreeNeeds tree_needs(const MetaOp& op) {
  return std::visit([freezes = describe(op).freezes](const auto& one) { return needs_of(one, freezes); }, op);
}

}  // namespace cairn
