// RecentWrites keeps parts of small files that this mount has written, so that reading them back needs no server. The
// kernel caches pages that were written whole. It asks for the others, such as the last page of nearly every file.
// Sender adds these pages only when it sends a whole file as one range, and only if they are few.
//
// Pure; event-loop thread only. Limited over all files: the oldest are dropped.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/ids.h"
#include "common/base/units.h"

namespace cairn {

class RecentWrites {
 public:
  static constexpr uint64_t kFileBytesMax = kMiB;
  static constexpr uint64_t kPageBytes = 4 * kKiB;

  // The content that a part belongs to.
  struct Content {
    uint64_t generation = 0;  // FileWriter::generation(), as long as the writer exists; then 0
    uint64_t change = 0;      // Attributes::data_change, once the writer is gone; until then 0
    bool operator==(const Content&) const = default;
  };

  explicit RecentWrites(size_t bytes_max = 16 * kMiB) : bytes_max_(bytes_max) {}

  // Replaces the file's entry with these pages. `data` is the whole file; above kFileBytesMax, nothing is kept.
  void keep(InodeId inode, Content content, const Payload& data, const std::vector<uint64_t>& pages);
  // Call when the file's writer is destroyed: the next one counts generations from 1 again. An entry from its last
  // `generation` is identified by `change` from now on. An older one is dropped.
  void writer_left(InodeId inode, uint64_t generation, uint64_t change);
  // No value unless the range lies within one kept page of this `content`.
  std::optional<Buffer> find(InodeId inode, Content content, uint64_t offset, uint64_t size) const;
  void forget(InodeId inode);
  size_t bytes() const { return bytes_; }

 private:
  struct Piece {
    uint64_t offset = 0;
    std::string data;
  };
  struct File {
    InodeId inode;
    Content content;
    std::vector<Piece> pieces;
    size_t bytes = 0;
  };
  std::list<File> files_;  // the oldest first
  std::map<InodeId, std::list<File>::iterator> by_inode_;
  size_t bytes_ = 0;
  const size_t bytes_max_;
};

}  // namespace cairn
