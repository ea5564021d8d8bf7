// ObjectLocks: only one operation at a time may create, remove or rename a name, or change an inode. So what the leader
// finds out about them still holds when the command is applied. MetaMutations lets a few operations go first
// (docs/decisions/007-recalls.md).
//
// A request that reaches its deadline is repeated by its mount. The repetition keeps the place in the inodes' queues.
//
// An answer to a recall must never need these locks, because an operation that holds them may be waiting for it. Loop
// thread only.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "master/core/core.h"
#include "master/core/keyed_locks.h"

namespace cairn {

class ObjectLocks {
 public:
  explicit ObjectLocks(MasterCore& core)
      : core_(core), names_(core.world().executor()), inodes_(core.world().executor()) {}

  using Name = std::pair<InodeId, std::string>;  // a name in a directory
  using Waiter = std::pair<SessionId, InodeId>;
  struct LeaveQueue {
    Waiter waiter;
    TimePoint deadline{};
    void operator()(ObjectLocks* locks) const;
  };
  // What one request holds. Lock names before inodes.
  struct Held {
    SessionId session;
    TimePoint deadline{};  // of the request
    KeyedLocks<Name>::Holds names = {};
    KeyedLocks<InodeId>::Holds inodes = {};
    std::unique_ptr<ObjectLocks, LeaveQueue> place = {nullptr, {}};
  };
  Task<Result<void>> lock_names(std::vector<Name> names, Held& held);
  // The leader must know all their holders (Unreported), or a commit that a recall needs could queue behind the caller.
  // kTimeout at the request's deadline, or at `until`.
  Task<Result<void>> lock_inodes(std::vector<InodeId> inodes, Held& held, TimePoint until = kNever);
  // The inode that a locked name refers to. After an error it returns no inode: the machine reports the right error
  // when the command is applied.
  Task<Attributes> find(InodeId parent, std::string name);

 private:
  struct Place {
    TimePoint since{};
    TimePoint kept_until{};
  };
  // Returns since when the session has waited for these inodes.
  TimePoint take_place(const std::vector<InodeId>& inodes, Held& held);

  MasterCore& core_;
  KeyedLocks<Name> names_;
  KeyedLocks<InodeId> inodes_;
  std::map<Waiter, Place> places_;  // only of requests that have had to wait
  TimePoint next_expiry_{};
};

}  // namespace cairn
