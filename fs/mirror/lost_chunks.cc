#include "fs/mirror/lost_chunks.h"

#include <algorithm>
#include <optional>

#include "common/coding/code.h"
#include "common/proto/codec.h"
#include "common/proto/methods.h"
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
  ChunkListing chunks(site.fs(), file, offset, end);
  for (;;) {
    const Result<std::optional<ChunkLocation>> chunk = co_await chunks.next();
    if (!chunk) co_return chunk.error();
    if (!*chunk || is_lost(**chunk)) co_return chunk->has_value();
    const InfoRequest request{.inode = file, .first_index = (*chunk)->index, .count = 1};
    User user{.admin = true};
    const Result<std::string> answer =
        co_await site.fs().command(file, std::move(user), Method<InfoRequest>::kId, cairn::encode(request), 0);
    const Result<InfoReply> info = answer ? decode<InfoReply>(*answer) : answer.error();
    if (!info) co_return info.error();
    if (std::ranges::any_of(info->chunks, is_ruined)) co_return true;
  }
}

}  // namespace cairn::mirror
