// Operations on files, shared by tests of a simulated cluster.
#pragma once

#include <string>

#include "tests/support/sim_cluster.h"

namespace cairn {

using FS = FileSystem;

struct OpenFile {
  InodeId inode;
  FileSystem::HandleId handle = 0;
};

// Creates a file in the root directory, and opens it for reading and writing.
inline Task<Result<OpenFile>> make_open_file(FileSystem& fs, std::string name) {
  Result<Entry> made = co_await fs.create(kRootInode, name, 0644, {});
  if (!made) co_return made.error();
  Result<FileSystem::HandleId> handle = fs.opened_by_create(made->attributes.inode, {.read = true, .write = true});
  if (!handle) co_return handle.error();
  co_return OpenFile{made->attributes.inode, *handle};
}

// Opens the file, reads, and closes it.
inline Task<Result<Payload>> read_range(FileSystem& fs, InodeId inode, uint64_t offset, uint32_t size) {
  Result<FileSystem::Opened> opened = co_await fs.open(inode, {.read = true});
  if (!opened) co_return opened.error();
  Result<Payload> data = co_await fs.read(opened->handle, offset, size);
  co_await fs.release(opened->handle);
  co_return data;
}

// Opens the file, writes at its start, and closes it.
inline Task<Result<void>> overwrite(FileSystem& fs, InodeId file, std::string content) {
  Result<FileSystem::Opened> opened = co_await fs.open(file, {.write = true});
  if (!opened) co_return opened.error();
  Result<void> written = co_await fs.write(opened->handle, 0, Buffer::copy_of(content));
  co_await fs.release(opened->handle);
  co_return written;
}

// All machines lose power at the same time. cluster.start() starts them again.
inline void cut_power(SimCluster& cluster) {
  for (size_t i = 0; i < cluster.mounts(); ++i)
    cluster.mount_node(i).crash(Crash::kPower);
  for (size_t i = 0; i < cluster.servers(); ++i)
    cluster.server(i).crash(Crash::kPower);
  for (size_t i = 0; i < cluster.masters(); ++i)
    cluster.master(i).crash(Crash::kPower);
}

}  // namespace cairn
