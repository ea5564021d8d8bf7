#include "fs/client/data/patience.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr uint64_t kRequestMask = (uint64_t{1} << 63) - 1;       // the kernel uses the highest bit as a flag
constexpr Duration kOutageGapMax = std::chrono::seconds(30);     // longer than any attempt
constexpr Duration kFullAnswerGapMax = std::chrono::seconds(5);  // the masters answer a waiting writer more often
}  // namespace

void Patience::soften() {
  if (!std::exchange(is_hard_, false)) return;
  ends_at_ = ordinary_deadline();
  for (Timer& timer : timers_)
    timer.schedule();
}

// ---------------------------------------------------------------- deadlines

Deadline Patience::deadline(uint64_t request) const {
  return {is_hard_ ? Deadline::kPatient : ordinary_deadline(), request};
}

TimePoint Patience::for_attempt(Deadline deadline) const {
  return deadline.is_patient() ? std::min(now() + kAttemptMax, ends_at_) : deadline.time_;
}

TimePoint Patience::end_of(Deadline deadline) const {
  if (!deadline.is_patient()) return deadline.time_;
  return is_abandoned(deadline) ? TimePoint{} : ends_at_;
}

// ---------------------------------------------------------------- waits

Patience::Timer::Timer(Patience& patience, Deadline deadline, std::move_only_function<void()> fire)
    : patience_(patience), deadline_(deadline), fire_(std::move(fire)) {
  if (deadline_.is_patient()) patience_.timers_.push_back(*this);
  schedule();
}

Patience::Timer::~Timer() {
  if (scheduled_ != 0) patience_.clock_.cancel(scheduled_);
}

void Patience::Timer::schedule() {
  Clock& clock = patience_.clock_;
  const TimePoint end = patience_.end_of(deadline_);
  if (end == kNever) return;
  if (scheduled_ != 0) clock.cancel(scheduled_);
  scheduled_ = clock.call_at(deadline_.is_patient() ? std::max(end, clock.now()) : end, [this] {
    unlink();
    scheduled_ = 0;
    std::exchange(fire_, nullptr)();
  });
}

// Condition and Semaphore wait with a Clock. This one has a single timer, which ignores its time and fires at the
// deadline.
class Patience::TimerClock final : public Clock {
 public:
  static constexpr TimePoint kIgnored{};
  TimerClock(Patience& patience, Deadline deadline) : patience_(patience), deadline_(deadline) {}

  TimePoint now() const override { return patience_.now(); }
  WallTime wall() const override { return patience_.clock_.wall(); }
  TimerId call_at(TimePoint /*when*/, std::move_only_function<void()> fire) override {
    timer_.emplace(patience_, deadline_, std::move(fire));
    return 1;
  }
  void cancel(TimerId /*timer*/) override { timer_.reset(); }

 private:
  Patience& patience_;
  const Deadline deadline_;
  std::optional<Timer> timer_;
};

Task<Result<void>> Patience::wait(Condition& condition, Deadline deadline) {
  return deadline.is_patient() ? wait_patiently(condition, deadline) : condition.wait_until(clock_, deadline.time_);
}

Task<Result<void>> Patience::wait_patiently(Condition& condition, Deadline deadline) {
  TimerClock clock(*this, deadline);
  Result<void> notified = co_await condition.wait_until(clock, TimerClock::kIgnored);
  co_return notified;
}

Task<Result<Semaphore::Permit>> Patience::acquire(Semaphore& semaphore, uint64_t units, Deadline deadline) {
  // Each write comes here, so do not allocate a second coroutine frame unless it must wait.
  if (Semaphore::Permit permit; semaphore.try_acquire(units, permit)) co_return permit;
  TimerClock clock(*this, deadline);
  Result<Semaphore::Permit> permit = co_await semaphore.acquire_until(units, clock, TimerClock::kIgnored);
  co_return permit;
}

// ---------------------------------------------------------------- abandoned requests

void Patience::abandon(uint64_t request) {
  abandoned_.insert(request & kRequestMask);
  for (Timer& timer : timers_) {
    if (((timer.deadline_.request_ ^ request) & kRequestMask) == 0) timer.schedule();
  }
}

void Patience::forget_abandoned(uint64_t request) {
  abandoned_.erase(request & kRequestMask);
}

bool Patience::is_abandoned(uint64_t request) const {
  return abandoned_.contains(request & kRequestMask);
}

bool Patience::is_abandoned(Deadline deadline) const {
  return deadline.is_patient() && is_abandoned(deadline.request_);
}

// ---------------------------------------------------------------- outages

void Patience::note_outage(std::string_view servers, const Error& error) {
  if (!is_hard_) return;
  if (!waits_for_servers()) outage_ = Outage{.began = now(), .logged = now()};
  Outage& outage = outage_.value();
  outage.last = now();
  if (outage.last < outage.logged + timeout_) return;
  outage.logged = outage.last;
  log_warning("client.waits_for_servers", "servers={} seconds={} error={}", servers, (outage.last - outage.began) / 1s,
              quoted(error.message()));
}

bool Patience::waits_for_servers() const {
  return outage_ && now() < outage_->last + kOutageGapMax;
}

// ---------------------------------------------------------------- SpaceWait

bool SpaceWait::note_full() {
  const TimePoint now = patience_.now();
  waited_ = last_ ? waited_ + std::min(now - *last_, kFullAnswerGapMax) : Duration::zero();
  last_ = now;
  return waited_ >= patience_.timeout();
}

bool SpaceWait::note_full(Deadline deadline, Duration ahead) {
  return deadline.is_patient() ? note_full() : patience_.is_over(deadline, ahead);
}

}  // namespace cairn
