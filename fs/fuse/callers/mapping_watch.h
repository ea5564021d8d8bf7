// MappingWatch lets programs on a hard mount die while the kernel writes back their mappings. They wait for that in
// msync(2) or in their exit, where no signal reaches them, and the WRITE requests name no caller. So this class watches
// the processes that have opened the file. Once all that are left are being killed, the WRITE has the deadline of a
// soft mount, and its stores are then lost.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"
#include "fs/fuse/callers/caller_state.h"

namespace cairn {

class MappingWatch {
 public:
  MappingWatch(FileSystem& file_system, const CallerInfo& callers, TaskGroup& tasks, Duration request_timeout)
      : file_system_(file_system), callers_(callers), tasks_(tasks), request_timeout_(request_timeout) {}
  MappingWatch(const MappingWatch&) = delete;
  MappingWatch& operator=(const MappingWatch&) = delete;

  // For handles that allow shared mappings.
  void opened(InodeId file, uint64_t handle, uint32_t process) { openers_[{file, handle}] = process; }
  void closed(InodeId file, uint64_t handle) { openers_.erase({file, handle}); }

  // Exists during a WRITE of dirty pages.
  class Write {
   public:
    Write(MappingWatch& watch, InodeId file, RequestId request);
    ~Write() { watch_.writes_.erase(key_); }
    Write(const Write&) = delete;
    Write& operator=(const Write&) = delete;

   private:
    MappingWatch& watch_;
    const std::pair<InodeId, RequestId> key_;
  };

 private:
  bool are_openers_killed(InodeId file) const;
  Task<void> watch();

  FileSystem& file_system_;
  const CallerInfo& callers_;
  TaskGroup& tasks_;
  const Duration request_timeout_;
  std::map<std::pair<InodeId, uint64_t>, uint32_t> openers_;   // processes, by file and handle
  std::map<std::pair<InodeId, RequestId>, TimePoint> writes_;  // with their beginnings
  bool watching_ = false;
};

}  // namespace cairn
