#include "fs/cli/time_options.h"

#include <chrono>
#include <fmt/core.h>

#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {
namespace {

int64_t time_of_command_ns() {
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  return now.count();
}

}  // namespace

Result<int64_t> parse_past_time_ns(const std::string& text) {
  const int64_t now_ns = time_of_command_ns();
  Result<int64_t> ns = parse_typed_time_ns(text, now_ns);
  if (ns && *ns > now_ns) {
    complain(fmt::format("warning: '{}' is in the future: it is now {} in local time, which is {}", text,
                         local_time_text(now_ns), utc_text(now_ns)));
  }
  return ns;
}

std::string lock_end_text(uint64_t locked_ms) {
  return locked_ms == 0 ? "-" : local_time_text(time_of_command_ns() + static_cast<int64_t>(locked_ms) * 1'000'000);
}

void report_locking_rule(const std::string& directory, uint64_t lock_ms) {
  if (lock_ms == 0) return;
  complain(fmt::format("{}: with --lock {}, a snapshot of this moment is locked at most until {}", directory,
                       duration_text(lock_ms), lock_end_text(lock_ms)));
}

}  // namespace cairn
