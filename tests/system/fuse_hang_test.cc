// Situations that must not hang a mount or its users, and what happens if its event loop hangs nevertheless.
#include <cerrno>
#include <csignal>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/mount/kernel_connection.h"
#include "tests/system/mount_fixture.h"

namespace cairn {
namespace {

class MountHang : public MountFixture {
 protected:
  // If a process is still blocked in the kernel, ends the connection: otherwise any program that inspects it (ps) would
  // hang, too.
  bool ends_by_itself(pid_t pid) {
    bool ended = wait_for_end(pid);
    if (!ended) {
      for (const KernelMount& mount : kernel_mounts()) {
        if (mount.mountpoint == mountpoint_) KernelConnection(mount.device_number, mountpoint_).abort();
      }
    }
    ::waitpid(pid, nullptr, 0);
    return ended;
  }
  // Starts a process that blocks the mount's event loop until let_go().
  pid_t stop_loop() {
    pid_t child = ::fork();
    if (child != 0) return child;
    ::setxattr(mountpoint_.c_str(), "user.stop-loop", "0", 1, 0);
    ::_exit(0);
  }
  static void wait_ms(int milliseconds) { ::poll(nullptr, 0, milliseconds); }
  void hang_until_killed();
};

// execve() closes such files while it holds a lock, which blocks reads of much of the process's data in /proc.
TEST_F(MountHang, AProgramThatStartsAnotherWithAWrittenFileOpen) {
  mount({"takes_ms=300"});  // longer than the delay before the mount looks up the calling process
  pid_t child = ::fork();
  if (child == 0) {
    int fd = ::open(path("f").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (::write(fd, "x", 1) == 1) ::execl("/bin/true", "true", nullptr);
    ::_exit(1);
  }
  EXPECT_TRUE(ends_by_itself(child));
  EXPECT_EQ("x", read_file_at(path("f")));
}

TEST_F(MountHang, ALogThatLiesOnTheMountItself) {
  mount({"log=" + path("log")});
  write_file_at(path("f"), "text");
  // The previous log file is hidden below the mount; from now on, the log is a file on the mount itself.
  ASSERT_EQ(0, ::kill(record_.process.pid, SIGHUP));
  struct stat found{};
  EXPECT_TRUE(eventually([&] { return ::stat(path("log").c_str(), &found) == 0; }));
  EXPECT_EQ("text", read_file_at(path("f")));
}

void MountHang::hang_until_killed() {
  mount({"controls", "stands_s=4", hold()});
  // Unlike the path, this leads to the mount even after the watchdog has detached it.
  int root = ::open(mountpoint_.c_str(), O_PATH | O_CLOEXEC);
  pid_t first = stop_loop();
  const std::string waiting = "op=setxattr inode=1 caller=" + std::to_string(first);
  EXPECT_TRUE(eventually([&] { return logged(waiting); })) << log_text();
  pid_t second = ::fork();
  if (second == 0) {
    struct stat found{};
    ::_exit(::fstatat(root, "other", &found, 0) == -1 && errno != ENOENT ? 0 : 1);
  }
  ::close(root);
  int status = 0;
  EXPECT_TRUE(wait_for_end(second));
  EXPECT_EQ(second, ::waitpid(second, &status, 0));
  EXPECT_EQ(0, status) << "an error, not an answer";
  EXPECT_TRUE(ends_by_itself(first));
  // If the loop hangs for the same time again, the process is killed.
  EXPECT_TRUE(wait_for_end(record_.guardian.pid));
  EXPECT_FALSE(mounted());
  EXPECT_TRUE(logged("mount.stands_still")) << log_text();
  EXPECT_TRUE(logged("action=abort")) << log_text();
}

TEST_F(MountHang, ALoopThatStandsIsToldAndItsMountEnded) {
  // The watchdog waits only briefly for the stack, so it may miss it on a busy machine.
  for (int attempt = 0; attempt < 5 && !HasFailure() && !logged("poll"); ++attempt)
    hang_until_killed();
  EXPECT_TRUE(logged("poll")) << "no stack:\n" << log_text();
}

TEST_F(MountHang, ALoopThatGoesOnAfterItsMountWasEndedWritesWhatItHas) {
  mount({"controls", "stands_s=4", hold()});
  write_file_at(path("f"), "text");
  EXPECT_TRUE(ends_by_itself(stop_loop()));  // by the abort; the watchdog would kill four looks later
  let_go();
  EXPECT_TRUE(wait_for_end(record_.guardian.pid));
  EXPECT_FALSE(mounted());
  EXPECT_TRUE(logged("mount.hangs")) << log_text();
  EXPECT_TRUE(logged("mount.ended")) << log_text();
}

TEST_F(MountHang, AStoppedProcessIsLeftAlone) {
  mount({"stands_s=4"});
  write_file_at(path("f"), "text");
  ASSERT_EQ(0, ::kill(record_.process.pid, SIGSTOP));
  wait_ms(6'500);
  ASSERT_EQ(0, ::kill(record_.process.pid, SIGCONT));
  EXPECT_EQ("text", read_file_at(path("f")));
  wait_ms(1'500);
  EXPECT_EQ("text", read_file_at(path("f")));
  EXPECT_FALSE(logged("mount.hangs")) << log_text();
}

}  // namespace
}  // namespace cairn
