#include "fs/fuse/activity/programs.h"

#include <algorithm>
#include <fmt/core.h>
#include <optional>
#include <string_view>

#include "fs/fuse/callers/own_users.h"
#include "fs/fuse/leading_number.h"

namespace cairn {

namespace {

// A new process soon changes its name with execve(2), and perhaps its user. An old one rarely does.
constexpr Duration kKnownFirstFor = 200us;
constexpr Duration kKnownAtMostFor = 1s;
constexpr size_t kThreadsKnownMax = 4096;
constexpr int kAncestorsMax = 64;
constexpr int kRestartsMax = 3;  // /proc may also hide an ancestor forever

// The rest of the line that begins with `name`.
std::string_view status_line(std::string_view status, std::string_view name) {
  const size_t at = status.find(name);
  if (at == std::string_view::npos) return {};
  status.remove_prefix(at + name.size());
  return status.substr(0, status.find('\n'));
}

}  // namespace

Program Programs::read(uint32_t thread) const {
  Program program;
  if (thread == 0) return program;
  std::string status = about_(static_cast<int>(thread), "status");
  if (const std::optional<CallerInfo::Identity> identity = identity_in(status)) {
    program.uid = own_users().outside(identity->uid);
    program.borrows_user =
        identity->uid != 0 && status_line(status, "\nUid:\t") != fmt::format("{0}\t{0}\t{0}\t{0}", identity->uid);
  } else if (!is_kernel_thread(status)) {
    return program;
  }
  program.process = leading_number<uint32_t>(status_line(status, "\nTgid:\t"), 10);
  program.parent = leading_number<uint32_t>(status_line(status, "\nPPid:\t"), 10);
  // Threads often have names of their own.
  if (program.process != 0 && program.process != thread) status = about_(static_cast<int>(program.process), "status");
  if (const std::string_view name = status_line(status, "Name:\t"); !name.empty()) program.name = name;
  return program;
}

const ProgramRef& Programs::of(uint32_t thread, TimePoint now) {
  if (threads_.size() >= kThreadsKnownMax && !threads_.contains(thread)) threads_.clear();
  Known& known = threads_[thread];
  if (known.program && now < known.until) return known.program;
  Program program = read(thread);
  const bool same = known.program && *known.program == program;
  known.lasts = same ? std::min(4 * known.lasts, kKnownAtMostFor) : kKnownFirstFor;
  known.until = program.borrows_user ? now : now + known.lasts;
  known.program = std::make_shared<Program>(std::move(program));
  return known.program;
}

// An ancestor that has ended breaks the remembered line. Its children have a new parent by then, which /proc shows.
bool Programs::descends_from(const Program& program, uint32_t process, TimePoint now) {
  if (program.process == process) return true;
  uint32_t ancestor = program.parent;
  int restarts = 0;
  for (int i = 0; i < kAncestorsMax && ancestor > 1 && ancestor != process; ++i) {
    const Program known = restarts == 0 ? *of(ancestor, now) : read(ancestor);
    const bool restart = known.process == 0 && restarts++ < kRestartsMax;
    ancestor = restart ? read(program.process).parent : known.parent;
  }
  return ancestor == process;
}

}  // namespace cairn
