// SyncedRoute chooses the route of a large synced write while nothing else is being sent. Sending it to each replica
// takes one round trip instead of three, but its bytes cross this machine's link three times. Which is faster depends
// on the network, so this measures both, and rarely tries the slower one again.
//
// Pure; event-loop thread only.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/runtime/clock.h"

namespace cairn {

class SyncedRoute {
 public:
  // True: to each replica. False: down the chain.
  bool choose_direct() {
    ++writes_;
    if (direct_ == 0 || chain_ == 0) return chain_ != 0;
    // The first direct write may have had to connect.
    const bool tries_other = writes_ % kTrialEvery == kFirstTrial && (writes_ > kTrialEvery || direct_ > chain_);
    return (direct_ <= chain_) != tries_other;
  }

  void note(bool direct, Duration took, uint64_t bytes) {
    double& best = direct ? direct_ : chain_;
    const double cost = static_cast<double>(took.count() + 1) / static_cast<double>(bytes);
    best = best == 0 ? cost : std::min(cost, best * kForgetting);
  }

 private:
  static constexpr uint64_t kTrialEvery = 64;  // on a full link, this sends 3 % more bytes
  static constexpr uint64_t kFirstTrial = 3;
  static constexpr double kForgetting = 1.25;

  uint64_t writes_ = 0;
  double direct_ = 0;  // the best recent time per byte; 0: unknown
  double chain_ = 0;
};

}  // namespace cairn
