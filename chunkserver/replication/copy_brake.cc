#include "chunkserver/replication/copy_brake.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
// Copies must always advance. The masters also give up an order if no piece arrives for 30 s.
constexpr double kShareMin = 1.0 / 16;
constexpr Duration kBrakePauseMax = std::chrono::seconds(5);
constexpr uint64_t kMeasuredBytesMin = 256 * kKiB;  // the time of a smaller piece is mostly latency
constexpr double kOlderWeight = 0.75;
}  // namespace

Task<std::optional<TransferWindow::Ticket>> CopyBrake::enter(uint64_t bytes) {
  if (clock_.now() < paused_until_) co_return std::nullopt;
  TransferWindow::Ticket ticket = co_await window_.enter(bytes);
  if (clock_.now() < paused_until_) co_return std::nullopt;
  if (ticket.began_alone()) measured_to_ = clock_.now();
  co_return std::move(ticket);
}

void CopyBrake::leave(TransferWindow::Ticket ticket, uint64_t bytes, bool arrived) {
  ticket.end(arrived);
  const TimePoint now = clock_.now();
  const std::chrono::duration<double> busy = now - std::exchange(measured_to_, now);
  if (!arrived) return;
  recent_bytes_ = recent_bytes_ * kOlderWeight + static_cast<double>(std::max(bytes, kMeasuredBytesMin));
  recent_seconds_ = recent_seconds_ * kOlderWeight + busy.count();
  if (!budget_.cluster_has_clients()) return;
  const auto pause = std::chrono::duration_cast<Duration>(busy * (1 / share() - 1));
  paused_until_ = std::min(std::max(paused_until_, now) + pause, now + kBrakePauseMax);
}

double CopyBrake::share() const {
  const double fast_bytes = recent_seconds_ * static_cast<double>(kFastBytesPerSecond);
  return recent_bytes_ >= fast_bytes ? 1 : std::max(recent_bytes_ / fast_bytes, kShareMin);
}

std::optional<uint64_t> CopyBrake::bytes_per_second() const {
  if (clock_.now() >= paused_until_ + kBrakePauseMax || share() == 1 || !budget_.cluster_has_clients())
    return std::nullopt;
  return static_cast<uint64_t>(recent_bytes_ / recent_seconds_ * share());
}

}  // namespace cairn
