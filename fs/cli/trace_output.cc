#include "fs/cli/trace_output.h"

#include <algorithm>
#include <ctime>
#include <fmt/core.h>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "fs/admin/activity/activity.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

constexpr uint64_t kWaitShownFromPercent = 5;

std::string time_of_day(int64_t wall_ns) {
  const time_t seconds = wall_ns / 1'000'000'000;
  tm local{};
  ::localtime_r(&seconds, &local);
  return fmt::format("{:02}:{:02}:{:02}.{:06}", local.tm_hour, local.tm_min, local.tm_sec, wall_ns / 1000 % 1'000'000);
}

std::string waits_text(const CallRecord& call) {
  std::string text;
  for (const Wait& wait : call.waits) {
    const bool says_nothing = wait.kind == WaitKind::kOther && call.waits.size() == 1;
    if (says_nothing || wait.time_us * 100 < call.duration_us * kWaitShownFromPercent) continue;
    text += fmt::format("{}{} {}", text.empty() ? "  [" : "; ", human_duration_us(wait.time_us), describe(wait));
  }
  return text.empty() ? text : text + "]";
}

}  // namespace

void print_call(const CallRecord& call) {
  const std::string result = call.error == 0 && call.bytes > 0 ? human_bytes(call.bytes) : result_name(call);
  print_line("{} {:>8}  {} {}[{}]  {} {} = {}{}", time_of_day(call.began), human_duration_us(call.duration_us),
             caller_name(call.uid), call.program, call.process, call.call, call.path, result, waits_text(call));
}

void print_call_summary(const CallSummary& summary) {
  if (summary.by_call.empty()) {
    print_line("no calls reached the mount");
    return;
  }
  const auto percent = [&summary](uint64_t us) { return us * 100 / std::max<uint64_t>(summary.time_us, 1); };
  std::vector<std::pair<std::string, CallSummary::Sum>> calls(summary.by_call.begin(), summary.by_call.end());
  std::ranges::sort(calls, std::greater<>(), [](const auto& call) { return call.second.time_us; });
  print_line("{:>6} {:>9} {:>9} {:>9} {:>9} {:>7}  CALL", "SHARE", "TIME", "MEAN", "LONGEST", "CALLS", "ERRORS");
  for (const auto& [name, sum] : calls) {
    print_line("{:>4} % {:>9} {:>9} {:>9} {:>9} {:>7}  {}", percent(sum.time_us), human_duration_us(sum.time_us),
               human_duration_us(sum.time_us / sum.calls), human_duration_us(sum.longest_us), sum.calls, sum.errors,
               name);
  }
  print_line("\n{:>6} {:>9}  WAITED FOR", "SHARE", "TIME");
  for (const Wait& wait : summary.longest_waits())
    print_line("{:>4} % {:>9}  {}", percent(wait.time_us), human_duration_us(wait.time_us), describe(wait));
}

}  // namespace cairn
