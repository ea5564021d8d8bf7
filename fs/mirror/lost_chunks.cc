#include "fs/mirror/lost_chunks.h"

#include <algorithm>
#include <optional>

#include "common/coding/code.h"
#include "fs/mirror/listing.h"

namespace cairn::mirror {

bool is_lost(const ChunkLocation& chunk) {
  if (!chunk.parts) return chunk.replicas.empty();
  const auto exists = [](const ReplicaAddress& part) { return static_cast<bool>(part.server); };
  return std::ranges::count_if(chunk.parts->servers, exists) < code_numbered(chunk.parts->code).value_or(Code()).data;
}

Task<Result<bool>> has_lost_chunk(FileSystem& fs, InodeId file, uint64_t offset, uint64_t end) {
  for (ChunkListing chunks(fs, file, offset, end);;) {
    const Result<std::optional<ChunkLocation>> chunk = co_await chunks.next();
    if (!chunk) co_return chunk.error();
    if (!*chunk || is_lost(**chunk)) co_return chunk->has_value();
  }
}

}  // namespace cairn::mirror
