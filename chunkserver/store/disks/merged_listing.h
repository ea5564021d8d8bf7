// MergedListing lists the chunks of all data directories in one order. It remembers what it has read beyond the end of
// a page, so a listing from the first page to the last reads each record once.
//
// Event-loop thread only. The constructor's arguments must outlive it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <vector>

#include "chunkserver/store/disks/chunk_places.h"
#include "chunkserver/store/disks/data_disks.h"

namespace cairn {

class MergedListing {
 public:
  // Listed chunks are added to `places`. `found_twice` is called if several directories have the same chunk.
  MergedListing(Clock& clock, DataDisks& disks, ChunkPlaces& places, std::function<void()> found_twice)
      : clock_(clock), disks_(disks), places_(places), found_twice_(std::move(found_twice)) {}

  // As ChunkStore::list(). The entries of a continued listing can be a minute old.
  Task<Result<ChunkPage>> list(ChunkId after, size_t limit);
  // The entries that were read from the directories so far.
  uint64_t read_count() const { return read_count_; }

 private:
  struct Directory {
    std::deque<ReplicaStatus> ahead;
    ChunkId read_up_to;
    TimePoint read_at{};
    bool ended = false;
  };
  struct Cursor {
    ChunkId after;  // the last chunk of the previous page
    std::vector<Directory> directories;
  };

  Cursor take_cursor(ChunkId after);
  // Reads more of each directory that has no entries left.
  Task<Result<void>> refill(Cursor* cursor, size_t count);
  // Moves the lowest chunk to the page. False if a directory must be read first, or no chunk is left.
  bool take_next(Cursor& cursor, ChunkPage& page);

  Clock& clock_;
  DataDisks& disks_;
  ChunkPlaces& places_;
  std::function<void()> found_twice_;
  std::list<Cursor> cursors_;  // of unfinished listings, the newest first
  uint64_t read_count_ = 0;
};

}  // namespace cairn
