// EventReplay makes the kernel raise inotify events for other machines' changes (docs/decisions/063-inotify.md). It
// exists only in mounts that have, or had, the option `inotify`.
//
// Event-loop thread only. Its arguments must outlive it. Await stop() before destroying it.
#pragma once

#include <string>

#include "common/runtime/world.h"
#include "fs/fuse/replay/change_replay.h"
#include "fs/fuse/replay/list_readers.h"
#include "fs/fuse/replay/replay_gate.h"

namespace cairn {

class EventReplay {
 public:
  EventReplay(World& world, fuse_ops::Mount& mount, KernelChannel& channel, StateMemory& memory, Replayer& replayer,
              InotifyMode mode, std::string root_path);

  // Call it once the kernel is served. With InotifyMode::kOff, it only guards against an earlier replayer.
  void begin(bool has_taken_over);
  // See ReplayGate.
  bool takes_request() { return gate_.takes_request(); }
  void collect() { waiting_.set(static_cast<double>(queue_.size())); }
  Task<void> stop();

 private:
  Task<void> replay_changes();
  Task<void> wait_for_end_of_burst(TimePoint at_most);
  Task<void> replay(const ForeignChange* change);
  Task<void> resume_postponed();
  Task<void> scan_watches();
  Task<Result<std::vector<InodeId>>> find_watched();
  Task<void> pause_after(Error error);

  fuse_ops::Mount& mount_;
  Replayer& replayer_;
  const InotifyMode mode_;
  Counter& replayed_;
  Gauge& waiting_;
  std::string failure_;  // the last one that was logged
  ReplayQueue queue_;
  Condition changed_;  // the queue
  ReplayRules rules_;
  ReplayGate gate_;
  ChangeReplay changes_;
  ListReaders lists_;
  TaskGroup tasks_;
};

}  // namespace cairn
