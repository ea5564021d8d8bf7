#include "master/namespace/mirror/snapshot_changes.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>

#include "common/namespace/changed_inodes.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/snapshot_view.h"

namespace cairn {
namespace {

constexpr size_t kVersionsPerPage = 256;  // no entry is applied meanwhile
constexpr size_t kNumbersPerPage = 1200;  // one more inode may add 2 + 2 * kParentsListedMax
constexpr size_t kParentsListedMax = 256;

// Fills one reply. `epochs` is ascending.
class ChangePage {
 public:
  ChangePage(const RecordReader& records, InodeId top, std::array<uint64_t, 2> epochs)
      : records_(records), top_(top), epochs_(epochs) {}

  SnapshotChangesReply changes_from(const std::string& from) {
    const std::set<std::string> keys = next_versions(from);
    for (const std::string& key : keys) {
      if (reply_.changed.size() + reply_.written.size() + reply_.parents.size() >= kNumbersPerPage) {
        reply_.next = key;
        return reply_;
      }
      add_version(key);
    }
    if (keys.size() == kVersionsPerPage) reply_.next = *keys.rbegin() + '\0';
    return reply_;
  }

  // Fills the page with directories further up, because each request must first walk to the root.
  SnapshotChangesReply parents_of_directories(const std::vector<uint64_t>& files) {
    for (const uint64_t file : files)
      add_parents_of_directory(file);
    for (size_t i = 0; i < reply_.parents.size() && reply_.parents.size() < kNumbersPerPage; ++i)
      add_parents_of_directory(reply_.parents[i]);
    return reply_;
  }

 private:
  void add_parents_of_directory(uint64_t file) {
    const InodeId live = live_inode(records_, snapshot_inode(1, snapshot_file(InodeId{file})));
    for (const uint64_t epoch : epochs_) {
      const std::optional<InodeRecord> inode = shown(live, epoch);
      if (inode && inode->attributes.type == FileType::kDirectory) add_parents(live, *inode);
    }
  }

  // The newest snapshot that shows a version lists it, and that may be one of another tree. Deleting a snapshot moves
  // its entries to other lists, but does not change their merged order.
  std::set<std::string> next_versions(const std::string& from) const {
    const std::string versions = keys::prefix(keys::Kind::kVersion);
    const std::string begin = std::max(from, versions + static_cast<char>(keys::Kind::kInode));
    std::set<std::string> found;
    records_.snapshots.each([&](uint64_t, const SnapshotRecord& snapshot) {
      if (snapshot.epoch < epochs_[0] || snapshot.epoch >= epochs_[1]) return;
      const std::string list = keys::prefix(keys::Kind::kVersionList, snapshot.epoch);
      records_.scan(list, list + begin, [&](std::string_view listed, std::string_view) {
        const std::string_view key = listed.substr(list.size());
        if (keys::version_kind(key) > keys::Kind::kRef) return false;
        if (found.size() == kVersionsPerPage && key >= *found.rbegin()) return false;
        found.emplace(key);
        if (found.size() > kVersionsPerPage) found.erase(std::prev(found.end()));
        return true;
      });
    });
    return found;
  }

  bool includes(const Spans& spans, uint64_t epoch) const {
    return std::ranges::any_of(spans, [&](const Span& span) {
      return (!span.root || span.root == top_) && span.first <= epoch && epoch <= span.last;
    });
  }

  InodeId in_snapshot_of(InodeId live, uint64_t epoch) const {
    return epoch == kLiveEpoch ? live : inode_in_slot(records_, epoch % kSnapshotSlots, live);
  }

  // No value unless the snapshot contains the inode. Its number alone would also find an inode of another tree.
  std::optional<InodeRecord> shown(InodeId live, uint64_t epoch) const {
    const std::optional<InodeRecord> now = records_.inode(live);
    if (epoch == kLiveEpoch) return now;  // if it has left the tree, that is a change, too
    Spans spans;
    if (now && now->stamps.since < epoch) {
      spans = snapshots_with(records_, *now);
    } else {
      const std::string key = keys::inode(live);
      records_.scan(keys::versions(key), keys::version(key, epoch), [&](std::string_view, std::string_view value) {
        spans = records_.decoded<VersionRecord>(value).value_or(VersionRecord()).spans;
        return false;
      });
    }
    return includes(spans, epoch) ? records_.inode(in_snapshot_of(live, epoch)) : std::nullopt;
  }

  bool ref_differs(InodeId live, uint64_t index) const {
    const std::optional<ChunkRef> older = records_.ref(in_snapshot_of(live, epochs_[0]), index);
    const std::optional<ChunkRef> newer = records_.ref(in_snapshot_of(live, epochs_[1]), index);
    return !older || !newer || older->chunk != newer->chunk || older->limit != newer->limit;
  }

  // Access times do not count. A dead writer may have replaced a chunk without changing the attributes.
  void add_version(const std::string& key) {
    if (keys::version_epoch(key) >= epochs_[1]) return;
    const std::string live_key = keys::live_key(key);
    const InodeId live{keys::first_id(live_key)};
    const uint64_t file = snapshot_file(in_snapshot_of(live, epochs_[0]));
    if (!reply_.written.empty() && reply_.written.back() == file) return;
    const std::optional<VersionRecord> version = records_.find<VersionRecord>(key);
    if (!version || !includes(version->spans, epochs_[0])) return;
    const bool is_ref = keys::version_kind(key) == keys::Kind::kRef;
    if (is_ref && !ref_differs(live, keys::ref_index(live_key))) return;
    const std::optional<InodeRecord> older = shown(live, epochs_[0]);
    const std::optional<InodeRecord> newer = shown(live, epochs_[1]);
    if (!older || !newer) return;
    const Attributes& a = older->attributes;
    const Attributes& b = newer->attributes;
    const bool written = a.type == FileType::kRegular && (is_ref || a.data_change != b.data_change || a.size != b.size);
    if (!written && a.change == b.change && a.size == b.size && a.mtime == b.mtime) return;
    reply_.changed.push_back(file);
    if (written) reply_.written.push_back(file);
    add_parents(live, *older);
    add_parents(live, *newer);
  }

  // In a snapshot, `parent` has the snapshot's number, and `names` have live ones.
  // Live directories are left out, because they may lie outside the tree.
  void add_parents(InodeId live, const InodeRecord& inode) {
    if (live == top_ || !in_snapshot(inode.attributes.inode)) return;
    const Parents parents = parents_of(inode);
    if (!parents.complete || parents.directories.size() > kParentsListedMax) {
      reply_.parents_unknown = true;
      return;
    }
    for (const InodeId directory : parents.directories) {
      const uint64_t file = snapshot_file(in_snapshot_of(live_inode(records_, directory), epochs_[0]));
      if (listed_parents_.insert(file).second) reply_.parents.push_back(file);
    }
  }

  const RecordReader& records_;
  const InodeId top_;
  const std::array<uint64_t, 2> epochs_;
  SnapshotChangesReply reply_;
  std::set<uint64_t> listed_parents_;
};

}  // namespace

Result<SnapshotChangesReply> read_snapshot_changes(const RecordReader& records, const SnapshotChangesRequest& request) {
  if (!request.user.admin) return Error(ErrorCode::kPermission, "only root may do this");
  const std::array epochs{std::min(request.one_epoch, request.other_epoch),
                          std::max(request.one_epoch, request.other_epoch)};
  const TreeRecord* tree = records.trees.find(request.directory);
  for (const uint64_t epoch : epochs) {
    if (epoch == kLiveEpoch && epochs[0] != kLiveEpoch) continue;
    if (tree == nullptr || !std::ranges::binary_search(tree->epochs, epoch))
      return Error(ErrorCode::kStale, "the snapshot was deleted");
  }
  ChangePage page(records, request.directory, epochs);
  return request.parents_of.empty() ? page.changes_from(request.from) : page.parents_of_directories(request.parents_of);
}

}  // namespace cairn
