#include "chunkserver/store/family_copy.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {
namespace {

using Ranges = std::vector<ChunkMapReply::Range>;

// Both lists are in ascending order.
Ranges without(const Ranges& data, const Ranges& removed) {
  Ranges left;
  auto gap = removed.begin();
  for (const ChunkMapReply::Range& range : data) {
    const uint32_t end = range.offset + range.length;
    for (uint32_t at = range.offset; at < end;) {
      while (gap != removed.end() && gap->offset + gap->length <= at)
        ++gap;
      const uint32_t until = gap == removed.end() ? end : std::min(end, gap->offset);
      if (at < until) left.push_back({at, until - at});
      at = until == end ? end : gap->offset + gap->length;
    }
  }
  return left;
}

}  // namespace

Task<std::vector<ChunkId>> present_relatives(ChunkStore& store, std::vector<ChunkId> relatives) {
  std::vector<ChunkId> present;
  for (ChunkId relative : relatives) {
    Result<ReplicaStatus> status = co_await store.status(relative);
    if (status && status->complete) present.push_back(relative);
    if (present.size() == kComparedMax) break;
  }
  co_return present;
}

Task<Ranges> share_blocks(ChunkStore& store, ChunkId chunk, uint64_t version, std::vector<SharedBlocks> shared,
                          Ranges data) {
  for (SharedBlocks& blocks : shared) {
    const ChunkId relative = blocks.relative;
    Result<Ranges> done = co_await store.share(chunk, version, std::move(blocks));
    if (done) {
      data = without(data, *done);
    } else {
      log_debug("copy.not_shared", "chunk={} relative={} error={}", chunk, relative, quoted(done.error().message()));
    }
  }
  co_return data;
}

}  // namespace cairn
