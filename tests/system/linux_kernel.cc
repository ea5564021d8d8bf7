// Runs the tests of tests/sim/kernel_rules_test.cc on the running Linux, through /dev/fuse. Needs root.
//
// Each call runs in a process of its own, which shares the test's descriptors. That process lives until the test ends,
// because unmapping a file would write its dirty pages. The mount is in a private namespace.
#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <dirent.h>
#include <fstream>
#include <iterator>
#include <poll.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/support/kernel_rules/fixture.h"
#include "tests/support/patience.h"

namespace cairn {
namespace {

constexpr size_t kDataBytesMax = 64 << 10;  // that a call can read

// In memory that a call's process shares with the test.
struct SharedResult {
  std::atomic<bool> returned = false;
  int error = 0;
  int64_t value = 0;
  struct stat attributes{};
  std::array<char, kDataBytesMax> data{};
};

std::string text_of(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// The kernel copies from or to the mapping, so a bad page gives EFAULT instead of SIGBUS.
int64_t use_mapping(const Syscall& call, SharedResult& out) {
  const size_t size = call.kind == Syscall::kLoad ? call.size : call.data.size();
  void* mapping = ::mmap(nullptr, call.offset + size, PROT_READ | PROT_WRITE, MAP_SHARED, call.file, 0);
  if (mapping == MAP_FAILED) return -1;
  const iovec mapped{static_cast<char*>(mapping) + call.offset, size};
  std::ranges::copy(call.data, out.data.begin());
  const iovec own{out.data.data(), size};
  return call.kind == Syscall::kLoad ? ::process_vm_writev(::getpid(), &mapped, 1, &own, 1, 0)
                                     : ::process_vm_readv(::getpid(), &mapped, 1, &own, 1, 0);
}

int64_t notify(int device, std::string message) {
  fuse_out_header head{};
  std::memcpy(&head, message.data(), sizeof head);
  const iovec pieces[] = {{message.data(), message.size()}, {nullptr, head.len - message.size()}};
  return ::writev(device, pieces, 2);
}

// Returns -1 after an error.
int64_t make_call(const Syscall& call, const std::string& root, int device, SharedResult& out) {
  const std::string path = root + call.path;
  const std::string to = root + call.to;
  auto offset = static_cast<off_t>(call.offset);
  off_t to_offset = offset;
  const auto size = static_cast<off_t>(call.size);
  switch (call.kind) {
    case Syscall::kStat:
      return ::stat(path.c_str(), &out.attributes);
    case Syscall::kOpen:
      return ::open(path.c_str(), call.flags, 0644);
    case Syscall::kMkdir:
      return ::mkdir(path.c_str(), 0755);
    case Syscall::kUnlink:
      return ::unlink(path.c_str());
    case Syscall::kRename:
      return ::rename(path.c_str(), to.c_str());
    case Syscall::kLink:
      return ::link(path.c_str(), to.c_str());
    case Syscall::kList:
      return ::getdents64(::open(path.c_str(), O_RDONLY | O_DIRECTORY), out.data.data(), out.data.size());
    case Syscall::kMountOn:
      return ::mount("inner", path.c_str(), "tmpfs", 0, nullptr);
    case Syscall::kChmod:
      return ::chmod(path.c_str(), 0644);
    case Syscall::kFstat:
      return ::fstat(call.file, &out.attributes);
    case Syscall::kSeekEnd:
      return ::lseek(call.file, 0, SEEK_END);
    case Syscall::kClose:
      return ::close(call.file);
    case Syscall::kRead:
      return ::pread(call.file, out.data.data(), std::min(call.size, kDataBytesMax), offset);
    case Syscall::kWrite:
      return ::pwrite(call.file, call.data.data(), call.data.size(), offset);
    case Syscall::kLoad:
    case Syscall::kStore:
      return use_mapping(call, out);
    case Syscall::kFsync:
      return ::fsync(call.file);
    case Syscall::kTruncate:
      return ::ftruncate(call.file, size);
    case Syscall::kAllocate:
      return ::fallocate(call.file, call.flags, offset, size);
    case Syscall::kCopy:
      return ::copy_file_range(call.file, &offset, call.to_file, &to_offset, call.size, 0);
    case Syscall::kNotify:
      return notify(device, call.data);
  }
  std::abort();
}

// Aborts and removes the mount at SIGTERM, which also comes if the test dies. Closing the device would not be enough:
// a blocked notification keeps it open, and no signal ends that call.
[[noreturn]] void guard_mount(const std::string& root, pid_t test, const sigset_t& term) {
  ::setsid();
  ::prctl(PR_SET_PDEATHSIG, SIGTERM);
  int signal = 0;
  if (::getppid() == test) ::sigwait(&term, &signal);
  ::umount2(root.c_str(), MNT_FORCE | MNT_DETACH);
  ::_exit(::rmdir(root.c_str()) == 0 ? 0 : 1);
}

class LinuxKernel final : public ScriptedKernel {
 public:
  ~LinuxKernel() override {
    if (guard_ <= 0) return;
    int status = -1;
    ::kill(guard_, SIGTERM);
    ::waitpid(guard_, &status, 0);
    EXPECT_EQ(0, status) << root_ << " was not removed";
    for (const Process& process : processes_)
      ::kill(process.id, SIGKILL);
    for (const Process& process : processes_) {
      ::waitpid(process.id, nullptr, 0);
      ::munmap(process.result, sizeof *process.result);
    }
    ::closefrom(device_);  // the calls have opened the later descriptors
  }

  bool is_since(int major, int minor) const override {
    utsname names{};
    std::pair<int, int> version;
    EXPECT_TRUE(::uname(&names) == 0 && std::sscanf(names.release, "%d.%d", &version.first, &version.second) == 2);
    return version >= std::pair(major, minor);
  }

  bool is_model() const override { return false; }

  void mount(std::function<void(std::string_view)> serve) override {
    serve_ = std::move(serve);
    ASSERT_EQ(0, ::unshare(CLONE_NEWNS)) << "this test needs root";
    ASSERT_EQ(0, ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr));
    device_ = ::open("/dev/fuse", O_RDWR | O_NONBLOCK);
    ASSERT_GE(device_, 0) << "/dev/fuse: " << std::strerror(errno);
    ASSERT_NE(nullptr, ::mkdtemp(root_.data()));
    start_guard();
    ASSERT_GT(guard_, 0);
    const std::string options = "default_permissions,rootmode=40000,user_id=0,group_id=0,fd=" + std::to_string(device_);
    ASSERT_EQ(0, ::mount("rules", root_.c_str(), "fuse", 0, options.c_str())) << std::strerror(errno);
  }

  void answer(std::string_view message) override {
    EXPECT_GT(::write(device_, message.data(), message.size()), 0) << std::strerror(errno);
  }

  size_t begin(const Syscall& call) override {
    void* memory = ::mmap(nullptr, sizeof(SharedResult), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) std::abort();
    auto* result = new (memory) SharedResult;
    const pid_t test = ::getpid();
    const auto id = static_cast<pid_t>(::syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0));
    if (id < 0) std::abort();
    if (id == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      if (::getppid() != test) ::_exit(1);
      result->value = make_call(call, root_, device_, *result);
      result->error = result->value < 0 ? errno : 0;
      result->returned = true;
      for (;;)
        ::pause();
    }
    processes_.push_back({.id = id, .kind = call.kind, .result = result});
    return processes_.size() - 1;
  }

  std::optional<SyscallResult> result(size_t call) const override {
    const Syscall::Kind kind = processes_[call].kind;
    const SharedResult& shared = *processes_[call].result;
    if (!shared.returned) return std::nullopt;
    if (shared.error != 0) return SyscallResult{.error = shared.error};
    const auto value = static_cast<uint64_t>(shared.value);
    if (kind == Syscall::kOpen) return SyscallResult{.file = static_cast<int>(value)};
    if (kind == Syscall::kRead || kind == Syscall::kLoad) return SyscallResult{.data = {shared.data.data(), value}};
    if (kind != Syscall::kStat && kind != Syscall::kFstat) return SyscallResult{.size = value};
    return SyscallResult{.inode = shared.attributes.st_ino, .size = static_cast<uint64_t>(shared.attributes.st_size)};
  }

  // One look at the processes is not enough, because one of them may wake another that was already seen asleep.
  void settle() override {
    std::optional<std::string> before;
    const bool settled = run_until([&] {
      const std::optional<std::string> now = sleepers();
      return now && (now->empty() || now == std::exchange(before, now)) && !has_request(0);
    });
    EXPECT_TRUE(settled) << "the calls never rest";
  }

  // Waits only once for a condition that never comes, so that a failed test ends soon.
  bool run_until(const std::function<bool()>& condition) override {
    while (!condition()) {
      if (--patience_ms_ < 0) return false;
      if (!has_request(1)) continue;
      for (ssize_t size = 0; (size = ::read(device_, buffer_.data(), buffer_.size())) > 0;)
        serve_({buffer_.data(), static_cast<size_t>(size)});
    }
    return true;
  }

  bool is_mounted(const std::string& path) const override {
    return text_of("/proc/self/mountinfo").contains(" " + root_ + path + " ");
  }

 private:
  struct Process {
    pid_t id = 0;
    Syscall::Kind kind{};
    SharedResult* result = nullptr;
  };

  void start_guard() {
    sigset_t term;
    ::sigemptyset(&term);
    ::sigaddset(&term, SIGTERM);
    ::sigprocmask(SIG_BLOCK, &term, nullptr);
    const pid_t test = ::getpid();
    guard_ = ::fork();
    if (guard_ == 0) guard_mount(root_, test, term);
    ::sigprocmask(SIG_UNBLOCK, &term, nullptr);
  }

  bool has_request(int within_ms) const {
    pollfd device{.fd = device_, .events = POLLIN};
    return ::poll(&device, 1, within_ms) > 0;
  }

  // Describes the calls that have not returned, in a way that changes whenever one runs. None if one runs now.
  std::optional<std::string> sleepers() const {
    std::string text;
    for (const Process& process : processes_) {
      if (process.result->returned) continue;
      const std::string folder = "/proc/" + std::to_string(process.id);
      const std::string call = text_of(folder + "/syscall");  // "running", or -1 if it sleeps outside of a call
      if (call.empty() || std::isdigit(call.front()) == 0) return std::nullopt;
      const std::string status = text_of(folder + "/status");
      text += call + status.substr(status.find("voluntary_ctxt_switches"));
    }
    return text;
  }

  std::function<void(std::string_view)> serve_;
  std::string root_ = "/tmp/cairn-kernel-rules-XXXXXX";
  int device_ = -1;
  pid_t guard_ = 0;
  std::vector<Process> processes_;
  std::vector<char> buffer_ = std::vector<char>(2 << 20);
  int64_t patience_ms_ = std::chrono::milliseconds(kTestPatience).count();
};

std::unique_ptr<ScriptedKernel> running_linux() {
  return ::getpagesize() == 4096 ? std::make_unique<LinuxKernel>() : nullptr;
}

INSTANTIATE_TEST_SUITE_P(Real, KernelRules, testing::Values(KernelUnderTest{"Linux", running_linux}),
                         testing::PrintToStringParamName());

}  // namespace
}  // namespace cairn
