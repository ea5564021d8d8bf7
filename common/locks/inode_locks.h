// InodeLocks: the locks of all sessions on one inode: byte ranges as in fcntl(2), and whole files as in flock(2). Locks
// of different kinds never conflict.
//
// Pure. Not thread-safe. Holds at most kInodeLocksMax locks. Every call takes time proportional to their number.
#pragma once

#include <compare>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/proto/messages.h"

namespace cairn {

// Further locks are refused with kNoLocks. Each change writes the record of all locks, which takes up to 96 KiB.
inline constexpr size_t kInodeLocksMax = 2048;
inline constexpr size_t kLockProgramBytesMax = 15;  // as in /proc/PID/comm

struct LockOwner {
  SessionId session;
  uint64_t owner = 0;

  auto operator<=>(const LockOwner&) const = default;
};
LockOwner owner_of(const FileLock& lock);
// kInvalid: an empty or impossible range, a flock for a part of the file, or a program name that is too long.
Result<void> check_lock(const FileLock& lock);
// Whether the locks conflict: the same kind, different owners, a common byte, and at least one of them exclusive.
bool in_the_way(const FileLock& a, const FileLock& b);

class InodeLocks {
 public:
  bool empty() const { return locks_.empty(); }
  // By kind, session, owner and start. Locks of one owner and kind never overlap, and adjacent ones differ in mode.
  const std::vector<FileLock>& all() const { return locks_; }

  // The first lock that conflicts with `wanted`, by start.
  std::optional<FileLock> conflict(const FileLock& wanted) const;
  std::vector<FileLock> conflicts(const FileLock& wanted) const;
  // Locks the range, or unlocks it (kUnlock). This replaces the owner's locks within the range; their parts outside of
  // it stay. Other owners must not have conflicting locks. kNoLocks: there would be too many; nothing has changed.
  Result<void> set(const FileLock& lock);
  // The owner's locks within the range, cut to it: what set() would replace.
  std::vector<FileLock> within(const FileLock& range) const;
  // Removes all locks of the owner, of both kinds. False if it had none.
  bool release(const LockOwner& owner);
  bool release_session(SessionId session);
  bool has_owner(const LockOwner& owner) const;
  bool has_session(SessionId session) const;
  bool has_others(SessionId session) const;
  // Adds a lock without merging it with others. For locks that set() has merged before, in another InodeLocks.
  void add(const FileLock& lock);

  bool operator==(const InodeLocks&) const = default;

 private:
  std::vector<FileLock> locks_;
};

// The format is in docs/internals/formats.md, "Metadata records".
std::string encode(const InodeLocks& locks);
Result<void> decode(std::string_view bytes, InodeLocks& locks);

}  // namespace cairn
