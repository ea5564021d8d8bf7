// The parts of the replayer that need real processes and files, but no mount.
#include <csignal>
#include <fcntl.h>
#include <filesystem>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/fuse/kernel_mount.h"
#include "fs/mount/replay/real_replayer.h"
#include "fs/mount/replay/replayed_calls.h"
#include "fs/mount/replay/watch_scan.h"

namespace cairn {
namespace {

// Returns a child that has locked these bytes, and is stopped.
pid_t child_with_locks(int file, std::initializer_list<off_t> bytes) {
  const pid_t child = ::fork();
  if (child != 0) return ::waitpid(child, nullptr, WUNTRACED);
  for (const off_t offset : bytes) {
    struct flock byte{};
    byte.l_type = F_WRLCK;
    byte.l_start = offset;
    byte.l_len = 1;
    ::fcntl(file, F_SETLK, &byte);
  }
  (void)::raise(SIGSTOP);
  ::_exit(0);
}

TEST(RealReplayerTest, KnowsEarlierReplayersExactlyAsLongAsTheyLive) {
  const OwnedFile memory(::memfd_create("state", MFD_CLOEXEC));
  const pid_t child = child_with_locks(memory.fd(), {700, 20});
  const std::unique_ptr<RealWorld> world = RealWorld::make({});
  RealReplayer replayer(*world, "/mnt", memory.fd());
  EXPECT_TRUE(replayer.is_replayer(20) && replayer.is_replayer(700));
  EXPECT_FALSE(replayer.accept_ticket("guess", 21) || replayer.is_replayer(21));
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  EXPECT_FALSE(replayer.is_replayer(20) || replayer.is_replayer(700));
}

TEST(ReplayedCallsTest, NeverReachAnotherFilesystem) {
  std::string top = std::filesystem::temp_directory_path() / "cairn-replay-XXXXXX";
  ASSERT_NE(::mkdtemp(top.data()), nullptr);
  std::filesystem::create_directory(top + "/d");
  ReplayedCalls calls;
  struct stat found{};
  ASSERT_EQ(::stat(top.c_str(), &found), 0);
  EXPECT_FALSE(calls.make({"ticket", top, device_number_of(major(found.st_dev), minor(found.st_dev))},
                          {.kind = ReplayCall::Kind::kRemoveDirectory, .at = {".", "d"}}));
  EXPECT_EQ(std::filesystem::remove_all(top), 2U);
}

TEST(WatchScanTest, FindsTheWatchesOfOneMount) {
  std::vector<uint64_t> inodes;
  add_watches(
      "pos:\t0\nino:\t1057\ninotify wd:2 ino:2a sdev:4b mask:fce\ninotify wd:1 ino:7 sdev:80004b mask:2\n"
      "inotify wd:3 ino:ff sdev:4b mask:2",
      0x4b, inodes);
  EXPECT_EQ(inodes, (std::vector<uint64_t>{0x2a, 0xff}));
}

TEST(WatchScanTest, FindsOnlyFanotifyListenersThatOpenNoFiles) {
  std::vector<uint64_t> inodes;
  add_watches("fanotify flags:c01 event-flags:0\nfanotify ino:2a sdev:4b mflags:0 mask:102 ignored_mask:0", 0x4b,
              inodes);
  add_watches("fanotify flags:1 event-flags:8000\nfanotify ino:7 sdev:4b mflags:0 mask:2 ignored_mask:0", 0x4b, inodes);
  EXPECT_EQ(inodes, std::vector<uint64_t>{0x2a});
}

TEST(WatchScanTest, FailsWithoutDescriptors) {
  rlimit before{};
  ASSERT_EQ(0, ::getrlimit(RLIMIT_NOFILE, &before));
  const rlimit none{.rlim_cur = 0, .rlim_max = before.rlim_max};
  ASSERT_TRUE(scan_watches(0x4b));
  ASSERT_EQ(0, ::setrlimit(RLIMIT_NOFILE, &none));
  const bool has_scanned = static_cast<bool>(scan_watches(0x4b));
  ASSERT_EQ(0, ::setrlimit(RLIMIT_NOFILE, &before));
  EXPECT_FALSE(has_scanned);
}

}  // namespace
}  // namespace cairn
