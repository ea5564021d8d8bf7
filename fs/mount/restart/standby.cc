#include "fs/mount/restart/standby.h"

#include <chrono>
#include <csignal>
#include <ranges>
#include <unistd.h>

#include "common/base/log.h"
#include "fs/mount/exec_arguments.h"

namespace cairn {

void Standby::set_arguments(std::string_view text) {
  arguments_.clear();
  if (!text.ends_with('\0')) return;  // it did not fit into the message
  arguments_ = {"cairn", "mount", "--standby"};
  for (const auto word : text.substr(0, text.size() - 1) | std::views::split('\0'))
    arguments_.emplace_back(std::string_view(word));
}

void Standby::start() {
  if (pid_ > 0 || arguments_.empty() || boot_time_now() < next_start_) return;
  next_start_ = boot_time_now() + std::chrono::seconds(1);
  pid_ = ::fork();
  if (pid_ != 0) return;
  ::execv("/proc/self/exe", argument_pointers(arguments_).data());
  log_error("hold.standby_failed", "error={}", quoted(errno_error("exec").message()));
  ::_exit(1);
}

void Standby::has_ended(pid_t child) {
  if (child == pid_) pid_ = -1;
}

void Standby::ask_to_end() const {
  if (pid_ > 0) ::kill(pid_, SIGTERM);
}

}  // namespace cairn
