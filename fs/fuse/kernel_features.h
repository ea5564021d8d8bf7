// Optional features of the kernel. Tests disable them to behave as on an older kernel (`-o kernel=6.1`).
#pragma once

namespace cairn {

struct KernelFeatures {
  bool kill_privileges = true;  // FUSE_HANDLE_KILLPRIV_V2: no GETXATTR before each write
  bool readdirplus = true;
  bool parallel_dirops = true;
  bool checks_setattr = true;  // ignores the attributes in an answer to SETATTR if they were invalidated meanwhile
  bool prune = true;        // FUSE_NOTIFY_PRUNE: drops inodes that no program uses
  bool direct_mmap = true;  // FUSE_DIRECT_IO_ALLOW_MMAP
  bool expire_only = true;  // FUSE_EXPIRE_ONLY: ends the timeout of a name
  bool idmap = true;        // FUSE_ALLOW_IDMAP
  bool acls = true;         // FUSE_POSIX_ACL; off with `-o noacl`: only modes count
};

}  // namespace cairn
