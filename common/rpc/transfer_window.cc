#include "common/rpc/transfer_window.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
// Longer times are probably due to the queues of other programs, and must not make this one queue even more.
constexpr Duration kRoundTripMax = std::chrono::milliseconds(300);
// The limit falls only if all transfers were late for so long. Single late ones are due to a server or a disk.
constexpr Duration kAllLateFor = std::chrono::seconds(1);
// With less in flight, the time of a transfer does not show whether the link is full.
constexpr uint64_t kLoadBytesMin = TransferWindow::kLimitBytesMin / 2;
// A steady stream of small transfers must not stop the producers of large ones.
constexpr Duration kProducerWaitMax = std::chrono::seconds(2);
constexpr Duration kLongRoundTrip = std::chrono::milliseconds(10);
constexpr uint64_t kFastGrowth = 7;  // bytes of the limit per byte that has arrived
constexpr Duration kDelayAtLimit = 2 * (kRoundTripMax + TransferWindow::kQueueTime);
}  // namespace

void TransferWindow::Ticket::end(bool arrived, Duration latency) {
  if (window_ && arrived) window_->adapt(*this, latency);
  window_.reset();
}

void TransferWindow::Ticket::Leave::operator()(TransferWindow* window) const {
  window->in_flight_bytes_ -= bytes;
  window->changed_.notify_all();
}

TransferWindow::TransferWindow(World& world, uint64_t first_limit_bytes)
    : clock_(world.clock()),
      limit_bytes_(first_limit_bytes),
      entering_(world.executor()),
      producing_(world.executor()),
      changed_(world.executor()) {}

Task<TransferWindow::Ticket> TransferWindow::enter(uint64_t bytes, std::function<bool()> alone) {
  const Semaphore::Permit turn = co_await entering_.lock();
  while (in_flight_bytes_ >= limit_bytes_)
    co_await changed_.wait();
  while (in_flight_bytes_ > 0 && alone && alone()) {
    const Result<void> changed = co_await changed_.wait_until(clock_, clock_.now() + kDelayAtLimit);
    if (!changed) break;
  }
  Ticket ticket;
  ticket.window_ = {this, Ticket::Leave{bytes}};
  ticket.began_ = clock_.now();
  ticket.ahead_bytes_ = in_flight_bytes_;
  ticket.arrived_bytes_ = arrived_bytes_;
  in_flight_bytes_ += bytes;
  changed_.notify_all();
  co_return ticket;
}

Task<void> TransferWindow::wait_uncrowded(TimePoint deadline) {
  const Result<Semaphore::Permit> turn = co_await producing_.acquire_until(1, clock_, deadline);
  deadline = std::min(deadline, clock_.now() + kProducerWaitMax);
  while (crowded() && clock_.now() < deadline)
    (void)co_await changed_.wait_until(clock_, deadline);
}

Duration TransferWindow::delay() const {
  const double share = static_cast<double>(in_flight_bytes_) / static_cast<double>(limit_bytes_);
  return std::min(std::chrono::duration_cast<Duration>(kDelayAtLimit * share), time_on_slowest_link(in_flight_bytes_));
}

// The bytes that arrived during the transfer give the link's rate. The limit at most doubles per round trip, because
// traffic shapers let a first burst pass at full speed. That would take seconds on a long link, so there it grows
// faster until a queue begins to form.
void TransferWindow::adapt(const Ticket& ticket, Duration latency) {
  const TimePoint now = clock_.now();
  const Duration took = std::max(now - ticket.began_, Duration(std::chrono::microseconds(1)));
  const uint64_t bytes = ticket.window_.get_deleter().bytes;
  arrived_bytes_ += bytes;
  round_trip_ = std::min(took, ticket.ahead_bytes_ == 0 ? kRoundTripMax : round_trip_);
  const Duration allowed = round_trip_ + kQueueTime;
  const double rate = static_cast<double>(arrived_bytes_ - ticket.arrived_bytes_) / static_cast<double>(took.count());
  const auto fitting = static_cast<uint64_t>(rate * static_cast<double>(allowed.count()));
  const Duration busy = std::min(took, now - std::exchange(arrived_at_, now));
  const bool loaded = ticket.ahead_bytes_ + bytes >= kLoadBytesMin;
  if (loaded) late_for_ = took > allowed ? late_for_ + busy : Duration::zero();
  const Duration unloaded = std::min(latency, round_trip_);
  const bool has_room = ticket.ahead_bytes_ > 0 && latency >= kLongRoundTrip && took <= unloaded + unloaded / 4;
  if (has_room && limit_bytes_ < kFastGrowth * (ticket.ahead_bytes_ + bytes)) {
    limit_bytes_ += kFastGrowth * bytes;
  } else if (took <= allowed) {
    limit_bytes_ = std::clamp(fitting, limit_bytes_, limit_bytes_ + bytes);
  } else if (loaded && late_for_ >= kAllLateFor) {
    limit_bytes_ = std::clamp(fitting, kLimitBytesMin, limit_bytes_);
  }
}

}  // namespace cairn
