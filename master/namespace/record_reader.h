// RecordReader: typed access to the records, for the operations (transaction.h) and the reads (machine.h).
//
// If a record cannot be read (an error of the store, a record that cannot be decoded, kNotCached), the error is stored,
// and from then on no record seems to exist. The caller checks failed() once, at the end. So operations only handle
// errors of the namespace itself. The functions that take an inode also read snapshots.
// Not thread-safe; short-lived.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "master/namespace/keys.h"
#include "master/namespace/records.h"
#include "master/namespace/table.h"

namespace cairn {

class RecordReader {
 public:
  // Gets a key and its value. Returns false to end the scan.
  using Visit = std::function<bool(std::string_view, std::string_view)>;

  using VisitEntry = std::function<bool(uint64_t cookie, CookieRecord entry)>;
  using VisitRef = std::function<bool(uint64_t index, const ChunkRef& ref)>;

  explicit RecordReader(const TreeTables& tables)
      : trees(tables.trees),
        snapshots(tables.snapshots),
        accounts(tables.accounts),
        blocks(tables.blocks),
        change_lists(tables.change_lists) {}
  RecordReader(const RecordReader&) = delete;
  RecordReader& operator=(const RecordReader&) = delete;
  virtual ~RecordReader() = default;

  std::optional<InodeRecord> inode(InodeId id) const;  // with attributes.inode set
  std::optional<DentryRecord> dentry(InodeId parent, std::string_view name) const;
  std::optional<CookieRecord> cookie(InodeId parent, uint64_t cookie) const;
  std::optional<ChunkRef> ref(InodeId inode, uint64_t index) const;  // including dead ones: see alive()
  std::optional<std::string> xattr(InodeId inode, std::string_view name) const;
  Xattrs xattrs(InodeId inode) const;  // all of them, by name
  std::optional<ChunkRecord> chunk(ChunkId id) const;
  std::optional<OrphanRecord> orphan(InodeId id) const;
  std::optional<GarbageRecord> garbage(ServerId server, ChunkId chunk) const;
  virtual const CounterRecord& counters() const = 0;

  // These visit in ascending order until `visit` returns false. As for scan(), it must not change a Transaction.
  void each_entry(InodeId directory, uint64_t first_cookie, const VisitEntry& visit) const;
  // The refs in [first, end) that are not dead. Reads short ranges from memory, if it can.
  void each_living_ref(const InodeRecord& inode, uint64_t first, uint64_t end, const VisitRef& visit) const;
  // Visits the directory, and then its ancestors up to the root.
  void each_above(InodeId directory, const std::function<bool(InodeId)>& visit) const;

  template <class Record>
  std::optional<Record> find(std::string_view key) const {
    std::optional<std::string> bytes = raw(key);
    return bytes ? decoded<Record>(*bytes) : std::nullopt;
  }
  template <class Record>
  std::optional<Record> decoded(std::string_view bytes) const {
    std::optional<Record> record(std::in_place);
    if (Result<void> read = decode(bytes, *record); !read) {
      fail(read.error());
      record.reset();
    }
    return record;
  }
  std::optional<std::string> raw(std::string_view key) const;
  bool exists(std::string_view key) const { return raw(key).has_value(); }
  // Visits the records whose keys begin with `prefix`, in order, beginning with the first key >= `from`. `visit` may
  // use the reader, but must not change a Transaction.
  void scan(std::string_view prefix, std::string_view from, const Visit& visit) const;
  // The first `max` keys that scan() would visit.
  std::vector<std::string> keys_from(std::string_view prefix, std::string_view from, size_t max = SIZE_MAX) const;
  bool has_prefix(std::string_view prefix) const;  // whether any key begins with it

  bool failed() const { return failure_.has_value(); }
  const Error& failure() const { return *failure_; }

  Table<InodeId, TreeRecord> trees;
  Table<uint64_t, SnapshotRecord> snapshots;  // by slot
  Table<AccountId, AccountRecord> accounts;
  Table<uint64_t, BlockRecord> blocks;
  Table<InodeId, ChangeList> change_lists;
  // Answers that history.h and accounts.h have found on their way up to the root, by directory.
  mutable std::unordered_map<InodeId, Spans> known_spans;
  mutable std::unordered_map<InodeId, std::vector<InodeId>> known_trees;

 protected:
  virtual Result<std::optional<std::string>> load(std::string_view key) const = 0;
  virtual Result<void> load_range(std::string_view prefix, std::string_view from, const Visit& visit) const = 0;

 private:
  void fail(const Error& error) const;

  mutable std::optional<Error> failure_;
};

// Up to about this number, point reads are as fast as a scan, and they can be answered from memory.
inline constexpr uint32_t kPointReadsMax = 128;

// False if a large truncate has cut off the ref, and it is not removed yet.
bool alive(const InodeRecord& inode, uint64_t index, const ChunkRef& ref);

}  // namespace cairn
