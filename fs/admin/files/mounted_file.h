// Finds the file that a path on a Cairn mount names. Every command with a PATH uses this. It returns the inode number
// together with the cluster, because one means nothing without the other. Blocking; for commands.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/result.h"
#include "fs/admin/cluster/masters.h"

namespace cairn {

struct MountedFile {
  InodeId inode;
  uint64_t size_bytes = 0;  // as stat(2) reports them
  uint64_t allocated_bytes = 0;
  Cluster cluster;  // of the file's mount
};

bool is_in_snapshot(const MountedFile& file);

struct FindOptions {
  bool follow = false;  // if `path` is a symbolic link
  bool cached = false;  // accept an old size: for a new one, the masters may have to wait for other mounts
};

// `given` (--master) or $CAIRN_MASTERS may name other addresses of the same cluster. They are used then. kWrongCluster
// if they belong to another one, kNotFound if `path` is not on a Cairn mount.
//
// The masters know the file when this returns, even if it is new. With `cached` they may not know it yet.
Result<MountedFile> find_file(const std::string& path, const std::string& given, FindOptions options = {});

// Waits until the directory's mount has reported what it has changed there: it does so in the background. Errors are
// ignored, because the next request to the masters reports them.
void report_changes(const std::string& directory);

}  // namespace cairn
