// How a mount ends: cleanly, or through its watchdog; and errors when mounting.
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/http/http_client.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/posix_disk.h"
#include "common/runtime/real_world.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/mount/kernel_connection.h"
#include "tests/system/mount_fixture.h"

namespace cairn {
namespace {

class MountEnd : public MountFixture {
 protected:
  // Asks the mount's control socket.
  Result<HttpAnswer> ask(const std::string& what) {
    std::unique_ptr<RealWorld> world = RealWorld::make({});
    Result<HttpAnswer> answer = Error(ErrorCode::kIo);
    world->run(ask_on(world.get(), what, &answer));
    return answer;
  }
  // Sends a command to the file system. Each uses another inode, because setxattr holds its inode's lock.
  bool order(const char* what, const std::string& through, ino_t about) {
    std::string number = std::to_string(about);
    return ::setxattr(through.c_str(), what, number.data(), number.size(), 0) == 0;
  }
  bool forget_pages(ino_t inode) { return order("user.forget-pages", path("through"), inode); }
  bool hold_reads(ino_t inode) { return order("user.hold-reads", mountpoint_, inode); }
  ino_t prepare_file() {
    write_file_at(path("through"), "");
    write_file_at(path("f"), std::string(100'000, 'x'));
    struct stat attributes{};
    EXPECT_EQ(0, ::stat(path("f").c_str(), &attributes));
    return attributes.st_ino;
  }
  // Returns true when the metric has this value.
  bool wait_for_metric(const std::string& name, int value) {
    std::string line = "\n" + name + " " + std::to_string(value) + "\n";
    return eventually([&] {
      Result<HttpAnswer> metrics = ask("/metrics");
      return metrics && metrics->body.contains(line);
    });
  }
  Task<int> ask_on(RealWorld* world, std::string what, Result<HttpAnswer>* out) {
    *out = co_await ask_http(*world, control_address(record_), what, world->clock().now() + kTestPatience);
    co_return 0;
  }
};

TEST_F(MountEnd, UmountEndsTheProcess) {
  mount();
  write_file_at(path("f"), "text");
  ASSERT_EQ(0, ::umount2(mountpoint_.c_str(), 0)) << std::strerror(errno);
  EXPECT_TRUE(wait_for_end(record_.process.pid));
  EXPECT_TRUE(wait_for_end(record_.guardian.pid));
  EXPECT_NE(std::string::npos, log_text().find("mount.ended")) << log_text();
  EXPECT_NE(std::string::npos, log_text().find("clean=true")) << log_text();
  EXPECT_FALSE(std::filesystem::exists(record_.path));
  EXPECT_FALSE(std::filesystem::exists(record_.socket));
}

TEST_F(MountEnd, TheTermSignalUnmountsEvenWithOpenFiles) {
  mount();
  int fd = ::open(path("f").c_str(), O_RDWR | O_CREAT, 0644);
  ASSERT_GE(fd, 0);
  const TimePoint begin = boot_time_now();
  ASSERT_EQ(0, ::kill(record_.guardian.pid, SIGTERM));
  EXPECT_TRUE(wait_for_end(record_.process.pid));
  EXPECT_GE(boot_time_now() - begin, 3s) << "programs get this time to close their files";
  EXPECT_FALSE(mounted());
  EXPECT_NE(std::string::npos, log_text().find("clean=true")) << log_text();
  EXPECT_EQ(-1, ::write(fd, "x", 1));
  EXPECT_EQ(ENOTCONN, errno);
  ::close(fd);
}

TEST_F(MountEnd, WhatCouldNotBeWrittenIsNamed) {
  mount({"never_durable"});
  write_file_at(path("f"), "text");
  struct stat attributes{};
  ASSERT_EQ(0, ::stat(path("f").c_str(), &attributes));
  ASSERT_EQ(0, ::umount2(mountpoint_.c_str(), 0));
  EXPECT_TRUE(wait_for_end(record_.process.pid));
  std::string expected = "mount.not_written inode=" + std::to_string(attributes.st_ino) + " bytes=4";
  EXPECT_NE(std::string::npos, log_text().find(expected)) << log_text();
  EXPECT_NE(std::string::npos, log_text().find("clean=false")) << log_text();
}

TEST_F(MountEnd, ASyncThatNeverEndsIsGivenUpOnlyAfterASignal) {
  mount({"never_durable", hold()});
  write_file_at(path("f"), "text");
  ASSERT_EQ(0, ::umount2(mountpoint_.c_str(), 0));
  ASSERT_TRUE(eventually([this] { return log_text().contains("mount.keeps_data"); })) << log_text();
  ASSERT_EQ(0, ::kill(record_.guardian.pid, SIGTERM));
  EXPECT_TRUE(wait_for_end(record_.guardian.pid));
  EXPECT_NE(std::string::npos, log_text().find("mount.not_written inode=")) << log_text();
}

// After umount(8), the process may continue to write data for minutes.
TEST_F(MountEnd, TheMountpointCanBeUsedAgainWhileTheLastOneStillWrites) {
  mount({hold()});
  write_file_at(path("f"), "text");
  MountRecord first = record_;
  ASSERT_EQ(0, ::umount2(mountpoint_.c_str(), 0)) << std::strerror(errno);
  mount();
  EXPECT_TRUE(is_alive(first.process));
  EXPECT_NE(first.process, record_.process);
  write_file_at(path("f"), "new");
  let_go();
  EXPECT_TRUE(wait_for_end(first.guardian.pid));
  EXPECT_EQ("new", read_file_at(path("f")));
  Result<HttpAnswer> health = ask("/health");
  EXPECT_TRUE(health) << health.error().message();
}

// The kernel reuses the device number of an ended mount for the next one.
TEST_F(MountEnd, WhoEndsAConnectionThatIsOverEndsNoOther) {
  mount();
  KernelConnection first(*PinnedMount(mountpoint_).device_number(), mountpoint_);
  EXPECT_FALSE(first.gone());
  ASSERT_EQ(0, ::umount2(mountpoint_.c_str(), 0)) << std::strerror(errno);
  EXPECT_TRUE(wait_for_end(record_.guardian.pid));
  EXPECT_EQ(std::string::npos, log_text().find("mount.died")) << log_text();
  ASSERT_TRUE(first.gone());
  mount();
  first.abort();
  first.detach();
  write_file_at(path("f"), "text");
  EXPECT_EQ("text", read_file_at(path("f")));
}

TEST_F(MountEnd, WhatTheCallerHasOpenIsNotKept) {
  std::string name = folder_ + "/lock";
  int fd = ::open(name.c_str(), O_RDWR | O_CREAT, 0600);  // not closed by exec, like a shell's `exec 9>lock`
  ASSERT_EQ(0, ::flock(fd, LOCK_EX));
  mount();
  ::close(fd);
  fd = ::open(name.c_str(), O_RDWR | O_CLOEXEC);
  EXPECT_EQ(0, ::flock(fd, LOCK_EX | LOCK_NB)) << "the mount holds it";
  ::close(fd);
}

TEST_F(MountEnd, AKilledProcessLeavesNothingThatHangs) {
  mount();
  int fd = ::open(path("f").c_str(), O_RDWR | O_CREAT, 0644);
  ASSERT_GE(fd, 0);
  ASSERT_EQ(0, ::kill(record_.process.pid, SIGKILL));
  EXPECT_TRUE(wait_for_end(record_.guardian.pid));
  EXPECT_EQ(-1, ::write(fd, "x", 1));
  EXPECT_EQ(ENOTCONN, errno);
  ::close(fd);
  EXPECT_FALSE(mounted());
  struct stat attributes{};
  EXPECT_EQ(0, ::stat(mountpoint_.c_str(), &attributes));  // the underlying directory
  mount();                                                 // and it can be used again
  write_file_at(path("f"), "again");
}

// The reason why the watchdog is a separate process: the mount's process is dead, but blocked in the kernel by its own
// mount.
TEST_F(MountEnd, AProcessKilledWhileTheKernelHoldsItsNotificationIsCleared) {
  mount({"controls", "no_conflicts"});
  ino_t inode = prepare_file();
  ASSERT_TRUE(forget_pages(inode));
  ASSERT_TRUE(hold_reads(inode));
  pid_t reader = ::fork();
  if (reader == 0) {
    char byte = 0;
    int fd = ::open(path("f").c_str(), O_RDONLY);
    ssize_t got = ::read(fd, &byte, 1);
    ::_exit(got == -1 ? 0 : 10 + static_cast<int>(got));
  }
  ASSERT_TRUE(wait_for_metric("cairn_fuse_requests_waiting", 1));
  pid_t notifier = ::fork();
  if (notifier == 0) ::_exit(forget_pages(inode) ? 1 : 0);  // blocks behind the page of the held read
  ASSERT_TRUE(wait_for_metric("cairn_fuse_notifications_waiting", 1));
  ASSERT_EQ(0, ::kill(record_.process.pid, SIGKILL));
  EXPECT_TRUE(wait_for_end(record_.guardian.pid)) << log_text();
  EXPECT_NE(std::string::npos, log_text().find("mount.died")) << log_text();
  int status = 0;
  EXPECT_EQ(reader, ::waitpid(reader, &status, 0));
  EXPECT_EQ(0, status);
  EXPECT_EQ(notifier, ::waitpid(notifier, &status, 0));
  EXPECT_EQ(0, status);
  EXPECT_FALSE(mounted());
}

TEST_F(MountEnd, ANotificationDoesNotStopTheLoop) {
  mount({"controls", "no_conflicts"});
  ino_t inode = prepare_file();
  ASSERT_TRUE(forget_pages(inode));
  ASSERT_TRUE(hold_reads(inode));
  pid_t reader = ::fork();
  if (reader == 0) {
    char byte = 0;
    int fd = ::open(path("f").c_str(), O_RDONLY);
    ::_exit(::read(fd, &byte, 1) == 1 && byte == 'x' ? 0 : 1);
  }
  ASSERT_TRUE(wait_for_metric("cairn_fuse_requests_waiting", 1));
  pid_t notifier = ::fork();
  if (notifier == 0) ::_exit(forget_pages(inode) ? 0 : 1);
  ASSERT_TRUE(wait_for_metric("cairn_fuse_notifications_waiting", 1));
  // Other requests are served in the meantime. Then the read gets its reply, which also ends the notification.
  for (int i = 0; i < 50; ++i)
    write_file_at(path("other" + std::to_string(i)), "served");
  ASSERT_TRUE(hold_reads(0));
  int status = 0;
  EXPECT_EQ(reader, ::waitpid(reader, &status, 0));
  EXPECT_EQ(0, status);
  EXPECT_EQ(notifier, ::waitpid(notifier, &status, 0));
  EXPECT_EQ(0, status);
}

TEST_F(MountEnd, TheGuardiansDeathEndsTheMountCleanly) {
  mount();
  ASSERT_EQ(0, ::kill(record_.guardian.pid, SIGKILL));
  EXPECT_TRUE(wait_for_end(record_.process.pid));
  EXPECT_FALSE(mounted());
  EXPECT_NE(std::string::npos, log_text().find("clean=true")) << log_text();
}

// As systemd does for the processes of a service, and for all processes at shutdown.
TEST_F(MountEnd, ASignalToEachProcessIsOneRequest) {
  mount();
  const TimePoint begin = boot_time_now();
  ASSERT_EQ(0, ::kill(record_.process.pid, SIGTERM));
  ASSERT_EQ(0, ::kill(record_.guardian.pid, SIGTERM));
  EXPECT_TRUE(wait_for_end(record_.guardian.pid));
  // On a busy machine, the signals may arrive a second apart. They are two requests then.
  EXPECT_TRUE(logged("clean=true") || (logged("count=2") && boot_time_now() - begin >= 1s)) << log_text();
}

TEST_F(MountEnd, ASecondRequestEndsItAtOnce) {
  mount({hold()});  // the first request alone never ends it
  write_file_at(path("f"), "text");
  int fd = ::open(path("f").c_str(), O_RDONLY);
  ASSERT_EQ(0, ::kill(record_.guardian.pid, SIGTERM));
  EXPECT_TRUE(eventually([this] { return logged("mount.signal"); }));
  // Signals within a second are one request.
  EXPECT_FALSE(wait_for_end(record_.guardian.pid, 1200ms));
  ASSERT_EQ(0, ::kill(record_.guardian.pid, SIGTERM));
  EXPECT_TRUE(wait_for_end(record_.guardian.pid));
  EXPECT_EQ(std::string::npos, log_text().find("clean=true")) << log_text();
  ::close(fd);
}

TEST_F(MountEnd, AMountThatDoesNotRespondIsNotDead) {
  mount();
  ASSERT_EQ(0, ::kill(record_.process.pid, SIGSTOP));
  EXPECT_FALSE(is_dead_mount(mountpoint_));  // and it returns
  ASSERT_EQ(0, ::kill(record_.process.pid, SIGCONT));
}

TEST_F(MountEnd, FusermountTakesAnyMountpoint) {
  mountpoint_ = folder_ + "/it's \"here\"";
  ASSERT_TRUE(std::filesystem::create_directory(mountpoint_));
  mount();
  Result<void> unmounted = fusermount(mountpoint_, "-u");
  EXPECT_TRUE(unmounted) << unmounted.error().message();
  EXPECT_TRUE(wait_for_end(record_.process.pid));
}

TEST_F(MountEnd, TheControlSocketAnswers) {
  mount();
  write_file_at(path("f"), "text");
  Result<HttpAnswer> health = ask("/health");
  ASSERT_TRUE(health) << health.error().message();
  EXPECT_EQ(200, health->status);
  EXPECT_EQ("ok\n", health->body);
  Result<HttpAnswer> sync = ask("/sync");
  ASSERT_TRUE(sync);
  EXPECT_EQ(200, sync->status);
  Result<HttpAnswer> metrics = ask("/metrics");
  ASSERT_TRUE(metrics);
  EXPECT_NE(std::string::npos, metrics->body.find("cairn_fuse_request_seconds_count{op=\"write\"} 1")) << metrics->body;
  Result<HttpAnswer> other = ask("/other");
  ASSERT_TRUE(other);
  EXPECT_EQ(404, other->status);
}

TEST_F(MountEnd, ASyncThatFailsSaysSo) {
  mount({"never_durable"});
  write_file_at(path("f"), "text");
  Result<HttpAnswer> sync = ask("/sync");
  ASSERT_TRUE(sync);
  EXPECT_EQ(500, sync->status);
  EXPECT_NE(std::string::npos, sync->body.find("not on disk"));
}

TEST_F(MountEnd, MountsAreFoundByTheirMountpoint) {
  mount();
  std::unique_ptr<Disk> disk = make_posix_disk();
  std::filesystem::create_symlink(mountpoint_, folder_ + "/link");
  for (const std::string& name : {mountpoint_, mountpoint_ + "/", folder_ + "/link", folder_ + "/run/../mount"}) {
    Result<MountRecord> found = find_mount(*disk, name);
    ASSERT_TRUE(found) << name;
    EXPECT_EQ(record_.process, found->process);
    EXPECT_EQ("tcp:memory:1,tcp:memory:2", found->masters);
  }
  EXPECT_TRUE(find_mount(*disk, folder_).failed_with(ErrorCode::kNotFound));
  std::vector<KernelMount> mounts = kernel_mounts();
  auto own = std::ranges::find(mounts, mountpoint_, &KernelMount::mountpoint);
  ASSERT_TRUE(own != mounts.end());
  EXPECT_EQ("memory:1,memory:2", masters_of_source(own->source));
}

TEST_F(MountEnd, AReadOnlyMountRefusesChanges) {
  mount({"ro"});
  EXPECT_EQ(-1, ::mkdir(path("d").c_str(), 0755));
  EXPECT_EQ(EROFS, errno);
}

TEST_F(MountEnd, WhatCannotBeMountedOnIsNamed) {
  std::string said;
  EXPECT_EQ(1, run_mount_program(folder_, {}, &said));
  EXPECT_NE(std::string::npos, said.find("/run: set CAIRN_RUN_DIR")) << said;
  EXPECT_EQ(1, run_mount_program(folder_ + "/missing", {}, &said));
  EXPECT_NE(std::string::npos, said.find("missing: No such file or directory")) << said;
  EXPECT_EQ(1, run_mount_program(mountpoint_, {"socket=" + path("run/master.sock")}, &said));
  EXPECT_NE(std::string::npos, said.find("run/master.sock is below the mountpoint")) << said;
  write_file_at(folder_ + "/file", "");
  EXPECT_EQ(1, run_mount_program(folder_ + "/file", {}, &said));
  EXPECT_NE(std::string::npos, said.find("/file is not a directory")) << said;
  mount();
  EXPECT_EQ(1, run_mount_program(mountpoint_, {}, &said));
  EXPECT_NE(std::string::npos, said.find("is already a Cairn mount of memory:1,memory:2 (process ")) << said;
}

TEST_F(MountEnd, WhatFailsBeforeTheMountIsReadyIsToldToTheCaller) {
  std::string said;
  EXPECT_EQ(1, run_mount_program(mountpoint_, {"no_master"}, &said));
  EXPECT_NE(std::string::npos, said.find("no master answers at memory:1, memory:2")) << said;
  EXPECT_FALSE(mounted());
  // Invalid options and errors of libfuse.
  EXPECT_EQ(1, run_mount_program(mountpoint_, {"options=nonsense=1"}, &said));
  EXPECT_NE(std::string::npos, said.find("nonsense=1")) << said;
  EXPECT_FALSE(mounted());
}

}  // namespace
}  // namespace cairn
