#include "fs/mirror/lost_chunks.h"

#include <algorithm>
#include <optional>

#include "common/coding/code.h"
#include "fs/client/master/leader_finder.h"
#include "fs/mirror/listing.h"

namespace cairn::mirror {
namespace {

bool is_ruined(const ChunkInfo& chunk) {
  const auto is_sound = [](const ReplicaInfo& piece) {
    return piece.state != "bad" && piece.state != "missing" && piece.state != "joining";
  };
  const int needed = chunk.code == 0 ? 1 : code_numbered(chunk.code).value_or(Code()).data;
  return std::ranges::count_if(chunk.replicas, is_sound) < needed;
}

Task<Result<bool>> find_ruined_chunk(Site& site, LeaderFinder& masters, InodeId file, ChunkListing chunks) {
  for (;;) {
    const Result<std::optional<ChunkLocation>> chunk = co_await chunks.next();
    if (!chunk) co_return chunk.error();
    if (!*chunk || is_lost(**chunk)) co_return chunk->has_value();
    const InfoRequest request{.inode = file, .first_index = (*chunk)->index, .count = 1};
    const Result<InfoReply> info = co_await masters.ask_once(request, site.world().clock().now() + kMasterAttempt);
    if (!info) co_return info.error();
    if (std::ranges::any_of(info->chunks, is_ruined)) co_return true;
  }
}

}  // namespace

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

Task<Result<bool>> has_ruined_chunk(Site& site, InodeId file, uint64_t offset, uint64_t end) {
  LeaderFinder masters(site.world(), site.options().client.masters, site.options().client.program);
  masters.set_cluster(site.fs().cluster());
  masters.start();
  Result<bool> found = co_await find_ruined_chunk(site, masters, file, ChunkListing(site.fs(), file, offset, end));
  co_await masters.stop();
  co_return found;
}

}  // namespace cairn::mirror
