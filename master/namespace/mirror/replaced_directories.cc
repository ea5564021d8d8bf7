#include "master/namespace/mirror/replaced_directories.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "common/namespace/mirror_fields.h"
#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/namespace/trees/directory_at.h"
#include "master/namespace/trees/snapshot_view.h"
#include "master/namespace/trees/subtrees.h"
#include "master/namespace/trees/tree_settings.h"

namespace cairn {
namespace {

constexpr size_t kReplacedPagePathBytes = 128 * kKiB;

// The names of everything that belongs to the directory, without a path.
ReplacedDirectory settings_in_words(const RecordReader& records, InodeId directory, bool exported) {
  const TreeRecord tree = tree_of(records, directory);
  const ChangeList* list = records.change_lists.find(directory);
  const AccountRecord* account = records.accounts.find({AccountKind::kTree, directory.value});
  const bool has_quota = account != nullptr && account->limits.any();
  ReplacedDirectory words;
  if (exported) words.local.emplace_back("exports");
  if (tree.claim) words.local.emplace_back("claim");
  if (list != nullptr && list->on) words.local.emplace_back("list of changes");
  if (tree.rate.any()) words.local.emplace_back("rate limit");
  if (tree.trash_limit_ms) words.local.emplace_back("trash limit");
  if (tree.owner_snapshots) words.local.emplace_back(*tree.owner_snapshots ? "'snapshot allow'" : "'snapshot deny'");
  if (tree.schedule.lock_ms != 0) words.local.emplace_back("schedule's --lock");
  if (!tree.pins.empty()) words.local.emplace_back("mirrors");
  if (account != nullptr && !has_quota) words.local.emplace_back("tracked usage");
  if (has_quota) words.carried.emplace_back("quota");
  if (tree.trash_ms) words.carried.emplace_back("trash time");
  if (tree.schedule.every_ms != 0) words.carried.emplace_back("schedule");
  return words;
}

void erase_words(std::vector<std::string>& words, const std::vector<std::string>& unwanted) {
  std::erase_if(words, [&unwanted](const std::string& one) { return std::ranges::count(unwanted, one) > 0; });
}

}  // namespace

// The exports of the new directory may be for other clients, so they do not count.
Result<MirrorInfoReply> read_replaced_directories(const RecordReader& records, const MirrorInfoRequest& request) {
  const InodeId top = request.directory;
  if (snapshot_with_epoch(records, tree_of(records, top), request.replaced_since) == nullptr)
    return Error(ErrorCode::kConflict, "the snapshot was deleted");
  const uint64_t slot = request.replaced_since % kSnapshotSlots;
  const std::set<InodeId> exported = exported_after(records, request.after);
  MirrorInfoReply reply;
  size_t bytes = 0;
  for (const InodeId directory : subtrees_after(records, request.after)) {
    if (bytes >= kReplacedPagePathBytes) break;
    reply.next_settings = directory.value;
    if (in_snapshot(directory)) continue;  // an export of a snapshot
    const std::optional<std::string> path =
        path_below(records, inode_in_slot(records, slot, directory), inode_in_slot(records, slot, top));
    const InodeId present = path ? directory_at(records, top, *path) : InodeId();
    if (!path || !present || present == directory) continue;
    ReplacedDirectory lost = settings_in_words(records, directory, exported.contains(directory));
    const ReplacedDirectory kept = settings_in_words(records, present, false);
    erase_words(lost.local, kept.local);
    erase_words(lost.carried, kept.carried);
    if (lost.local.empty() && lost.carried.empty()) continue;
    lost.path = path->substr(0, std::min(path->size() - 1, kMirrorTextBytesMax));
    bytes += lost.path.size();
    reply.replaced.push_back(std::move(lost));
  }
  return reply;
}

}  // namespace cairn
