// Changes that a session makes without asking, and reports later (Lease::exclusive): numbers for its new inodes, and
// its journal.
#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "common/namespace/operations.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"

namespace cairn {
namespace {

Result<MutationReply> apply_entry(OpContext& op, const JournalEntry& entry, const Description& description) {
  const auto* rename = std::get_if<RenameOp>(&entry.op);
  if (rename && rename->whiteout) return Error(ErrorCode::kNotSupported, "a metadata batch cannot create a whiteout");
  if (!description.local) return Error(ErrorCode::kNotSupported, "a metadata batch cannot contain this operation");
  return apply_checked(op, entry.op, entry.origin);
}

}  // namespace

Result<MutationReply> apply_op(OpContext& op, const GrantInodesOp& grant) {
  InodeNumbers& numbers = op.record.numbers;
  op.record.keeps_journal = true;
  MutationReply reply;
  if (numbers.left() >= kInodesGrantedMax || numbers.ranges().size() >= InodeNumbers::kRangesMax) return reply;
  reply.inode_count = std::min(grant.count, kInodesGrantedMax);
  if (reply.inode_count == 0) return reply;
  reply.first_inode = InodeId{op.tx.counters().next_inode};
  op.tx.counters().next_inode += reply.inode_count;
  numbers.add(reply.first_inode, reply.inode_count);
  return reply;
}

// Each entry has its own savepoint. It also has its own time, even if that is in the past, because programs on the
// mount have already seen it.
Result<MutationReply> apply_op(OpContext& op, const JournalOp& journal) {
  if (journal.entries.size() > kJournalEntriesMax) return ErrorCode::kInvalid;
  MutationReply reply;
  std::set<InodeId> touched;
  // Names in refused entries. Later entries with these names are refused, too: they could remove what another session
  // has created.
  std::set<std::pair<InodeId, std::string_view>> doubtful;
  op.in_journal = true;
  for (uint32_t i = 0; i < journal.entries.size() && !op.tx.failed(); ++i) {
    const JournalEntry& entry = journal.entries[i];
    const Description what = describe(entry.op);
    const bool rests_on_refused = std::ranges::any_of(
        what.names, [&](const NameUse& name) { return doubtful.contains({name.directory, name.name}); });
    op.now = std::min(entry.at, latest_time(op.tx));
    op.tx.savepoint();
    Result<MutationReply> done = Error(ErrorCode::kConflict, "an earlier change that it depends on was refused");
    if (!rests_on_refused) done = apply_entry(op, entry, what);
    if (done) {
      for (const Attributes* changed : {&done->attributes, &done->parent, &done->new_parent, &done->replaced})
        touched.insert(changed->inode);
      continue;
    }
    op.tx.rollback();
    for (const NameUse& name : what.names)
      doubtful.emplace(name.directory, name.name);
    reply.refusals.push_back(
        {.entry = i, .error = static_cast<uint16_t>(done.error().code), .context = done.error().context});
  }
  touched.erase(InodeId{});
  for (InodeId inode : touched) {
    if (Result<InodeRecord> record = find_inode(op.tx, inode)) reply.touched.push_back(record->attributes);
  }
  return reply;
}

}  // namespace cairn
