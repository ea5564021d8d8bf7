#include "fs/fuse/callers/caller_state.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdint>
#include <linux/capability.h>
#include <sstream>
#include <string>
#include <sys/syscall.h>

#include "fs/fuse/leading_number.h"

namespace cairn {

namespace {

constexpr uint64_t bit(int signal) {
  return uint64_t{1} << (signal - 1);
}
constexpr uint64_t kStopSignals = bit(SIGINT) | bit(SIGTERM) | bit(SIGQUIT) | bit(SIGHUP);

// Parses the hexadecimal set after `name`; 0 if that is missing. It must begin with a newline, because the first line
// has the program's name, which its user chooses. The kernel escapes newlines there.
uint64_t bit_set(std::string_view status, std::string_view name) {
  size_t at = status.find(name);
  if (at == std::string_view::npos) return 0;
  std::string_view digits = status.substr(at + name.size());
  digits.remove_prefix(std::min(digits.find_first_not_of(" \t"), digits.size()));
  return leading_number<uint64_t>(digits, 16);
}

// Parses the numbers on the line that begins with the name.
std::vector<uint32_t> numbers_in(std::string_view status, std::string_view name) {
  std::vector<uint32_t> numbers;
  size_t at = status.find(name);
  if (at == std::string_view::npos) return numbers;
  std::string_view line = status.substr(at + name.size());
  line = line.substr(0, line.find('\n'));
  constexpr std::string_view kSpaces = " \t";
  for (at = line.find_first_not_of(kSpaces); at != std::string_view::npos;
       at = line.find_first_not_of(kSpaces, line.find_first_of(kSpaces, at))) {
    uint32_t number = 0;
    if (std::from_chars(line.data() + at, line.data() + line.size(), number).ec != std::errc()) break;
    numbers.push_back(number);
  }
  return numbers;
}

// A missing entry in /proc proves nothing: /proc may hide the processes of other users (hidepid).
bool is_gone(int thread) {
  return ::kill(thread, 0) != 0 && errno == ESRCH;
}

}  // namespace

// The kernel turns a fatal signal into a SIGKILL for each thread of the process.
CallerState caller_state_of(std::string_view status) {
  uint64_t pending = bit_set(status, "\nSigPnd:") | bit_set(status, "\nShdPnd:");
  if (pending & bit(SIGKILL)) return CallerState::kKilled;
  uint64_t asked = pending & ~bit_set(status, "\nSigBlk:") & ~bit_set(status, "\nSigIgn:") & kStopSignals;
  return asked != 0 ? CallerState::kAskedToStop : CallerState::kWaits;
}

bool CallerInfo::is_effective(int thread, int capability) const {
  if (thread <= 0) return false;
  const std::string status = status_of(thread);
  return (bit_set(status, "\nCapEff:") >> capability & 1) != 0 && !is_kernel_thread(status);
}

// Compares the maps (user_namespaces(7)): a process can map all users of this namespace only with a capability over
// them. /proc/THREAD/ns would also show the namespace, but not to every user.
bool CallerInfo::has_our_users(int thread) const {
  return about_(thread, "uid_map") == about_(0, "uid_map");
}

// Each line of the map has three numbers: the first id inside, the first id outside, and the count.
bool CallerInfo::is_mapped(int thread, const char* map, uint32_t id) const {
  std::istringstream lines(about_(thread, map));
  for (uint64_t inside = 0, outside = 0, count = 0; lines >> inside >> outside >> count;) {
    if (id >= outside && id - outside < count) return true;
  }
  return false;
}

CallerState CallerInfo::state(int thread) const {
  if (thread <= 0) return CallerState::kAskedToStop;
  std::string status = status_of(thread);
  if (status.empty()) return is_gone(thread) ? CallerState::kKilled : CallerState::kAskedToStop;
  const CallerState state = caller_state_of(status);
  // systemd does this before a suspend. The kernel cannot freeze a thread that waits for FUSE.
  const bool is_to_freeze =
      state == CallerState::kWaits && about_(0, "root/sys/fs/cgroup/user.slice/cgroup.freeze") == "1\n";
  return is_to_freeze ? CallerState::kAskedToStop : state;
}

bool CallerInfo::is_ending(int thread) const {
  if (thread <= 0) return false;
  std::string status = status_of(thread);
  return status.empty() ? is_gone(thread) : is_ending_by(status);
}

// The kernel takes away the descriptor table of an exiting program before it closes the files. A program that calls
// execve() keeps its table.
bool is_ending_by(std::string_view status) {
  return status.contains("\nFDSize:\t0\n");
}

Fate CallerInfo::fate(int thread) const {
  if (thread <= 0) return Fate::kLives;
  const std::string status = status_of(thread);
  if (status.empty()) return is_gone(thread) ? Fate::kHasEnded : Fate::kLives;
  return fate_of(status);
}

// A process that exits has taken its SIGKILL. The signal that was sent to it stays pending.
Fate fate_of(std::string_view status) {
  if (status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n")) return Fate::kHasEnded;
  const CallerState state = caller_state_of(status);
  const bool has_no_memory = !status.contains("\nVmSize:");
  const bool is_killed = state == CallerState::kKilled || (state == CallerState::kAskedToStop && has_no_memory);
  return is_killed ? Fate::kIsBeingKilled : Fate::kLives;
}

// No program can ignore SIGSTOP. The line "Kthread:" would be clearer, but Linux 6.1 lacks it.
bool is_kernel_thread(std::string_view status) {
  return (bit_set(status, "\nSigIgn:") & bit(SIGSTOP)) != 0;
}

std::optional<CallerInfo::Identity> CallerInfo::identity(int thread) const {
  return thread > 0 ? identity_in(status_of(thread)) : std::nullopt;
}

// "Uid:\t1000\t1000\t1000\t1000\n": real, effective, saved and filesystem id. "Groups:\t4 24 1000 \n"
std::optional<CallerInfo::Identity> identity_in(std::string_view status) {
  constexpr size_t kForFiles = 3;
  const std::vector<uint32_t> users = numbers_in(status, "\nUid:"), groups = numbers_in(status, "\nGid:");
  if (users.size() <= kForFiles || groups.size() <= kForFiles || is_kernel_thread(status)) return std::nullopt;
  const std::vector<uint32_t> process = numbers_in(status, "\nTgid:");
  return CallerInfo::Identity{.uid = users[kForFiles],
                              .gid = groups[kForFiles],
                              .groups = numbers_in(status, "\nGroups:"),
                              .process = process.empty() ? 0 : process.front()};
}

bool CallerInfo::has_capability(int thread, int capability) const {
  return is_effective(thread, capability) && has_our_users(thread);
}

bool CallerInfo::has_capability_for(int thread, int capability, uint32_t uid, uint32_t gid) const {
  if (!is_effective(thread, capability)) return false;
  bool group_counts = capability != CAP_FOWNER;  // as in the kernel's inode_owner_or_capable()
  return has_our_users(thread) ||
         (is_mapped(thread, "uid_map", uid) && (!group_counts || is_mapped(thread, "gid_map", gid)));
}

bool may_rename_by(std::string_view call) {
  // The numbers are those of 32-bit programs. In 64-bit programs, they belong to calls without a path.
#if defined(__x86_64__)
  constexpr std::array kRenames{SYS_rename, SYS_renameat, SYS_renameat2, 38, 302, 353};
#elif defined(__aarch64__)
  constexpr std::array kRenames{SYS_renameat, SYS_renameat2, 329, 382};
#else
  constexpr std::array<int, 0> kRenames{};
#endif
  int number = -1;
  std::from_chars(call.data(), call.data() + call.size(), number);
  // Threads of the kernel, as for io_uring or an NFS server, have no program counter.
  if (kRenames.empty() || number < 0 || call.ends_with(" 0x0\n")) return true;
  return std::ranges::count(kRenames, number) > 0;
}

std::optional<bool> is_writing_by(std::string_view call) {
  constexpr std::array kWrites{SYS_write, SYS_pwrite64, SYS_writev, SYS_pwritev, SYS_pwritev2, SYS_io_submit};
  int number = -1;
  std::from_chars(call.data(), call.data() + call.size(), number);
  if (call.ends_with(" 0x0\n")) return std::nullopt;  // a thread of the kernel
  if (number == SYS_ftruncate) return false;
  return std::ranges::count(kWrites, number) > 0 ? std::optional(true) : std::nullopt;
}

bool is_reading_by(std::string_view call) {
  constexpr std::array kReads{SYS_read,    SYS_pread64,  SYS_readv,  SYS_preadv,
                              SYS_preadv2, SYS_sendfile, SYS_splice, SYS_copy_file_range};
  int number = -1;
  std::from_chars(call.data(), call.data() + call.size(), number);
  return !call.ends_with(" 0x0\n") && std::ranges::contains(kReads, number);
}

}  // namespace cairn
