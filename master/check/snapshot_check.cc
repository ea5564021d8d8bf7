#include "master/check/snapshot_check.h"

#include <algorithm>
#include <fmt/core.h>

#include "master/check/table_reader.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/snapshot_view.h"

namespace cairn {
namespace {

constexpr size_t kListPrefixBytes = 9;  // of a key of the kind kVersionList: the kind and the epoch

template <class Record>
bool is_readable(Findings& findings, std::string_view key, std::string_view value) {
  Record record;
  return findings.read(key, value, record);
}

std::string label_of(const SnapshotRecord& snapshot) {
  return snapshot.name.empty() ? "the hidden snapshot of a clone" : "snapshot '" + snapshot.name + "'";
}

}  // namespace

const SnapshotRecord* SnapshotCheck::snapshot_with(uint64_t epoch) const {
  auto found = objects_.tables.snapshots.find(epoch % kSnapshotSlots);
  return found != objects_.tables.snapshots.end() && found->second.epoch == epoch ? &found->second : nullptr;
}

void SnapshotCheck::gather(keys::Kind kind, std::string_view key, std::string_view value) {
  auto add = [&]<class Key, class Record>(std::map<Key, Record>& table) {
    if (Record record; findings_.read(key, value, record)) table[Key{keys::first_id(key)}] = std::move(record);
  };
  if (kind == keys::Kind::kTree) add(objects_.tables.trees);
  if (kind == keys::Kind::kSnapshot) add(objects_.tables.snapshots);
  if (kind == keys::Kind::kBlock) add(objects_.tables.blocks);
  if (kind == keys::Kind::kCloneLink) ++totals_.clone_links;
  if (ChangeList list; kind == keys::Kind::kChangeList && findings_.read(key, value, list) && list.on)
    ++totals_.change_lists;
  if (kind != keys::Kind::kVersionList) return;
  const SnapshotRecord* snapshot = snapshot_with(keys::first_id(key));  // snapshots have lower keys
  if (snapshot && snapshot->deleting) passing_.insert(mixed(key.substr(kListPrefixBytes)));
}

void SnapshotCheck::read(keys::Kind kind, std::string_view key, std::string_view value) {
  if (kind == keys::Kind::kVersion) read_version(key, value);
  if (kind == keys::Kind::kFill && !concluded_) read_fill(key, value);
  if (kind != keys::Kind::kVersionList) return;
  const uint64_t epoch = keys::first_id(key);
  const SnapshotRecord* snapshot = snapshot_with(epoch);
  if (snapshot && snapshot->deleting) return;
  if (!versions_.in_second({epoch, mixed(key.substr(kListPrefixBytes))})) ++counted_[epoch].surplus;
}

// The newest snapshot that shows a version must list it, unless a newer one is still to pass it on.
void SnapshotCheck::read_version(std::string_view key, std::string_view value) {
  VersionRecord version;
  if (!findings_.read(key, value, version) || passing_.contains(mixed(key))) return;
  const uint64_t epoch = newest_snapshot(TableReader(objects_.tables), version.spans, 0);
  versions_.in_first({epoch, mixed(key)});
  if (concluded_) return;
  const keys::Kind kind = keys::version_kind(key);
  if (kind == keys::Kind::kInode) is_readable<InodeRecord>(findings_, key, version.value);
  if (kind == keys::Kind::kDentry) is_readable<DentryRecord>(findings_, key, version.value);
  if (kind == keys::Kind::kCookie) is_readable<CookieRecord>(findings_, key, version.value);
  if (kind == keys::Kind::kXattr) is_readable<Xattrs>(findings_, key, version.value);
  if (ChunkRef ref; kind == keys::Kind::kRef && decode(version.value, ref))
    counted_[epoch].kept_bytes += ref.allocated_bytes;
  const bool in_time = std::ranges::all_of(version.spans, [&](const Span& span) {
    return span.first > version.since && span.last <= keys::version_epoch(key);
  });
  if (in_time) return;
  findings_.add({.what = "version",
                 .text = "an old version is kept for snapshots that do not show it",
                 .inode = InodeId{keys::first_id(key.substr(1))}});
}

void SnapshotCheck::read_fill(std::string_view key, std::string_view value) {
  const InodeId id{keys::first_id(key)};
  if (totals_.unfilled++ == 0) totals_.fill_from = id;
  FillRecord fill;
  if (!findings_.read(key, value, fill)) return;
  CountedInode* directory = objects_.inodes.find(id.value);
  if (directory && directory->type == FileType::kDirectory) {
    directory->set(CountedInode::kUnfilled);
  } else {
    findings_.add({.what = "clone", .text = "directory " + to_string(id) + " of a clone does not exist"});
  }
  auto source = objects_.tables.snapshots.find(snapshot_slot(fill.source));
  if (source != objects_.tables.snapshots.end() && !source->second.deleting) {
    ++counted_[source->second.epoch].unfilled;
    return;
  }
  findings_.add({.what = "clone",
                 .text = "the snapshot from which this clone is filled does not exist: remove the clone",
                 .inode = id});
}

void SnapshotCheck::conclude() {
  concluded_ = true;
  versions_.compare();
}

void SnapshotCheck::judge_tree(InodeId directory, const TreeRecord& tree) {
  if (tree.trash_ms.value_or(0) > 0) ++totals_.trash_trees;
  if (tree.rate.any()) ++totals_.rated_trees;
  uint32_t named = 0;
  uint64_t previous = 0;
  bool matches = true;
  for (uint64_t epoch : tree.epochs) {
    const SnapshotRecord* snapshot = snapshot_with(epoch);
    matches = matches && epoch > previous && snapshot && snapshot->root == directory && !snapshot->deleting;
    named += snapshot && !snapshot->name.empty();
    previous = epoch;
  }
  if (!matches || named != tree.named) {
    findings_.add({.what = "snapshot-list",
                   .text = "the directory's list of snapshots does not match their records: copy the snapshots that "
                           "you need, or recover the metadata from a backup",
                   .inode = directory});
  }
  // Hidden snapshots outlast their directory.
  const bool needs_directory = tree.named > 0 || tree.trash_ms || tree.owner_snapshots || tree.schedule.every_ms != 0;
  const CountedInode* inode = objects_.inodes.find(directory.value);
  if (!needs_directory || (inode && inode->type == FileType::kDirectory && !inode->is(CountedInode::kTrashed))) return;
  findings_.add(
      {.what = "tree", .text = "directory " + to_string(directory) + " does not exist, but has settings or snapshots"});
}

void SnapshotCheck::judge_snapshot(uint64_t slot, const SnapshotRecord& snapshot) {
  totals_.last_epoch = std::max(totals_.last_epoch, snapshot.epoch);
  totals_.deleting += snapshot.deleting;
  if (snapshot.deleting) return;
  auto report = [&](Finding::Weight weight, const char* what, const std::string& text) {
    findings_.add({.weight = weight, .what = what, .text = label_of(snapshot) + text, .inode = snapshot.root});
  };
  auto tree = objects_.tables.trees.find(snapshot.root);
  const bool listed =
      tree != objects_.tables.trees.end() && std::ranges::count(tree->second.epochs, snapshot.epoch) > 0;
  if (!listed || slot != snapshot.epoch % kSnapshotSlots ||
      !inode_in_slot(TableReader(objects_.tables), slot, snapshot.root))
    report(Finding::Weight::kError, "snapshot-list", " cannot be reached: recover the metadata from a backup");
  const Counted& counted = counted_[snapshot.epoch];
  if (counted.unfilled != snapshot.unfilled || (snapshot.name.empty() && counted.unfilled == 0)) {
    report(Finding::Weight::kError, "clone",
           " is the source of " + std::to_string(counted.unfilled) + " unfilled directories, but its record has " +
               std::to_string(snapshot.unfilled));
  }
  if (counted.kept_bytes != snapshot.kept_bytes) {
    report(Finding::Weight::kNote, "snapshot-size",
           fmt::format(" keeps {} bytes, but is listed with {}", counted.kept_bytes, snapshot.kept_bytes));
  }
}

void SnapshotCheck::finish() {
  for (const auto& [directory, tree] : objects_.tables.trees)
    judge_tree(directory, tree);
  for (const auto& [slot, snapshot] : objects_.tables.snapshots)
    judge_snapshot(slot, snapshot);
  for (const TwoLists::Item& item : versions_.only_first())
    ++counted_[item[0]].unlisted;
  for (const auto& [epoch, counted] : counted_) {
    const SnapshotRecord* snapshot = snapshot_with(epoch);
    const std::string label = snapshot ? label_of(*snapshot) : "a snapshot that does not exist";
    const InodeId root = snapshot ? snapshot->root : InodeId{};
    if (counted.unlisted > 0) {
      findings_.add({.what = "version-list",
                     .text = std::to_string(counted.unlisted) + " old versions of " + label +
                             " are not in its list, so their space would never be freed",
                     .inode = root});
    }
    if (counted.surplus > 0) {
      findings_.add({.what = "version-list",
                     .text = label + " lists " + std::to_string(counted.surplus) +
                             " old versions that are missing or belong to another one: it may be incomplete",
                     .inode = root});
    }
  }
}

}  // namespace cairn
