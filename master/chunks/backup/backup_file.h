// BackupFile writes one metadata backup to the chunkservers. The leader writes like a client, piece by piece, which
// limits the memory used. After an error the file is of no use; the next complete dump removes it.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <string>

#include "master/chunks/chunk_room.h"

namespace cairn {

class BackupFile {
 public:
  explicit BackupFile(ChunkRoom& room) : room_(room) {}

  Task<Result<void>> begin();
  Task<Result<void>> append(std::string bytes);
  // Afterwards all data is on disk on every replica. Returns the size.
  Task<Result<uint64_t>> close();

  InodeId inode() const { return inode_; }
  // Of the log entry that has begun the file.
  uint64_t index() const { return inode_.value - kKeptDumpInodeBase; }

 private:
  Task<Result<void>> next_chunk();
  Task<Result<void>> write_piece(size_t bytes, bool last);

  ChunkRoom& room_;
  InodeId inode_;
  std::string waiting_;
  uint64_t written_ = 0;
  ChunkGrant grant_;  // of the chunk that is being written
  uint64_t sequence_ = 0;
};

}  // namespace cairn
