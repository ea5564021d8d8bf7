// Listing returns the entries of one directory in the order of their cookies, and keeps only a page of them.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "fs/client/file_system.h"

namespace cairn::mirror {

class Listing {
 public:
  enum class With : uint8_t { kNames, kAttributes };
  // Begins after the entry with this cookie.
  Listing(FileSystem& fs, InodeId directory, With with, uint64_t cookie = 0)
      : fs_(&fs), directory_(directory), with_(with), cookie_(cookie) {}

  // From now on, it returns only the entries with these ascending cookies.
  void only(std::vector<uint64_t> cookies) { wanted_ = std::move(cookies); }
  // No value at the end.
  Task<Result<std::optional<DirectoryEntry>>> next();

 private:
  Task<Result<void>> read_page();

  FileSystem* fs_;
  InodeId directory_;
  With with_;
  uint64_t cookie_;
  std::optional<std::vector<uint64_t>> wanted_;
  std::vector<DirectoryEntry> page_;  // the next one last
  bool ended_ = false;
};

// The same for the chunks of a file that have bytes in [offset, end).
class ChunkListing {
 public:
  ChunkListing(FileSystem& fs, InodeId file, uint64_t offset, uint64_t end)
      : fs_(fs),
        file_(file),
        index_(offset / kChunkSizeBytes),
        end_index_((end + kChunkSizeBytes - 1) / kChunkSizeBytes) {}

  // No value at the end.
  Task<Result<std::optional<ChunkLocation>>> next();

 private:
  FileSystem& fs_;
  const InodeId file_;
  uint64_t index_;
  const uint64_t end_index_;
  std::vector<ChunkLocation> page_;  // the next one last
};

// The attributes of the inode with this name. Their inode is 0 if there is none.
Task<Result<Attributes>> look_up(FileSystem& fs, InodeId directory, std::string name);
Task<Result<Attributes>> attributes_of(FileSystem& fs, InodeId inode);

}  // namespace cairn::mirror
