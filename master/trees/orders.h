// Orders: tells mounts to flush, freeze or run, and to return their escrow. Each mount always has a request waiting
// here, and one current order. A mount that has missed earlier ones only carries out this one.
//
// Loop thread only. Lives for one term. A new leader's first order is kRun.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "common/runtime/sync.h"
#include "master/core/core.h"

namespace cairn {

class Orders {
 public:
  explicit Orders(MasterCore& core) : core_(core), reported_(core.world().executor()) {}

  Task<Result<Order>> take(TakeOrderRequest request, TimePoint deadline);

  void give(OrderKind kind, const std::vector<SessionId>& sessions);
  // Gives kRun to each mount that has asked for an order.
  void run_all();
  // Waits until these sessions have carried out their current order, or have ended. kOverload, with the mount and the
  // reason, if one has failed or is late.
  Task<Result<void>> wait_done(std::vector<SessionId> sessions, TimePoint deadline);
  bool is_done(SessionId session) const;
  void reclaim_escrow(SessionId session);

  // "host:/mountpoint"
  std::string name_of(SessionId session) const;

 private:
  struct Mount {
    explicit Mount(Executor& executor) : changed(executor) {}
    uint64_t number = 1;  // of its current order
    OrderKind kind = OrderKind::kRun;
    bool done = false;
    std::string failure;
    uint64_t reclaims = 0;
    Condition changed;
  };

  std::shared_ptr<Mount> mount_of(SessionId session);
  static void give(OrderKind kind, Mount& mount);

  MasterCore& core_;
  std::map<SessionId, std::shared_ptr<Mount>> mounts_;  // shared with the requests that wait
  Condition reported_;
};

}  // namespace cairn
