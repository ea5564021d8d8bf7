#include "fs/mount/restart/supervised_start.h"

#include <csignal>
#include <ctime>
#include <sys/wait.h>

namespace cairn {
namespace {

// A new `cairn hold` learns of the mount within a second.
constexpr int kLooksUntilGone = 5;

bool sleep_unless_stopped(timespec time) {
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGTERM);
  ::sigaddset(&signals, SIGINT);
  ::sigprocmask(SIG_BLOCK, &signals, nullptr);
  return ::sigtimedwait(&signals, nullptr, &time) < 0;
}

}  // namespace

bool pause_before_retry() {
  return sleep_unless_stopped({.tv_sec = 0, .tv_nsec = 200'000'000});
}

bool wait_until_needed(MountKeeper& keeper) {
  for (int missing = 0; missing < kLooksUntilGone;) {
    if (!sleep_unless_stopped({.tv_sec = 1, .tv_nsec = 0})) return false;
    (void)::waitpid(-1, nullptr, WNOHANG);  // the process that has handed the mount over
    Result<std::optional<MountKeeper::Offer>> looked = keeper.look();
    missing = looked && !*looked ? missing + 1 : 0;
    if (!looked || !*looked) continue;
    MountKeeper::Offer& offer = **looked;
    offer.files.close();
    if (!offer.served || offer.standby) break;
  }
  return true;
}

}  // namespace cairn
