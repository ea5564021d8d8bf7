// PlayedMount acts as an idle mount towards real masters. It has the session code of a real mount, and waits for
// recalls and orders as that does.
//
// Event-loop thread only. It runs until the process ends.
#pragma once

#include <cstdint>
#include <vector>

#include "common/runtime/task_group.h"
#include "fs/client/master/master_link.h"

namespace cairn {

class PlayedMount {
 public:
  PlayedMount(World& world, const std::vector<Address>& masters);
  Task<Result<void>> start();
  // Recalls and new orders so far.
  uint64_t messages() const { return messages_; }

 private:
  Task<void> take_recalls();
  Task<void> take_orders();
  TimePoint wait_end() const;

  World& world_;
  MasterLink link_;
  uint64_t messages_ = 0;
  TaskGroup tasks_;
};

}  // namespace cairn
