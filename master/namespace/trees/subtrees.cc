#include "master/namespace/trees/subtrees.h"

#include <iterator>
#include <set>
#include <utility>

#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kSubtreePageBytes = 10'000;  // the item that exceeds it is the last one
constexpr size_t kSubtreeItemBytes = 512;     // in a message, with the longest schedule, without the path
constexpr size_t kSubtreePathBytesMax = 4096;
constexpr size_t kSubtreesLookedAtMax = 1024;  // for one page

Subtree subtree_of(const RecordReader& records, InodeId directory, std::string path, bool exported) {
  const TreeRecord tree = tree_of(records, directory);
  Subtree subtree{.path = std::move(path),
                  .settings = {.trash_ms = tree.trash_ms,
                               .owner_snapshots = tree.owner_snapshots,
                               .trash_limit_ms = tree.trash_limit_ms},
                  .snapshots = tree.named};
  const ChangeList* list = records.change_lists.find(directory);
  if (exported || tree.claim || !tree.pins.empty() || (list != nullptr && list->on))
    subtree.settings.directory = directory;
  if (tree.schedule.every_ms != 0) subtree.settings.schedule = tree.schedule;
  if (tree.rate.any()) {
    subtree.settings.bytes_per_second = tree.rate.bytes_per_second;
    subtree.settings.changes_per_second = tree.rate.changes_per_second;
  }
  if (const AccountRecord* account = records.accounts.find({AccountKind::kTree, directory.value}))
    subtree.limits = account->limits;
  return subtree;
}

}  // namespace

std::set<InodeId> trees_after(const RecordReader& records, uint64_t after) {
  std::set<InodeId> found;
  const auto add = [&](InodeId directory) {
    if (found.size() == kSubtreesLookedAtMax && directory > *found.rbegin()) return;
    if (directory.value > after) found.insert(directory);
    if (found.size() > kSubtreesLookedAtMax) found.erase(std::prev(found.end()));
  };
  records.trees.each([&](InodeId directory, const TreeRecord&) { add(directory); });
  records.accounts.each([&](AccountId id, const AccountRecord&) {
    if (id.kind == AccountKind::kTree) add(InodeId{id.number});
  });
  return found;
}

std::set<InodeId> exported_after(const RecordReader& records, uint64_t after) {
  const std::optional<ClusterRecord> cluster = records.find<ClusterRecord>(keys::cluster());
  if (!cluster || !cluster->exports) return {};
  std::set<InodeId> found;
  for (const ExportRule& rule : *cluster->exports) {
    if (rule.directory.value > after) found.insert(rule.directory);
  }
  return found;
}

std::set<InodeId> subtrees_after(const RecordReader& records, uint64_t after) {
  std::set<InodeId> found = trees_after(records, after);
  found.merge(exported_after(records, after));
  records.change_lists.each([&](InodeId directory, const ChangeList& list) {
    if (list.on && directory.value > after) found.insert(directory);
  });
  while (found.size() > kSubtreesLookedAtMax)
    found.erase(std::prev(found.end()));
  return found;
}

Result<TreeInfoReply> read_subtrees(const RecordReader& records, const TreeInfoRequest& request) {
  Result<InodeRecord> top = find_directory(records, request.directory);
  if (!top) return top.error();
  if (Result<void> allowed = may_snapshot(records, request.user, *top); !allowed) return allowed.error();
  TreeInfoReply reply{.lists_subtrees = true, .admin = request.user.admin};
  size_t bytes = 0;
  const std::set<InodeId> exported = exported_after(records, request.after);
  for (InodeId directory : subtrees_after(records, request.after)) {
    if (bytes >= kSubtreePageBytes) break;
    reply.next = directory.value;
    const std::optional<InodeRecord> inode = records.inode(directory);
    if (!inode || inode->attributes.nlink == 0) continue;  // an export outlasts its directory
    std::string path = path_below(records, directory, request.directory).value_or("");
    if (path.empty()) continue;
    if (path.size() > kSubtreePathBytesMax) {
      return Error(ErrorCode::kNameTooLong, "the directory with inode " + to_string(directory) +
                                                " has settings, and its path is too long: move it up");
    }
    path.pop_back();
    bytes += kSubtreeItemBytes + path.size();
    reply.subtrees.push_back(subtree_of(records, directory, std::move(path), exported.contains(directory)));
  }
  return reply;
}

}  // namespace cairn
