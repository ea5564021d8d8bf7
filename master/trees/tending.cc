#include "master/trees/tending.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/units.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/changes/change_lists.h"
#include "master/sessions/silent_holdings.h"

namespace cairn {

namespace {
// A writer without space gets a hundredth of the cluster, but at least this. Then the chunkservers get time to delete
// it and to report the free space.
constexpr uint64_t kPurgedMinBytes = 3 * kChunkSizeBytes;
constexpr Duration kPurgePause = std::chrono::seconds(4);
constexpr Duration kPurgeReportedFor = std::chrono::hours(1);
constexpr Duration kRecallDeletedPause = std::chrono::seconds(1);  // it goes through all leases
}  // namespace

// A writer has just found no space, although the chunkservers have had time to delete what was freed before.
bool Tending::lacks_space() const {
  const TimePoint lacked_at = chunks_.space_lacked_at();
  return lacked_at > std::max(purged_at_, freed_at_) + kPurgePause &&
         lacked_at > core_.world().clock().now() - kPurgePause;
}

uint64_t Tending::trash_to_purge(const TreeCounters& trees) {
  const TimePoint now = core_.world().clock().now();
  const uint64_t bytes = trees.trash_stored_bytes;
  if (bytes <= trash_goal_bytes_ || trees.indexes_trash()) trash_goal_bytes_ = UINT64_MAX;
  if (trees.indexes_trash()) return 0;  // the oldest entries are not known yet
  if (bytes > 0 && trash_goal_bytes_ == UINT64_MAX && lacks_space()) {
    const uint64_t wanted = std::max(kPurgedMinBytes, chunks_.overview().space(1, 1).first / 100);
    trash_goal_bytes_ = bytes - std::min(bytes, wanted);
    log_warning("master.trash_purged_early", "bytes={}", bytes - trash_goal_bytes_);
    if (now >= next_event_at_) {  // a cluster that stays full must not push all other events out of the list
      next_event_at_ = now + kPurgeReportedFor;
      record_event_("writers found no space, so the oldest files in the trash are deleted before their time");
    }
  }
  if (trash_goal_bytes_ == UINT64_MAX) return 0;
  purged_at_ = now;
  return bytes - trash_goal_bytes_;
}

bool Tending::has_purged_early() const {
  return core_.world().clock().now() < purged_at_ + kPurgeReportedFor;
}

Task<bool> Tending::step() {
  const TreeCounters trees = core_.machine().counters().trees;
  const TimePoint now = core_.world().clock().now();
  recall_deleted_ = trees.last_epoch > 0 && (recall_deleted_ || trees.deleting > 0);
  if (recall_deleted_ && sessions_.unreported().only_lapsed() && now >= recalled_at_ + kRecallDeletedPause)
    co_await recall_deleted();
  if (lacks_space() && !kept_.lapses.silent().empty()) {
    const bool frees = co_await need_removed_files(&core_, &kept_.lapses);
    if (frees) freed_at_ = now;
  }
  const uint64_t trash_bytes = trash_to_purge(trees);
  const auto has_expired = [this](const RecordReader& records) -> Result<bool> {
    return has_expired_records(records, core_.log_time_ms());
  };
  const bool expires = core_.machine().read(ReadMode::kMemoryOnly, has_expired).value_or(false);
  if (trash_bytes == 0 && !expires && !needs_tending(trees, core_.log_time_ms())) co_return false;
  Result<ReplyBody> done = co_await core_.propose(TendTrees{trash_bytes}, true);
  if (trash_bytes > 0 && core_.machine().counters().trees.trash_entries == trees.trash_entries)
    trash_goal_bytes_ = UINT64_MAX;  // nothing can be purged
  co_return done.has_value();
}

// Inodes in snapshots never change, so nothing else recalls them. Their numbers are used again after 65,535 snapshots.
Task<void> Tending::recall_deleted() {
  recall_deleted_ = false;
  recalled_at_ = core_.world().clock().now();
  std::vector<Recalls::Holding> holdings;
  for (const SessionEntry& entry : core_.machine().sessions()) {
    std::vector<InodeId> inodes = kept_.leases.inodes_of(entry.id);
    std::erase_if(inodes, [](InodeId inode) { return !in_snapshot(inode) || snapshot_slot(inode) == 0; });
    (void)core_.machine().read(ReadMode::kMemoryOnly, [&](const RecordReader& records) {
      std::erase_if(inodes, [&](InodeId inode) {
        const SnapshotRecord* snapshot = records.snapshots.find(snapshot_slot(inode));
        return snapshot && !snapshot->deleting;
      });
      return Result<void>();
    });
    if (!inodes.empty()) holdings.push_back({entry.id, std::move(inodes)});
  }
  co_await kept_.recalls.take_back(std::move(holdings), recalled_at_);  // continues in the background
}

}  // namespace cairn
