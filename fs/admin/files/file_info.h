// The chunks of a file, and the servers that store them.
#pragma once

#include "fs/admin/files/mounted_file.h"

namespace cairn {

struct FileChunks {
  InfoReply info;           // with the sizes that the file's mount knows
  bool incomplete = false;  // the mount that writes the file has not reported all chunks to the masters yet
};
Task<Result<FileChunks>> list_file_chunks(RealWorld& world, MountedFile file);

}  // namespace cairn
