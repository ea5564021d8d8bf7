#include "fs/admin/files/goals.h"

#include <filesystem>
#include <sys/stat.h>

#include "common/base/version.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/files/inode_number.h"
#include "fs/admin/trees/mounted_directory.h"
#include "fs/client/master/master_link.h"

namespace cairn {

namespace {

constexpr size_t kGoalsAtOnce = 64;  // they share log entries

bool has_goal(const FileGoal& have, const FileGoal& wanted) {
  return (wanted.copies == 0 || (have.copies == wanted.copies && have.label == wanted.label)) &&
         (wanted.min_copies == 0 || have.min_copies == wanted.min_copies) && (!wanted.cold || have.cold == wanted.cold);
}

// The work on one target, which several tasks share.
struct GoalChange {
  MasterLink& link;
  const GoalTarget& target;
  const FileGoal& goal;
  ProgressLine progress;
  bool resuming = false;  // all inodes so far already had the goal
  size_t next = 0, changed = 0;
  std::optional<Error> error;
};

Task<Result<void>> change_inode(GoalChange* change, InodeId inode) {
  const FileGoal& goal = change->goal;
  if (change->resuming) {
    const Result<InfoReply> info = co_await change->link.ask(InfoRequest{.inode = inode, .count = 1});
    // The chunks of a file may have the goal of a clone instead.
    const bool may_differ = info && goal.copies != 0 && info->attributes.allocated_bytes > 0;
    if (info && !may_differ && has_goal(goal_of(*info), goal)) co_return Result<void>();
    change->resuming = false;
  }
  const ColdGoal cold = goal.cold.value_or(ColdGoal());
  const SetGoalOp op{.inode = inode,
                     .goal = static_cast<uint8_t>(goal.copies),
                     .min_copies = static_cast<uint8_t>(goal.min_copies),
                     .label = goal.label,
                     .sets_cold = goal.cold.has_value(),
                     .cold_goal = cold.form,
                     .cold_label = cold.label,
                     .cold_now = goal.now};
  const Result<MutationReply> reply = co_await change->link.mutate(op);
  co_return reply ? Result<void>() : reply.error();
}

Task<void> change_up_to(GoalChange* change, size_t end) {
  const std::vector<InodeId>& inodes = change->target.inodes;
  while (change->next < end && !change->error) {
    change->progress.update({.what = "setting goals", .done = change->next, .total = inodes.size()});
    const InodeId inode = inodes[change->next++];
    const Result<void> done = co_await change_inode(change, inode);
    const bool only = inodes.size() == 1;
    const bool gone = done.failed_with(ErrorCode::kStale) && !only;  // removed since the directory was read
    if (!done && !gone && !change->error)
      change->error = only ? done.error() : done.error().in("inode " + to_string(inode));
    if (done) ++change->changed;
  }
}

// The top comes first and alone: it checks the rights, and registers new labels.
Task<Result<size_t>> change_target(World& world, MasterLink& link, const GoalTarget& target, const FileGoal& goal,
                                   ShowProgress show) {
  GoalChange change{.link = link, .target = target, .goal = goal, .progress = ProgressLine(std::move(show))};
  co_await change_up_to(&change, 1);
  change.resuming = !goal.now;
  TaskGroup tasks(world.executor(), world.clock());
  for (size_t i = 0; i < kGoalsAtOnce; ++i)
    tasks.spawn(change_up_to(&change, target.inodes.size()));
  co_await tasks.stop();
  if (change.error) co_return *change.error;
  co_return change.changed;
}

Result<std::vector<InodeId>> inodes_of(const MountedFile& file, const std::string& path, bool recursive,
                                       const ShowProgress& show) {
  ProgressLine progress(show);
  std::vector<InodeId> inodes = {file.inode};
  struct stat top{};
  if (!recursive) return inodes;
  if (::stat(path.c_str(), &top) != 0) return errno_error(path);
  if (!S_ISDIR(top.st_mode)) return inodes;
  // A command makes the mount report all its changes.
  const Result<MountedDirectory> directory = MountedDirectory::open(path, nullptr);
  if (directory) (void)directory->settings();
  std::error_code failed;
  for (std::filesystem::recursive_directory_iterator it(path, failed), end; !failed && it != end;
       it.increment(failed)) {
    progress.update({.what = "finding files", .done = inodes.size()});
    struct stat st{};
    if (::lstat(it->path().c_str(), &st) != 0) continue;
    if (st.st_dev != top.st_dev) {
      it.disable_recursion_pending();
      continue;
    }
    if (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode))
      inodes.push_back(inode_number(it->path(), st.st_ino, Symlink::kItself));
  }
  if (failed) return errno_error(path, failed);
  if (directory) (void)directory->settings();  // for the files that were created during the walk
  return inodes;
}

}  // namespace

Task<Result<FileGoal>> get_goal(RealWorld& world, MountedFile file) {
  InfoRequest request{.inode = file.inode, .count = 1};
  Result<InfoReply> info = co_await ask_masters(world, file.cluster, request, kAskLimit);
  if (!info) co_return info.error();
  co_return goal_of(*info);
}

Task<Result<bool>> cluster_has_snapshots(RealWorld& world, MountedFile file) {
  InfoRequest request{.inode = file.inode, .count = 1};
  Result<InfoReply> info = co_await ask_masters(world, file.cluster, request, kAskLimit);
  if (!info) co_return info.error();
  co_return info->snapshots_exist;
}

Task<Result<ColdStatus>> get_cold_status(RealWorld& world, Cluster cluster, std::string label) {
  const StatusRequest request{.sessions_max = 1, .cold_label = std::move(label)};
  Result<StatusReply> status = co_await ask_masters(world, std::move(cluster), request, kAskLimit);
  if (!status) co_return status.error();
  co_return status->cold.value_or(ColdStatus());
}

Task<Result<int>> set_default_goal(RealWorld& world, Cluster cluster, int copies, int min_copies) {
  const SetDefaultGoalRequest request{.copies = static_cast<uint8_t>(copies),
                                      .min_copies = static_cast<uint8_t>(min_copies)};
  const Result<SetDefaultGoalReply> reply = co_await ask_masters(world, std::move(cluster), request, kAskLimit);
  if (!reply) co_return reply.error();
  co_return int{reply->min_copies};
}

Result<GoalTarget> find_goal_target(const std::string& path, bool recursive, const ShowProgress& show) {
  Result<MountedFile> file = find_file(path, "", {.follow = true});
  if (!file) return file.error();
  Result<std::vector<InodeId>> inodes = inodes_of(*file, path, recursive, show);
  if (!inodes) return inodes.error();
  return GoalTarget{.path = path, .cluster = std::move(file->cluster), .inodes = std::move(*inodes)};
}

Task<Result<void>> set_goals(RealWorld& world, std::vector<GoalTarget> targets, FileGoal goal, ReportGoalSet report,
                             ShowProgress show) {
  if (targets.empty()) co_return Result<void>();
  const Cluster& cluster = targets.front().cluster;
  Result<std::shared_ptr<Credentials>> secured = use_client_tls(world, cluster.masters);
  if (!secured) co_return secured.error();
  const ClientOptions options{.masters = cluster.masters, .program = "cairn goal " + std::string(version())};
  MasterLink link(world, options);
  link.set_cluster(cluster.id);
  Result<void> opened = co_await link.open_session();
  for (const GoalTarget& target : targets) {
    if (!opened) break;
    Result<size_t> changed = co_await change_target(world, link, target, goal, show);
    report(target, changed);
    if (!changed && is_masters_trouble(changed.code())) break;
  }
  co_await link.close(world.clock().now() + kAskLimit);
  co_return opened;
}

}  // namespace cairn
