// OverflowExcuse: while a master drops new connections, a silent mount may only be waiting for its handshake. Sessions
// then keep their time. A flood of connections must not keep the sessions of dead mounts, so this is limited.
//
// Loop thread only. The Metrics must outlive it.
#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/clock.h"
#include "common/runtime/listener_metrics.h"

namespace cairn {

class OverflowExcuse {
 public:
  static constexpr Duration kExcuseMax = std::chrono::minutes(1);  // 10,000 handshakes take about 15 s

  explicit OverflowExcuse(Metrics& metrics) : dropped_(dropped_connections(metrics)), seen_(dropped_.value()) {}

  // Until when no session may end for its silence. Call it about once per second.
  TimePoint look(TimePoint now, Duration session_time) {
    if (const double dropped = dropped_.value(); dropped != std::exchange(seen_, dropped)) {
      if (now >= calm_at_) {
        log_warning("master.too_many_handshakes", "");
        began_ = now;
      }
      calm_at_ = now + session_time;
    }
    return std::min(calm_at_, began_ + kExcuseMax);
  }

 private:
  const Counter& dropped_;
  double seen_;
  TimePoint began_{};
  TimePoint calm_at_{};  // the overflow counts as over, unless more connections are dropped before
};

}  // namespace cairn
