#include "tests/sim/change_follower.h"

#include <algorithm>
#include <ranges>

namespace cairn {

Task<Result<void>> begin_change_list(FileSystem& fs, InodeId top) {
  const Result<MutationReply> set = co_await change_trees(fs, top, SetChangeListOp{.on = true});
  co_return set ? Result<void>() : set.error();
}

std::string check_root_list(SimCluster& cluster) {
  if (!cluster.simulator().run_until([&] { return cluster.leading_master().has_value(); }, std::chrono::seconds(60)))
    return "no master leads";
  const std::string wrong = check_change_list(cluster.master_server(*cluster.leading_master())->machine(), kRootInode);
  return wrong.empty() ? wrong : "the list of changes: " + wrong;
}

Task<Result<void>> ChangeFollower::start(SimCluster* cluster, size_t mount, InodeId top) {
  FileSystem* fs = cluster->file_system(mount);
  const Result<void> begun = co_await begin_change_list(*fs, top);
  if (!begun) co_return begun;
  const Result<ReadChangesReply> first = co_await ask_about_trees(*fs, top, ReadChangesRequest{});
  if (!first) co_return first.error();
  cluster->mount_node(mount).spawn(follow(&cluster->mount_node(mount), fs, top, first->next));
  co_return Result<void>();
}

Task<void> ChangeFollower::follow(SimNode* node, FileSystem* fs, InodeId top, ChangePosition position) {
  Condition never(node->executor());
  while (failure_.empty()) {
    const ReadChangesRequest request{.after = position, .wait_ms = 5000};
    const Result<ReadChangesReply> page = co_await ask_about_trees(*fs, top, request);
    if (!page && !page.failed_with(ErrorCode::kAgain)) failure_ = page.error().message();
    if (page) position = page->next;
    for (size_t i = 0; page && i < page->changes.size() && failure_.empty(); ++i)
      take(page->changes[i]);
    co_await read_outdated(fs);
    (void)co_await never.wait_until(node->clock(), node->clock().now() + std::chrono::milliseconds(100));
  }
}

void ChangeFollower::take(const ListedChange& change) {
  failure_ = tree_.apply(change);
  if (change.kind == ChangeKind::kSnapshot) snapshots_[change.text] = tree_.names();
  if (change.type == FileType::kRegular && (change.kind == ChangeKind::kWritten || change.with_content))
    outdated_.insert(change.inode);
}

Task<void> ChangeFollower::read_outdated(FileSystem* fs) {
  const std::set<InodeId> files = std::exchange(outdated_, {});
  for (const InodeId file : files) {
    if (std::ranges::count(tree_.names() | std::views::values, file) == 0) continue;
    const Result<Payload> data = co_await read_range(*fs, file, 0, kMiB);
    if (data) contents_[file] = flatten(*data).view();
    if (!data) outdated_.insert(file);
  }
}

std::string ChangeFollower::compare(const TreeState& tree) const {
  if (!failure_.empty()) return failure_;
  TreeState copy;
  for (const auto& [path, inode] : tree_.names())
    copy[path] = contents_.contains(inode) ? contents_.at(inode) : "";
  return copy == tree ? "" : "the reader has" + summary_of(copy) + " instead of" + summary_of(tree);
}

std::string ChangeFollower::compare_snapshot(const std::string& name, const TreeState& snapshot) const {
  if (!snapshots_.contains(name)) return "the list lacks the snapshot " + name;
  const bool is_equal = std::ranges::equal(snapshots_.at(name) | std::views::keys, snapshot | std::views::keys);
  return is_equal ? "" : "the reader had other names than the snapshot " + name;
}

}  // namespace cairn
