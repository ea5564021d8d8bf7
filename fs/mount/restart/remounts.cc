#include "fs/mount/restart/remounts.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <fcntl.h>
#include <spawn.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/runtime/boot_clock.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/fuse/leading_number.h"
#include "fs/mount/exec_arguments.h"

namespace cairn {

namespace {
constexpr Duration kRequestWait = std::chrono::seconds(2);
constexpr Duration kCheckWait = std::chrono::seconds(30);
// The new process may wait for the masters, and then the previous program, too.
constexpr Duration kOutcomeWait = std::chrono::minutes(5);
constexpr size_t kPrintedBytesMax = 2000;
constexpr std::string_view kCheckPassed = "ready\n";

bool is_on_mount(int program, uint32_t device_number) {
  struct statx file{};
  return ::statx(program, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &file) == 0 &&
         device_number_of(file) == device_number;
}
}  // namespace

Remounts::Remounts(OwnedFile listener, std::string path, std::vector<std::string> arguments, const MountFiles& files)
    : listener_(std::move(listener)), path_(std::move(path)), arguments_(std::move(arguments)), files_(files) {}

Remounts::~Remounts() {
  stop_check();
  ::unlink(path_.c_str());
}

int Remounts::descriptor() const {
  if (!request_.requester) return listener_.fd();
  return output_ ? output_.fd() : request_.requester.fd();
}

std::optional<Remounts::Request> Remounts::step() {
  if (!request_.requester) {
    request_.requester = accept_messages(listener_.fd());
    deadline_ = boot_time_now() + kRequestWait;
  }
  if (!request_.requester) return std::nullopt;
  if (boot_time_now() > deadline_) {
    refuse("the new program has not finished its check in time");
    return std::nullopt;
  }
  if (output_) return read_check();
  std::optional<SocketMessage> message = receive_message(request_.requester.fd());
  if (!message) return std::nullopt;
  if (message->verb != "remount" || message->files.size() != 1) {
    request_ = {};
    return std::nullopt;
  }
  request_.program = std::move(message->files.front());
  if (Result<void> begun = begin_check(); !begun) refuse(in_words(begun.error()));
  return std::nullopt;
}

Result<void> Remounts::begin_check() {
  // Root of another container may have fewer privileges than the program would get here.
  if (!is_in_own_pid_namespace(request_.requester.fd()))
    return Error(ErrorCode::kPermission,
                 "the command must run in the same container as the mount, or both outside of one");
  if (is_on_mount(request_.program.fd(), files_.device_number))
    return Error(ErrorCode::kInvalid, "the program is stored on the mount itself: copy it to another filesystem");
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return errno_error("pipe");
  output_ = OwnedFile(ends[0]);
  const OwnedFile input(ends[1]);
  ::fcntl(output_.fd(), F_SETFL, O_NONBLOCK);
  std::vector<std::string> arguments = arguments_;
  arguments.push_back("--take-over=" + to_text(Succession{.files = {.memory = files_.memory}}));
  arguments.emplace_back("--only-check");
  // The program must inherit the memory. Before glibc 2.29, a dup2 onto the same number leaves close-on-exec set.
  const OwnedFile memory(::fcntl(files_.memory, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
  if (!memory) return errno_error("passing the mount's state on");
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, input.fd(), STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, input.fd(), STDERR_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, memory.fd(), files_.memory);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);  // see stop_check()
  const std::string program = "/proc/self/fd/" + std::to_string(request_.program.fd());
  const int failure =
      ::posix_spawn(&check_, program.c_str(), &actions, &attributes, argument_pointers(arguments).data(), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  if (failure != 0) return Error(from_errno(failure), "starting the new program");
  deadline_ = boot_time_now() + kCheckWait;
  return {};
}

std::optional<Remounts::Request> Remounts::read_check() {
  std::array<char, 1024> part{};
  const ssize_t got = ::read(output_.fd(), part.data(), part.size());
  if (got > 0 && printed_.size() < kPrintedBytesMax) printed_.append(part.data(), static_cast<size_t>(got));
  if (got > 0 || (got < 0 && errno == EAGAIN)) return std::nullopt;
  if (printed_.ends_with(kCheckPassed)) {
    stop_check();
    return std::exchange(request_, {});
  }
  std::string_view reason = printed_;
  if (reason.starts_with("cairn: ")) reason.remove_prefix(reason.find(' ') + 1);
  refuse(reason.empty() ? "the new program has died" : std::string(reason.substr(0, reason.find('\n'))));
  return std::nullopt;
}

// Does not wait, because the kernel may hold the process up. The watchdog reaps children that lead a process group.
void Remounts::stop_check() {
  if (check_ != 0) ::kill(std::exchange(check_, 0), SIGKILL);
  output_ = {};
  printed_.clear();
}

void Remounts::refuse(const std::string& reason) {
  log_warning("mount.remount_refused", "reason={}", cairn::quoted(reason));
  send_message(request_.requester.fd(), "failed " + reason + "; the previous process continues");
  stop_check();
  request_ = {};
}

Result<Duration> request_remount(const std::string& socket) {
  const OwnedFile program(::open("/proc/self/exe", O_RDONLY | O_CLOEXEC));
  if (!program) return errno_error("/proc/self/exe");
  Result<OwnedFile> watchdog = connect_for_messages(socket);
  if (!watchdog) return Error(ErrorCode::kUnavailable, in_words(watchdog.error()));
  send_message(watchdog->fd(), "remount", std::array{program.fd()});
  std::optional<SocketMessage> outcome = receive_message(watchdog->fd(), kOutcomeWait);
  if (!outcome) return Error(ErrorCode::kTimeout, "the new process is not ready yet; see the mount's log");
  if (outcome->verb.empty()) return Error(ErrorCode::kUnavailable, "the mount's watchdog has ended");
  if (outcome->verb != "done") return Error(ErrorCode::kIo, outcome->rest);
  return std::chrono::milliseconds(leading_number<int64_t>(outcome->rest));
}

}  // namespace cairn
