// The locks, leases and running changes of files.
#pragma once

#include "fs/admin/files/mounted_file.h"

namespace cairn {

// `inode`: zero for all locks that the masters know.
Task<Result<ListLocksReply>> list_locks(RealWorld& world, Cluster cluster, InodeId inode);
// Returns the locks that were broken. Programs that held them get EIO.
Task<Result<BreakLocksReply>> break_locks(RealWorld& world, MountedFile file);
// Everything that access to the file may have to wait for.
Task<Result<WhyReply>> explain_waits(RealWorld& world, MountedFile file);

}  // namespace cairn
