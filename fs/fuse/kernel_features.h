// Optional features of the kernel. Tests disable them to behave as on an older kernel (`-o kernel=6.1`).
#pragma once

namespace cairn {

struct KernelFeatures {
  bool kill_privileges = true;  // FUSE_HANDLE_KILLPRIV_V2: no GETXATTR before each write
  bool readdirplus = true;
  bool parallel_dirops = true;
  bool epoch = true;        // FUSE_NOTIFY_INC_EPOCH: invalidates all names
  bool prune = true;        // FUSE_NOTIFY_PRUNE: drops inodes that no program uses
  bool direct_mmap = true;  // FUSE_DIRECT_IO_ALLOW_MMAP
  bool expire_only = true;  // FUSE_EXPIRE_ONLY: invalidates a name, but not the entries below it
  bool idmap = true;        // FUSE_ALLOW_IDMAP
  bool acls = true;         // FUSE_POSIX_ACL; off with `-o noacl`: only modes count
};

}  // namespace cairn
