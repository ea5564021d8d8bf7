// SessionLoss cleans up after the masters have ended this mount's session. All leases and locks are lost, also data
// that was not durable, and everything that the kernel has cached.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <memory>

#include "common/runtime/sync.h"
#include "fs/client/state/state_memory.h"

namespace cairn {

class Client;

class SessionLoss {
 public:
  explicit SessionLoss(Client& client);

  // Call when a new session is open. No request may use it before this completes.
  Task<void> run();
  // Whether the kernel may still have dirty pages from a session that has ended.
  bool kernel_forgets() const { return forgetting_ > 0 || deferred_; }

  // ---- in a process that takes over: the kernel's caches cannot be invalidated before kernel_is_served()
  void restore();
  // Invalidates all of them then.
  void forget_when_served();
  void kernel_is_served();

 private:
  Task<void> forget_in_kernel(std::shared_ptr<bool> done);

  Client& client_;
  uint32_t forgetting_ = 0;  // number of ended sessions whose pages the kernel is still dropping
  bool served_ = true;
  bool deferred_ = false;  // forget_when_served()
  Record record_;          // KeptForgetting
  Condition kernel_forgot_;
};

}  // namespace cairn
