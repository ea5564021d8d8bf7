// DurableWait waits until a mount's earlier changes are durable, for the kernel's `sync`, `syncfs` and `umount`. Their
// callers cannot be killed, and a shutdown or a suspend waits for them. So even on a hard mount, a wait gives up when
// nothing has become durable for a while. Later waits then fail immediately, until there is progress again. The mount
// keeps its data.
//
// Event-loop thread only. Destroy it before the file system.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"

namespace cairn {

class DurableWait {
 public:
  // `patience`: how long to wait without progress.
  DurableWait(Executor& executor, Clock& clock, Duration patience);

  struct Mount {
    std::function<FileSystem::Backlog()> backlog;
    std::function<Task<void>()> take_pages;  // FuseServer::take_written_pages()
    std::function<Task<Result<void>>()> sync;
  };
  // Nothing is durable before this call.
  void begin(Mount mount) { mount_ = std::move(mount); }
  // The kernel's connection has ended, and the process has other ways to finish. No call waits from now on.
  void end();

  FileSystem::Backlog backlog() const;
  // Returns false if it has given up.
  Task<bool> run();

 private:
  Task<void> sync_until_done();
  Task<bool> sync_once();
  void note_progress();

  const Duration patience_;
  Mount mount_;
  uint64_t asked_ = 0;  // counts the calls of run()
  uint64_t done_ = 0;   // a sync has succeeded that began after this many calls
  TimePoint progress_at_{};
  uint64_t lowest_backlog_ = 0;  // since the last successful sync
  bool has_given_up_ = false;
  bool has_ended_ = false;
  Condition changed_;
  TaskGroup tasks_;
};

}  // namespace cairn
