#include "master/placement/balance_plan.h"

#include <algorithm>
#include <cmath>

#include "common/base/random.h"

namespace cairn {

namespace {

struct Off {
  ServerId server;
  double bytes = 0;     // above or below its share
  double begin_at = 0;  // the difference at which rebalancing starts

  double part() const { return bytes / begin_at; }
  bool operator<(const Off& other) const { return part() < other.part(); }
};
constexpr double kChunksWorthIt = 2;
constexpr double kEndPart = BalancePlan::kEndPercent / BalancePlan::kBeginPercent;

}  // namespace

std::vector<BalanceMove> BalancePlan::next(const std::vector<ServerFill>& servers, size_t moves_max, uint64_t bytes) {
  double total = 0;
  double used = 0;
  double too_high = 0;
  double too_low = 0;
  for (const ServerFill& server : servers) {
    total += static_cast<double>(server.total_bytes);
    used += static_cast<double>(server.used_bytes);
    too_high += static_cast<double>(server.too_high_bytes);
    too_low += static_cast<double>(server.too_low_bytes);
  }
  if (total == 0) return {};
  const double room = 1 - used / total;  // the share that should be free on each server
  double most = 0;
  std::vector<Off> over, under;  // heaps
  for (const ServerFill& server : servers) {
    const double size = static_cast<double>(server.total_bytes);
    if (size == 0) continue;
    const double off = static_cast<double>(server.used_bytes) - used / total * size;
    if (off > 0 ? !server.gives : !server.takes) continue;
    const double little = std::max(size * room * kBeginOfRoom, kChunksWorthIt * static_cast<double>(bytes));
    const double begin_at = std::min(size * kBeginPercent / 100, little);
    // The average has these errors too, and the server must not cross the true one.
    const double certain = std::abs(off) - (off > 0 ? too_low : too_high) / total * size;
    if (certain > 0)
      (off > 0 ? over : under).push_back({.server = server.server, .bytes = certain, .begin_at = begin_at});
    most = std::max(most, std::abs(off) / begin_at);
  }
  active_ = most > (active_ ? kEndPart : 1);
  if (!active_) return {};
  std::make_heap(over.begin(), over.end());
  std::make_heap(under.begin(), under.end());
  std::vector<BalanceMove> moves;
  while (moves.size() < moves_max && !over.empty() && !under.empty()) {
    std::pop_heap(over.begin(), over.end());
    std::pop_heap(under.begin(), under.end());
    Off& from = over.back();
    Off& to = under.back();
    const double part = std::min({from.bytes, to.bytes, static_cast<double>(bytes)});
    // One of the two may be balanced already, as long as the other one is not.
    if (std::max(from.part(), to.part()) < kEndPart || part < 1) break;
    moves.push_back({.from = from.server, .to = to.server, .bytes_max = static_cast<uint64_t>(part)});
    from.bytes -= part;
    to.bytes -= part;
    std::push_heap(over.begin(), over.end());
    std::push_heap(under.begin(), under.end());
  }
  return moves;
}

std::vector<BalanceMove> balance_pairs(std::vector<ServerFill> servers, uint64_t bytes, uint64_t seed,
                                       const std::function<bool(const BalanceMove&)>& in_vain) {
  constexpr size_t kDrawsPerServer = 16;
  constexpr size_t kMovesMax = 4;  // each costs a search, which may find no chunk
  const auto random = make_seeded_random(seed);
  std::vector<BalanceMove> moves;
  for (size_t draw = 0; draw < kDrawsPerServer * servers.size() && moves.size() < kMovesMax; ++draw) {
    ServerFill& one = servers[random->below(servers.size())];
    ServerFill& other = servers[random->below(servers.size())];
    if (one.labels != other.labels) continue;
    const std::vector<BalanceMove> next = BalancePlan().next({one, other}, 1, bytes);
    if (next.empty() || in_vain(next.front())) continue;
    moves.push_back(next.front());
    one.gives = one.takes = other.gives = other.takes = false;
  }
  return moves;
}

}  // namespace cairn
