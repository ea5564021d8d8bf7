#include "fs/cli/interrupts.h"

#include <algorithm>
#include <atomic>
#include <csignal>
#include <poll.h>

#include "common/runtime/hangup.h"

namespace cairn {

namespace {

std::atomic<bool>& interrupt_seen() {
  static std::atomic<bool> seen = false;
  return seen;
}

}  // namespace

void catch_interrupts() {
  interrupt_seen() = false;
  struct sigaction action{};
  action.sa_handler = [](int) { interrupt_seen() = true; };
  action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
  for (const int signal : {SIGINT, SIGTERM})
    ::sigaction(signal, &action, nullptr);
  if (!is_hangup_ignored()) ::sigaction(SIGHUP, &action, nullptr);
}

bool interrupted() {
  return interrupt_seen();
}

bool wait_for_input(int descriptor, Duration time) {
  pollfd wanted{.fd = descriptor, .events = POLLIN, .revents = 0};
  return !interrupted() && ::poll(&wanted, 1, static_cast<int>(std::max<int64_t>(time / 1ms, 0))) > 0;
}

}  // namespace cairn
