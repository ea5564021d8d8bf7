#include "fs/admin/files/file_info.h"

#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

Task<Result<FileChunks>> list_file_chunks(RealWorld& world, MountedFile file) {
  Result<InfoReply> info = co_await ask_masters(world, file.cluster, InfoRequest{.inode = file.inode}, kAskLimit);
  if (!info) co_return info.error();
  const bool incomplete = info->attributes.type == FileType::kRegular && info->attributes.size < file.size_bytes;
  info->attributes.size = file.size_bytes;
  info->attributes.allocated_bytes = file.allocated_bytes;
  co_return FileChunks{.info = std::move(*info), .incomplete = incomplete};
}

}  // namespace cairn
