// Tests the real fs/fuse with the simulated kernel: what applications on two mounts see.
#include <algorithm>
#include <array>
#include <fcntl.h>
#include <functional>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <utility>

#include "tests/sim/late_followers.h"
#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

TEST_F(Kernels, OpeningCachedFilesNeedsNoRequest) {
  constexpr int kFiles = 300;  // more than the mount keeps open at the masters
  start(settings());
  auto open_all = [this](size_t i, int flags) {
    for (int file = 0; file < kFiles; ++file)
      EXPECT_EQ(0, run(i, kernel(i).close(open(i, "/" + std::to_string(file), flags))));
  };
  open_all(0, O_RDWR | O_CREAT);
  open_all(1, O_RDONLY);
  cluster_->simulator().run_for(1s);
  const Counter& requests = cluster_->mount_node(1).metrics().counter("cairn_client_master_requests_total", "");
  const double before = requests.value();
  open_all(1, O_RDONLY);
  EXPECT_EQ(before, requests.value());
}

TEST_F(Kernels, AFileThatWasOpenedUnderItsLeaseSurvivesItsRemoval) {
  start(settings());
  SimKernel::FilePtr written = open(0, "/file");
  write(0, written, 0, "content");
  EXPECT_EQ(0, run(0, kernel(0).close(std::move(written))));
  EXPECT_EQ(0, run(1, kernel(1).stat("/file")).error);
  EXPECT_EQ(0, run(1, kernel(1).stat("/file")).error);
  SimKernel::FilePtr file = open(1, "/file", O_RDONLY);
  EXPECT_EQ(0, run(0, kernel(0).unlink("/file")));
  cluster_->simulator().run_for(30s);
  EXPECT_EQ("content", read(1, file));
  EXPECT_EQ(0, run(1, kernel(1).close(std::move(file))));
  cluster_->simulator().run_for(30s);
  EXPECT_EQ(0U, kept());
}

TEST_F(Kernels, ASyncOfTheMountIncludesStores) {
  start(settings());
  const SimKernel::FilePtr file = open(0, "/file");
  write(0, file, 0, "old");
  EXPECT_EQ(0, run(0, kernel(0).store(file, 0, "new")));
  EXPECT_TRUE(cluster_->run<Result<void>>(0, [](FileSystem& fs) { return fs.sync_mount(kNever); }).value());
  cluster_->mount_node(0).pause();
  EXPECT_EQ("new", read(1, open(1, "/file")));
}

// The page is read and written back while the paused masters hold the call up.
TEST_F(Kernels, ReservingSpaceKeepsStores) {
  start(settings());
  constexpr uint64_t kSize = kMiB, kStoreAt = kSize / 2;
  const SimKernel::FilePtr theirs = open(1, "/x");
  ASSERT_EQ(0, run(1, kernel(1).ftruncate(theirs, kSize)));
  const SimKernel::FilePtr reserving = open(0, "/x", O_RDWR), mapped = open(0, "/x", O_RDWR);
  (void)read(0, mapped, 0, 1);
  ASSERT_EQ(0, run(0, kernel(0).fstat(mapped)).error);
  cluster_->pause_masters();
  const auto reserved = begin(0, kernel(0).allocate(reserving, 0, 2 * kSize));
  cluster_->simulator().run_for(10ms);
  ASSERT_EQ(0, run(0, kernel(0).store(mapped, kStoreAt, "stored")));
  const auto closed = begin(0, kernel(0).close(mapped));
  cluster_->simulator().run_for(10ms);
  ASSERT_FALSE(reserved->has_value());
  cluster_->resume_masters();
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return *reserved == 0 && *closed == 0; }, 5s));
  EXPECT_EQ("stored", read(1, theirs, kStoreAt, 6));
}

// A consumer marks a record while the producer still waits for the masters.
TEST_F(Kernels, ASynchronousAppendKeepsStoresIntoItsRecord) {
  start(settings());
  const SimKernel::FilePtr log = open(0, "/x", O_WRONLY | O_CREAT | O_APPEND | O_SYNC), mapped = open(0, "/x", O_RDWR);
  write(0, log, 0, std::string(kSimPageBytes, 'a'));
  cluster_->pause_masters();
  const auto appended = begin(0, kernel(0).write(log, 0, "todo"));
  cluster_->simulator().run_for(100ms);
  const auto stored = begin(0, kernel(0).store(mapped, kSimPageBytes, "done"));
  cluster_->simulator().run_for(100ms);
  ASSERT_EQ(0, stored->value_or(-1));
  ASSERT_FALSE(appended->has_value());
  cluster_->resume_masters();
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return appended->has_value(); }, 5s));
  ASSERT_EQ(0, run(0, kernel(0).fsync(mapped)));
  EXPECT_EQ("done", read(1, open(1, "/x"), kSimPageBytes));
}

TEST_F(Kernels, ASyncOfTheMountReportsStoresThatWereLostWithTheSession) {
  silence_ends_sessions_ = true;
  start(settings());
  const SimKernel::FilePtr file = open(0, "/file");
  write(0, file, 0, "old");
  EXPECT_EQ(0, run(0, kernel(0).fsync(file)));
  EXPECT_EQ(0, run(0, kernel(0).store(file, 0, "new")));
  cluster_->mount_node(0).pause();
  cluster_->simulator().run_for(30s);
  cluster_->mount_node(0).resume();
  cluster_->simulator().run_for(2s);
  EXPECT_EQ("old", read(0, file));
  EXPECT_FALSE(cluster_->run<Result<void>>(0, [](FileSystem& fs) { return fs.sync_mount(kNever); }).value());
}

TEST_F(Kernels, OneMountSeesWhatItDoes) {
  start(settings());
  EXPECT_EQ(0, run(0, kernel(0).mkdir("/d")));
  EXPECT_EQ(EEXIST, run(0, kernel(0).mkdir("/d")));
  SimKernel::FilePtr file = open(0, "/d/x");
  write(0, file, 100, std::string(10'000, 'a'));
  EXPECT_EQ(std::string(100, '\0') + std::string(10'000, 'a'), read(0, file));
  EXPECT_EQ(10'100u, run(0, kernel(0).stat("/d/x")).value.size);
  EXPECT_EQ(0, run(0, kernel(0).rename("/d/x", "/d/y")));
  EXPECT_EQ(ENOENT, run(0, kernel(0).stat("/d/x")).error);
  EXPECT_EQ(0, run(0, kernel(0).link("/d/y", "/z")));
  EXPECT_EQ(2u, run(0, kernel(0).stat("/z")).value.nlink);
  EXPECT_THAT(run(0, kernel(0).list("/d")).value, testing::ElementsAre(testing::Pair("y", SimKernel::inode_of(file))));
  EXPECT_EQ(0, run(0, kernel(0).store(file, 4090, "mapped")));
  EXPECT_EQ(0, run(0, kernel(0).fsync(file)));
  EXPECT_EQ("mapped", read(0, file, 4090, 6));
  EXPECT_EQ(0, run(0, kernel(0).truncate("/z", 4092)));
  EXPECT_EQ("ma", read(0, file, 4090, 6));
  EXPECT_EQ(0, run(0, kernel(0).unlink("/z")));
  EXPECT_EQ(0, run(0, kernel(0).unlink("/d/y")));
  EXPECT_EQ(0, run(0, kernel(0).rmdir("/d")));
  EXPECT_EQ("ma", read(0, file, 4090, 6));
  EXPECT_EQ(0, run(0, kernel(0).close(file)));
}

TEST_F(Kernels, WhatIsHeldAndNotOpenOutlivesItsName) {
  start(settings());
  SimKernel::FilePtr file = open(0, "/x");
  write(0, file, 0, "first");
  EXPECT_EQ(0, run(0, kernel(0).close(file)));
  file.reset();
  SimKernel::InodePtr held = run(0, kernel(0).hold("/x")).value;
  cluster_->simulator().run_for(5s);  // the close has been reported by then
  EXPECT_EQ(0, run(0, kernel(0).unlink("/x")));
  for (const char* there : {"first", "second"}) {
    cluster_->simulator().run_for(5s);
    Sys<SimKernel::Stat> seen = run(0, kernel(0).stat_held(held));
    EXPECT_EQ(0, seen.error);
    EXPECT_EQ(0u, seen.value.nlink);
    Sys<SimKernel::FilePtr> again = run(0, kernel(0).open_held(held, O_RDWR));
    ASSERT_EQ(0, again.error);
    EXPECT_EQ(there, read(0, again.value));
    write(0, again.value, 0, "second");
    EXPECT_EQ(0, run(0, kernel(0).close(again.value)));
  }
  // No other mount can access it.
  EXPECT_EQ(ENOENT, run(1, kernel(1).stat("/x")).error);
}

TEST_F(Kernels, TwoMountsSeeWhatTheOtherDoes) {
  start(settings());
  make_followers_late(*cluster_);
  EXPECT_EQ(0, run(0, kernel(0).mkdir("/d")));
  SimKernel::FilePtr here = open(0, "/d/x");
  write(0, here, 0, "one");
  SimKernel::FilePtr there = open(1, "/d/x", O_RDWR);
  EXPECT_EQ("one", read(1, there));
  write(0, here, 0, "two, and more");
  EXPECT_EQ("two, and more", read(1, there));
  write(1, there, 4096, "far");
  EXPECT_EQ(4099u, run(0, kernel(0).stat("/d/x")).value.size);
  EXPECT_EQ("far", read(0, here, 4096));
  EXPECT_EQ(0, run(1, kernel(1).rename("/d/x", "/d/y")));
  EXPECT_EQ(ENOENT, run(0, kernel(0).stat("/d/x")).error);
  EXPECT_EQ(SimKernel::inode_of(here), run(0, kernel(0).stat("/d/y")).value.inode);
  EXPECT_THAT(run(0, kernel(0).list("/d")).value, testing::ElementsAre(testing::Pair("y", testing::_)));
}

TEST_F(Kernels, DirectWritesSoonNeedNoNotificationsAfterABackup) {
  start(settings());
  const SimKernel::FilePtr cached = open(0, "/x"), direct = open(0, "/x", O_RDWR | O_DIRECT);
  write(0, cached, 0, std::string(2 * kSimPageBytes, 'a'));
  const Counter& sent = cluster_->mount_node(0).metrics().counter("cairn_fuse_notifications_total", "");
  double before = 0;
  for (int i = 0; i < 100; ++i) {
    if (i == 70) before = sent.value();
    write(0, direct, 0, std::string(kSimPageBytes, 'b'));
  }
  EXPECT_GT(before, 0);
  EXPECT_EQ(sent.value(), before);
  EXPECT_EQ("ba", read(0, cached, kSimPageBytes - 1, 2));
}

// A replaced name may belong to a file that this kernel has never seen, so it will not send a FORGET for it.
TEST_F(Kernels, WhatTwoMountsReplaceIsFreed) {
  start(settings());
  make_followers_late(*cluster_);
  std::array<std::shared_ptr<std::optional<int>>, 2> replacing;
  for (size_t i : {0, 1})
    replacing[i] = begin(i, replace_often(&kernel(i), "/" + std::to_string(i), "/latest"));
  EXPECT_TRUE(cluster_->simulator().run_until([&] { return *replacing[0] && *replacing[1]; }, 60s));
  EXPECT_TRUE(cluster_->simulator().run_until([&] { return kept() == 0; }, 5s)) << kept();
}

// The kernel may keep a name long after another mount has moved the file.
TEST_F(Kernels, AnOldNameDoesNotKeepARemovedFile) {
  for (bool recent : {true, false}) {
    SimKernelSettings kernels = settings();
    kernels.recent = kernels.expire_only = recent;
    start(kernels);
    EXPECT_EQ(0, run(1, kernel(1).close(open(1, "/old"))));
    EXPECT_EQ(0, run(0, kernel(0).stat("/old")).error);
    cluster_->simulator().run_for(20s);  // the kernel's entry has expired by then
    EXPECT_EQ(0, run(1, kernel(1).rename("/old", "/new")));
    EXPECT_EQ(0, run(0, kernel(0).unlink("/new")));
    EXPECT_TRUE(cluster_->simulator().run_until([&] { return kept() == 0; }, 20s)) << recent;
  }
}

TEST_F(Kernels, ARemovalWithoutAnAnswerFreesTheFile) {
  start(settings(), {.request_timeout = 2s});
  EXPECT_EQ(0, run(0, kernel(0).close(open(0, "/x"))));
  cluster_->simulator().run_for(1s);
  cluster_->block_masters_to(cluster_->mount_node(0));
  EXPECT_EQ(EIO, run(0, kernel(0).unlink("/x")));
  EXPECT_EQ(1u, kept());
  cluster_->simulator().unblock_all();
  EXPECT_TRUE(cluster_->simulator().run_until([&] { return kept() == 0; }, 10s));
}

TEST_F(Kernels, ARemovalOfAnUncachedNameWithoutAnAnswerFreesTheFile) {
  start(settings(), {.request_timeout = 2s, .cache_entries = 0});
  EXPECT_EQ(0, run(1, kernel(1).close(open(1, "/x"))));
  cluster_->simulator().run_for(1s);
  const auto removed = begin(0, kernel(0).unlink("/x"));
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return kept() == 1; }, 1s));
  cluster_->block_masters_to(cluster_->mount_node(0));
  cluster_->simulator().run_for(3s);
  EXPECT_EQ(EIO, *removed);
  cluster_->simulator().unblock_all();
  EXPECT_TRUE(cluster_->simulator().run_until([&] { return kept() == 0; }, 10s));
}

// The kernel takes no size from an answer while a write extends the file.
TEST_F(Kernels, AReadDuringALongWriteSeesAnotherMountsAppend) {
  start(settings(), {.write_buffer_bytes = 2 * kMiB});
  const SimKernel::FilePtr file = open(0, "/f", O_WRONLY | O_CREAT);
  write(0, file, 0, "old");
  const SimKernel::FilePtr reader = open(0, "/f", O_RDONLY), other = open(1, "/f");
  write(1, other, 3, "new");
  EXPECT_EQ(0, run(1, kernel(1).chmod("/f", 0640)));  // so the next answer must have the attributes, too
  EXPECT_EQ(0, run(1, kernel(1).close(other)));
  cluster_->simulator().run_for(5s);
  for (size_t i = 0; i < cluster_->servers(); ++i)
    cluster_->server(i).pause();
  const auto written = begin(0, kernel(0).write(file, kSimPageBytes, std::string(8 * kMiB, 'x')));
  cluster_->simulator().run_for(100ms);
  ASSERT_FALSE(written->has_value());
  const auto data = begin(0, kernel(0).read(reader, 3, 3));
  cluster_->simulator().run_for(100ms);
  for (size_t i = 0; i < cluster_->servers(); ++i)
    cluster_->server(i).resume();
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return data->has_value() && written->has_value(); }, 20s));
  EXPECT_EQ("new", data->value().value);
}

TEST_F(Kernels, NamesOfADirectoryAreLookedUpAtOnce) {
  start(settings());
  auto one = begin(0, kernel(0).stat("/one")), other = begin(0, kernel(0).stat("/other"));
  auto both_wait = [this] {
    const std::string waiting = kernel(0).waiting(), lookup = "(opcode " + std::to_string(FUSE_LOOKUP) + ")";
    return waiting.find(lookup) != waiting.rfind(lookup);
  };
  EXPECT_TRUE(cluster_->simulator().run_until(both_wait, 1s));
}

// A lookup does not wait for writers: its size may be older than that of a later READ.
TEST_F(Kernels, ANameDoesNotShortenAFileThatIsWrittenElsewhere) {
  start(settings());
  SimKernel::FilePtr ours = open(0, "/x");
  write(0, ours, 0, std::string(8192, 'a'));
  EXPECT_EQ(0, run(0, kernel(0).fsync(ours)));
  SimKernel::FilePtr theirs = open(1, "/x", O_RDWR);
  EXPECT_EQ(8192u, read(1, theirs).size());
  EXPECT_EQ(0, run(0, kernel(0).link("/x", "/y")));
  EXPECT_EQ(0, run(0, kernel(0).ftruncate(ours, 5000)));
  write(0, ours, 5000, std::string(4000, 'b'));
  (void)open(1, "/y", O_RDONLY);  // this looks the name up; the master knows a size of 5000
  // Without a request, as much as the kernel knows of.
  std::string there = std::string(5000, 'a') + std::string(4000, 'b');
  EXPECT_EQ(there.substr(0, 8192), run(1, kernel(1).load(theirs, 0, 1 << 16)).value);
  EXPECT_EQ(there, read(1, theirs));
}

// The recall for the second write makes the kernel ignore the size that it has requested for the read.
TEST_F(Kernels, AReadSeesAnAppendWhileTheNextOneBegins) {
  SimKernelSettings late = settings();
  late.late_max = 150ms;
  late.late_one_in = 1;
  start({late, settings()});
  SimKernel::FilePtr theirs = open(1, "/x"), ours = open(0, "/x", O_RDONLY);
  for (uint64_t size = 0; size < 20'000; size += 2000) {
    write(1, theirs, size, std::string(1000, 'a'));
    const uint64_t answers = kernel(0).answers();
    auto data = begin(0, kernel(0).read(ours, size, 1000));
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return kernel(0).answers() > answers; }, 2s));
    write(1, theirs, size + 1000, std::string(1000, 'b'));
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return data->has_value(); }, 2s));
    EXPECT_EQ(1000, std::ranges::count((*data)->value, 'a')) << size;
  }
}

TEST_F(Kernels, AMappingHasTheSizeThatFstatHasReturned) {
  SimKernelSettings late = settings();
  late.late_max = 150ms;
  late.late_one_in = 1;
  start({late, settings()});
  const SimKernel::FilePtr theirs = open(1, "/x"), ours = open(0, "/x", O_RDONLY);
  for (uint64_t size = 0; size < 20'000; size += 2000) {
    write(1, theirs, size, std::string(1000, 'a'));
    const uint64_t answers = kernel(0).answers();
    const auto asked = begin(0, kernel(0).fstat(ours));
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return kernel(0).answers() > answers; }, 2s));
    write(1, theirs, size + 1000, std::string(1000, 'b'));
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return asked->has_value(); }, 2s));
    EXPECT_EQ("a", run(0, kernel(0).load(ours, (*asked)->value.size - 1, 1)).value) << size;
  }
}

// A notice would make the kernel ignore the answer with the new mode.
TEST_F(Kernels, AGrowingFileGetsItsNewMode) {
  start(settings());
  const SimKernel::FilePtr theirs = open(1, "/x"), ours = open(0, "/x", O_RDONLY);
  ASSERT_EQ(0, run(1, kernel(1).chmod("/x", 0600)));
  write(1, theirs, 0, "aaaa");
  const uint64_t ignored = SimKernel::put_away(ours);
  EXPECT_EQ(0600U, run(0, kernel(0).fstat(ours)).value.mode & 0777);
  EXPECT_EQ(ignored, SimKernel::put_away(ours));
}

// A mount returns a lease after several recalls without a use. It gets no recall for the next write.
TEST_F(Kernels, WrittenPagesAreDroppedWithTheLease) {
  start(settings());
  SimKernel::FilePtr ours = open(0, "/x");
  write(0, ours, 0, std::string(8192, 'a'));
  EXPECT_EQ(0, run(0, kernel(0).close(ours)));
  cluster_->simulator().run_for(3s);
  for (uint32_t mode = 0600; mode < 0610; ++mode)
    EXPECT_EQ(0, run(1, kernel(1).chmod("/x", mode)));
  cluster_->simulator().run_for(1s);
  write(1, open(1, "/x", O_RDWR), 0, std::string(8192, 'b'));
  EXPECT_EQ("bbbb", read(0, open(0, "/x", O_RDONLY), 0, 4));
}

TEST_F(Kernels, AReadAfterAnotherMountsWriteIsNotRepeated) {
  start(settings());
  const std::array<SimKernel::FilePtr, 2> files{open(0, "/x"), open(1, "/x")};
  write(0, files[0], 0, "-");
  EXPECT_EQ("-", read(1, files[1], 0, 1));
  for (char letter = 'a'; letter <= 'z'; ++letter) {
    const std::string data(1, letter);
    write(0, files[0], 0, data);
    const uint64_t answers = kernel(1).answers();
    EXPECT_EQ(data, run(1, kernel(1).load(files[1], 0, 1)).value);
    cluster_->simulator().run_for(50ms);
    EXPECT_EQ(data, run(1, kernel(1).load(files[1], 0, 1)).value);
    EXPECT_EQ(answers + 1, kernel(1).answers());
  }
}

TEST_F(Kernels, WhatIsCachedCostsNoRequest) {
  start(settings());
  EXPECT_EQ(0, run(0, kernel(0).mkdir("/d")));
  SimKernel::FilePtr file = open(0, "/d/x");
  write(0, file, 0, std::string(8192, 'a'));
  cluster_->simulator().run_for(2s);  // until it is committed
  (void)read(0, file);
  (void)run(0, kernel(0).stat("/d/x"));
  uint64_t answers = kernel(0).answers();
  (void)read(0, file, 0, 8192);
  (void)run(0, kernel(0).stat("/d/x"));
  EXPECT_EQ(answers, kernel(0).answers());
}

TEST_F(Kernels, LocksHoldOnBothMounts) {
  start(settings());
  make_followers_late(*cluster_);
  SimKernel::FilePtr ours = open(0, "/x"), theirs = open(1, "/x");
  using Kind = SimKernel::Lock::Kind;
  for (Kind kind : {Kind::kProcess, Kind::kOpenFile, Kind::kFlock}) {
    SimKernel::Lock lock{.kind = kind, .process = 1, .type = F_WRLCK};
    EXPECT_EQ(0, run(0, kernel(0).set_lock(ours, lock, nullptr)));
    EXPECT_EQ(EAGAIN, run(1, kernel(1).set_lock(theirs, lock, nullptr)));
    if (kind != Kind::kFlock) EXPECT_TRUE(run(1, kernel(1).test_lock(theirs, lock)).value);
    auto signal = std::make_shared<SimKernel::Signal>();
    auto waits = begin(1, kernel(1).set_lock(theirs, lock, signal));
    cluster_->simulator().run_for(2s);
    EXPECT_FALSE(waits->has_value());
    kernel(1).interrupt(signal);
    cluster_->simulator().run_for(100ms);
    EXPECT_EQ(EINTR, *waits);
    waits = begin(1, kernel(1).set_lock(theirs, lock, std::make_shared<SimKernel::Signal>()));
    SimKernel::Lock unlock = lock;
    unlock.type = F_UNLCK;
    EXPECT_EQ(0, run(0, kernel(0).set_lock(ours, unlock, nullptr)));
    cluster_->simulator().run_for(1s);
    EXPECT_EQ(0, *waits);
    EXPECT_EQ(0, run(1, kernel(1).set_lock(theirs, unlock, nullptr)));
  }
}

// The kernel reports only a short count if a later part of a call fails.
TEST_F(Kernels, ALossInTheMiddleOfALargeWriteIsReported) {
  silence_ends_sessions_ = true;
  start(settings());
  SimKernel::FilePtr file = open(0, "/x");
  const std::string data(8 * kMiB, 'a');
  auto call = begin(0, kernel(0).write(file, 0, data));
  const auto has_second_part = [&] {
    const std::vector<FileSystem::Unsynced> files = cluster_->file_system(0)->unsynced();
    return !files.empty() && files.front().bytes > kMiB;
  };
  ASSERT_TRUE(cluster_->simulator().run_until(has_second_part, 10s));
  cluster_->mount_node(0).pause();
  cluster_->simulator().run_for(30s);
  cluster_->mount_node(0).resume();
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return call->has_value(); }, 120s));
  ASSERT_EQ(0, (*call)->error);
  const uint64_t count = (*call)->value;
  ASSERT_LT(count, data.size());
  EXPECT_EQ(EIO, run(0, kernel(0).write(file, count, data.substr(count))).error);
  EXPECT_EQ(EIO, run(0, kernel(0).fsync(file)));
  file = open(0, "/x");
  write(0, file, 0, "again");
  EXPECT_EQ(0, run(0, kernel(0).fsync(file)));
}

// Closing any of a process's descriptors of a file releases its POSIX locks. Other locks end with their own descriptor.
TEST_F(Kernels, ACloseTakesLocksAlong) {
  start(settings());
  SimKernel::FilePtr first = open(0, "/x"), second = open(0, "/x"), theirs = open(1, "/x");
  SimKernel::Lock of_process{.kind = SimKernel::Lock::Kind::kProcess, .process = 1, .type = F_WRLCK};
  SimKernel::Lock of_file{.kind = SimKernel::Lock::Kind::kFlock, .process = 1, .type = F_WRLCK};
  EXPECT_EQ(0, run(0, kernel(0).set_lock(first, of_process, nullptr)));
  EXPECT_EQ(0, run(0, kernel(0).set_lock(first, of_file, nullptr)));
  EXPECT_EQ(0, run(0, kernel(0).close(second, 1)));
  EXPECT_EQ(0, run(1, kernel(1).set_lock(theirs, of_process, nullptr)));
  EXPECT_EQ(EAGAIN, run(1, kernel(1).set_lock(theirs, of_file, nullptr)));
  EXPECT_EQ(0, run(0, kernel(0).close(first, 1)));
  cluster_->simulator().run_for(1s);
  EXPECT_EQ(0, run(1, kernel(1).set_lock(theirs, of_file, nullptr)));
}

}  // namespace
}  // namespace cairn
