#include "fs/client/file_system.h"

#include <utility>

#include "common/base/log.h"
#include "fs/client/client.h"

namespace cairn {

Task<Result<std::unique_ptr<FileSystem>>> FileSystem::connect(World& world, ClientOptions options) {
  auto client = std::make_unique<Client>(world, std::move(options));
  Result<void> started = co_await client->start();
  if (!started) {
    Result<void> closed = co_await client->close(world.clock().now());
    if (!closed) log_debug("client.close_failed", "error={}", quoted(closed.error().message()));
    co_return started.error();
  }
  std::unique_ptr<FileSystem> file_system = std::move(client);
  co_return file_system;
}

// ---------------------------------------------------------------- defaults for simpler implementations

Task<Result<Entry>> FileSystem::create_unnamed(InodeId, uint32_t, Caller) {
  co_return Error(ErrorCode::kNotSupported);
}

Task<Result<void>> FileSystem::set_acl(InodeId, AclKind, std::string, bool, std::optional<Ownership>, RequestId) {
  co_return Error(ErrorCode::kNotSupported);
}

Task<Result<Attributes>> FileSystem::prepare_write(HandleId, StillWanted) {
  co_return Attributes{.no_xattrs = true};
}

Task<Result<void>> FileSystem::change_range(HandleId, RangeChange, uint64_t, uint64_t, bool, StillWanted, RequestId) {
  co_return Error(ErrorCode::kNotSupported);
}

Task<Result<uint64_t>> FileSystem::copy_range(HandleId, uint64_t, HandleId, uint64_t, uint64_t, StillWanted,
                                              RequestId) {
  co_return Error(ErrorCode::kNotSupported);
}

Task<Result<uint64_t>> FileSystem::seek(HandleId, uint64_t, bool) {
  co_return Error(ErrorCode::kNotSupported);
}

Task<Result<std::vector<ChunkLocation>>> FileSystem::layout(InodeId, uint64_t, uint32_t) {
  co_return Error(ErrorCode::kNotSupported);
}

Task<Result<FileSystem::ChunkRanges>> FileSystem::data_ranges(HandleId, uint64_t) {
  co_return Error(ErrorCode::kNotSupported);
}

Task<FileSystem::ChunkRanges> FileSystem::shared_ranges(ChunkLocation, ChunkLocation) {
  co_return ChunkRanges();
}

Task<Result<std::string>> FileSystem::command(InodeId, User, uint16_t, std::string, RequestId) {
  co_return Error(ErrorCode::kNotSupported, "the mount does not know this command: upgrade it");
}

}  // namespace cairn
