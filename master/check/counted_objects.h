// What the check counts: compact tables of inodes and chunks, and a way to compare lists without storing them.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory_resource>
#include <set>
#include <string_view>
#include <vector>

#include "common/proto/messages.h"
#include "master/namespace/trees/tree_records.h"

namespace cairn {

// Entries with ascending ids, found by id. They are in blocks, so that growing copies nothing and pointers stay valid.
template <class Entry>
class SortedTable {
 public:
  explicit SortedTable(std::pmr::memory_resource* memory = std::pmr::get_default_resource()) : memory_(memory) {}

  Entry& add(uint64_t id) {
    if (blocks_.empty() || blocks_.back().size() == kBlockEntries) {
      blocks_.emplace_back(memory_).reserve(kBlockEntries);
      first_.push_back(id);
    }
    Entry& entry = blocks_.back().emplace_back();
    entry.id = id;
    return entry;
  }
  Entry* find(uint64_t id) {
    auto behind = std::upper_bound(first_.begin(), first_.end(), id);
    if (behind == first_.begin()) return nullptr;
    std::pmr::vector<Entry>& block = blocks_[static_cast<size_t>(behind - first_.begin()) - 1];
    auto found = std::ranges::lower_bound(block, id, {}, &Entry::id);
    return found == block.end() || found->id != id ? nullptr : &*found;
  }
  template <class Visit>
  void for_each(Visit visit) {
    for (std::pmr::vector<Entry>& block : blocks_) {
      for (Entry& entry : block)
        visit(entry);
    }
  }

 private:
  static constexpr size_t kBlockEntries = 4096;
  std::pmr::memory_resource* memory_;
  std::vector<std::pmr::vector<Entry>> blocks_;
  std::vector<uint64_t> first_;  // first id of each block
};

struct CountedInode {
  enum Mark : uint8_t {
    kNamedByParent = 1,  // a directory that has a name in its ".."
    kOrphan = 2,         // a record lists it as unlinked but open
    kReached = 4,        // a directory whose path to the root was followed,
    kWalking = 8,        // is being followed,
    kInCircle = 16,      // or leads back to itself, so that it must be moved
    kLoose = 32,         // it has lost references to some of its chunks, and is correct otherwise
    kTrashed = 64,       // the trash has an entry for it
    kUnfilled = 128,     // a directory of a clone that still lacks entries
  };
  uint64_t id = 0;
  union {
    uint64_t parent = 0;  // of a directory: ".."
    uint64_t data_end;    // of a file: where its last chunk ends
  };
  union {
    uint64_t listing = 0;  // of a directory: checksum of its names minus that of its listing; 0 if they match
    uint64_t allocated;    // of a file: bytes in its chunks
  };
  uint64_t places = 0;   // checksum of where its names are minus where its record has them; 0 if they match
  uint32_t names = 0;    // that refer to it
  uint32_t entries = 0;  // of a directory: names in it; of a file: references to chunks
  uint32_t folders = 0;  // of a directory: its subdirectories
  FileType type = FileType::kRegular;
  uint8_t marks = 0;

  bool is(Mark mark) const { return (marks & mark) != 0; }
  void set(Mark mark) { marks |= mark; }
};

struct TrashedInode {
  uint64_t id = 0, due_ms = 0, parent = 0;
};

enum class ChunkLoss : uint8_t { kNone, kCopies, kParts, kDamage };

struct CountedChunk {
  uint64_t id = 0;
  uint64_t where = 0;  // checksum of the places that refer to it
  uint32_t refs = 0;
  uint32_t length = 0;
  uint32_t snapshot_slot = UINT32_MAX;  // of a snapshot that refers to it
  bool is_live = false;                 // a file outside of snapshots refers to it
  bool needs_attention = false;         // it is in the list for repair
  ChunkLoss loss = ChunkLoss::kNone;    // set in the third pass, if each file that refers to it must be reported
};

struct LostInode {  // has no record, but other records belong to it
  uint32_t entries = 0, folders = 0, refs = 0;
  uint64_t next_cookie = 3, data_end = 0, allocated = 0;

  bool has_content() const { return entries + refs > 0; }
};

// The objects that have records. The first pass finds them, the second one counts what refers to them.
struct CountedObjects {
  struct Numbers {
    uint64_t end = 0;
    SessionId session;
  };
  // `memory`: for the tables with an entry per file.
  explicit CountedObjects(std::pmr::memory_resource* memory) : inodes(memory), chunks(memory), trashed(memory) {}

  SortedTable<CountedInode> inodes;
  SortedTable<CountedChunk> chunks;
  SortedTable<TrashedInode> trashed;  // according to their own records
  TreeTables tables;
  bool has_name_index = false;  // it is complete
  std::map<InodeId, LostInode> lost;
  std::set<SessionId> sessions;
  std::set<ServerId> servers;
  std::set<InodeId> removing, cutting;  // inodes and servers with pending work
  std::set<ServerId> forgetting;
  std::map<uint64_t, Numbers> promised;  // inode numbers that sessions may still use, by the first of each range
};

// A hash whose sums are checksums that do not depend on the order.
inline uint64_t mixed(uint64_t a, uint64_t b = 0, uint64_t c = 0, uint64_t d = 0) {
  uint64_t hash = 0x9E3779B97F4A7C15ull;
  for (uint64_t part : {a, b, c, d}) {
    hash = (hash ^ part) * 0xBF58476D1CE4E5B9ull;
    hash ^= hash >> 29;
  }
  return hash * 0x94D049BB133111EBull;
}
inline uint64_t mixed(std::string_view text) {
  return std::hash<std::string_view>()(text);
}

// For CountedInode::places. The cookies of files are left out, because their records need not have them.
inline uint64_t mixed(NamePlace place, FileType type) {
  return mixed(place.directory.value, type == FileType::kDirectory ? place.cookie : 0);
}

// Compares two lists that must have the same items, each in its own kind of record. Pass both lists, the first one
// first, then call compare() and pass them again. This stores items only if the checksums of the lists differ.
class TwoLists {
 public:
  using Item = std::array<uint64_t, 3>;
  void in_first(const Item& item) {
    if (!comparing_) sum_ += mixed(item[0], item[1], item[2]);
    if (comparing_ && sum_ != 0) only_first_.insert(item);
  }
  // Returns false if it is certain that the first list lacks the item.
  bool in_second(const Item& item) {
    if (!comparing_) sum_ -= mixed(item[0], item[1], item[2]);
    return !comparing_ || sum_ == 0 || only_first_.erase(item) > 0;
  }
  void compare() { comparing_ = true; }
  const std::set<Item>& only_first() const { return only_first_; }

 private:
  bool comparing_ = false;
  uint64_t sum_ = 0;
  std::set<Item> only_first_;
};

}  // namespace cairn
