// ReleasedChunks: chunks that sessions released when their leases were recalled. The next writer of such a chunk needs
// no new version (docs/internals/protocol.md, "Versions" 14).
//
// Pure. Loop thread only. Not part of the log: a release that is not known here only costs a version bump. Bounded: the
// chunk with the lowest id is forgotten first.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "common/base/ids.h"
#include "common/proto/meta_types.h"

namespace cairn {

class ReleasedChunks {
 public:
  explicit ReleasedChunks(size_t chunks_max = 64 * 1024) : chunks_max_(chunks_max) {}

  struct Release {
    SessionId by;
    ReleasedChunk chunk;

    bool operator==(const Release&) const = default;
  };
  void add(Release release);
  // Removes the release: the caller is about to open the chunk for another writer, and it no longer holds then.
  std::optional<Release> take(ChunkId chunk);
  void clear() { chunks_.clear(); }

 private:
  size_t chunks_max_;
  std::map<ChunkId, Release> chunks_;
};

}  // namespace cairn
