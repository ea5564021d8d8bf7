// ListReaders finds the lists of changes that record this mount's directories, and reads other sessions' changes into
// a ReplayQueue. Of many lists, it follows only those whose directory the kernel has had.
//
// Event-loop thread only. Its arguments must outlive it.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "common/runtime/sync.h"
#include "fs/fuse/ops/ops.h"
#include "fs/fuse/replay/replay_queue.h"

namespace cairn {

class ListReaders {
 public:
  // `changed` is notified for new changes, and must be notified when the queue shrinks. `root_path`: as in FuseServer.
  ListReaders(fuse_ops::Mount& mount, ReplayQueue& queue, Condition& changed, TaskGroup& tasks, StateMemory& memory,
              std::string root_path);

  // Runs until the tasks stop.
  Task<void> find_lists();
  // Records for the mount's next process how far the changes are replayed.
  void keep_positions();

 private:
  struct List {
    std::string path;  // from the mount's root
    ChangePosition position;
    bool is_wanted = false;
    bool is_followed = false;  // stays set, because a watch does not keep the directories above it in the kernel
    bool has_reader = false;
    Record record;  // KeptListPosition
  };
  struct Page {
    uint64_t end_serial = 0;
    InodeId top;
    ChangePosition next;
  };

  // Their paths begin at the mount's root.
  Task<Result<std::vector<ChangeListInfo>>> lists_in_mount();
  void take_lists(const std::vector<ChangeListInfo>& found);
  Task<void> read(InodeId top);
  void take_page(InodeId top, const ReadChangesReply& page);
  void complain(const std::string& reason);

  fuse_ops::Mount& mount_;
  ReplayQueue& queue_;
  Condition& changed_;
  TaskGroup& tasks_;
  StateMemory& memory_;
  const std::string root_path_;
  std::map<InodeId, List> lists_;  // by the directory that is read
  std::deque<Page> pages_;         // whose changes may still wait
  bool has_looked_ = false;        // the previous round has found all lists below the root
  std::string complaint_;
};

}  // namespace cairn
