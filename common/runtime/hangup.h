// `nohup` starts a program with SIGHUP ignored. A command that would end at that signal must then leave it alone.
#pragma once

#include <csignal>

namespace cairn {

inline bool is_hangup_ignored() {
  struct sigaction present{};
  return ::sigaction(SIGHUP, nullptr, &present) == 0 && present.sa_handler == SIG_IGN;
}

}  // namespace cairn
