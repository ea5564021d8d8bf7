#include <fmt/core.h>
#include <gtest/gtest.h>
#include <map>

#include "fs/fuse/activity/tallies.h"
#include "fs/fuse/activity/trace_readers.h"
#include "tests/unit/common/runtime/manual_loop.h"

namespace cairn {
namespace {

// Thread N belongs to user N, is named "pN", and is a child of thread N / 10.
std::string status_of_thread(int thread, const char* /*file*/) {
  return fmt::format("Name:\tp{0}\nTgid:\t{0}\nPPid:\t{1}\nUid:\t{0}\t{0}\t{0}\t{0}\nGid:\t0\t0\t0\t0\n", thread,
                     thread / 10);
}

class CallCounts : public testing::Test {
 protected:
  InodeId add(InodeId parent, const std::string& name, FileType type, InodeId id = {}, uint32_t links = 1) {
    const Attributes attributes{.inode = id ? id : InodeId(next_++), .type = type, .nlink = links};
    const InodeRef inode = inodes_.get(attributes.inode);
    inodes_.looked_up(*inode, type);
    inode->named(attributes, parent, name);
    return attributes.inode;
  }
  void call(uint32_t thread, InodeId inode, Duration took) {
    const ProgramRef program = programs_.of(thread, loop_.now());
    const PlacedCall placed{.record = {.duration_us = static_cast<uint64_t>(took / 1us), .uid = program->uid},
                            .place = place_of_call(inodes_, inode)};
    if (readers_.offer(*program, took, 0, loop_.now())) readers_.add(placed);
    slow_.advance(loop_.now());
    slow_.add(placed);
  }

  ManualLoop loop_;
  uint64_t next_ = 100;
  KernelInodes inodes_{loop_, 5s};
  Programs programs_{status_of_thread};
  Tallies tallies_{inodes_, programs_};
  SlowCalls slow_;
  TraceReaders readers_{programs_, slow_};
  const Viewer admin_;
};

TEST_F(CallCounts, AHeavyFileStaysAmongManyOthers) {
  const InodeId directory = add(kRootInode, "d", FileType::kDirectory);
  const InodeId heavy = add(directory, "heavy", FileType::kRegular);
  ASSERT_FALSE(tallies_.take(admin_, loop_.now())->complete);
  for (int i = 0; i < 20'000; ++i) {
    tallies_.add(5, add(kRootInode, std::to_string(i), FileType::kRegular), {.calls = 1}, loop_.now());
    if (i % 100 == 0) tallies_.add(6, heavy, {.calls = 1}, loop_.now());
  }
  loop_.advance(1s);
  const Activity activity = tallies_.take(admin_, loop_.now())->activity;
  EXPECT_EQ(activity.total.calls, 20'200U);
  EXPECT_EQ(activity.files.at(0).name, "/d/heavy");
  EXPECT_EQ(activity.files.at(0).load.calls, 200U);
  EXPECT_EQ(activity.programs.at(0).name, "p5");
  EXPECT_EQ(activity.directories.at(1).name, "/d");
}

TEST_F(CallCounts, AUserSeesOwnCallsBelowTheDirectoryAndNoOtherHardLink) {
  const InodeId own = add(kRootInode, "own", FileType::kDirectory);
  const InodeId beside = add(kRootInode, "own-too", FileType::kDirectory);
  const InodeId linked = add(own, "file", FileType::kRegular, {}, 2);
  add(add(own, "closed", FileType::kDirectory), "secret", FileType::kRegular, linked, 2);
  call(7, linked, 3ms);
  call(7, own, 2ms);
  call(7, beside, 4ms);
  call(8, own, 5ms);
  const std::vector<CallRecord> seen = slow_.seen_by({.uid = 7, .directory = "/own", .shown_as = "."}, 10);
  ASSERT_EQ(seen.size(), 2U);
  EXPECT_EQ(seen[0].path, "inode " + to_string(linked));
  EXPECT_EQ(seen[1].path, ".");
}

TEST_F(CallCounts, AUserDoesNotSeeWhereAnOpenFileWasMoved) {
  const InodeId file = add(kRootInode, "file", FileType::kRegular);
  add(add(kRootInode, "closed", FileType::kDirectory), "secret", FileType::kRegular, file);
  const Viewer user{.uid = 7, .directory = "", .shown_as = "."};
  ASSERT_TRUE(tallies_.take(user, loop_.now()));
  tallies_.add(7, file, {.calls = 1}, loop_.now());
  loop_.advance(1s);
  const Activity activity = tallies_.take(user, loop_.now())->activity;
  EXPECT_EQ(activity.files.at(0).name, "inode " + to_string(file));
  EXPECT_TRUE(activity.directories.empty());
}

TEST(ProgramsOfThreads, AFileServersNextCallMayBeForAnotherUser) {
  int user = 7;
  Programs programs([&user](int /*thread*/, const char* /*file*/) {
    return fmt::format("Name:\tsmbd\nUid:\t0\t{0}\t0\t{0}\nGid:\t0\t0\t0\t0\n", user);
  });
  EXPECT_EQ(programs.of(5, TimePoint(1s))->uid, 7U);
  user = 8;
  EXPECT_EQ(programs.of(5, TimePoint(1s))->uid, 8U);
}

TEST(ProgramsOfThreads, TheKernelsNfsServerHasANameButNoUser) {
  Programs programs([](int /*thread*/, const char* /*file*/) {
    return "Name:\tnfsd\nTgid:\t5\nPPid:\t2\nUid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0\nSigIgn:\tffffffffffffffff\n";
  });
  EXPECT_EQ(*programs.of(5, TimePoint(1s)), (Program{.name = "nfsd", .uid = kUnknownUser, .process = 5, .parent = 2}));
}

TEST(ProgramsOfThreads, AnOrphanDescendsFromTheProcessThatHasAdoptedIt) {
  std::map<int, int> parents{{5, 1}, {6, 5}, {7, 6}, {8, 7}};
  Programs programs([&parents](int thread, const char* /*file*/) {
    if (!parents.contains(thread)) return std::string();
    return fmt::format("Name:\tsh\nTgid:\t{}\nPPid:\t{}\nUid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0\n", thread,
                       parents.at(thread));
  });
  const TimePoint now(1s);
  const ProgramRef child = programs.of(7, now);
  const ProgramRef grandchild = programs.of(8, now);
  parents = {{5, 1}, {7, 5}, {8, 7}};
  EXPECT_TRUE(programs.descends_from(*child, 5, now));
  EXPECT_TRUE(programs.descends_from(*grandchild, 5, now));
  EXPECT_FALSE(programs.descends_from(*grandchild, 4, now));
}

TEST_F(CallCounts, ASlowCallIsKeptForAnHourBesideSlowerOnes) {
  call(5, kRootInode, 2ms);
  loop_.advance(std::chrono::minutes(59));
  for (int i = 0; i < 100; ++i)
    call(5, kRootInode, 1s + (i * 1ms));
  EXPECT_EQ(slow_.seen_by(admin_, 100).size(), SlowCalls::kCallsPerPeriod + 1);
  EXPECT_EQ(slow_.seen_by(admin_, 100).front().duration_us, 1'099'000U);
  loop_.advance(std::chrono::minutes(12));
  slow_.advance(loop_.now());
  EXPECT_EQ(slow_.seen_by(admin_, 100).size(), SlowCalls::kCallsPerPeriod);
}

TEST_F(CallCounts, LongWaitsForLocksDoNotHideASlowCall) {
  call(5, kRootInode, 2ms);
  for (uint64_t us = 1'000'000; us < 1'000'100; ++us)
    slow_.add({.record = {.duration_us = us, .waits = {{.kind = WaitKind::kLock, .time_us = us}}}, .place = {}});
  call(5, kRootInode, 3ms);
  const std::vector<CallRecord> seen = slow_.seen_by(admin_, 100);
  ASSERT_EQ(seen.size(), 2 + SlowCalls::kLockWaitsPerPeriod);
  EXPECT_EQ(seen[0].duration_us, 3000U);
  EXPECT_EQ(seen[1].duration_us, 2000U);
  EXPECT_EQ(seen[2].duration_us, 1'000'099U);
}

TEST_F(CallCounts, ASlowReaderLearnsHowManyCallsItHasLost) {
  const TraceRequest request{.reader = 1, .own_family = true};
  ASSERT_TRUE(readers_.read(admin_, 5, request, loop_.now())->began);
  for (int i = 0; i < 40'000; ++i)
    call(i % 4 == 0 ? 611 : 511, kRootInode, 1us);
  uint64_t received = 0;
  uint64_t lost = 0;
  for (bool more = true; more;) {
    const TraceReply reply = *readers_.read(admin_, 5, request, loop_.now());
    received += reply.calls.size();
    lost += reply.lost;
    more = reply.more;
  }
  EXPECT_GT(lost, 0U);
  EXPECT_EQ(received + lost, 30'000U);
}

TEST_F(CallCounts, UsersCannotUseUpTheReadersOfAdministrators) {
  Result<TraceReply> last = TraceReply();
  for (uint64_t reader = 0; reader < 100; ++reader)
    last = readers_.read({.uid = 7, .directory = "", .shown_as = ""}, 7, {.reader = reader}, loop_.now());
  EXPECT_TRUE(last.failed_with(ErrorCode::kBusy));
  EXPECT_TRUE(readers_.read(admin_, 5, {.reader = 1}, loop_.now()));
  readers_.expire(loop_.now() + 60s);
  EXPECT_EQ(readers_.threshold(), Duration::max());
}

}  // namespace
}  // namespace cairn
