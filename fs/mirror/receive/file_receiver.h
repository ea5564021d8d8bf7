// FileReceiver writes the data of one file of a round, and then sets its attributes.
//
// Event-loop thread only. Await close() or release() before destroying it.
#pragma once

#include <string>

#include "fs/client/file_system.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

class FileReceiver {
 public:
  // `handle`: for writing; 0 if the file is not open yet.
  FileReceiver(FileSystem& fs, InodeId inode, FileSystem::HandleId handle) : fs_(&fs), inode_(inode), handle_(handle) {}

  InodeId inode() const { return inode_; }
  Task<Result<void>> empty();
  // Replaces its content by that of a file in a snapshot, whose chunks it then shares.
  Task<Result<void>> copy(InodeId source);
  bool has_copied_more_than(uint64_t size) const { return copied_bytes_ > size; }
  // Shortens the result of copy(), if there is one. The mirror's quota has room for only one that is too long.
  Task<Result<void>> cut_copy(uint64_t size);
  Task<Result<void>> write(Data data);
  Task<Result<void>> punch(Hole hole);
  // Like copy(), but only for the range from `start` on, which must begin a chunk.
  Task<Result<void>> copy_to(uint64_t start, InodeId source);
  Task<Result<void>> close(FileAttributes attributes);
  Task<void> release();

 private:
  Task<Result<void>> open();

  FileSystem* fs_;
  InodeId inode_;
  FileSystem::HandleId handle_;
  uint64_t copied_bytes_ = 0;
};

}  // namespace cairn::mirror
