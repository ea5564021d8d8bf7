#include "fs/client/data/replica_round.h"

#include <algorithm>
#include <functional>
#include <tuple>

namespace cairn {

bool chunk_has_moved(ErrorCode code) {
  return code == ErrorCode::kOldVersion || code == ErrorCode::kNewVersion || code == ErrorCode::kNotFound;
}

// Each mount reads a chunk from one replica, and another mount from the next one, so that the servers' page caches do
// not all hold the same data. Servers that failed recently come last.
ReplicaRound::ReplicaRound(const ServerPool& servers, const ChunkPlace& place, uint64_t reader, bool first,
                           NearReads* near, TimePoint now)
    : servers_(servers), first_(first), coded_(place.parts.has_value()) {
  std::vector<ReplicaAddress> avoided;
  size_t count = place.replicas.size();
  for (size_t i = 0; i < count; ++i) {
    const ReplicaAddress& replica = place.replicas[(place.chunk.value + reader + i) % count];
    (servers.avoid(replica.address) ? avoided : order_).push_back(replica);
  }
  if (near != nullptr && !coded_) put_nearest_first(*near, place.chunk.value + reader, now);
  for (const bool silent : {false, true}) {
    for (const ReplicaAddress& replica : avoided) {
      if (servers.silent(replica.address) == silent) order_.push_back(replica);
    }
  }
}

// Equally near replicas take turns.
void ReplicaRound::put_nearest_first(NearReads& near, uint64_t turn, TimePoint now) {
  if (std::ranges::adjacent_find(order_, std::not_equal_to(), &ReplicaAddress::nearness) == order_.end()) return;
  const auto rank = [](const ReplicaAddress& replica) { return std::tuple(replica.nearness, replica.server); };
  std::ranges::sort(order_, std::greater(), rank);
  const auto end_of_level = [this](auto begin) {
    return std::find_if(begin, order_.end(), [begin](const auto& one) { return one.nearness != begin->nearness; });
  };
  const auto in_turn = [turn](auto begin, auto end) {
    return begin + static_cast<ptrdiff_t>(turn % static_cast<uint64_t>(end - begin));
  };
  for (auto level = order_.begin(); level != order_.end(); level = end_of_level(level))
    std::rotate(level, in_turn(level, end_of_level(level)), end_of_level(level));
  const auto second_level = end_of_level(order_.begin());
  const NearReads::Choice choice = first_ ? near.choose(order_.front().server, now) : NearReads::Choice::kNearest;
  if (choice == NearReads::Choice::kNearest) return;
  auto chosen = second_level;
  if (choice == NearReads::Choice::kBothLevels) {
    std::ranges::sort(order_, std::greater(), rank);
    chosen = in_turn(order_.begin(), end_of_level(second_level));
  }
  std::rotate(order_.begin(), chosen, chosen + 1);
}

const ReplicaAddress* ReplicaRound::next() {
  // If another server was asked in this round, do not wait for a silent one.
  while (first_ && next_ > 0 && next_ < order_.size() && servers_.silent(order_[next_].address))
    ++next_;
  return next_ < order_.size() ? &order_[next_++] : nullptr;
}

void ReplicaRound::failed(const Error& error) {
  // A server that does not answer, and is therefore asked last, must not hide what the others have reported.
  const bool explained = error_ && (chunk_has_moved(error_->code) || (coded_ && error_->code == ErrorCode::kIo));
  if (!explained || chunk_has_moved(error.code)) error_ = error;
  // Another replica may have missed the version bump, and would return outdated data. So ask the master first.
  // If a part has moved, reading it in its new place is cheaper than decoding it.
  if (first_ && (error.code == ErrorCode::kOldVersion || (coded_ && chunk_has_moved(error.code))))
    next_ = order_.size();
}

}  // namespace cairn
