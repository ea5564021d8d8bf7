#include "fs/mirror/service/own_changes.h"

#include <set>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "fs/mirror/listing.h"
#include "fs/mirror/send/base_places.h"

namespace cairn::mirror {
namespace {

constexpr size_t kShownChangesMax = 10;

// The names that only one of two directories has, or that lead to different inodes.
Task<Result<std::set<std::string>>> differing_names(Site& site, const SiteInfo* info, InodeId older, InodeId newer) {
  std::set<std::pair<std::string, InodeId>> unmatched;
  const std::vector<InodeId> directories{older, newer};
  for (const InodeId directory : directories) {
    Listing listing(site.fs(), directory, Listing::With::kNames);
    for (;;) {
      const Result<std::optional<DirectoryEntry>> next = co_await listing.next();
      if (!next) co_return next.error();
      if (!*next) break;
      const InodeId inode = (*next)->inode;
      const auto found = unmatched.emplace((*next)->name, in_snapshot(inode) ? info->live(inode) : inode);
      if (!found.second) unmatched.erase(found.first);
    }
  }
  std::set<std::string> names;
  for (const auto& entry : unmatched)
    names.insert(entry.first);
  co_return names;
}

}  // namespace

Task<Result<bool>> has_changed_since(Site& site, MirrorState state) {
  ChangedInodes inodes(state.epoch, kLiveEpoch);
  while (std::optional<SnapshotChangesRequest> request = inodes.next_request()) {
    const Result<SnapshotChangesReply> reply = co_await site.changes(std::move(*request));
    if (!reply) co_return reply.error();
    if (!reply->changed.empty()) co_return true;
    inodes.add(*reply);
  }
  co_return false;
}

Task<Result<OwnChanges>> changes_since(Site& site, const SiteInfo* info, MirrorState state) {
  const MirrorState* newest = info->base();
  ChangedInodes inodes(state.epoch, newest != nullptr ? newest->epoch : kLiveEpoch);
  while (std::optional<SnapshotChangesRequest> request = inodes.next_request()) {
    const Result<SnapshotChangesReply> reply = co_await site.changes(std::move(*request));
    if (!reply) co_return reply.error();
    inodes.add(*reply);
  }
  BasePlaces places(site.fs(), state.top);
  const Result<void> found = co_await places.find_changed(&inodes);
  if (!found) co_return found.error();
  std::set<std::string> paths;
  for (const uint64_t file : inodes.changed()) {
    if (const Result<void> running = site.check_not_stopped(); !running) co_return running.error();
    const std::optional<PlaceId> place = places.of_changed(file);
    if (!place) continue;
    const InodeId older = places.at(*place).inode;
    const InodeId newer = newest != nullptr ? snapshot_inode(snapshot_slot(newest->top), file) : info->live(older);
    Result<std::set<std::string>> names = std::set<std::string>();
    if (places.at(*place).type == FileType::kDirectory) names = co_await differing_names(site, info, older, newer);
    const std::string path = places.path_of(*place);
    if (!names || names->empty()) paths.insert(path.empty() ? "." : path);  // a program may have just removed it
    const std::string prefix = path.empty() ? "" : path + '/';
    for (const std::string& name : names.value_or(std::set<std::string>()))
      paths.insert(prefix + name);
  }
  OwnChanges changes{.count = paths.size()};
  for (auto path = paths.begin(); path != paths.end() && changes.paths.size() < kShownChangesMax; ++path)
    changes.paths.push_back(*path);
  co_return changes;
}

}  // namespace cairn::mirror
