// Orders: tells mounts to flush, freeze or run, and to return their escrow. Each mount always has a request waiting
// here, and one current order. A mount that has missed earlier ones only carries out this one.
//
// Loop thread only. Lives for one term. A new leader's first order is kRun.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "common/proto/messages.h"
#include "common/runtime/sync.h"
#include "master/core/core.h"

namespace cairn {

class Orders {
 public:
  explicit Orders(MasterCore& core) : core_(core), reported_(core.world().executor()) {}

  Task<Result<Order>> take(TakeOrderRequest request, TimePoint deadline);

  // Only thaw() ends a freeze. So flush() and announce() leave frozen mounts alone, and may be called at any time.
  void flush(const std::set<SessionId>& sessions);
  void freeze(const std::set<SessionId>& sessions);
  void thaw(const std::set<SessionId>& sessions);
  // Gives a new order, and with it the present TreeRules, to each mount that has asked for one.
  void announce();
  // Waits until these sessions have carried out their current order or a later one, or have ended. kOverload, with the
  // mount and the reason, if one has failed or is late.
  // `may_wait` is called regularly for each session that is late. Its error ends the wait.
  Task<Result<void>> wait_done(std::set<SessionId> sessions, TimePoint deadline,
                               std::function<Result<void>(SessionId)> may_wait = nullptr);
  void reclaim_escrow(SessionId session);

  // "host:/mountpoint"
  std::string name_of(SessionId session) const;

 private:
  struct Mount {
    explicit Mount(Executor& executor) : changed(executor) {}
    bool is_flushing() const { return kind == OrderKind::kFlush && done < number; }

    uint64_t number = 1;  // of its current order
    OrderKind kind = OrderKind::kRun;
    uint64_t done = 0;  // the last order that it has reported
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
