#include "master/service/meta_decisions.h"

#include <algorithm>
#include <string>

#include "common/base/units.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/trees/tree_reads.h"

namespace cairn {

namespace {
// A session gets numbers for a sixteenth of the inodes that are left, so none near the limit. It then asks for each
// inode, and the right call returns ENOSPC.
constexpr uint64_t kRoomPart = 16;

Task<Result<void>> check_trash_user(MasterCore& core, User user, InodeId top, std::vector<InodeId> entries) {
  return core.read([user = std::move(user), top, entries = std::move(entries)](Machine& machine, ReadMode mode) {
    return machine.read(mode,
                        [&](const RecordReader& records) { return check_trash_access(records, user, top, entries); });
  });
}
}  // namespace

Task<Result<void>> MetaDecisions::decide(SessionId session, MetaOp& op) {
  if (auto* snapshot = std::get_if<SnapshotOp>(&op)) snapshot->extended = true;
  Result<void> done;
  if (auto* numbers = std::get_if<GrantInodesOp>(&op)) {
    numbers->count = static_cast<uint32_t>(std::min<uint64_t>(numbers->count, room_for_inodes() / kRoomPart));
  } else if (auto* grant = std::get_if<GrantChunksOp>(&op)) {
    co_await chunks_.wait_for_servers();
    done = co_await chunks_.place(session, *grant);
  } else if (auto* goal = std::get_if<SetGoalOp>(&op)) {
    done = co_await chunks_.prepare_goals(*goal);
  } else if (const auto* restore = std::get_if<RestoreTrashOp>(&op); restore && !restore->user.admin) {
    done = co_await check_trash_user(core_, restore->user, restore->directory, std::vector(1, restore->inode));
  } else if (const auto* purge = std::get_if<PurgeTrashOp>(&op); purge && !purge->user.admin) {
    done = co_await check_trash_user(core_, purge->user, purge->directory, purge->inodes);
  } else if (auto* rename = std::get_if<RenameOp>(&op)) {
    rename->keeps_place = true;
  } else if (auto* commit = std::get_if<CommitOp>(&op)) {
    commit->without_escrow = false;  // only in old logs
    commit->stays_ahead = false;  // only allowed in a journal, for files that are held exclusively
  }
  co_return done;
}

Task<Result<void>> MetaDecisions::seal_shared(SessionId session, const MetaOp& op, TimePoint deadline) {
  const auto* clone = std::get_if<CloneRangeOp>(&op);
  if (!clone) co_return Result<void>();
  const uint64_t count = std::min((clone->length + kChunkSizeBytes - 1) / kChunkSizeBytes, kCloneChunksMax);
  const uint64_t first = clone->source_offset / kChunkSizeBytes;
  // The caller has just sealed its own chunks, and may be writing to them again.
  const SessionId writer = leases_.exclusive_holder(clone->source) == session ? session : SessionId{};
  Result<void> recovered =
      co_await chunks_.recover_range(writer, clone->source, first, static_cast<uint32_t>(count), deadline);
  co_return recovered;
}

uint64_t MetaDecisions::room_for_inodes() const {
  uint64_t taken = core_.machine().counters().inodes + core_.machine().promised_inodes();
  return inodes_max_ - std::min(inodes_max_, taken);
}

Result<void> MetaDecisions::room_for_inode(const MutateRequest& request) const {
  if (room_for_inodes() > 0) return {};
  // The request may be a repetition, and the inode may exist already.
  Result<SessionRecord> session = core_.machine().session(request.session);
  if (session && request.sequence <= session->highest_sequence) return {};
  // A failover must be able to undo the round that has reached the limit. A revert frees most inodes only at its end.
  const auto reverts = [&](const RecordReader& records) -> Result<bool> {
    return is_reverting(records, request.session, *session);
  };
  if (session && core_.machine().read(ReadMode::kMemoryOnly, reverts).value_or(false)) return {};
  return Error(ErrorCode::kNoSpace,
               "the cluster has " + std::to_string(inodes_max_) + " inodes, the maximum (limits.inodes)");
}

}  // namespace cairn
