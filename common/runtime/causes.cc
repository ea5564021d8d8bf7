#include "common/runtime/causes.h"

namespace cairn {

namespace {

// Limits the time of explain(), for a call with very many steps.
constexpr int kStepsExplainedMax = 256;

// `share`: the part of the call that counts.
void add_remote_waits(std::vector<Wait>& waits, const Causes::Event& call, const std::string& server, double share) {
  const auto add = [&waits, share](Wait wait) {
    wait.time_us = static_cast<uint64_t>(static_cast<double>(wait.time_us) * share);
    add_wait(waits, std::move(wait));
  };
  const uint64_t whole_us = to_microseconds(call.end - call.begin);
  uint64_t left_us = std::min<uint64_t>(call.remote_us, whole_us);
  add({.kind = WaitKind::kNetwork, .server = server, .object = {}, .time_us = whole_us - left_us});
  for (Wait& wait : decode_waits(call.reported)) {
    wait.time_us = std::min(wait.time_us, left_us);
    left_us -= wait.time_us;
    if (wait.server.empty()) wait.server = server;
    add(std::move(wait));
  }
  add({.kind = WaitKind::kServer, .server = server, .object = {}, .time_us = left_us});
}

// Adds the last `counted` of the event.
void add_event_waits(std::vector<Wait>& waits, const Causes::Event& event, Duration counted) {
  if (counted <= Duration::zero()) return;
  const std::string name = event.name ? *event.name : "";
  if (event.kind == WaitKind::kNetwork) {
    add_remote_waits(waits, event, name, std::chrono::duration<double>(counted) / (event.end - event.begin));
    return;
  }
  Wait wait{.kind = event.kind, .server = {}, .object = {}, .time_us = to_microseconds(counted)};
  (event.kind == WaitKind::kNoAnswer ? wait.server : wait.object) = name;
  add_wait(waits, std::move(wait));
}

}  // namespace

Causes::Id Causes::add(Event event) {
  if (events_.size() < kEventsMax) {
    events_.push_back(std::move(event));
  } else {
    events_[last_ % kEventsMax] = std::move(event);
  }
  return ++last_;
}

void Causes::answered_late(Id attempt, uint32_t remote_us, std::string reported) {
  if (!find(attempt)) return;
  Event& event = events_[(attempt - 1) % kEventsMax];
  event.kind = WaitKind::kNetwork;
  event.remote_us = remote_us;
  event.reported = std::move(reported);
}

const Causes::Event* Causes::find(Id id) const {
  if (id == 0 || id > last_ || last_ - id >= kEventsMax) return nullptr;
  return &events_[(id - 1) % kEventsMax];
}

std::vector<Wait> Causes::explain(TimePoint since, TimePoint now) const {
  std::vector<Wait> waits;
  Duration other = now - since;
  const Event* event = find(current_);
  for (int step = 0; event && event->end > since && step < kStepsExplainedMax; ++step) {
    const TimePoint begin = std::max(event->begin, since);
    const Duration counted = std::max(std::min(event->end, now) - begin, Duration::zero());
    add_event_waits(waits, *event, counted);
    other -= counted;
    now = std::min(now, begin);
    event = find(event->before);
  }
  add_wait(waits, {.kind = WaitKind::kOther, .server = {}, .object = {}, .time_us = to_microseconds(other)});
  keep_longest(waits);
  return waits;
}

void NamedWait::end(WaitKind kind) const {
  Causes::Event event{.before = before_, .begin = begin_, .end = clock_.now(), .kind = kind};
  if (kind == WaitKind::kMemory) {  // memory is full because something else is slow
    const std::vector<Wait> reasons = causes_.explain(event.begin, event.end);
    if (reasons.empty()) return;
    const bool nested = reasons.front().kind == WaitKind::kMemory;
    event.name = std::make_shared<std::string>(nested ? reasons.front().object : describe(reasons.front()));
  }
  causes_.follow(causes_.add(std::move(event)));
}

}  // namespace cairn
