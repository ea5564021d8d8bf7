#include "fs/client/write/write_threads.h"

#include <utility>

namespace cairn {

WriteThreads::WriteThreads(World& world)
    : mapper_(world.make_pool("write-map", 1)), summer_(world.make_pool("write-sums", 1)) {}

void WriteThreads::map_ahead(StateMemory& memory) {
  std::function<void()> map = memory.reserve_mapped();
  if (map) mapper_->submit(std::move(map), [] {});
}

Task<PieceChecksums> WriteThreads::checksums(InodeId inode, uint64_t offset, Buffer data) {
  const InodeId last = std::exchange(last_written_, inode);
  if (last == inode || last == InodeId()) co_return PieceChecksums();
  auto compute = [offset, data = std::move(data)]() -> Result<PieceChecksums> {
    return piece_checksums(offset, {&data, 1});
  };
  Result<PieceChecksums> sums = co_await summer_->run(std::move(compute));
  co_return sums ? std::move(*sums) : PieceChecksums();
}

}  // namespace cairn
