#include "master/service/only_chunks.h"

#include <optional>
#include <utility>

#include "common/base/units.h"

namespace cairn {

namespace {

// A listing of 1,000 entries with the longest names leaves this much of a message.
constexpr size_t kLocationsBytesMax = kMaxMessageBytes / 2;

// An upper limit.
size_t encoded_bytes(const ChunkLocation& location) {
  size_t bytes = 128 + location.capability.size();
  for (const ReplicaAddress& replica : location.parts ? location.parts->servers : location.replicas)
    bytes += 32 + replica.address.size();
  return bytes;
}

}  // namespace

bool has_one_chunk(const Attributes& attributes) {
  return attributes.inode && attributes.type == FileType::kRegular && attributes.size > 0 &&
         attributes.size <= kChunkSizeBytes;
}

Task<std::map<InodeId, ChunkLocation>> find_only_chunks(OnlyChunksParts parts, ClientRights::ClientRef client,
                                                        SessionId session, std::vector<InodeId> files) {
  std::map<InodeId, ChunkLocation> locations;
  if (files.empty()) co_return locations;
  if (client) {
    std::vector<Want> wants;
    wants.reserve(files.size());
    for (const InodeId file : files)
      wants.push_back({.inode = file, .need = Need::kRead});
    const Result<void> allowed = co_await parts.rights.allow(client, session, std::move(wants));
    if (!allowed) co_return locations;
  }
  using Found = std::vector<std::pair<InodeId, FileChunk>>;
  auto ask = [files = std::move(files)](Machine& machine, ReadMode mode) -> Result<Found> {
    Found found;
    for (const InodeId file : files) {
      Result<std::vector<FileChunk>> layout = machine.layout(file, 0, 1, mode);
      if (!layout) return layout.error();
      if (!layout->empty()) found.emplace_back(file, std::move(layout->front()));
    }
    return found;
  };
  const Result<Found> found = co_await parts.core.read(std::move(ask));
  if (!found) co_return locations;
  size_t bytes = 0;
  for (const auto& [file, chunk] : *found) {
    std::optional<ChunkLocation> location = parts.chunks.sealed_location(chunk, session);
    if (!location) continue;
    bytes += encoded_bytes(*location);
    if (bytes > kLocationsBytesMax) break;
    locations.emplace(file, std::move(*location));
  }
  co_return locations;
}

}  // namespace cairn
