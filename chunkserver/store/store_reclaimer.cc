#include "chunkserver/store/store_reclaimer.h"

#include "common/base/log.h"

namespace cairn {
namespace {

constexpr Duration kBusyPause = 100ms;  // so that neighboring ranges can merge
constexpr Duration kIdlePause = 1s;

}  // namespace

void StoreReclaimer::kick() {
  if (running_ || health_.closing() || health_.failed()) return;
  running_ = true;
  tasks_.spawn(run());
}

Task<void> StoreReclaimer::run() {
  Duration pause = kBusyPause;
  while (!health_.failed()) {
    Result<void> slept = co_await tasks_.sleep_for(pause);
    if (!slept) break;
    if (space_.outdated()) {
      Result<void> sampled = co_await space_.sample();
      if (!sampled) break;
    }
    const bool frees_space = log_.has_work();
    Result<void> done = co_await segments_.reclaim();
    // The next heartbeat must show this space: the masters let writers wait only briefly after a deletion.
    if (done && frees_space) done = co_await space_.sample();
    if (!done) break;
    Result<bool> cleaned = co_await cleaner_.clean_one();
    if (!cleaned && !health_.closing()) {
      log_warning("store.clean_failed", "directory={} error={}", health_.folder(), quoted(cleaned.error().message()));
    }
    const bool merged = co_await merger_.merge();
    bool busy = merged || (cleaned && *cleaned);
    if (!log_.has_work() && !busy) break;
    pause = busy ? kBusyPause : kIdlePause;
  }
  running_ = false;
}

}  // namespace cairn
