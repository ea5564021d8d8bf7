// ColdSavings counts how much less space the files of each account take because their chunks are cold, for `cairn du`.
// The log cannot keep this sum, because a shared chunk does not know its files. So the leader reads all references to
// chunks when a request needs the sum, for at most a tenth of the time.
//
// Event-loop thread only.
#pragma once

#include <map>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/core/core.h"

namespace cairn {

class ColdSavings {
 public:
  explicit ColdSavings(MasterCore& core)
      : core_(core), counted_(core.world().executor()), tasks_(core.world().executor(), core.world().clock()) {}

  // Subtracts the savings from Usage::stored_bytes. Waits only a moment for a new count, and then uses the last one.
  Task<AccountsReply> apply(AccountsReply reply);

 private:
  using Sums = std::map<AccountId, int64_t>;
  Task<void> count();

  MasterCore& core_;
  Sums saved_;
  bool counting_ = false;
  TimePoint valid_until_{};
  Condition counted_;
  TaskGroup tasks_;
};

}  // namespace cairn
