// FileReader reads the data of one file, including what this mount has written. read() uses the first of these sources
// that has the data:
//   FileWriter      own writes that are still in memory
//   RangeCache      written pages of small files, and windows of contended files
//   FetchedPieces   data that was read ahead
//   DiskCache       blocks of sealed chunks
//   a replica       ChunkFinder locates the chunk, and ReplicaReader reads it
//
// stamp() decides for the three caches whether their data is still the file's content, and whether data that has just
// arrived may be stored.
//
// Event-loop thread only. Must outlive its reads (the mount ends them first). Its own tasks keep the inode in use.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/buffer.h"
#include "fs/client/ahead/fetched_pieces.h"
#include "fs/client/ahead/sequential_reads.h"
#include "fs/client/cache/disk_cache.h"
#include "fs/client/cache/range_cache.h"
#include "fs/client/content.h"
#include "fs/client/read/chunk_finder.h"
#include "fs/client/read/data_search.h"

namespace cairn {

// Files up to this size are fetched whole, before a program opens them: one READ request of the kernel.
inline constexpr uint64_t kSmallFileBytesMax = 128 * kKiB;

class FileReader {
 public:
  FileReader(ReaderShared& shared, Inode& inode) : shared_(shared), inode_(inode), chunks_(shared, inode) {}

  // Reads [offset, offset + size), which must lie within the file's `file_bytes`.
  Task<Result<Payload>> read(uint64_t offset, uint32_t size, uint64_t file_bytes, RequestId request = 0);
  // Where data (or a hole) begins in [offset, end); `end` if there is none.
  Task<Result<uint64_t>> seek(uint64_t offset, uint64_t end, bool data) {
    return search_data(shared_, chunks_, offset, end, data);
  }
  Task<Result<DataRanges>> data_ranges(uint64_t index) { return map_chunk(shared_, chunks_, index); }
  Task<void> prefetch_layout() { return chunks_.prefetch(); }
  bool waits_for_servers() const { return chunks_.waits_for_servers(); }
  // Chunks have moved or changed: drops the cached layout, and fetched data.
  void forget_layout() {
    chunks_.forget();
    drop_fetched();
  }

  // Puts the block that contains `offset`, which must lie within the file, into the disk cache.
  Task<Result<Warmed>> warm(uint64_t offset, WallTime began);
  // See FileSystem::take_fetched_bytes(). They are counted only while rate limits exist.
  uint64_t take_fetched_bytes(uint64_t bytes_max);

  // ---- data that no program has asked for yet

  // Asks one replica for the first `size` bytes, and keeps them for read(). Keeps nothing after an error, if the
  // content may have changed, or if the mount has no memory for it.
  Task<void> fetch(uint32_t size);
  bool has_fetched() const { return !pieces_.empty(); }
  void drop_fetched();
  // Call it periodically. Drops fetched data if no program has read the file for some seconds.
  void expire();

 private:
  // If the stamps before and after a wait are equal, the data that has arrived meanwhile belongs to their `content`.
  struct Stamp {
    Content content;
    uint64_t drops = 0;  // calls of drop_fetched(). They cover changes that `content` does not show, as after a recall
    bool operator==(const Stamp&) const = default;
  };

  // No value: the content may change unnoticed, so no cache may be used.
  std::optional<Stamp> stamp() const;
  // Whether stamp() has a value. Drops fetched data of another stamp.
  bool is_steady();
  std::optional<Payload> find_in_memory(RangeCache::Range wanted) const;
  // From fetched pieces, the disk cache or replicas.
  Task<Result<Payload>> read_range(RangeCache::Range range, RequestId request, OwnWrites own);
  void read_ahead(uint64_t offset, uint32_t size);
  // Null: there is no memory for it, or it was requested before.
  FetchedPieces::PiecePtr add_piece(uint64_t offset, uint32_t size);
  Task<void> fetch_piece(FetchedPieces::PiecePtr piece);
  // Charges the rate limits for data that was read ahead and dropped. Programs may still read `kept_bytes`.
  void charge_unread(uint64_t kept_bytes);
  // Up to `size` bytes; empty if they must be read from a replica.
  Task<Buffer> take_fetched(FetchedPieces::PiecePtr piece, uint64_t offset, uint32_t size);
  // `ahead` is the piece that will get the data; null: a program waits for it.
  Task<Result<Payload>> read_slice(uint64_t offset, uint32_t size, FetchedPieces::Piece* ahead, RequestId request = 0,
                                   OwnWrites own = OwnWrites::kAll);
  Task<Result<void>> read_from(ReplicaAddress replica, ChunkPlace place, uint64_t offset, uint32_t size,
                               FetchedPieces::Piece* ahead, Payload* out);
  Task<Result<void>> read_chunk(ReplicaAddress replica, ChunkPlace place, uint32_t offset, uint32_t size, Payload* out,
                                ReadKind kind);
  // The block that contains `offset`. No value: its content has no stable name.
  std::optional<DiskCache::Block> cached_block(const ReplicaAddress& replica, const ChunkPlace& place, uint64_t offset,
                                               ReadKind kind);

  ReaderShared& shared_;
  Inode& inode_;
  ChunkFinder chunks_;
  SequentialReads streams_;
  FetchedPieces pieces_;
  Stamp fetched_stamp_;  // of `pieces_`
  uint64_t drops_ = 0;
  uint64_t awaited_bytes_ = 0, ahead_bytes_ = 0;  // take_fetched_bytes()
  TimePoint used_at_{};
  TimePoint check_seal_at_{};
};

}  // namespace cairn
