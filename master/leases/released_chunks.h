// ReleasedChunks: chunks that sessions released when their leases were recalled. A released chunk has all its writes
// committed and on disk on every replica, so the next writer may continue under the same version. Handovers
// (master/chunks) checks the other conditions (docs/internals/protocol.md, "Versions" 14).
//
// Pure. Loop thread only. Not part of the log: a release that is not known here only costs a version bump. Bounded: the
// chunk with the lowest id is forgotten first.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "common/base/ids.h"
#include "common/proto/messages.h"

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
  // Returns and removes the release, because it becomes invalid when the caller opens the chunk for a writer.
  std::optional<Release> take(ChunkId chunk);

 private:
  size_t chunks_max_;
  std::map<ChunkId, Release> chunks_;
};

}  // namespace cairn
