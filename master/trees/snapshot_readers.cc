#include "master/trees/snapshot_readers.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <tuple>

#include "common/namespace/snapshot_inodes.h"

namespace cairn {
namespace {

// These two keep a crawler, or a file that is never closed, from filling the cluster.
constexpr size_t kSparedOfDirectoryMax = 8;
constexpr Duration kSparedTimeMax = std::chrono::days(7);
constexpr Duration kReportedWithin = std::chrono::seconds(15);  // several renewals of a session
constexpr Duration kReaderIdleMax = std::chrono::milliseconds(kSnapshotReadMs);

// Short rules are meant to free space soon.
Duration patience_of(const std::vector<KeepRule>& rules) {
  Duration longest = kReportedWithin;
  for (const KeepRule& rule : rules)
    longest = std::max<Duration>(longest, std::chrono::milliseconds(std::min(rule.for_ms, kSnapshotReadMs)));
  return longest;
}

}  // namespace

void SnapshotReaders::hear(const std::vector<SnapshotRead>& reads, TimePoint now) {
  for (const SnapshotRead& read : reads) {
    const TimePoint last = now - std::chrono::milliseconds(read.idle_ms);
    Reading& reading = readings_.try_emplace(read.slot, Reading{.last = last}).first->second;
    reading.last = std::max(reading.last, last);
  }
}

void SnapshotReaders::forget_idle(TimePoint now) {
  std::erase_if(readings_, [now](const auto& one) { return now - one.second.last > kReaderIdleMax; });
}

// Of the snapshots with active readers, those that expired first stay. So a crawler cannot displace a running backup.
void SnapshotReaders::spare(std::vector<uint64_t>& expired, const std::vector<KeepRule>& rules, TimePoint now) {
  std::vector<std::tuple<Duration, TimePoint, uint64_t>> ranked;
  for (const uint64_t epoch : expired) {
    const auto found = readings_.find(epoch % kSnapshotSlots);
    if (found == readings_.end()) continue;
    Reading& reading = found->second;
    const TimePoint expired_at = reading.expired_at.value_or(now);
    reading.expired_at = expired_at;
    const Duration idle = std::max<Duration>(now - reading.last, kReportedWithin);
    if (idle <= patience_of(rules) && now - expired_at < kSparedTimeMax) ranked.emplace_back(idle, expired_at, epoch);
  }
  std::ranges::sort(ranked);
  for (const auto& [idle, expired_at, epoch] : ranked | std::views::take(kSparedOfDirectoryMax))
    std::erase(expired, epoch);
}

}  // namespace cairn
