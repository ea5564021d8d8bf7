// FileReader reads the data of one file, including what this mount has written. It verifies each replica's answer, asks
// another replica after a failure, and reports wrong checksums to the masters.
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
  FileReader(ReaderShared& shared, Inode& inode) : shared_(shared), chunks_(shared, inode) {}

  // Reads [offset, offset + size), which must lie within the file.
  Task<Result<Payload>> read(uint64_t offset, uint32_t size);
  // Where data (or a hole) begins in [offset, end); `end` if there is none.
  Task<Result<uint64_t>> seek(uint64_t offset, uint64_t end, bool data) {
    return search_data(shared_, chunks_, offset, end, data);
  }
  Task<void> prefetch_layout() { return chunks_.prefetch(); }
  // Chunks have moved or changed: drops the cached layout.
  void forget_layout() { chunks_.forget(); }

 private:
  Task<Result<Payload>> read_piece(uint64_t index, uint32_t offset, uint32_t size);
  Task<Result<void>> read_replica(ReplicaAddress replica, ChunkFinder::Place place, uint32_t offset, uint32_t size,
                                  Payload* out);
  Task<void> report_bad(ChunkId chunk, uint64_t version, ServerId server, ErrorCode error);

  ReaderShared& shared_;
  ChunkFinder chunks_;
};

}  // namespace cairn
