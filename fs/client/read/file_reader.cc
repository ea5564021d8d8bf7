#include "fs/client/read/file_reader.h"

#include <algorithm>
#include <utility>

#include "common/base/units.h"

namespace cairn {

namespace {
// Hides an error from ChunkFinder::ask_replicas(), which would ask other replicas.
Task<Result<void>> without_retry(Task<Result<void>> read) {
  (void)co_await std::move(read);
  co_return Result<void>();
}
}  // namespace

bool FileReader::is_unchanged(uint64_t data_change) const {
  return shared_.leases.usable(inode_) && !inode_.writer() && inode_.attributes.data_change == data_change;
}

Task<void> FileReader::fetch(uint32_t size) {
  const uint64_t change = inode_.attributes.data_change;
  const uint64_t drops = drops_;
  Payload data;
  auto ask = [this, size, &data](ReplicaAddress replica, ChunkPlace place) {
    return without_retry(shared_.replicas.read(std::move(replica), std::move(place), 0, size, &data));
  };
  (void)co_await chunks_.ask_replicas(0, 0, std::move(ask));
  if (data.empty() || drops != drops_ || !is_unchanged(change)) co_return;
  fetched_ = flatten(data);
  fetched_change_ = change;
}

Task<Result<Payload>> FileReader::read(uint64_t offset, uint32_t size) {
  Payload out;
  if (size > 0 && offset + size <= fetched_.size() && is_unchanged(fetched_change_)) {
    out.push_back(fetched_.slice(static_cast<size_t>(offset), size));
    if (offset + size == fetched_.size()) drop_fetched();
    co_return out;
  }
  while (size > 0) {
    uint64_t index = offset / kChunkSizeBytes;
    uint32_t in_chunk = static_cast<uint32_t>(offset % kChunkSizeBytes);
    uint32_t part = static_cast<uint32_t>(std::min<uint64_t>(size, kChunkSizeBytes - in_chunk));
    Result<Payload> piece = co_await read_piece(index, in_chunk, part);
    if (!piece) co_return piece;
    for (Buffer& buffer : *piece)
      out.push_back(std::move(buffer));
    offset += part;
    size -= part;
  }
  co_return out;
}

Task<Result<Payload>> FileReader::read_piece(uint64_t index, uint32_t offset, uint32_t size) {
  Payload data;
  auto ask = [this, offset, size, &data](ReplicaAddress replica, ChunkPlace place) {
    return shared_.replicas.read(std::move(replica), std::move(place), offset, size, &data);
  };
  Result<void> asked = co_await chunks_.ask_replicas(index, offset, std::move(ask));
  if (!asked) co_return asked.error();
  if (data.empty()) data.push_back(Buffer::zeros(size));
  co_return data;
}

}  // namespace cairn
