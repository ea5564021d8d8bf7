// KernelRun: names that mounts change locally, with journals. If a mount dies or its session ends, its last changes may
// be undone.
#include <algorithm>

#include "tests/sim/kernel_run.h"

namespace cairn {

void KernelRun::names_changed(const CallPtr& call) {
  // A new leader accepts no changes before the sessions of dead mounts have ended.
  if (now() > calm_at_ + kWellAfter && !dead_sessions_.left(now())) told_until_ = now() - kToldWithin;
  std::deque<Told>& untold = untold_[call->mount];
  while (!untold.empty() && untold.front().at < told_until_)
    untold.pop_front();
  if (!options_.names) return;
  for (const Change& change : call->changes)
    untold.push_back({.change = change, .at = now()});
}

// Another mount has read the name, so the masters know it, and all changes before it.
void KernelRun::names_seen(const CallPtr& call, const Register& target) {
  for (size_t mount = 0; mount < untold_.size(); ++mount) {
    std::deque<Told>& untold = untold_[mount];
    auto is = [&](const Told& told) { return told.change.target == &target && told.at < call->begin; };
    if (mount != call->mount) untold.erase(untold.begin(), std::find_if(untold.rbegin(), untold.rend(), is).base());
  }
}

void KernelRun::names_may_be_lost(size_t mount) {
  for (const Told& told : untold_[mount])
    told.change.target->doubt(told.change.change);
}

}  // namespace cairn
