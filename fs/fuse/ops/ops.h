// The operations that answer the kernel's requests, in one file per subject. Requests starts them. Most are tasks, and
// each answers its own request. For errors about a removed directory, see error_in_directory().
//
// Event-loop thread only. The Mount must outlive the tasks.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "common/base/buffer.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"
#include "fs/fuse/caches/answers.h"
#include "fs/fuse/caches/directory_moves.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/caches/last_known_root.h"
#include "fs/fuse/caches/notifier.h"
#include "fs/fuse/caches/rename_races.h"
#include "fs/fuse/callers/busy_openers.h"
#include "fs/fuse/callers/caller_state.h"
#include "fs/fuse/callers/command_proofs.h"
#include "fs/fuse/callers/mapping_watch.h"
#include "fs/fuse/callers/removers.h"
#include "fs/fuse/open_directory.h"
#include "fs/fuse/ops/privileges.h"
#include "fs/fuse/rates/throttle.h"
#include "fs/fuse/read_answers.h"
#include "fs/fuse/reply.h"
#include "fs/fuse/warm_ioctl.h"

namespace cairn::fuse_ops {

// The parts of the mount that the operations use, and their state between requests.
struct Mount {
  const Clock& clock;
  FileSystem& file_system;
  const KernelChannel& channel;
  KernelInodes& inodes;
  OpenDirectories& directories;
  Notifier& notifier;
  Answers& answers;
  ReadAnswers& read_answers;
  Privileges& privileges;
  const CallerInfo& callers;
  DirectoryMoves& moves;
  Removers& removers;
  MountActivity& activity;
  Throttle& throttle;
  TaskGroup& tasks;
  const uint32_t listing_entries_max;  // per request to the file system
  const Duration request_timeout;      // of the file system

  Condition listed_ahead;  // a part of a listing was read ahead
  RenameRaces races{clock, inodes};
  LastKnownRoot root{file_system, inodes, tasks};
  MappingWatch mappings{file_system, callers, tasks, request_timeout};
  BusyOpeners openers;
  CommandProofs proofs;
  std::set<std::pair<InodeId, uint64_t>> executed;  // the files and handles that execve() has opened
  std::set<uint64_t> synced_appenders;              // handles whose FSYNC is the end of an append with O_DSYNC
  InodeId replayed_open;    // the replayer may have this file open for writing
  uint32_t lock_waits = 0;  // requests that wait for a lock
};

// ---------------------------------------------------------------- outages.cc

// Adds the waits that the last request's operation needs during an outage. `reply` belongs to that operation.
Task<void> after_outage(Mount& mount, Reply& reply, Task<void> operation);
// The operation begins when the masters answer, and never if its caller is killed before.
Task<void> with_masters(Mount& mount, RequestId request, Task<void> operation);

// ---------------------------------------------------------------- names.cc

// The text of /proc/THREAD/syscall for a thread that waits for this mount. Empty if it is unknown.
Task<std::string> system_call_of(Mount& mount, int thread);
// Only NFS servers look up "." and "..".
Task<void> lookup(Mount& mount, Reply reply, InodeId parent, std::string name);
Task<void> make_node(Mount& mount, Reply reply, InodeId parent, std::string name, uint32_t mode, uint32_t rdev,
                     Caller caller);
Task<void> make_directory(Mount& mount, Reply reply, InodeId parent, std::string name, uint32_t mode, Caller caller);
Task<void> make_symlink(Mount& mount, Reply reply, InodeId parent, std::string name, std::string target, Caller caller);
Task<void> link(Mount& mount, Reply reply, InodeId inode, InodeId new_parent, std::string new_name);
Task<void> unlink(Mount& mount, Reply reply, InodeId parent, std::string name, Caller caller);
Task<void> remove_directory(Mount& mount, Reply reply, InodeId parent, std::string name, Caller caller);
Task<void> rename(Mount& mount, Reply reply, InodeId parent, std::string name, InodeId new_parent, std::string new_name,
                  uint32_t flags, Caller caller);
Task<void> read_link(Mount& mount, Reply reply, InodeId inode);

// ---------------------------------------------------------------- directories.cc

void open_directory(Mount& mount, Reply reply, InodeId directory);
// `plus`: READDIRPLUS, which includes attributes.
Task<void> read_directory(Mount& mount, Reply reply, InodeId directory, uint64_t handle, uint64_t offset, size_t size,
                          bool plus);
void release_directory(Mount& mount, Reply reply, uint64_t handle);
Task<void> fsync_directory(Mount& mount, Reply reply, InodeId directory);

// ---------------------------------------------------------------- attributes.cc

// `needs_end`: the kernel asks for a read or a seek.
Task<void> get_attributes(Mount& mount, Reply reply, InodeId inode, bool needs_end);
Task<void> set_attributes(Mount& mount, Reply reply, InodeId inode, FileSystem::Changes changes, Caller caller);
Task<void> get_xattr(Mount& mount, Reply reply, InodeId inode, std::string name, size_t size);
// Answers a request for kInodeXattr.
void get_inode_number(Reply reply, InodeId inode, size_t size);
Task<void> list_xattr(Mount& mount, Reply reply, InodeId inode, size_t size, Caller caller);
Task<void> set_xattr(Mount& mount, Reply reply, InodeId inode, std::string name, std::string value, bool create_only,
                     bool replace_only);
Task<void> set_acl(Mount& mount, Reply reply, InodeId inode, AclKind kind, std::string value, bool clear_set_gid,
                   Caller caller);
Task<void> remove_xattr(Mount& mount, Reply reply, InodeId inode, std::string name, Caller caller);
// The flags of chattr(1) and lsattr(1): FS_SYNC_FL and FS_DIRSYNC_FL. Before it changes any, the kernel asks for the
// `extended` ones.
Task<void> get_flags(Mount& mount, Reply reply, InodeId inode, bool extended);
Task<void> set_flags(Mount& mount, Reply reply, InodeId inode, uint32_t flags, Caller caller);
Task<void> stat_fs(Mount& mount, Reply reply, InodeId inode);

// ---------------------------------------------------------------- files.cc

struct CreateHow {
  uint32_t mode = 0;
  int flags = 0;
  bool kill_set_id = false;  // if the file exists and is truncated
};
// An empty name means O_TMPFILE. Without O_EXCL, this opens a file that another mount has created since the kernel
// looked the name up.
Task<void> create(Mount& mount, Reply reply, InodeId parent, std::string name, CreateHow how, Caller caller);
Task<void> open(Mount& mount, Reply reply, InodeId inode, int flags, bool kill_set_id, Caller caller);
// `direct`: without the kernel's pages.
Task<void> read(Mount& mount, Reply reply, InodeId inode, uint64_t handle, uint64_t offset, uint32_t size, bool direct);

struct WriteHow {
  PageTraffic::WriteWay way = PageTraffic::WriteWay::kPages;
  bool append = false;
  bool o_direct = false;
  bool kill_set_id = false;
  bool is_inherited = false;  // from the mount's previous process
  int sync = 0;  // O_SYNC or O_DSYNC, if the kernel leaves that to the mount
  Caller caller;
};
Task<void> write(Mount& mount, Reply reply, InodeId inode, uint64_t handle, uint64_t offset, Buffer data, WriteHow how);
// Drops the page of KernelSize::cleared_end(), if there is one.
Task<void> drop_cleared_page(Mount& mount, InodeRef inode);
// fallocate(2).
Task<void> change_range(Mount& mount, Reply reply, InodeId inode, uint64_t handle, int mode, uint64_t offset,
                        uint64_t length, Caller caller);

struct Copy {
  uint64_t from_handle = 0;
  uint64_t from_offset = 0;
  InodeId to;
  uint64_t to_handle = 0;
  ByteRange range;  // in the target
};
Task<void> copy_range(Mount& mount, Reply reply, Copy copy, Caller caller);
Task<void> seek(Mount& mount, Reply reply, uint64_t handle, uint64_t offset, bool data);
Task<void> flush(Mount& mount, Reply reply, uint64_t handle, uint64_t lock_owner);
Task<void> fsync(Mount& mount, Reply reply, uint64_t handle, bool data_only);
Task<void> release(Mount& mount, Reply reply, InodeId inode, uint64_t handle, int flags);

// ---------------------------------------------------------------- locks.cc (docs/decisions/008-locks.md)

Task<void> set_lock(Mount& mount, Reply reply, uint64_t handle, FileLock lock, bool waits);
Task<void> test_lock(Mount& mount, Reply reply, InodeId inode, uint64_t handle, FileLock lock);

// ---------------------------------------------------------------- commands.cc

Task<void> sync_tree(Mount& mount, Reply reply, InodeId directory);
Task<void> warm(Mount& mount, Reply reply, InodeId inode, uint64_t handle, WarmIoctl request);
// Passes the request of a command to the file system, with the user who calls. `argument`: the bytes of a TreeIoctl.
Task<void> command(Mount& mount, Reply reply, InodeId directory, Caller caller, std::string argument);
// Answers a request for kUnknownCallerXattr.
void get_unknown_caller(Mount& mount, Reply reply, const Caller& caller, size_t size);

}  // namespace cairn::fuse_ops
