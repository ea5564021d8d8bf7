// DirectoryMoves helps the kernel to move a directory that another mount has moved.
//
// Linux keeps such a directory in its old place until a LOOKUP finds it in the new one, and then moves it there. This
// needs two locks, for which it does not wait: the one that each rename between directories holds, and the old
// parent's. If one of them is taken, the caller gets ESTALE (__d_unalias() in fs/dcache.c). So the answer to the LOOKUP
// waits until the threads that change names here have released these locks. A thread that makes one change after
// another would take them again immediately. But its next call begins with a GETATTR or a LOOKUP without these locks,
// whose answer waits for the move.
//
// Event-loop thread only. All of this is best effort: the kernel looks the name up a second time after ESTALE.
#pragma once

#include <array>
#include <cstddef>

#include "common/runtime/sync.h"
#include "common/runtime/world.h"
#include "fs/fuse/caches/kernel_inodes.h"

namespace cairn {

class DirectoryMoves {
 public:
  DirectoryMoves(World& world, KernelInodes& inodes);

  // Threads that change names. Thread 0 stands for threads in other PID namespaces.
  void request_comes(int thread);
  void change_begins(int thread, InodeId from, InodeId to);
  void change_ends(int thread);
  // A LOOKUP found no such name: the thread may be about to create it, and then holds the directory's lock already.
  void name_is_missing(int thread, InodeId directory);

  // For a GETATTR, and for a LOOKUP in `directory`. True if the thread has just changed names while a move is pending:
  // await wait_for_move() before the answer.
  bool must_wait(int thread, InodeId directory = {});
  Task<void> wait_for_move(int thread);

  // For a LOOKUP that has found a directory. Returns the parent under which the kernel knows it if the kernel must move
  // it to `directory`; otherwise 0.
  InodeId moves_from(InodeId found, InodeId directory);
  // Await this before answering that LOOKUP.
  Task<void> wait_for_locks(int thread, InodeId old_parent);
  // When such a LOOKUP was last under way.
  TimePoint last_move() const { return lookups_ > 0 ? clock_.now() : last_move_; }

 private:
  struct Changer {
    int thread = 0;
    InodeId from, to;  // different only for a rename between directories
    bool under_way = false;
    bool asked_since = false;
    bool waits = false;
    TimePoint active{};  // when it may last have held a lock
  };
  struct Move {
    InodeId directory, from;
    TimePoint until{};
  };
  Changer* find(int thread);
  Changer& place_of(int thread) { return changers_.at(static_cast<size_t>(thread) % changers_.size()); }
  bool moving() const { return lookups_ > 0 || clock_.now() < moving_until_; }
  bool locks_are_free(int thread, InodeId old_parent) const;

  Clock& clock_;
  KernelInodes& inodes_;
  std::array<Changer, 64> changers_;  // by thread; a thread replaces another one that has the same slot
  std::array<Move, 16> moves_;        // the latest ones, in case their callers got ESTALE
  size_t next_move_ = 0;
  int lookups_ = 0;  // LOOKUPs that wait for the locks
  int mover_ = 0;    // the thread whose LOOKUP was answered last
  TimePoint last_move_{};
  TimePoint moving_until_{};
  Condition moved_;
};

}  // namespace cairn
