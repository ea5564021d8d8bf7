#include "fs/fuse/kernel_mount.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <ranges>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "fs/fuse/callers/proc_file.h"
#include "fs/fuse/leading_number.h"
#include "fs/fuse/run_apart.h"
#include "fs/fuse/tree_ioctl.h"

extern char** environ;

namespace cairn {

namespace {

constexpr std::string_view kSourcePrefix = "cairn#";

std::string_view next_field(std::string_view& line) {
  size_t end = std::min(line.find(' '), line.size());
  std::string_view field = line.substr(0, end);
  line.remove_prefix(std::min(end + 1, line.size()));
  return field;
}

// proc(5) writes space, tab, newline, backslash and '#' as \NNN, in octal.
std::string unescaped(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    unsigned value = 0;
    if (text[i] == '\\' && i + 3 < text.size() &&
        std::from_chars(&text[i + 1], &text[i + 4], value, 8).ptr == &text[i + 4]) {
      out += static_cast<char>(value);
      i += 3;
    } else {
      out += text[i];
    }
  }
  return out;
}

// `options` is like "rw,user_id=1000,group_id=1000,...". Returns 0 if it has no user_id.
uint32_t user_of(std::string_view options) {
  constexpr std::string_view kUser = ",user_id=";
  size_t at = options.find(kUser);
  return at == options.npos ? 0 : leading_number<uint32_t>(options.substr(at + kUser.size()));
}

}  // namespace

std::string device_text(uint32_t device_number) {
  return fmt::format("{}:{}", device_number >> kDeviceMinorBits, device_number % (1U << kDeviceMinorBits));
}

std::vector<KernelMount> parse_mountinfo(std::string_view text) {
  std::vector<KernelMount> found;
  for (auto part : text | std::views::split('\n')) {
    std::string_view line(part);
    // 36 35 0:45 / /mnt rw,noatime master:1 - fuse.cairn cairn#host:9400 rw,...
    KernelMount mount;
    mount.id = leading_number<int>(next_field(line));
    next_field(line);
    std::string_view device = next_field(line);
    next_field(line);
    mount.mountpoint = unescaped(next_field(line));
    std::string_view flags = next_field(line);
    mount.read_only = flags == "ro" || flags.starts_with("ro,");
    mount.idmapped = flags.contains(",idmapped");
    size_t separator = line.find("- ");
    if (separator == line.npos) continue;
    line.remove_prefix(separator + 2);
    if (!is_cairn_type(next_field(line))) continue;
    mount.source = unescaped(next_field(line));
    mount.user = user_of(next_field(line));
    size_t colon = device.find(':');
    if (colon == device.npos) continue;
    mount.device_number =
        device_number_of(leading_number<uint32_t>(device), leading_number<uint32_t>(device.substr(colon + 1)));
    found.push_back(std::move(mount));
  }
  return found;
}

std::vector<KernelMount> kernel_mounts() {
  return parse_mountinfo(read_proc(0, "mountinfo"));
}

std::string masters_of_source(std::string_view source) {
  return source.starts_with(kSourcePrefix) ? std::string(source.substr(kSourcePrefix.size())) : std::string();
}

// fdinfo has a line like "mnt_id:\t30".
std::optional<int> mount_id(int fd) {
  constexpr std::string_view kName = "\nmnt_id:\t";
  const std::string text = read_proc(0, fmt::format("fdinfo/{}", fd).c_str());
  const size_t at = text.find(kName);
  if (at == text.npos) return std::nullopt;
  return leading_number<int>(std::string_view(text).substr(at + kName.size()));
}

std::optional<KernelMount> mount_of_descriptor(int fd) {
  const std::vector<KernelMount> mounts = kernel_mounts();
  const auto found = std::ranges::find(mounts, mount_id(fd).value_or(-1), &KernelMount::id);
  return found == mounts.end() ? std::nullopt : std::optional(*found);
}

std::string request_timeout_warning(std::string_view max, std::string_view by_default) {
  for (auto [name, text] : {std::pair("max", max), std::pair("default", by_default)}) {
    const uint32_t seconds = leading_number<uint32_t>(text);
    if (seconds == 0) continue;
    return fmt::format(
        "this machine's kernel aborts a FUSE mount when a request takes longer than {} s, which can happen while "
        "waiting for a lock or for servers that are down; to prevent this: sysctl fs.fuse.{}_request_timeout=0",
        seconds, name);
  }
  return {};
}

std::string hung_task_warning(std::string_view panic) {
  if (leading_number<uint32_t>(panic) == 0) return {};
  return "this machine's kernel panics when a process waits for long, which can happen on a hard mount while servers "
         "are down; to prevent this: sysctl kernel.hung_task_panic=0";
}

bool is_on_hard_mount(const std::string& path) {
  return ::getxattr(path.c_str(), kHardXattr, nullptr, 0) == 0;
}

Result<void> fusermount(const std::string& mountpoint, std::string flags) {
  std::string program = "fusermount3";
  std::string path = mountpoint;
  char* arguments[] = {program.data(), flags.data(), path.data(), nullptr};
  pid_t pid = 0;
  int failed = ::posix_spawnp(&pid, program.c_str(), nullptr, nullptr, arguments, environ);
  if (failed != 0) return Error(from_errno(failed), "fusermount3");
  int status = 0;
  while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  if (status != 0) return Error(ErrorCode::kIo, "fusermount3 failed");
  return {};
}

// A process that waits for a mount cannot always be killed, so a child does this.
bool is_dead_mount(const std::string& mountpoint) {
  constexpr int kWaitMaxMs = 2000;
  constexpr int kLookEveryMs = 10;
  pid_t child = ::fork();
  if (child < 0) return false;
  if (child == 0) {
    // The kernel would answer a plain stat() from its cache, also for a dead mount.
    struct statx ignored{};
    const int failed = ::statx(AT_FDCWD, mountpoint.c_str(), AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &ignored);
    ::_exit(failed != 0 && errno == ENOTCONN ? 0 : 1);
  }
  int status = 0;
  for (int waited_ms = 0; ::waitpid(child, &status, WNOHANG) == 0; waited_ms += kLookEveryMs) {
    if (waited_ms >= kWaitMaxMs) {
      ::kill(child, SIGKILL);
      return false;
    }
    ::poll(nullptr, 0, kLookEveryMs);
  }
  return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

// O_PATH opens the mountpoint without a request to the filesystem.
PinnedMount::PinnedMount(std::string mountpoint)
    : mountpoint_(std::move(mountpoint)), file_(::open(mountpoint_.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC)) {
  if (!file_) return;
  const std::optional<KernelMount> own = mount_of_descriptor(file_.fd());
  if (own && own->mountpoint == mountpoint_) device_number_ = own->device_number;
}

// syncfs(2) would need an open directory. A change of no options syncs, too.
void PinnedMount::sync() {
  if (!device_number_) return;
  const int context = ::fspick(file_.fd(), "", FSPICK_EMPTY_PATH | FSPICK_CLOEXEC);
  file_ = {};
  if (context >= 0)
    run_apart({context}, [context] { ::fsconfig(context, FSCONFIG_CMD_RECONFIGURE, nullptr, nullptr, 0); });
}

void PinnedMount::detach() {
  if (!device_number_) return;
  bool is_refused = false;
  const int fd = file_.release();
  run_apart({fd}, [&is_refused, fd] {
    const std::string exactly = "/proc/thread-self/fd/" + std::to_string(fd);
    is_refused = ::umount2(exactly.c_str(), MNT_DETACH) != 0 && errno == EPERM;
  });
  if (!is_refused) return;
  Result<void> detached = fusermount(mountpoint_, "-uz");
  if (!detached)
    log_warning("fuse.detach_failed", "mountpoint={} error={}", quoted(mountpoint_),
                quoted(detached.error().message()));
}

}  // namespace cairn
