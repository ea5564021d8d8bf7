#include "fs/client/data/patience.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
// A patient deadline is this time, 146 years after the boot, plus the number of its request in nanoseconds.
constexpr TimePoint kFirstPatient{Duration(int64_t{1} << 62)};
constexpr uint64_t kRequestMask = (uint64_t{1} << 61) - 1;  // the kernel uses the highest bit as a flag
constexpr Clock::TimerId kPatientTimerBit = uint64_t{1} << 63;
constexpr Duration kOutageGapMax = std::chrono::seconds(30);     // longer than any attempt
constexpr Duration kFullAnswerGapMax = std::chrono::seconds(5);  // the masters answer a waiting writer more often
}  // namespace

Patience::~Patience() {
  for (const auto& [id, timer] : timers_) {
    if (timer.real != 0) clock_.cancel(timer.real);
  }
}

void Patience::soften() {
  if (!std::exchange(is_hard_, false)) return;
  ends_at_ = ordinary_deadline();
  for (auto& [id, timer] : timers_)
    schedule(id, timer);
}

// ---------------------------------------------------------------- deadlines

TimePoint Patience::deadline(uint64_t request) const {
  return is_hard_ ? for_request(kFirstPatient, request) : ordinary_deadline();
}

bool Patience::is_patient(TimePoint deadline) {
  return deadline >= kFirstPatient && deadline != kNever;
}

TimePoint Patience::for_request(TimePoint deadline, uint64_t request) {
  return is_patient(deadline) ? kFirstPatient + Duration(static_cast<int64_t>(request & kRequestMask)) : deadline;
}

TimePoint Patience::unless_patient(TimePoint limit, TimePoint deadline) {
  return is_patient(deadline) ? deadline : std::min(limit, deadline);
}

TimePoint Patience::for_attempt(TimePoint deadline) const {
  return is_patient(deadline) ? std::min(now() + kAttemptMax, ends_at_) : deadline;
}

TimePoint Patience::end_of(TimePoint deadline) const {
  if (!is_patient(deadline)) return deadline;
  return is_abandoned(deadline) ? TimePoint{} : ends_at_;
}

// ---------------------------------------------------------------- abandoned requests

void Patience::abandon(uint64_t request) {
  abandoned_.insert(request & kRequestMask);
  const TimePoint own = for_request(kFirstPatient, request);
  for (auto& [id, timer] : timers_) {
    if (timer.deadline == own) schedule(id, timer);
  }
}

void Patience::forget_abandoned(uint64_t request) {
  abandoned_.erase(request & kRequestMask);
}

bool Patience::is_abandoned(uint64_t request) const {
  return abandoned_.contains(request & kRequestMask);
}

bool Patience::is_abandoned(TimePoint deadline) const {
  return is_patient(deadline) && is_abandoned(static_cast<uint64_t>((deadline - kFirstPatient).count()));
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

// ---------------------------------------------------------------- timers

Clock::TimerId Patience::call_at(TimePoint when, std::move_only_function<void()> fire) {
  if (!is_patient(when)) return clock_.call_at(when, std::move(fire));
  const TimerId id = ++last_timer_ | kPatientTimerBit;
  schedule(id, timers_.emplace(id, PatientTimer{.deadline = when, .fire = std::move(fire)}).first->second);
  return id;
}

void Patience::cancel(TimerId timer) {
  if ((timer & kPatientTimerBit) == 0) return clock_.cancel(timer);
  const auto found = timers_.extract(timer);
  if (found && found.mapped().real != 0) clock_.cancel(found.mapped().real);
}

void Patience::schedule(TimerId id, PatientTimer& timer) {
  const TimePoint end = end_of(timer.deadline);
  if (end == kNever) return;
  if (timer.real != 0) clock_.cancel(timer.real);
  timer.real = clock_.call_at(std::max(end, now()), [this, id] { timers_.extract(id).mapped().fire(); });
}

// ---------------------------------------------------------------- SpaceWait

bool SpaceWait::note_full() {
  const TimePoint now = patience_.now();
  waited_ = last_ ? waited_ + std::min(now - *last_, kFullAnswerGapMax) : Duration::zero();
  last_ = now;
  return waited_ >= patience_.timeout();
}

bool SpaceWait::note_full(TimePoint deadline, Duration ahead) {
  return Patience::is_patient(deadline) ? note_full() : patience_.is_over(deadline, ahead);
}

}  // namespace cairn
