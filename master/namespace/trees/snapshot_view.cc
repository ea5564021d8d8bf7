#include "master/namespace/trees/snapshot_view.h"

#include <deque>
#include <utility>

#include "master/namespace/transaction.h"

namespace cairn {
namespace {

constexpr int kBlockBits = kLiveInodeBits;
constexpr uint64_t kBlocksMax = uint64_t{1} << (kSnapshotFileBits - kBlockBits);
constexpr uint64_t kBlockMask = (uint64_t{1} << kBlockBits) - 1;
constexpr size_t kReadAhead = 256;  // records of one scan

std::optional<uint64_t> block_of(const RecordReader& records, InodeId live) {
  std::optional<uint64_t> block;
  if (live.value >> kBlockBits == 0) return 0;
  records.blocks.each([&](uint64_t number, const BlockRecord& record) {
    if (record.high_bits == live.value >> kBlockBits) block = number;
  });
  return block;
}

// An inode number in a snapshot, taken apart.
struct Shown {
  const SnapshotRecord* snapshot = nullptr;  // null: there is no such snapshot
  uint64_t slot = 0;
  InodeId live;
};
Shown shown_as(const RecordReader& records, InodeId id) {
  const SnapshotRecord* snapshot = records.snapshots.find(snapshot_slot(id));
  return {snapshot && !snapshot->deleting ? snapshot : nullptr, snapshot_slot(id), live_inode(records, id)};
}

uint64_t stamp_of(const InodeRecord& inode) {
  return inode.stamps.since;
}
uint64_t stamp_of(const auto& record) {
  return record.since;
}

template <class Record>
std::optional<Record> version_at(const RecordReader& records, const std::string& live_key, uint64_t epoch) {
  std::optional<VersionRecord> version;
  records.scan(keys::versions(live_key), keys::version(live_key, epoch), [&](std::string_view, std::string_view value) {
    version = records.decoded<VersionRecord>(value);
    return false;
  });
  return version && version->since < epoch ? records.decoded<Record>(version->value) : std::nullopt;
}

template <class Record>
std::optional<Record> record_at(const RecordReader& records, const std::string& live_key, uint64_t epoch) {
  std::optional<Record> live = records.find<Record>(live_key);
  return live && stamp_of(*live) < epoch ? live : version_at<Record>(records, live_key, epoch);
}

// Those live records, or those versions, in a range of keys that a snapshot shows. Reads a few at a time.
template <class Record>
class ShownRange {
 public:
  using Item = std::pair<std::string, Record>;  // with the live key

  ShownRange(const RecordReader& records, std::string prefix, std::string from, uint64_t epoch)
      : records_(records), prefix_(std::move(prefix)), from_(std::move(from)), epoch_(epoch) {}
  // Null at the end.
  Item* front() {
    if (items_.empty() && more_) read();
    return items_.empty() ? nullptr : &items_.front();
  }
  void pop() { items_.pop_front(); }

 private:
  void read() {
    const std::string from = from_;
    records_.scan(prefix_, from, [this](std::string_view key, std::string_view value) {
      add(key, value);
      if (items_.size() < kReadAhead) return true;
      from_ = std::string(key) + '\0';
      return false;
    });
    more_ = items_.size() == kReadAhead;
  }
  void add(std::string_view key, std::string_view value) {
    const bool is_version = static_cast<keys::Kind>(key.front()) == keys::Kind::kVersion;
    if (is_version && keys::version_epoch(key) < epoch_) return;
    const std::optional<VersionRecord> version = is_version ? records_.decoded<VersionRecord>(value) : std::nullopt;
    std::optional<Record> record = records_.decoded<Record>(version ? version->value : value);
    if (!record || stamp_of(*record) >= epoch_) return;
    items_.emplace_back(is_version ? keys::live_key(key) : std::string(key), std::move(*record));
  }

  const RecordReader& records_;
  const std::string prefix_;
  std::string from_;
  const uint64_t epoch_;
  std::deque<Item> items_;
  bool more_ = true;
};

// Calls visit(live key, record) in the order of the keys, until it returns false. A snapshot shows at most one record
// for each key.
template <class Record>
void scan_at(const RecordReader& records, const std::string& prefix, const std::string& from, uint64_t epoch,
             auto visit) {
  ShownRange<Record> live(records, prefix, from, epoch);
  ShownRange<Record> old(records, keys::prefix(keys::Kind::kVersion) + prefix, keys::versions(from), epoch);
  while (live.front() || old.front()) {
    ShownRange<Record>& next = !old.front() || (live.front() && live.front()->first < old.front()->first) ? live : old;
    if (!visit(next.front()->first, next.front()->second)) return;
    next.pop();
  }
}

// A snapshot's cookie in `.snapshots`. Cookies 1 and 2 are "." and "..".
uint64_t cookie_of(uint64_t epoch) {
  return epoch + 2;
}

InodeId top_of(const RecordReader& records, const SnapshotRecord& snapshot) {
  return inode_in_slot(records, snapshot.epoch % kSnapshotSlots, snapshot.root);
}

std::optional<InodeRecord> snapshots_directory(const RecordReader& records, InodeId id) {
  const InodeId live = live_inode(records, id);
  const TreeRecord* tree = records.trees.find(live);
  if (!tree || tree->named == 0 || tree->epochs.empty()) return std::nullopt;
  const std::optional<InodeRecord> directory = records.inode(live);
  const SnapshotRecord* last = records.snapshots.find(tree->epochs.back() % kSnapshotSlots);
  if (!directory || !last) return std::nullopt;
  const FileTime newest = last->created;
  InodeRecord inode;
  inode.attributes = {.inode = id,
                      .type = FileType::kDirectory,
                      .mode = 0555,
                      .nlink = 2 + tree->named,
                      .size = tree->named,
                      .atime = newest,
                      .mtime = newest,
                      .ctime = newest,
                      .btime = directory->attributes.btime,
                      .change = tree->change,
                      .data_change = 1,
                      .goal = directory->attributes.goal,
                      .min_copies = directory->attributes.min_copies,
                      .no_xattrs = true};
  inode.parent = live;
  inode.next_cookie = cookie_of(tree->epochs.back()) + 1;
  return inode;
}

}  // namespace

InodeId live_inode(const RecordReader& records, InodeId inode) {
  if (!in_snapshot(inode)) return inode;
  const uint64_t file = snapshot_file(inode);
  if (file >> kBlockBits == 0) return InodeId{file};
  const BlockRecord* block = records.blocks.find(file >> kBlockBits);
  return block ? InodeId{block->high_bits << kBlockBits | (file & kBlockMask)} : InodeId{};
}

InodeId inode_in_slot(const RecordReader& records, uint64_t slot, InodeId live) {
  const std::optional<uint64_t> block = live ? block_of(records, live) : std::nullopt;
  return block ? snapshot_inode(slot, *block << kBlockBits | (live.value & kBlockMask)) : InodeId{};
}

Result<void> add_block(Transaction& tx, InodeId live) {
  if (block_of(tx, live)) return {};
  const uint64_t number = tx.blocks.size() + 1;
  if (number == kBlocksMax) return Error(ErrorCode::kNoSpace, "the metadata was recovered too often to have snapshots");
  tx.blocks.edit(number).high_bits = live.value >> kBlockBits;
  return {};
}

Result<void> add_blocks(Transaction& tx) {
  for (uint64_t from = kBlockMask + 1; from < tx.counters().next_inode;) {
    InodeId found;
    tx.scan(keys::prefix(keys::Kind::kInode), keys::inode(InodeId{from}), [&](std::string_view key, std::string_view) {
      found = InodeId{keys::first_id(key)};
      return false;
    });
    if (!found || is_kept_dump(found)) break;
    if (Result<void> added = add_block(tx, found); !added) return added;
    from = (found.value | kBlockMask) + 1;
  }
  return {};
}

const SnapshotRecord* find_snapshot(const RecordReader& records, InodeId directory, std::string_view name) {
  const TreeRecord* tree = name.empty() ? nullptr : records.trees.find(directory);
  if (!tree) return nullptr;
  for (uint64_t epoch : tree->epochs) {
    const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
    if (snapshot && snapshot->name == name) return snapshot;
  }
  return nullptr;
}

namespace snapshot_view {

std::optional<InodeRecord> inode(const RecordReader& records, InodeId id) {
  if (snapshot_slot(id) == 0) return snapshots_directory(records, id);
  const Shown shown = shown_as(records, id);
  if (!shown.snapshot) return std::nullopt;
  std::optional<InodeRecord> inode = record_at<InodeRecord>(records, keys::inode(shown.live), shown.snapshot->epoch);
  if (!inode || inode->attributes.nlink == 0) return std::nullopt;
  inode->attributes.inode = id;
  inode->attributes.writer_ahead = false;
  inode->attributes.shown_slot = shown.snapshot->shown_slot;
  inode->parent = shown.live == shown.snapshot->root ? inode_in_slot(records, 0, shown.live)
                                                     : inode_in_slot(records, shown.slot, inode->parent);
  return inode;
}

std::optional<DentryRecord> dentry(const RecordReader& records, InodeId parent, std::string_view name) {
  const Shown shown = shown_as(records, parent);
  if (shown.slot == 0) {
    const SnapshotRecord* snapshot = find_snapshot(records, shown.live, name);
    if (!snapshot) return std::nullopt;
    return DentryRecord{top_of(records, *snapshot), FileType::kDirectory, cookie_of(snapshot->epoch)};
  }
  if (!shown.snapshot) return std::nullopt;
  auto entry = record_at<DentryRecord>(records, keys::dentry(shown.live, name), shown.snapshot->epoch);
  if (entry) entry->inode = inode_in_slot(records, shown.slot, entry->inode);
  return entry;
}

std::optional<CookieRecord> cookie(const RecordReader& records, InodeId parent, uint64_t cookie) {
  const Shown shown = shown_as(records, parent);
  if (!shown.snapshot) return std::nullopt;
  auto entry = record_at<CookieRecord>(records, keys::cookie(shown.live, cookie), shown.snapshot->epoch);
  if (entry) entry->inode = inode_in_slot(records, shown.slot, entry->inode);
  return entry;
}

std::optional<ChunkRef> ref(const RecordReader& records, InodeId inode, uint64_t index) {
  const Shown shown = shown_as(records, inode);
  if (!shown.snapshot) return std::nullopt;
  return record_at<ChunkRef>(records, keys::ref(shown.live, index), shown.snapshot->epoch);
}

// The live attributes have no stamps. If they have changed since the snapshot, there is a version.
Xattrs xattrs(const RecordReader& records, InodeId inode) {
  const Shown shown = shown_as(records, inode);
  if (!shown.snapshot) return {};
  std::optional<Xattrs> old = version_at<Xattrs>(records, keys::xattrs(shown.live), shown.snapshot->epoch);
  return old ? std::move(*old) : records.xattrs(shown.live);
}

void each_entry(const RecordReader& records, InodeId directory, uint64_t first, const RecordReader::VisitEntry& visit) {
  const Shown shown = shown_as(records, directory);
  if (const TreeRecord* tree = shown.slot == 0 ? records.trees.find(shown.live) : nullptr) {
    for (uint64_t epoch : tree->epochs) {
      const SnapshotRecord* snapshot = records.snapshots.find(epoch % kSnapshotSlots);
      if (cookie_of(epoch) < first || !snapshot || snapshot->name.empty()) continue;
      if (!visit(cookie_of(epoch), {top_of(records, *snapshot), FileType::kDirectory, snapshot->name})) return;
    }
  }
  if (!shown.snapshot) return;
  scan_at<CookieRecord>(records, keys::prefix(keys::Kind::kCookie, shown.live.value), keys::cookie(shown.live, first),
                        shown.snapshot->epoch, [&](std::string_view key, CookieRecord& entry) {
                          entry.inode = inode_in_slot(records, shown.slot, entry.inode);
                          return visit(keys::second_id(key), std::move(entry));
                        });
}

void each_ref(const RecordReader& records, InodeId inode, uint64_t first, const RecordReader::VisitRef& visit) {
  const Shown shown = shown_as(records, inode);
  if (!shown.snapshot) return;
  scan_at<ChunkRef>(records, keys::prefix(keys::Kind::kRef, shown.live.value), keys::ref(shown.live, first),
                    shown.snapshot->epoch,
                    [&](std::string_view key, const ChunkRef& ref) { return visit(keys::ref_index(key), ref); });
}

}  // namespace snapshot_view
}  // namespace cairn
