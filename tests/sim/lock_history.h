// LockHistory checks what programs know about file locks. A lock is certainly held from the return of the call that set
// it until the start of the call that releases it. It may be held from the start of the first call until the return of
// the second. The order in which concurrent calls were processed therefore does not matter for the errors that it
// finds:
//   - two conflicting locks are held at the same time;
//   - a request is refused or reported as a deadlock, although no other lock could conflict, or no cycle was possible;
//   - a query finds no conflicting lock, although there is one;
//   - the owner of a lock that was lost with a session gets no error.
//
// Ranges are cells. flock() and fcntl() locks do not affect each other. Plain values; no threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "common/runtime/clock.h"
#include "tests/support/gap.h"

namespace cairn {

class LockHistory {
 public:
  enum class Mode { kNone, kShared, kExclusive };
  struct Wanted {
    uint64_t inode = 0;
    bool flock = false;
    uint64_t owner = 0;  // a process or an open file
    uint64_t file = 0;   // the open file that is used for the call
    size_t mount = 0;
    Mode mode = Mode::kNone;
    uint64_t first = 0;  // cell
    uint64_t last = 0;
    bool waits = false;
    bool looks = false;  // only queries, and sets nothing
  };
  using Attempt = uint64_t;

  // For each call that sets, releases or queries a lock. `doubtful`: the session may end, or may have ended.
  Attempt begin(const Wanted& wanted, TimePoint now, bool doubtful);
  // The result of the call. Each returns an error description, or "".
  std::string done(Attempt attempt, TimePoint now);
  std::string refused(Attempt attempt, TimePoint now);  // another lock conflicts
  std::string deadlocked(Attempt attempt, TimePoint now);
  std::string nobody_there(Attempt attempt, TimePoint now);  // a query that found no conflict
  void interrupted(Attempt attempt, TimePoint now);
  void failed(Attempt attempt, TimePoint now);  // the lock may have been set or not

  // An open file is being closed, or was closed. `process`: this also releases all POSIX locks of the process on the
  // inode.
  void closing(uint64_t inode, uint64_t file, uint64_t process, TimePoint now);
  void closed(uint64_t inode, uint64_t file, uint64_t process, TimePoint now, bool has_flushed = false);

  // The mount's session may end from now on, until well().
  void doubt(size_t mount, TimePoint now, TimePoint well);
  void well(size_t mount, TimePoint now) { well_[mount] = now; }
  void killed(size_t mount, TimePoint now);
  // A new master gives the sessions of dead mounts more time.
  void masters_changed(TimePoint now);
  // Locks may not be set or released before `end`.
  void outage(TimePoint now, TimePoint end);

  // told(): an open file has reported an error; returns true if a lost lock may be the reason. told_nothing(): a call
  // that began at `begin`, and would have reported such an error, succeeded; returns an error description, or "".
  bool told(uint64_t file);
  std::string told_nothing(uint64_t file, TimePoint begin);

  // Checks for requests that wait although their lock has been free for longer than `free`, or that have been part of a
  // deadlock for longer than `circle`. Call it about once per second.
  std::string watch(TimePoint now, Duration free, Duration circle);
  // All calls that are still pending began after `horizon`.
  void forget_before(TimePoint horizon);
  bool any(uint64_t inode) const;
  // A lock may remain for a moment after the call that ends it. Returns the gap through which such a lock may be in the
  // way of a call that began at `begin`. With `alone`, only if no other lock can be in its way.
  std::optional<Gap> lingering(const Wanted& wanted, TimePoint begin, TimePoint now, bool alone) const;

 private:
  struct Held {  // the lock of one cell
    uint64_t owner = 0;
    uint64_t file = 0;
    size_t mount = 0;
    Mode mode = Mode::kNone;
    Attempt by = 0;
    Attempt ended_by = 0;         // the call that releases it
    TimePoint asked{};            // may be held from here on,
    TimePoint had = kNever;       // certainly is from here,
    TimePoint given_up = kNever;  // until here,
    TimePoint gone = kNever;      // and may be until here
    bool doubtful = false;        // the session may have ended
    bool lost = false;            // it has ended, and another owner has got the lock
    bool told = false;            // an error has reported the loss
    bool dead = false;            // its machine has crashed
    TimePoint released = kNever;  // its program has no lock from here on,
    Gap lingers = {};             // and only this gap keeps it

    bool sure() const { return had != kNever && given_up == kNever && !doubtful; }
  };
  struct One {
    Wanted wanted;
    TimePoint begin{};
    TimePoint end = kNever;
    Duration unheard{};              // the mount died: so long, the masters may treat it as waiting
    TimePoint blocked{};             // last time when another lock conflicted
    TimePoint in_a_circle = kNever;  // since when it is part of a deadlock
    bool doubtful = false;
  };
  using Cell = std::tuple<uint64_t, bool, uint64_t>;  // inode, flock, cell

  void sets(Attempt attempt);
  template <class Step>
  void each_cell(const Wanted& wanted, Step step);
  template <class Step>
  void each(Step step);
  // The conflicting locks of other owners that may have been held between these times.
  std::vector<const Held*> in_the_way(const Wanted& wanted, TimePoint from, TimePoint to) const;
  bool circle(const One& one, uint64_t self, TimePoint from, TimePoint to, std::vector<const One*>& path,
              bool surely) const;
  void give_back(Attempt attempt, TimePoint now);
  void slow_until(TimePoint now, TimePoint until);
  std::string describe(const Wanted& wanted) const;

  std::map<Cell, std::vector<Held>> held_;
  std::map<Attempt, One> attempts_;
  std::map<size_t, TimePoint> well_;
  TimePoint after_outage_{};             // the mounts have reached the masters again
  TimePoint slow_until_{};               // until then, the masters may let requests wait for a session to end
  std::map<uint64_t, uint32_t> errors_;  // by open file: errors it may still report, for lost locks and data
  Attempt next_ = 1;
};

}  // namespace cairn
