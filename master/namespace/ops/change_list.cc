// Turns a directory's list of changes on or off, and accepts the reports of closed files.
#include <algorithm>
#include <fmt/core.h>

#include "common/namespace/change_list_limits.h"
#include "master/namespace/changes/change_lists.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

// A list that does not grow is accepted even if the limit was lowered since.
Result<void> check_room(const Transaction& tx, const SetChangeListOp& set, uint64_t max_bytes) {
  const ChangeList* own = tx.change_lists.find(set.directory);
  if (own == nullptr && tx.change_lists.size() >= kTreesMax)
    return Error(ErrorCode::kNoSpace, "100,000 directories have a list of changes, the maximum");
  if (own != nullptr && max_bytes < own->rule.max_bytes) {
    max_bytes = own->max_bytes_after(max_bytes);
  } else if (own != nullptr) {
    max_bytes = std::max(max_bytes, own->rule_in_force().max_bytes);
  }
  if (own != nullptr && max_bytes <= own->reserved_bytes()) return {};
  uint64_t left_bytes = set.total_max_bytes;
  tx.change_lists.each([&](InodeId directory, const ChangeList& list) {
    if (directory != set.directory) left_bytes -= std::min(left_bytes, list.reserved_bytes());
  });
  if (max_bytes <= left_bytes) return {};
  return Error(ErrorCode::kNoSpace,
               fmt::format("all lists of changes together may take {} MiB, and {} MiB are left: lower --max, or raise "
                           "limits.change_lists on all masters",
                           set.total_max_bytes / kMiB, left_bytes / kMiB));
}

Result<void> turn_on(Transaction& tx, const SetChangeListOp& set) {
  const ChangeList* list = tx.change_lists.find(set.directory);
  ChangeList::Rule rule =
      list != nullptr ? list->rule : ChangeList::Rule{kChangesKeptDefaultMs, kChangeListDefaultBytes};
  if (set.keep_ms != 0) rule.keep_ms = set.keep_ms;
  if (set.max_bytes != 0) rule.max_bytes = set.max_bytes;
  if (rule.keep_ms < kChangesKeptMinMs || rule.keep_ms > kTreeTimeMaxMs || rule.max_bytes < kChangeListMinBytes)
    return Error(ErrorCode::kInvalid, "use a time from 1 s to 100 years, and a size of at least 1 MiB");
  Result<void> ready = check_room(tx, set, rule.max_bytes);
  if (ready) ready = check_name_index(tx);
  if (ready) turn_list_on(tx, set.directory, rule);
  return ready;
}

Result<void> turn_off(Transaction& tx, InodeId directory) {
  const ChangeList* list = tx.change_lists.find(directory);
  if (list == nullptr)
    return Error(ErrorCode::kNotFound, "it has no list of its own: 'cairn changes get' shows those above it");
  if (!list->on) return {};
  append_gap(tx, directory, "the list of changes was turned off");
  turn_list_off(tx, directory);
  return {};
}

}  // namespace

Result<MutationReply> apply_op(OpContext& op, const SetChangeListOp& set) {
  if (const Result<InodeRecord> directory = find_directory(op.tx, set.directory); !directory) return directory.error();
  if (!set.user.admin) return Error(ErrorCode::kPermission, "only root may do this");
  const Result<void> done = set.on ? turn_on(op.tx, set) : turn_off(op.tx, set.directory);
  if (!done) return done.error();
  return MutationReply{};
}

// The operation only has an effect on lists (noted_changes.h).
Result<MutationReply> apply_op(OpContext& /*op*/, const ClosedFilesOp& closed) {
  if (closed.files.size() > kClosedFilesMax) return ErrorCode::kInvalid;
  return MutationReply{};
}

}  // namespace cairn
