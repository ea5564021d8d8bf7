#include "master/trees/locks/snapshot_locks.h"

#include <algorithm>
#include <array>
#include <fmt/core.h>
#include <map>
#include <utility>
#include <vector>

#include "common/base/log.h"
#include "common/base/quantity.h"
#include "common/namespace/keep_rules.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/snapshot_locks/lock_rules.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/tree_reads.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kLockedPageBytes = 256 * kKiB;
constexpr size_t kLockedItemBytes = 96;  // without its strings
constexpr size_t kUnlockedAtOnce = 1000;

// By epoch.
std::map<uint64_t, const SnapshotRecord*> locked_snapshots(const RecordReader& records, uint64_t now_ms) {
  std::map<uint64_t, const SnapshotRecord*> locked;
  records.snapshots.each([&](uint64_t, const SnapshotRecord& snapshot) {
    if (snapshot.lock.left_ms(now_ms) > 0) locked.emplace(snapshot.epoch, &snapshot);
  });
  return locked;
}

class DirectoryPaths {
 public:
  explicit DirectoryPaths(const RecordReader& records) : records_(records) {}
  const std::string& of(InodeId directory) {
    const auto [path, is_new] = known_.try_emplace(directory);
    if (is_new) path->second = path_of(records_, directory);
    return path->second;
  }

 private:
  const RecordReader& records_;
  std::map<InodeId, std::string> known_;
};

struct Unlocking {
  std::vector<uint64_t> epochs;
  std::vector<InodeId> directories;  // whose schedule or mirror's rules end
  std::vector<std::string> rules;    // of each, for the log
};

Result<Unlocking> find_one_lock(const RecordReader& records, const UnlockSnapshotsRequest& request, uint64_t now_ms) {
  DirectoryPaths paths(records);
  for (const auto& [epoch, snapshot] : locked_snapshots(records, now_ms)) {
    if (snapshot->name == request.name && paths.of(snapshot->root) == request.path) return Unlocking{{epoch}, {}, {}};
  }
  return Error(ErrorCode::kNotFound, fmt::format("{} has no locked snapshot '{}': 'cairn snapshot list --locked' shows "
                                                 "the paths and names",
                                                 request.path, request.name));
}

std::string ended_rules_words(const TreeRecord& tree) {
  const MirrorKeep own{.rules = tree.schedule.keep, .lock_ms = tree.schedule.lock_ms};
  const MirrorKeep& ended = tree.mirror && tree.keep ? *tree.keep : own;
  std::string keep;
  for (const KeepRule& rule : ended.rules)
    keep += fmt::format("{}{}:{}", keep.empty() ? "" : ",", duration_text(rule.for_ms), duration_text(rule.every_ms));
  return fmt::format("every={} keep={} lock={}", quoted(duration_text(tree.schedule.every_ms)),
                     quoted(keep.empty() ? "all" : keep), quoted(duration_text(ended.lock_ms)));
}

// Rules that an intruder may have set must end with the locks, or they would delete what the locks have kept.
Result<Unlocking> find_locks_since(const RecordReader& records, const std::string& top, int64_t since,
                                   uint64_t now_ms) {
  Unlocking found;
  bool is_known = top == "/";
  records.trees.each([&](InodeId directory, const TreeRecord& tree) {
    if (tree.epochs.empty() && tree.rules_changed == 0) return;
    if (top != "/" && !(path_of(records, directory) + '/').starts_with(top + '/')) return;
    is_known = true;
    const bool has_rules = tree.schedule.every_ms != 0 || tree.keep;
    if (has_rules && tree.rules_changed != 0 && tree.rules_changed >= since) {
      found.directories.push_back(directory);
      found.rules.push_back(fmt::format("path={} {}", quoted(path_of(records, directory)), ended_rules_words(tree)));
    }
    for (const uint64_t epoch : tree.epochs) {
      const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
      if (snapshot == nullptr) continue;
      const bool automatic = snapshot->lock.automatic_end_ms > now_ms && snapshot->created >= since;
      const bool manual = snapshot->lock.manual_end_ms > now_ms && snapshot->lock.manual_at >= since;
      if (automatic || manual) found.epochs.push_back(epoch);
    }
  });
  if (is_known) return found;
  return Error(ErrorCode::kNotFound, "the cluster has no snapshots in " + top + ": see 'cairn snapshot list --locked'");
}

// Whether a schedule or a mirror above the file locks new snapshots. Schedules within a mirror rest.
bool gets_new_locks(const RecordReader& records, const InodeRecord& file, uint64_t lock_max_ms) {
  bool found = false;
  const Parents parents = parents_of(file);
  for (const InodeId parent : parents.directories) {
    records.each_above(parent, [&](InodeId directory) {
      const TreeRecord* tree = records.trees.find(directory);
      if (tree != nullptr && lock_policy(*tree, lock_max_ms).lock_ms > 0)
        found = found || tree->mirror || !mirror_above(records, directory);
      return !found;
    });
  }
  return found;
}

// Names no directory, because the caller's exports may hide it. Empty if no lock is left.
std::string kept_goal_advice(const RecordReader& records, const InodeRecord& file, uint64_t now_ms,
                             uint64_t lock_max_ms) {
  const Spans spans = snapshots_with(records, file);
  uint64_t left_ms = 0;
  records.snapshots.each([&](uint64_t, const SnapshotRecord& snapshot) {
    if (contains_epoch(spans, snapshot)) left_ms = std::max(left_ms, snapshot.lock.left_ms(now_ms));
  });
  if (left_ms == 0) return {};
  const std::string left = lock_time_words(left_ms);
  if (!gets_new_locks(records, file, lock_max_ms)) return ". The last lock on the file ends in " + left;
  return ". Waiting does not help, because new snapshots keep locking the file. You can set the goal for new files, on "
         "their directory. For this file, give the schedule or mirror --lock 0, which leaves new snapshots "
         "unprotected, and wait " +
         left + " for the last lock";
}

// Removes and returns as many of the last items as fit into a command.
template <class T>
std::vector<T> take_for_command(std::vector<T>& left) {
  const auto first = left.end() - static_cast<ptrdiff_t>(std::min(left.size(), kUnlockedAtOnce));
  std::vector<T> taken(first, left.end());
  left.erase(first, left.end());
  return taken;
}

}  // namespace

bool SnapshotLocks::asks_for_lock(const MetaOp& op) {
  if (const auto* snapshot = std::get_if<SnapshotOp>(&op)) return snapshot->lock_ms > 0 || snapshot->lock_only;
  if (const auto* set = std::get_if<SetTreeOp>(&op)) return set->schedule && set->schedule->lock_ms > 0;
  const auto* mirror = std::get_if<MirrorOp>(&op);
  return mirror != nullptr && mirror->lock_ms > 0;
}

// A schedule whose lock is cut still takes snapshots. tree_warnings() reports that.
Result<void> SnapshotLocks::limit(MetaOp& op) const {
  if (auto* snapshot = std::get_if<SnapshotOp>(&op)) {
    if (asks_for_lock(op) && max_ms_ == 0)
      return Error(ErrorCode::kNotSupported, "locking is off: set snapshots.lock_max on all masters");
    snapshot->lock_ms = std::min(snapshot->lock_ms, max_ms_);
  }
  if (auto* mirror = std::get_if<MirrorOp>(&op))
    mirror->lock_ms = mirror->change == MirrorChange::kFinish ? max_ms_ : std::min(mirror->lock_ms, kTreeTimeMaxMs);
  return {};
}

Result<void> SnapshotLocks::check_may_endanger(const RpcConnection& caller, std::string_view doing) const {
  if (caller.role() != PeerRole::kAdmin) return {};
  const auto count = [now_ms = core_.log_time_ms()](const RecordReader& records) -> Result<size_t> {
    return LockCounts(records, now_ms).of_cluster().all;
  };
  const Result<size_t> locks = core_.machine().read(ReadMode::kMemoryOnly, count);
  if (!locks) return locks.error();
  if (*locks == 0) return {};
  return Error(ErrorCode::kPermission,
               fmt::format("{} needs a master's certificate while snapshots are locked: repeat the command as root on "
                           "a master's machine, with CAIRN_TLS_ROLE=master",
                           doing));
}

Task<Error> SnapshotLocks::explain_kept_goal(InodeId file, Error refusal) {
  auto ask = [file, now_ms = core_.log_time_ms(), max_ms = max_ms_](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) -> Result<std::string> {
      const std::optional<InodeRecord> inode = records.inode(file);
      return inode ? kept_goal_advice(records, *inode, now_ms, max_ms) : std::string();
    });
  };
  const Result<std::string> advice = co_await core_.read(std::move(ask));
  if (advice) refusal.context += *advice;
  co_return refusal;
}

Task<Result<LockedSnapshotsReply>> SnapshotLocks::list(LockedSnapshotsRequest request) {
  return core_.read([request, now_ms = core_.log_time_ms()](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) -> Result<LockedSnapshotsReply> {
      LockedSnapshotsReply reply;
      DirectoryPaths paths(records);
      size_t bytes = 0;
      for (const auto& [epoch, snapshot] : locked_snapshots(records, now_ms)) {
        if (epoch <= request.after) continue;
        reply.more = bytes >= kLockedPageBytes;
        if (reply.more) break;
        reply.snapshots.push_back({.path = paths.of(snapshot->root),
                                   .snapshot = snapshot_info(*snapshot, now_ms),
                                   .directory = snapshot->root});
        bytes += kLockedItemBytes + reply.snapshots.back().path.size() + snapshot->name.size();
      }
      return reply;
    });
  });
}

// Also works in a full cluster. All rules end before the first lock does.
Task<Result<UnlockSnapshotsReply>> SnapshotLocks::unlock(UnlockSnapshotsRequest request) {
  auto find = [request, now_ms = core_.log_time_ms()](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) {
      return request.since ? find_locks_since(records, request.path, *request.since, now_ms)
                           : find_one_lock(records, request, now_ms);
    });
  };
  Result<Unlocking> found = co_await core_.read(std::move(find));
  if (!found) co_return found.error();
  const UnlockSnapshotsReply reply{.unlocked = static_cast<uint32_t>(found->epochs.size()),
                                   .directories = static_cast<uint32_t>(found->directories.size())};
  for (const std::string& rules : found->rules)
    log_warning("master.schedule_ended", "{}", rules);
  while (!found->directories.empty() || !found->epochs.empty()) {
    UnlockSnapshots command{.since = request.since.value_or(INT64_MIN)};
    command.directories = take_for_command(found->directories);
    if (found->directories.empty()) command.epochs = take_for_command(found->epochs);
    const Result<ReplyBody> done = co_await core_.propose(std::move(command), true);
    if (!done) co_return done.error();
  }
  co_return reply;
}

}  // namespace cairn
