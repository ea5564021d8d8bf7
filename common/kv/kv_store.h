// KvStore: an ordered map from byte strings to byte strings, in bytewise order. LevelDbStore implements it, and so
// does the simulator's MemoryStore. Tests that need a store run on both.
//
// Calls block: make them on a BlockingPool, or on the thread that owns the store. Any number of threads may read and
// iterate while one writes.
//
// An unsynced write survives the end of the process, but may be lost when the machine stops. A batch survives only if
// all earlier ones do. (LevelDB alone does not guarantee this; LevelDbEnv does.) A synced write also makes all earlier
// ones durable.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace cairn {

// Copies keys and values into blocks, so that a thousand records need only a few allocations. The copies are valid
// until clear().
template <size_t kBlockBytes>
class ByteArena {
 public:
  std::string_view keep(std::string_view bytes) {
    if (bytes.size() > free_.size()) {
      const size_t size = std::max(bytes.size(), kBlockBytes);
      blocks_.push_back(std::make_unique_for_overwrite<char[]>(size));
      free_ = {blocks_.back().get(), size};
    }
    std::copy(bytes.begin(), bytes.end(), free_.begin());
    const std::string_view kept(free_.data(), bytes.size());
    free_ = free_.subspan(bytes.size());
    return kept;
  }
  void clear() {
    blocks_.clear();
    free_ = {};
  }

 private:
  std::vector<std::unique_ptr<char[]>> blocks_;
  std::span<char> free_;  // of the last block
};

// Changes that are applied atomically, in order. Copies keys and values.
class WriteBatch {
 public:
  struct Change {  // views of data in the batch; valid until clear()
    std::string_view key;
    std::optional<std::string_view> value;  // none: erase
    bool is_new = false;                    // the caller knows that the key does not exist
  };
  void put(std::string_view key, std::string_view value) { changes_.push_back({arena_.keep(key), arena_.keep(value)}); }
  void put_new(std::string_view key, std::string_view value) {
    changes_.push_back({arena_.keep(key), arena_.keep(value), true});
  }
  void erase(std::string_view key) { changes_.push_back({arena_.keep(key), std::nullopt}); }
  void reserve(size_t changes) { changes_.reserve(changes); }
  bool empty() const { return changes_.empty(); }
  void clear() {
    changes_.clear();
    arena_.clear();
  }
  const std::vector<Change>& changes() const { return changes_; }

 private:
  std::vector<Change> changes_;
  ByteArena<4096> arena_;
};

// A position in a consistent view of the store, taken when the iterator was created. key() and value() are valid until
// the next move. It never skips a record: after an error it is not valid any more, also after seek(). So check status()
// whenever valid() is false.
class KvIterator {
 public:
  virtual ~KvIterator() = default;
  virtual void seek(std::string_view key) = 0;  // the first key >= key
  virtual bool valid() const = 0;
  virtual void next() = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  virtual Result<void> status() const = 0;  // kCorrupt or kIo if an error ended it early
};

class KvStore {
 public:
  virtual ~KvStore() = default;
  // kNotFound if the key does not exist.
  virtual Result<std::string> get(std::string_view key) const = 0;
  // The same without waiting for the disk; kAgain if that is impossible.
  virtual Result<std::string> get_cached(std::string_view key) const = 0;
  virtual std::unique_ptr<KvIterator> iterate() const = 0;
  // For saving what is left of a damaged store. Skips damaged records, and may show older or erased ones in their
  // place, so confirm each key with get().
  virtual std::unique_ptr<KvIterator> iterate_past_damage() const { return iterate(); }
  virtual Result<void> write(const WriteBatch& batch, bool sync) = 0;
  // Copies everything up to the last write to a new directory `target`, which open() of the same kind of store accepts.
  // Durable when it returns. Cheap where hard links are possible. May run on another thread than the writer's. `freeze`
  // runs while no write can happen, so that the caller can note which state is copied.
  virtual Result<void> checkpoint(const std::string& target, const std::function<void()>& freeze) = 0;
  // Frees the space of records that were erased between these keys. Blocks, for seconds if there are many; reads and
  // writes continue. kNoSpace: it needs some space first, and there was too little. kAgain: readers still use some of
  // the records; call it again later.
  virtual Result<void> compact(std::string_view /*from*/, std::string_view /*to*/) { return {}; }
  // Approximate bytes on disk.
  virtual uint64_t disk_bytes() const = 0;
};

class Disk;
// Opens or creates a store of another kind than LevelDB, such as the simulator's (open_memory_store).
using OpenKv = Result<std::unique_ptr<KvStore>> (*)(Disk& disk, const std::string& folder);

}  // namespace cairn
