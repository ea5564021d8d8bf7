// FileReader reads the data of one file, including what this mount has written. ChunkFinder locates the chunks, and
// ReplicaReader reads them.
//
// Event-loop thread only. Must outlive its reads (the mount ends them first).
#pragma once

#include <cstdint>

#include "common/base/buffer.h"
#include "fs/client/read/chunk_finder.h"
#include "fs/client/read/data_search.h"

namespace cairn {

class FileReader {
 public:
  FileReader(ReaderShared& shared, Inode& inode) : shared_(shared), inode_(inode), chunks_(shared, inode) {}

  // Reads [offset, offset + size), which must lie within the file.
  Task<Result<Payload>> read(uint64_t offset, uint32_t size);
  // Where data (or a hole) begins in [offset, end); `end` if there is none.
  Task<Result<uint64_t>> seek(uint64_t offset, uint64_t end, bool data) {
    return search_data(shared_, chunks_, offset, end, data);
  }
  Task<void> prefetch_layout() { return chunks_.prefetch(); }
  // Chunks have moved or changed: drops the cached layout, and fetched data.
  void forget_layout() {
    chunks_.forget();
    drop_fetched();
  }

  // Asks one replica for the first `size` bytes, and keeps them until read() has returned their end. Keeps nothing
  // after an error, or if the content may have changed. Call it only with a usable lease, and if the file has no
  // writer.
  Task<void> fetch(uint32_t size);
  void drop_fetched() {
    fetched_ = {};
    ++drops_;
  }

 private:
  bool is_unchanged(uint64_t data_change) const;
  Task<Result<Payload>> read_piece(uint64_t index, uint32_t offset, uint32_t size);

  ReaderShared& shared_;
  const Inode& inode_;
  ChunkFinder chunks_;
  Buffer fetched_;
  uint64_t fetched_change_ = 0;  // its Attributes::data_change
  uint64_t drops_ = 0;
};

}  // namespace cairn
