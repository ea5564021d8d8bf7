// CopyBrake keeps background copies from filling a slow link while the cluster has clients. CopyBudget cannot do that:
// a server does not see how long its answers wait in the network.
//
// The brake measures how fast the pieces of all copies arrive here. Below kFastBytesPerSecond, it pauses after each
// piece, and the longer the slower they are. Servers that share a link slow each other's pieces, and so pause longer.
//
// Event-loop thread only. The constructor's arguments must outlive it.
#pragma once

#include <cstdint>
#include <optional>

#include "chunkserver/replication/copy_budget.h"
#include "common/base/units.h"
#include "common/rpc/transfer_window.h"

namespace cairn {

class CopyBrake {
 public:
  // If pieces arrive at a fifth of this rate, copies run for a fifth of the time.
  static constexpr uint64_t kFastBytesPerSecond = 64 * kMiB;

  CopyBrake(World& world, const CopyBudget& budget) : clock_(world.clock()), budget_(budget), window_(world) {}

  // Waits for other pieces in flight, and returns the ticket to fetch `bytes`. No value: copies pause, so try again
  // at paused_until().
  Task<std::optional<TransferWindow::Ticket>> enter(uint64_t bytes);
  TimePoint paused_until() const { return paused_until_; }
  // The piece has arrived, or its read has failed.
  void leave(TransferWindow::Ticket ticket, uint64_t bytes, bool arrived);

  // The rate that copies reach with the pauses. No value: they do not pause now.
  std::optional<uint64_t> bytes_per_second() const;

 private:
  // The part of the time in which copies may run beside clients.
  double share() const;

  Clock& clock_;
  const CopyBudget& budget_;
  TransferWindow window_;  // without it, all waiting pieces would begin together after a pause
  TimePoint
      measured_to_{};  // the time since then, in which pieces were in flight, belongs to the next one that arrives
  TimePoint paused_until_{};
  // Sums in which older pieces count less.
  double recent_bytes_ = 0;
  double recent_seconds_ = 0;
};

}  // namespace cairn
