// Takes, offers and releases the claim of a directory. The leader enforces claims (master/claims).
#include <algorithm>
#include <utility>

#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/claims.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {

bool is_connected(const Transaction& tx, const Claim& claim) {
  return std::ranges::any_of(tx.sessions_before(), [&](const auto& entry) {
    if (!belongs_to(claim, entry.second)) return false;
    const std::optional<SessionRecord> session = tx.session(entry.first);
    return session && !session->ended && !session->lapsed;
  });
}

Result<MutationReply> apply_op(OpContext& op, const ClaimOp& change) {
  if (Result<InodeRecord> directory = find_directory(op.tx, change.directory); !directory) return directory.error();
  if (!change.user.admin) return Error(ErrorCode::kPermission, "only root may do this");
  if (op.record.mountpoint.empty()) return Error(ErrorCode::kInvalid, "only a mount can have a claim");
  if (Result<void> ready = check_name_index(op.tx); !ready) return ready.error();
  TreeRecord tree = tree_of(op.tx, change.directory);
  if (tree.mirror) return Error(ErrorCode::kReadOnly, "it is a mirror: 'cairn mirror promote' makes it writable");
  const bool takes = change.change == ClaimChange::kTake;
  if (tree.claim && !belongs_to(*tree.claim, op.record) && !change.force) {
    if (!takes || (!tree.claim->offered && is_connected(op.tx, *tree.claim)))
      return Error(ErrorCode::kBusy,
                   "the mount " + tree.claim->host + ':' + tree.claim->mountpoint + " has claimed it");
  }
  if (takes) {
    if (!op.tx.trees.find(change.directory) && op.tx.trees.size() >= kTreesMax)
      return Error(ErrorCode::kNoSpace, "100,000 directories have settings, claims or snapshots, the maximum");
    tree.claim = Claim{.host = op.record.host, .mountpoint = op.record.mountpoint};
    op.tx.counters().trees.had_claims = true;
  } else if (change.change == ClaimChange::kRelease) {
    tree.claim.reset();
  } else if (tree.claim) {
    tree.claim->offered = true;
  }
  put_tree(op.tx, change.directory, std::move(tree));
  return MutationReply{};
}

}  // namespace cairn
