#include "fs/client/snapshot_reads.h"

#include <algorithm>
#include <chrono>

namespace cairn {

// The snapshot may expire before the next regular renewal.
void SnapshotReads::note_slot(uint64_t slot) {
  if (slot == 0 || !options_.reports_snapshot_reads) return;
  if (used_at_.insert_or_assign(slot, clock_.now()).second) master_.renew_soon();
}

std::vector<SnapshotRead> SnapshotReads::report() {
  constexpr size_t kReportedMax = 1000;
  for (const auto& [handle, inode] : handles_.in_snapshots())
    note(inode);
  const TimePoint now = clock_.now();
  std::erase_if(used_at_,
                [now](const auto& use) { return now - use.second > std::chrono::milliseconds(kSnapshotReadMs); });
  std::vector<SnapshotRead> reads;
  reads.reserve(used_at_.size());
  for (const auto& [slot, used_at] : used_at_)
    reads.push_back({.slot = static_cast<uint16_t>(slot), .idle_ms = static_cast<uint32_t>((now - used_at) / 1ms)});
  std::ranges::sort(reads, {}, &SnapshotRead::idle_ms);
  reads.resize(std::min(reads.size(), kReportedMax));
  return reads;
}

}  // namespace cairn
