// NameOps looks names up, and creates, removes and renames them. For errors about a removed directory, see
// error_in_directory().
//
// Event-loop thread only. Each operation is a task that answers its request.
#pragma once

#include <string>

#include "fs/client/file_system.h"
#include "fs/fuse/answers.h"
#include "fs/fuse/caller_state.h"
#include "fs/fuse/directory_moves.h"
#include "fs/fuse/kernel_inode.h"
#include "fs/fuse/reply.h"

namespace cairn {

class NameOps {
 public:
  NameOps(Clock& clock, FileSystem& file_system, KernelInodes& inodes, Answers& answers, DirectoryMoves& moves,
          const Callers& callers)
      : clock_(clock),
        file_system_(file_system),
        inodes_(inodes),
        answers_(answers),
        moves_(moves),
        callers_(callers) {}

  // Only NFS servers look up "." and "..".
  Task<void> lookup(Reply reply, InodeId parent, std::string name);
  Task<void> make_node(Reply reply, InodeId parent, std::string name, uint32_t mode, uint32_t rdev, Caller caller);
  Task<void> make_directory(Reply reply, InodeId parent, std::string name, uint32_t mode, Caller caller);
  Task<void> make_symlink(Reply reply, InodeId parent, std::string name, std::string target, Caller caller);
  Task<void> link(Reply reply, InodeId inode, InodeId new_parent, std::string new_name);
  Task<void> unlink(Reply reply, InodeId parent, std::string name, Caller caller);
  Task<void> remove_directory(Reply reply, InodeId parent, std::string name, Caller caller);
  Task<void> rename(Reply reply, InodeId parent, std::string name, InodeId new_parent, std::string new_name,
                    uint32_t flags, Caller caller);
  Task<void> read_link(Reply reply, InodeId inode);

 private:
  Task<void> lookup_self(Reply reply, InodeId directory);
  Task<void> lookup_parent(Reply reply, InodeId directory);
  std::optional<uint32_t> remover(const Caller& caller);

  Clock& clock_;
  FileSystem& file_system_;
  KernelInodes& inodes_;
  Answers& answers_;
  DirectoryMoves& moves_;
  const Callers& callers_;
  struct Remover {
    uint32_t pid = 0;
    TimePoint until = {};
    std::optional<uint32_t> uid = {};
  } last_remover_;
};

}  // namespace cairn
