#include "fs/admin/files/goals.h"

#include <filesystem>
#include <sys/stat.h>

#include "common/base/version.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/files/inode_number.h"
#include "fs/client/master/master_link.h"

namespace cairn {

namespace {

Task<Result<size_t>> change_target(MasterLink& link, const GoalTarget& target, const FileGoal& goal,
                                   ShowProgress show) {
  size_t changed = 0;
  ProgressLine progress(std::move(show));
  for (InodeId inode : target.inodes) {
    progress.update({.what = "setting goals", .done = changed, .total = target.inodes.size()});
    const SetGoalOp op{.inode = inode,
                       .goal = static_cast<uint8_t>(goal.copies),
                       .min_copies = static_cast<uint8_t>(goal.min_copies),
                       .label = goal.label};
    Result<MutationReply> reply = co_await link.mutate(op);
    const bool only = target.inodes.size() == 1;
    const bool gone = reply.failed_with(ErrorCode::kStale) && !only;  // removed since the directory was read
    if (!reply && !gone) co_return only ? reply.error() : reply.error().in("inode " + to_string(inode));
    if (reply) ++changed;
  }
  co_return changed;
}

Result<std::vector<InodeId>> inodes_of(const MountedFile& file, const std::string& path, bool recursive,
                                       const ShowProgress& show) {
  ProgressLine progress(show);
  std::vector<InodeId> inodes = {file.inode};
  struct stat top{};
  if (!recursive) return inodes;
  if (::stat(path.c_str(), &top) != 0) return errno_error(path);
  if (!S_ISDIR(top.st_mode)) return inodes;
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
    if (S_ISDIR(st.st_mode)) report_changes(it->path());
    if (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode))
      inodes.push_back(inode_number(it->path(), st.st_ino, Symlink::kItself));
  }
  if (failed) return errno_error(path, failed);
  return inodes;
}

}  // namespace

Task<Result<FileGoal>> get_goal(RealWorld& world, MountedFile file) {
  InfoRequest request{.inode = file.inode, .count = 1};
  Result<InfoReply> info = co_await ask_masters(world, file.cluster, request, kAskLimit);
  if (!info) co_return info.error();
  co_return FileGoal{
      .copies = info->attributes.goal.copies(), .label = info->label, .min_copies = info->attributes.min_copies};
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
    Result<size_t> changed = co_await change_target(link, target, goal, show);
    report(target, changed);
    if (!changed && is_masters_trouble(changed.code())) break;
  }
  co_await link.close(world.clock().now() + kAskLimit);
  co_return opened;
}

}  // namespace cairn
