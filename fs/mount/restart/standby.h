// Standby is the `cairn mount` that `cairn hold --standby` starts for a mount without a watchdog. It serves the mount
// until a regular `cairn mount` takes over. For a process without threads.
#pragma once

#include <string>
#include <string_view>
#include <sys/types.h>
#include <vector>

#include "common/runtime/boot_clock.h"

namespace cairn {

class Standby {
 public:
  // From the message "ready" (holder.h).
  void set_arguments(std::string_view text);
  // Does nothing if it runs, if the arguments are unknown, or if the previous one began less than a second ago.
  void start();
  // Call this for each child that has ended.
  void has_ended(pid_t child);
  void ask_to_end() const;

 private:
  std::vector<std::string> arguments_;
  pid_t pid_ = -1;
  TimePoint next_start_{};
};

}  // namespace cairn
