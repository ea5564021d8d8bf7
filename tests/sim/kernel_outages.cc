// Faults of the servers that permit no error, and end no session. With --hard: outages of all masters or all
// chunkservers that outlast every limit of a soft mount. With --stalls: masters that are slower than a session is long.
#include <algorithm>
#include <fmt/format.h>

#include "tests/sim/kernel_run.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
constexpr uint64_t kOutagesMax = 3;
constexpr Duration kOutageMin = 80s;       // more than a request's timeout
constexpr Duration kLongOutageMin = 640s;  // more than the limits of a notification, and of a recall
constexpr Duration kEndsAfterOutage = 60s;
}  // namespace

// Returns false if another kind of fault may begin.
bool KernelRun::next_outage() {
  if (std::ranges::any_of(calls_, [this](const auto& call) { return has_met_outage(*call.second); })) return true;
  if (outages_ == kOutagesMax || !work_left() || !random_->chance(1, 2)) return false;
  const bool of_masters = random_->chance(1, 2), crashes = random_->chance(1, 2);
  const Duration shortest = random_->chance(1, 6) ? kLongOutageMin : kOutageMin;
  const Duration duration = shortest + some(30s);
  tell(fmt::format("outage: all {} {} for {} s", of_masters ? "masters" : "chunkservers", crashes ? "crash" : "stop",
                   duration / 1s));
  ++outages_;
  result_.count_fault(of_masters ? "all masters are down" : "all chunkservers are down");
  const Duration spread = some(5s);  // of the returns
  const std::vector<size_t> masters = cluster_.wanted_masters();
  for (size_t i = 0; i < (of_masters ? masters.size() : cluster_.servers()); ++i) {
    const size_t number = of_masters ? masters[i] : i;
    SimNode& node = of_masters ? cluster_.master(number) : cluster_.server(number);
    crashes ? node.crash(Crash::kProcess) : node.pause();
    later(duration + some(spread), [this, &node, number, of_masters, crashes] {
      tell("back: " + node.name());
      if (of_masters) master_changes();
      if (!crashes) return node.resume();
      of_masters ? cluster_.start_master(number) : cluster_.start_server(number);
    });
  }
  const Duration whole = calm_at_ - now();
  outage_end_ = calm_at_;
  outage_time_ += whole;
  if (now() < may_fail_until_) may_fail_until_ += whole;  // the report of an earlier loss is delayed, too
  dead_sessions_.stand_still(now(), whole);
  locks_.outage(now(), outage_end_);
  return true;
}

// As on an overloaded machine: the masters work only for moments.
void KernelRun::next_stall() {
  const std::optional<size_t> leader = cluster_.leading_master();
  const Duration longest = some(12s);
  const TimePoint until = now() + some(12s);
  result_.count_fault("masters stall");
  const bool are_all = !leader || random_->chance(1, 2);
  for (const size_t master : are_all ? cluster_.wanted_masters() : std::vector{*leader})
    stall(master, longest, until);
}

void KernelRun::stall(size_t master, Duration longest, TimePoint until) {
  SimNode& node = cluster_.master(master);
  const Duration duration = some(longest);
  const bool is_disk = random_->chance(1, 2);
  tell(fmt::format("fault: master{}{} stalls for {} ms", master, is_disk ? "'s disk" : "", duration / 1ms));
  is_disk ? node.disks().at(0).hang_until(now() + duration) : node.pause();
  later(duration, [this, &node, master, longest, until] {
    if (node.paused()) node.resume();
    master_changes();
    connections_cut_at_ = now();
    if (now() >= until) return;
    later(some(random_->chance(1, 2) ? Duration(5ms) : 500ms), [=, this] { stall(master, longest, until); });
  });
}

// A wait for a lock may take any time.
bool KernelRun::has_met_outage(const Call& call) const {
  return !call.signal && call.begin < outage_end_;
}

void KernelRun::watch_outage() {
  if (now() < outage_end_ + kEndsAfterOutage) return;
  for (const auto& [number, call] : calls_) {
    if (!has_met_outage(*call)) continue;
    fail(fmt::format("call {} ({}) has not ended {} s after the outage; requests without an answer:{}", number,
                     call->what, kEndsAfterOutage / 1s, kernel(call->mount)->waiting()));
  }
}

}  // namespace cairn
