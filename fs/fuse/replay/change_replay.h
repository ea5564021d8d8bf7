// ChangeReplay chooses the calls that raise the events of one change, and has the replayer make them. Where such a
// call would hide a live name from the kernel, it raises IN_ATTRIB instead, and logs that. A live directory moves aside
// for the call, because a recursive watcher that misses it never hears of its content.
//
// It asks the masters before a call, while the replayer holds no lock. Event-loop thread only; one change at a time.
// Its arguments must outlive it.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "fs/fuse/ops/ops.h"
#include "fs/fuse/replay/replay_queue.h"
#include "fs/fuse/replay/replay_rules.h"

namespace cairn {

class ChangeReplay {
 public:
  ChangeReplay(fuse_ops::Mount& mount, ReplayRules& rules, Replayer& replayer, InotifyMode mode, ReplayQueue& queue,
               TaskGroup& tasks)
      : mount_(mount), rules_(rules), replayer_(replayer), mode_(mode), queue_(queue), tasks_(tasks) {}

  // The kernel has names that only the mount's previous process knew, and programs may have changed any name.
  void taken_over() { taken_over_ = mount_.clock.now(); }
  // Fails if the replayer or the masters cannot be reached. The change should then be replayed again.
  Task<Result<void>> replay(const ForeignChange* change);

 private:
  using Outcome = ReplayRules::Outcome;
  using Kind = ReplayCall::Kind;
  struct Sight {
    ReplayName name;
    std::optional<Attributes> truth;  // no value: the masters were not asked; inode 0: no such name
    bool is_live = false;             // the kernel has the true inode under this name
    bool keeps_inode = false;         // the kernel has a directory here or below that lives on, and may carry mounts
    bool is_changed_here = false;     // perhaps after the change that is replayed

    bool exists() const { return truth && truth->inode; }
    bool may_hide() const { return !is_live && !keeps_inode; }
    Sight finding(ReplayName::Finds finds) const;
  };
  struct KnownPath {
    InodeId top;
    std::string names;  // below `top`, like "/a/b"
  };

  KernelInode* kernel_inode(InodeId inode) const;
  KnownPath kernels_path(InodeId directory) const;
  Task<Result<std::optional<std::string>>> path_of(InodeId directory);
  std::string shown_path(const ReplayName& name) const;
  bool may_log(std::string_view subject, Duration pause);
  void log_missing_event(InodeId directory);
  void log_substitute(const ReplayName& name, std::string_view event);
  Task<Result<Sight>> look_at(const ForeignChange::Place* place, InodeId inode);
  Task<Result<bool>> has_live_directory(InodeId top);
  static Sight in_ghost_home(InodeId inode);

  Task<Result<Outcome>> call(Kind kind, Sight at, Sight to);
  Task<Result<Outcome>> call(Kind kind, Sight at) { return call(kind, std::move(at), Sight()); }
  Task<Result<Outcome>> raise_attributes(Sight at);
  Task<Result<Outcome>> tell_inode(InodeId inode);
  Task<Result<Outcome>> replay_once(const ForeignChange* change);
  Task<Result<Outcome>> create_or_remove(const ForeignChange* change);
  Task<Result<Outcome>> leave(Sight from, bool is_directory, bool moves);
  Task<Result<Outcome>> arrive(Sight to, bool is_directory, bool moves);
  Task<Result<Outcome>> arrive_live(Sight to, bool moves);
  Task<Result<Outcome>> call_aside(Sight to, bool moves);
  void postpone(const ReplayName& name, bool moves, int times, Duration pause);
  Task<Result<Outcome>> move(const ForeignChange* change);
  Task<Result<Outcome>> move_in_halves(Sight from, Sight to, bool is_directory);
  Task<Result<Outcome>> touch(const ForeignChange* change);
  Task<Result<Outcome>> touch_live(Sight at, Kind kind);

  fuse_ops::Mount& mount_;
  ReplayRules& rules_;
  Replayer& replayer_;
  const InotifyMode mode_;
  ReplayQueue& queue_;
  TaskGroup& tasks_;
  std::optional<TimePoint> taken_over_;
  std::map<std::string_view, TimePoint> next_log_;  // by subject, which is a literal
  const ForeignChange* present_ = nullptr;          // valid during replay()
  InodeId modified_;                                // the last live file that has got IN_MODIFY, and when
  TimePoint modified_at_{};
};

}  // namespace cairn
