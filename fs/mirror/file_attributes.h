// Reads and sets what a mirror keeps of an inode, apart from its data and its names. Event-loop thread only.
#pragma once

#include <string>

#include "fs/client/file_system.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

Task<Result<FileAttributes>> read_attributes(FileSystem& fs, Attributes inode);
// Changes nothing if only the access time differs. kCorrupt if a directory has another number of entries.
Task<Result<void>> set_attributes(FileSystem& fs, InodeId inode, FileAttributes wanted);

// "PATH: KIND: CONTEXT". Errors of file operations often have no context.
Error error_at(const std::string& path, const Error& error);

}  // namespace cairn::mirror
