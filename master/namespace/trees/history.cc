#include "master/namespace/trees/history.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/namespace/snapshot_inodes.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/trees/name_places.h"

namespace cairn {
namespace {

// Adds the parts of `more` with epochs above `since`.
void add_spans(Spans& spans, const Spans& more, uint64_t since) {
  for (const Span& span : more) {
    if (span.last > since) spans.push_back({span.root, std::max(span.first, since + 1), span.last});
  }
}

void merge_spans(Spans& spans) {
  std::ranges::sort(spans);
  Spans merged;
  for (const Span& span : spans) {
    if (!merged.empty() && merged.back().root == span.root && span.first <= merged.back().last + 1) {
      merged.back().last = std::max(merged.back().last, span.last);
    } else {
      merged.push_back(span);
    }
  }
  spans = std::move(merged);
}

uint64_t newest_in(const RecordReader& records, const Span& span) {
  uint64_t newest = 0;
  if (!span.root) {
    records.snapshots.each([&](uint64_t, const SnapshotRecord& snapshot) {
      if (!snapshot.deleting && snapshot.epoch <= span.last) newest = std::max(newest, snapshot.epoch);
    });
  } else if (const TreeRecord* tree = records.trees.find(span.root)) {
    auto after = std::ranges::upper_bound(tree->epochs, span.last);
    if (after != tree->epochs.begin()) newest = *(after - 1);
  }
  return newest >= span.first ? newest : 0;
}

// Those parts of the spans above `since` that contain an existing snapshot.
Spans living_spans(const RecordReader& records, const Spans& spans, uint64_t since) {
  Spans living;
  add_spans(living, spans, since);
  std::erase_if(living, [&](const Span& span) { return newest_in(records, span) == 0; });
  return living;
}

// `above`: the snapshots that contain one of the inode's directories.
Spans spans_below(const RecordReader& records, const InodeRecord& inode, const Spans& above) {
  Spans spans = inode.stamps.was_in;
  add_spans(spans, above, inode.stamps.placed);
  if (inode.attributes.type == FileType::kDirectory) {
    const TreeRecord* tree = records.trees.find(inode.attributes.inode);
    if (tree && !tree->epochs.empty()) spans.push_back({inode.attributes.inode, 1, tree->epochs.back()});
  }
  merge_spans(spans);
  return spans;
}

// Goes up to the first directory whose answer is known, and computes the others on the way back.
Spans spans_of_directory(const RecordReader& records, InodeId id) {
  std::vector<InodeRecord> way;
  Spans spans;
  while (way.size() <= records.counters().inodes) {  // damaged records may form a cycle
    if (auto known = records.known_spans.find(id); known != records.known_spans.end()) {
      spans = known->second;
      break;
    }
    std::optional<InodeRecord> directory = records.inode(id);
    if (!directory) break;
    const bool top = id == kRootInode || directory->attributes.nlink == 0;
    id = directory->parent;
    way.push_back(std::move(*directory));
    if (top) break;
  }
  for (auto directory = way.rbegin(); directory != way.rend(); ++directory) {
    spans = spans_below(records, *directory, spans);
    records.known_spans[directory->attributes.inode] = spans;
  }
  return spans;
}

Spans spans_of_file(const RecordReader& records, InodeId id) {
  if (auto known = records.known_spans.find(id); known != records.known_spans.end()) return known->second;
  std::optional<InodeRecord> inode = records.inode(id);
  return inode ? snapshots_with(records, *inode) : Spans();
}

// Whether a snapshot was made after the record was written.
bool may_be_shown(const RecordReader& records, uint64_t since) {
  return !records.snapshots.empty() && since < records.counters().trees.last_epoch;
}

void list_version(Transaction& tx, uint64_t epoch, const std::string& key, uint64_t bytes) {
  tx.put(keys::version_list(epoch, key), {});
  if (bytes > 0) tx.snapshots.edit(epoch % kSnapshotSlots).kept_bytes += bytes;
}

// `spans`: from living_spans(), not empty.
void put_version(Transaction& tx, const std::string& live_key, VersionRecord version, uint64_t bytes = 0) {
  const std::string key = keys::version(live_key, tx.counters().trees.last_epoch);
  list_version(tx, newest_snapshot(tx, version.spans, 0), key, bytes);
  tx.put(key, encode(version));
}

// The stamp that a lost record had at least.
uint64_t lost_stamp(const RecordReader& records, const std::string& live_key) {
  uint64_t stamp = 0;
  records.scan(keys::versions(live_key), keys::versions(live_key), [&](std::string_view key, std::string_view) {
    stamp = keys::version_epoch(key);
    return true;
  });
  return stamp;
}

Span all_snapshots(const RecordReader& records) {
  return {{}, 1, records.counters().trees.last_epoch};
}

}  // namespace

Spans snapshots_with(const RecordReader& records, const InodeRecord& inode) {
  if (records.snapshots.empty()) return {};
  const Parents parents = parents_of(inode);
  Spans above;
  for (InodeId directory : parents.directories)
    add_spans(above, spans_of_directory(records, directory), 0);
  const bool file = inode.attributes.type != FileType::kDirectory;
  if (!parents.complete || (file && awaits_names(records, inode.attributes.inode)))
    above.push_back(all_snapshots(records));
  return spans_below(records, inode, above);
}

uint64_t newest_snapshot(const RecordReader& records, const Spans& spans, uint64_t since) {
  uint64_t newest = 0;
  for (const Span& span : spans)
    newest = std::max(newest, newest_in(records, span));
  return newest > since ? newest : 0;
}

bool is_frozen(const RecordReader& records, InodeId inode, const ChunkRef& ref) {
  return may_be_shown(records, ref.since) && newest_snapshot(records, spans_of_file(records, inode), ref.since) != 0;
}

bool is_read_only(const RecordReader& records, ChunkId id, const ChunkRecord& chunk) {
  if (chunk.shared) return true;
  const std::optional<ChunkRef> ref = records.snapshots.empty() ? std::nullopt : records.ref(chunk.owner, chunk.index);
  return ref && ref->chunk == id && is_frozen(records, chunk.owner, *ref);
}

bool may_be_in_snapshot(const RecordReader& records, ChunkId id, const ChunkRecord& chunk) {
  return chunk.refs > 0 && (is_read_only(records, id, chunk) || !records.inode(chunk.owner));
}

bool awaits_names(const RecordReader& records, InodeId file) {
  const TreeCounters& counters = records.counters().trees;
  return counters.unfilled > 0 && counters.clone_links > 0 && records.exists(linked_copy_key(file));
}

std::string linked_copy_key(InodeId file) {
  return keys::clone_link({}, file);
}

uint64_t current_stamp(const Transaction& tx) {
  return tx.snapshots.empty() ? 0 : tx.counters().trees.last_epoch;
}

void keep_inode(Transaction& tx, const InodeRecord& stored) {
  const uint64_t since = stored.stamps.since;
  if (!may_be_shown(tx, since)) return;
  Spans spans = living_spans(tx, snapshots_with(tx, stored), since);
  if (!spans.empty()) put_version(tx, keys::inode(stored.attributes.inode), {since, std::move(spans), encode(stored)});
}

void keep_entry(Transaction& tx, InodeId directory, std::string_view name, const DentryRecord& stored) {
  if (!may_be_shown(tx, stored.since)) return;
  const Spans spans = living_spans(tx, spans_of_directory(tx, directory), stored.since);
  if (spans.empty()) return;
  const CookieRecord listed{stored.inode, stored.type, std::string(name), stored.since};
  put_version(tx, keys::dentry(directory, name), {stored.since, spans, encode(stored)});
  put_version(tx, keys::cookie(directory, stored.cookie), {stored.since, spans, encode(listed)});
}

void keep_ref(Transaction& tx, InodeId inode, uint64_t index, const ChunkRef& stored) {
  if (!may_be_shown(tx, stored.since)) return;
  Spans spans = living_spans(tx, spans_of_file(tx, inode), stored.since);
  if (spans.empty()) return;
  put_version(tx, keys::ref(inode, index), {stored.since, std::move(spans), encode(stored)}, stored.allocated_bytes);
  reference_chunk(tx, stored);
}

void keep_xattrs(Transaction& tx, InodeRecord& inode) {
  const InodeId id = inode.attributes.inode;
  const uint64_t since = std::exchange(inode.stamps.xattrs_since, current_stamp(tx));
  if (inode.xattr_count == 0 || !may_be_shown(tx, since)) return;
  Spans spans = living_spans(tx, spans_of_file(tx, id), since);
  if (!spans.empty()) put_version(tx, keys::xattrs(id), {since, std::move(spans), encode(tx.xattrs(id))});
}

void stamp_inode(const Transaction& tx, const std::optional<InodeRecord>& stored, InodeRecord& inode) {
  Stamps& stamps = inode.stamps;
  stamps.since = current_stamp(tx);
  const bool moved = !stored || stored->parent != inode.parent || stored->names != inode.names ||
                     parents_of(*stored) != parents_of(inode);
  stamps.placed = moved ? stamps.since : stored->stamps.placed;
  stamps.was_in = !stored ? Spans() : living_spans(tx, moved ? snapshots_with(tx, *stored) : stored->stamps.was_in, 0);
}

void put_misplaced_inode(Transaction& tx, const InodeRecord& inode) {
  const InodeId id = inode.attributes.inode;
  const std::string key = keys::inode(id);
  auto widen = [&](InodeRecord record) {
    record.stamps.was_in = {all_snapshots(tx)};
    tx.put(key, encode(record));
  };
  const std::optional<InodeRecord> stored = tx.inode(id);
  if (stored && !tx.snapshots.empty()) widen(*stored);
  tx.put_inode(inode);
  if (std::optional<InodeRecord> added = stored || tx.snapshots.empty() ? std::nullopt : tx.inode(id)) {
    added->stamps.since = lost_stamp(tx, key);
    added->stamps.xattrs_since = lost_stamp(tx, keys::xattrs(id));
    widen(*added);
  }
  tx.known_spans.clear();
  tx.known_trees.clear();
}

void keep_lost_xattrs(Transaction& tx, InodeId id) {
  const uint64_t since = lost_stamp(tx, keys::xattrs(id));
  Spans spans = living_spans(tx, {all_snapshots(tx)}, since);
  if (!spans.empty()) put_version(tx, keys::xattrs(id), {since, std::move(spans), encode(tx.xattrs(id))});
}

void drop_versions(Transaction& tx, uint64_t slot, uint32_t budget) {
  const SnapshotRecord& snapshot = *tx.snapshots.find(slot);
  const std::string prefix = keys::prefix(keys::Kind::kVersionList, snapshot.epoch);
  std::vector<std::string> listed;
  tx.scan(prefix, prefix + snapshot.deleted_to, [&](std::string_view key, std::string_view) {
    listed.emplace_back(key.substr(prefix.size()));
    return listed.size() < budget;
  });
  for (const std::string& key : listed) {
    tx.erase(prefix + key);
    const std::optional<VersionRecord> version = tx.find<VersionRecord>(key);
    if (!version) continue;
    ChunkRef ref;
    const bool is_ref = keys::version_kind(key) == keys::Kind::kRef && decode(version->value, ref);
    if (const uint64_t older = newest_snapshot(tx, version->spans, 0)) {
      list_version(tx, older, key, is_ref ? ref.allocated_bytes : 0);
      continue;
    }
    tx.erase(key);
    if (is_ref) unreference_chunk(tx, ref);
  }
  if (listed.size() == budget) {
    tx.snapshots.edit(slot).deleted_to = listed.back();
    return;
  }
  tx.snapshots.erase(slot);
  --tx.counters().trees.deleting;
}

}  // namespace cairn
