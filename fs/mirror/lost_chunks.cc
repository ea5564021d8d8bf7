#include "fs/mirror/lost_chunks.h"

#include <algorithm>
#include <vector>

#include "common/coding/code.h"

namespace cairn::mirror {
namespace {

bool is_lost(const ChunkLocation& chunk) {
  if (!chunk.parts) return chunk.replicas.empty();
  const auto exists = [](const ReplicaAddress& part) { return static_cast<bool>(part.server); };
  return std::ranges::count_if(chunk.parts->servers, exists) < code_numbered(chunk.parts->code).value_or(Code()).data;
}

}  // namespace

Task<Result<bool>> has_lost_chunk(FileSystem& fs, InodeId file, uint64_t offset, uint64_t end) {
  const uint64_t end_index = (end + kChunkSizeBytes - 1) / kChunkSizeBytes;
  for (uint64_t index = offset / kChunkSizeBytes; index < end_index;) {
    const auto count = static_cast<uint32_t>(std::min<uint64_t>(end_index - index, UINT32_MAX));
    const Result<std::vector<ChunkLocation>> page = co_await fs.layout(file, index, count);
    if (!page) co_return page.error();
    if (std::ranges::any_of(*page, is_lost)) co_return true;
    index = page->size() >= kLayoutChunksMax ? page->back().index + 1 : index + count;
  }
  co_return false;
}

}  // namespace cairn::mirror
