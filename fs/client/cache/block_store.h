// BlockStore keeps blocks of files in a directory on a local disk, up to a total size. It appends them to segments, and
// evicts whole segments. Nothing is synced: whatever a crash loses is a miss.
//
// When it is full, a block gets in only if a read at the same offset has missed it before, and a segment has not been
// used since then. So a data set that is larger than the cache keeps its hits in every epoch, a single scan evicts
// nothing, and a new data set replaces an old one in its second epoch.
//
// kStale: another program has removed its files. Open it again then.
//
// Blocking. Thread-safe, but only one thread at a time may call put(). Times are those of the wall clock.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "common/base/buffer.h"
#include "common/runtime/disk.h"
#include "fs/client/cache/block_index.h"

namespace cairn {

class BlockStore {
 public:
  // Drops the blocks of a store that had another size or format. kBusy: another process uses the directory.
  static Result<std::shared_ptr<BlockStore>> open(Disk& disk, const std::string& folder, uint64_t bytes,
                                                  int64_t now_ns);
  BlockStore(Disk& disk, std::string folder, uint64_t bytes, std::unique_ptr<FolderLock> lock,
             std::unique_ptr<File> index);

  // Returns a part of a block. kNotFound for a miss; other errors are those of the disk.
  Result<Buffer> get(const BlockKey& key, uint32_t offset, uint32_t size, int64_t now_ns);
  // If the block is worth storing after this miss, returns the value for put().
  std::optional<int64_t> admit(const CacheMiss& miss, int64_t now_ns);
  // Remembers a miss that admit() has refused. Call it only if a program gets the data.
  void note_miss(const CacheMiss& miss, int64_t now_ns);
  // Whether put() would find or make room.
  bool has_room(int64_t unused_since_ns, int64_t now_ns);
  // May evict segments that have not been used since that time. kTooBig if that is not enough.
  Result<void> put(const BlockKey& key, const Buffer& data, int64_t unused_since_ns, int64_t now_ns);

  uint64_t used_bytes() const;

 private:
  struct Segment {
    uint64_t bytes = 0;
    int64_t used_ns = 0;
    int64_t saved_ns = 0;  // `used_ns` as it is in the file
  };

  std::string path_of(uint32_t segment) const;
  Result<void> load_segments(bool keep, int64_t now_ns);
  bool exists(uint32_t segment) const;
  // Returns whether the new time should be saved in the file.
  bool note_use(uint32_t number, int64_t now_ns);
  // These two need the lock.
  bool is_full(int64_t now_ns) const;
  bool can_evict(int64_t unused_since_ns) const { return !by_use_.empty() && by_use_.begin()->first < unused_since_ns; }
  Result<void> check_not_removed();
  Result<void> make_room(int64_t unused_since_ns, int64_t now_ns);
  Result<void> append(const BlockKey& key, const Buffer& data, int64_t now_ns);

  Disk& disk_;
  const std::string folder_;
  const uint64_t limit_bytes_;  // of all segments
  const std::unique_ptr<FolderLock> lock_;
  BlockIndex index_;
  // For the thread in put():
  uint32_t last_segment_ = 0;
  uint64_t end_ = 0;                // of the last segment
  std::unique_ptr<File> appended_;  // the last segment; null: it is complete

  mutable std::mutex mutex_;  // guards what follows, and is never held while the disk is used
  std::map<uint32_t, Segment> segments_;
  std::set<std::pair<int64_t, uint32_t>> by_use_;
  uint64_t used_bytes_ = 0;
  // The disk was full before the cache was. For a while, the cache stays at the size that it had then.
  uint64_t fitting_bytes_ = 0;
  int64_t disk_full_until_ns_ = 0;
};

}  // namespace cairn
