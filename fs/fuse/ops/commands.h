// CommandOps passes the requests of commands (fs/fuse/tree_ioctl.h) to the file system, with the user who calls.
//
// Event-loop thread only. Each operation is a task that answers its request.
#pragma once

#include <string>

#include "fs/client/file_system.h"
#include "fs/fuse/caller_state.h"
#include "fs/fuse/reply.h"

namespace cairn {

class CommandOps {
 public:
  CommandOps(FileSystem& file_system, const Callers& callers) : file_system_(file_system), callers_(callers) {}

  // `argument`: the bytes of a TreeIoctl.
  Task<void> run(Reply reply, InodeId directory, Caller caller, std::string argument);

 private:
  User user_of(const Caller& caller) const;

  FileSystem& file_system_;
  const Callers& callers_;
};

}  // namespace cairn
