// Plans moves of chunks that make all chunkservers about equally full. Pure.
//
// Chunks move from servers above the average to servers below it, and neither side crosses the average. So no chunk has
// to move back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "common/base/ids.h"

namespace cairn {

struct ServerFill {
  ServerId server;
  uint64_t total_bytes = 0;
  uint64_t used_bytes = 0;  // when all moves and deletions under way have ended
  bool gives = true, takes = true;
  // The possible errors of used_bytes: the server's report may already include recent moves and deletions.
  uint64_t too_high_bytes = 0, too_low_bytes = 0;
  uint32_t labels = 0;  // as in ServerView
};

struct BalanceMove {
  ServerId from, to;
  uint64_t bytes_max = 0;  // total size of the chunks to move
};

class BalancePlan {
 public:
  // The most important moves, at most `moves_max`, each of up to `bytes`. Empty if the servers are balanced.
  // Rebalancing starts when one server is off by more than kBeginPercent of its size, and ends when none is off by more
  // than kEndPercent. If little space is free, it starts earlier: when a server is off by kBeginOfRoom of the free
  // space that it should have.
  std::vector<BalanceMove> next(const std::vector<ServerFill>& servers, size_t moves_max, uint64_t bytes);

  static constexpr double kBeginPercent = 5;
  static constexpr double kEndPercent = 1;
  static constexpr double kBeginOfRoom = 0.5;

 private:
  bool active_ = false;
};

// For a cluster that cannot reach its average, because labels, domains or a very large server keep chunks where they
// are. Balances a few random pairs of servers with equal labels, each as if it were alone. Leaves out moves that are
// known to be `in_vain`.
std::vector<BalanceMove> balance_pairs(std::vector<ServerFill> servers, uint64_t bytes, uint64_t seed,
                                       const std::function<bool(const BalanceMove&)>& in_vain);

}  // namespace cairn
