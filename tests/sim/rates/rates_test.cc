// Rate limits in a complete cluster, with the real fs/fuse and simulated kernels. Only /slow has a limit.
#include <algorithm>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <vector>

#include "common/proto/codec.h"
#include "tests/sim/repair_fixture.h"
#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

using FilePtr = SimKernel::FilePtr;
using Written = std::shared_ptr<std::optional<Sys<uint64_t>>>;

// Shared by a test and its programs, which work until the test ends.
using Progress = std::shared_ptr<uint64_t>;

Task<int> keep_writing(SimKernel* kernel, FilePtr file, uint64_t bytes, Progress progress) {
  for (uint64_t round = 0;; ++round) {
    const Sys<uint64_t> done = co_await kernel->write(file, round % 8 * bytes, std::string(bytes, 'w'));
    EXPECT_EQ(done.error, 0);
    if (!done) co_return done.error;
    *progress += done.value;
  }
}

Task<int> read_to_end(SimKernel* kernel, FilePtr file, Progress progress) {
  for (uint64_t offset = 0;;) {
    const Sys<std::string> data = co_await kernel->read(file, offset, 32 * kKiB);
    if (!data || data.value.empty()) co_return data.error;
    offset += data.value.size();
    *progress += data.value.size();
  }
}

Task<int> create_file(SimKernel* kernel, std::string path) {
  const Sys<FilePtr> file = co_await kernel->open(std::move(path), O_RDWR | O_CREAT | O_EXCL);
  if (!file) co_return file.error;
  const int closed = co_await kernel->close(file.value);
  co_return closed;
}

Task<int> keep_creating(SimKernel* kernel, std::string stem, Progress progress) {
  for (;; ++*progress) {
    const int error = co_await create_file(kernel, stem + std::to_string(*progress));
    EXPECT_EQ(error, 0);
    if (error != 0) co_return error;
  }
}

// Each round is in a new directory, which the masters do not know yet.
Task<int> keep_changing(SimKernel* kernel, std::string top, Progress progress) {
  for (int round = 0;; ++round) {
    const std::string in = top + std::to_string(round);
    std::vector<Task<int>> calls;
    calls.push_back(kernel->mkdir(in));
    calls.push_back(create_file(kernel, in + "/a"));
    calls.push_back(kernel->chmod(in + "/a", 0600));
    calls.push_back(kernel->truncate(in + "/a", 5));
    calls.push_back(kernel->rename(in + "/a", in + "/b"));
    calls.push_back(kernel->link(in + "/b", in + "/c"));
    calls.push_back(kernel->mkdir(in + "/d"));
    calls.push_back(kernel->rename(in + "/c", in + "/d/c"));
    calls.push_back(kernel->unlink(in + "/d/c"));
    calls.push_back(kernel->rmdir(in + "/d"));
    for (Task<int>& call : calls) {
      const int error = co_await std::move(call);
      EXPECT_EQ(error, 0);
      if (error != 0) co_return error;
      ++*progress;
    }
  }
}

class RateLimits : public Kernels {
 protected:
  // A write of kCostly bytes causes a debt of 16 s under kLeast.
  static constexpr RateLimit kLeast{.bytes_per_second = kBytesPerSecondMin};
  static constexpr uint64_t kCostly = kMiB;

  void start_with_trees(ClientOptions client = {}) {
    client.names_local = true;
    client.request_timeout = 5s;  // shorter than the waits
    start(settings(), std::move(client));
    for (const char* path : {"/slow", "/slow/below", "/fast", "/fast/below"})
      ASSERT_EQ(run(0, kernel(0).mkdir(path)), 0);
    slow_ = InodeId(run(0, kernel(0).stat("/slow")).value.inode);
    pass(100ms);  // until the masters know them
  }
  TimePoint now() { return cluster_->simulator().now(); }
  void pass(Duration time) { cluster_->simulator().run_for(time); }

  Result<std::string> command(InodeId directory, MetaOp op, User user = {.admin = true}, size_t mount = 1) {
    const auto call = [&](FileSystem& fs) {
      return fs.command(directory, user, Method<MutateRequest>::kId, encode(op), 0);
    };
    for (int attempt = 0;; ++attempt) {
      Result<std::string> done = cluster_->run<Result<std::string>>(mount, call).value_or(Error(ErrorCode::kTimeout));
      if (!done.failed_with(ErrorCode::kAgain) || attempt == 100) return done;
      pass(100ms);
    }
  }
  static SetTreeOp op_for(RateLimit rate) {
    return {.bytes_per_second = rate.bytes_per_second, .changes_per_second = rate.changes_per_second};
  }
  // Returns when running mounts must have noticed it.
  void limit(RateLimit rate) {
    const Result<std::string> done = command(slow_, op_for(rate));
    ASSERT_TRUE(done) << done.error().message();
    pass(4s);
  }
  template <class Request>
  typename Method<Request>::Reply ask_leader(Request request) {
    using Answered = Result<typename Method<Request>::Reply>;
    const auto ask = [&](FileSystem&) {
      return ask_server(cluster_->mount_node(1), *parse_address(cluster_->leader_address()), request);
    };
    Answered reply = cluster_->run<Answered>(1, ask).value_or(Error(ErrorCode::kTimeout));
    EXPECT_TRUE(reply) << reply.error().message();
    return reply ? std::move(*reply) : typename Method<Request>::Reply();
  }

  // Expects the growth of each counter in `time`, within 10 %.
  void expect_rate(const std::vector<Progress>& counters, uint64_t per_second, Duration time = 10s) {
    std::vector<uint64_t> before;
    for (const Progress& counter : counters)
      before.push_back(*counter);
    pass(time);
    const auto expected = static_cast<double>(per_second * static_cast<uint64_t>(time / 1s));
    for (size_t i = 0; i < counters.size(); ++i)
      EXPECT_NEAR(static_cast<double>(*counters[i] - before[i]), expected, expected / 10) << "counter " << i;
  }
  template <class T>
  Duration time_of(size_t mount, Task<T> call) {
    const TimePoint began = now();
    const T result = run(mount, std::move(call));
    if constexpr (std::is_same_v<T, int>) {
      EXPECT_EQ(result, 0);
    } else {
      EXPECT_EQ(result.error, 0);
    }
    return now() - began;
  }
  // Mount 0 writes kCostly bytes in /slow.
  FilePtr run_into_debt() {
    FilePtr file = open(0, "/slow/debt");
    pass(100ms);
    write(0, file, 0, std::string(kCostly, 'd'));
    return file;
  }
  void make_file(size_t mount, const std::string& path, uint64_t bytes) {
    const FilePtr file = open(mount, path);
    write(mount, file, 0, std::string(bytes, 'f'));
    ASSERT_EQ(run(mount, kernel(mount).fsync(file)), 0);
    ASSERT_EQ(run(mount, kernel(mount).close(file)), 0);
  }
  // By mount 0, from chunkservers.
  uint64_t fetched_bytes() {
    double sum = 0;
    for (const char* from : {"machine", "domain", "elsewhere"})
      sum += cluster_->mount_node(0).metrics().counter("cairn_client_read_bytes_total", "", {{"from", from}}).value();
    return static_cast<uint64_t>(sum);
  }
  void read_start(const std::string& path, uint64_t bytes) {
    FilePtr file = open(0, path, O_RDONLY);
    for (uint64_t offset = 0; offset < bytes; offset += 32 * kKiB)
      read(0, file, offset, 32 * kKiB);
    ASSERT_EQ(run(0, kernel(0).close(std::move(file))), 0);
  }

  InodeId slow_;
};

TEST_F(RateLimits, WritesOfEachMountKeepTheLimitAndOtherTreesDoNotWait) {
  start_with_trees();
  limit({.bytes_per_second = 128 * kKiB});
  const std::vector<Progress> written{std::make_shared<uint64_t>(), std::make_shared<uint64_t>()};
  begin(0, keep_writing(&kernel(0), open(0, "/slow/a"), 16 * kKiB, written[0]));
  begin(0, keep_writing(&kernel(0), open(0, "/slow/below/b"), 5000, written[0]));
  begin(0, keep_writing(&kernel(0), open(0, "/slow/log", O_WRONLY | O_CREAT | O_APPEND), 32 * kKiB, written[0]));
  begin(1, keep_writing(&kernel(1), open(1, "/slow/c"), 16 * kKiB, written[1]));
  pass(1s);
  expect_rate(written, 128 * kKiB);
  EXPECT_LT(time_of(0, kernel(0).write(open(0, "/fast/f"), 0, std::string(2 * kMiB, 'f'))), 200ms);
}

TEST_F(RateLimits, AllKindsOfChangesKeepTheLimit) {
  start_with_trees();
  limit({.changes_per_second = 40});
  const Progress changes = std::make_shared<uint64_t>();
  begin(0, keep_changing(&kernel(0), "/slow/a", changes));
  begin(0, keep_changing(&kernel(0), "/slow/below/b", changes));
  pass(1s);
  expect_rate({changes}, 40);
}

TEST_F(RateLimits, MountsThatChangeOneDirectoryDoNotReleaseEachOther) {
  start_with_trees();
  limit({.changes_per_second = 10});
  const std::vector<Progress> created{std::make_shared<uint64_t>(), std::make_shared<uint64_t>()};
  begin(0, keep_creating(&kernel(0), "/slow/a", created[0]));
  begin(1, keep_creating(&kernel(1), "/slow/b", created[1]));
  pass(2s);
  expect_rate(created, 10);
}

TEST_F(RateLimits, ReadsKeepTheLimitAndCacheHitsDoNotWait) {
  start_with_trees({.disk_cache = {.folder = "/cache", .bytes = 64 * kMiB}});
  make_file(1, "/slow/data", 5 * kMiB);
  ASSERT_TRUE(command(slow_, SnapshotOp{.name = "seals the chunk"}));
  limit({.bytes_per_second = 256 * kKiB});
  const Progress bytes = std::make_shared<uint64_t>();
  FilePtr file = open(0, "/slow/data", O_RDONLY);
  const auto ended = begin(0, read_to_end(&kernel(0), file, bytes));
  pass(5s);  // the first read pays for a whole block of the cache
  expect_rate({bytes}, 256 * kKiB);
  pass(10s);
  ASSERT_EQ(*ended, 0);
  ASSERT_EQ(run(0, kernel(0).close(std::move(file))), 0);

  kernel(0).drop_untimed_names(true);  // and with them the pages
  run_into_debt();
  const uint64_t answers = kernel(0).answers();
  EXPECT_LT(time_of(0, read_to_end(&kernel(0), open(0, "/slow/data", O_RDONLY), bytes)), 1s);
  EXPECT_GT(kernel(0).answers() - answers, 100U) << "the kernel's own cache has answered";
}

TEST_F(RateLimits, ALowLimitKeepsTheMountFromFetchingAWholeDirectory) {
  constexpr uint64_t kFiles = 30, kRead = 20, kFileBytes = 8 * kKiB;
  start_with_trees();
  for (uint64_t i = 0; i < 2 * kFiles; ++i)
    make_file(1, (i < kFiles ? "/slow/" : "/fast/") + std::to_string(i % kFiles), kFileBytes);
  limit({.bytes_per_second = 512 * kKiB});
  pass(10s);  // the writer lowers its leases
  const auto fetched_in = [&](const std::string& directory) {
    const uint64_t before = fetched_bytes();
    for (uint64_t i = kRead; i > 0; --i)
      read_start(directory + std::to_string(i), kFileBytes);
    pass(1s);
    return fetched_bytes() - before;
  };
  EXPECT_EQ(fetched_in("/slow/"), kRead * kFileBytes);
  EXPECT_GT(fetched_in("/fast/"), kRead * kFileBytes);
}

TEST_F(RateLimits, DataThatIsReadAheadInVainIsCharged) {
  constexpr uint64_t kRate = 256 * kKiB, kRead = 3 * kMiB;
  start_with_trees();
  make_file(1, "/slow/data", 6 * kMiB);
  limit({.bytes_per_second = kRate});
  const FilePtr next = open(0, "/slow/next");
  pass(10s);  // the writer lowers its leases
  const TimePoint began = now();
  read_start("/slow/data", kRead);
  pass(2s);
  write(0, next, 0, "waits for the debt");
  ASSERT_GT(fetched_bytes(), kRead + 4 * kRate);
  EXPECT_GE(now() - began + 1s, fetched_bytes() * 1000 / kRate * 1ms);
}

TEST_F(RateLimits, WriteBackDoesNotWaitButIsCharged) {
  start_with_trees();
  limit(kLeast);
  const FilePtr file = run_into_debt();
  EXPECT_LT(time_of(0, kernel(0).store(file, 0, std::string(kCostly / 2, 'm'))), 1s);
  EXPECT_LT(time_of(0, kernel(0).fsync(file)), 1s);
  EXPECT_GT(time_of(0, kernel(0).write(file, 0, "x")), 22s);
}

TEST_F(RateLimits, WriteBackDoesNotOvertakeAnOlderWrite) {
  start_with_trees();
  limit(kLeast);
  const FilePtr file = run_into_debt();
  FilePtr mapped = open(0, "/slow/debt");
  const Written waiting = begin(0, kernel(0).write(file, 0, std::string(kSimPageBytes, 'w')));
  pass(1s);
  ASSERT_EQ(run(0, kernel(0).load(mapped, 0, 2)).value, "ww");
  ASSERT_EQ(run(0, kernel(0).store(mapped, 0, "M")), 0);
  ASSERT_FALSE(waiting->has_value());
  ASSERT_EQ(run(0, kernel(0).close(std::move(mapped))), 0);
  ASSERT_EQ(run(0, kernel(0).fsync(file)), 0);
  EXPECT_EQ(read(1, open(1, "/slow/debt"), 0, 2), "Mw");
}

TEST_F(RateLimits, CallsThatNeverWaitDoNotStarveTheOthers) {
  start_with_trees();
  ASSERT_EQ(run(0, create_file(&kernel(0), "/slow/below/f")), 0);
  ASSERT_EQ(run(0, kernel(0).mkdir("/slow/there")), 0);
  limit({.changes_per_second = 1});
  const auto move_twice = [this] {
    ASSERT_EQ(run(0, kernel(0).rename("/slow/below/f", "/slow/there/f")), 0);
    ASSERT_EQ(run(0, kernel(0).rename("/slow/there/f", "/slow/below/f")), 0);
    pass(500ms);
  };
  move_twice();
  move_twice();
  const auto made = begin(0, kernel(0).mkdir("/slow/waits"));
  move_twice();
  ASSERT_FALSE(made->has_value());
  for (int i = 0; i < 10; ++i)
    move_twice();
  EXPECT_EQ(*made, 0);
}

TEST_F(RateLimits, AWaitingCallFollowsChangesOfTheLimit) {
  start_with_trees();
  const FilePtr file = open(0, "/slow/below/open before");
  for (const RateLimit next : {RateLimit{.bytes_per_second = kGiB}, RateLimit{.changes_per_second = 1}, RateLimit{}}) {
    limit(kLeast);
    write(0, file, 0, "x");
    pass(100ms);
    write(0, file, 0, std::string(kCostly, 'd'));
    const Written waiting = begin(0, kernel(0).write(file, 0, "x"));
    pass(1s);
    ASSERT_FALSE(waiting->has_value());
    limit(next);
    ASSERT_TRUE(waiting->has_value());
    EXPECT_EQ((*waiting)->error, 0);
  }
  EXPECT_EQ(cluster_->machine().counters().trees.rated_trees, 0U);
}

TEST_F(RateLimits, ARecallReleasesAReadThatIsChargedAfterwards) {
  start_with_trees();
  make_file(1, "/slow/shared", 32 * kKiB);
  limit(kLeast);
  const FilePtr file = open(0, "/slow/shared", O_RDONLY);
  const FilePtr debt = run_into_debt();
  const TimePoint paid = now() + 15500ms;
  const auto reading = begin(0, kernel(0).read(file, 0, 32 * kKiB));
  pass(1s);
  ASSERT_FALSE(reading->has_value());
  EXPECT_LT(time_of(1, kernel(1).write(open(1, "/slow/shared"), 0, "new")), 500ms);
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return reading->has_value(); }, 20s));
  EXPECT_EQ((*reading)->error, 0);
  write(0, debt, 0, "x");
  EXPECT_GT(now(), paid + 400ms);
  EXPECT_EQ(read(0, file, 0, 3), "new");
}

// The kernel holds the page until the write is answered, and with it one of the few threads for notifications.
TEST_F(RateLimits, ARecallReleasesAWriteThatHoldsAPage) {
  start_with_trees();
  limit(kLeast);
  const FilePtr file = run_into_debt();
  const Written waiting = begin(0, kernel(0).write(file, 2 * kCostly, "part"));
  pass(1s);
  ASSERT_FALSE(waiting->has_value());
  EXPECT_LT(time_of(1, kernel(1).write(open(1, "/slow/debt"), 0, "new")), 500ms);
  pass(1s);
  ASSERT_TRUE(waiting->has_value());
  EXPECT_EQ((*waiting)->error, 0);
  EXPECT_EQ(read(1, open(1, "/slow/debt"), 2 * kCostly, 4), "part");
}

TEST_F(RateLimits, AFreezeReleasesCallsThatAreChargedAfterwards) {
  start_with_trees();
  limit(kLeast);
  const FilePtr file = run_into_debt();
  const TimePoint began = now();
  const Written waiting = begin(0, kernel(0).write(file, 0, std::string(kCostly, 'e')));
  pass(1s);
  ASSERT_TRUE(command(slow_, SnapshotOp{.name = "s"}));
  pass(1s);
  EXPECT_LT(now() - began, 4s);
  ASSERT_TRUE(waiting->has_value());
  EXPECT_EQ((*waiting)->error, 0);
  write(0, file, 0, "x");
  EXPECT_NEAR(static_cast<double>((now() - began) / 1ms), 31'500, 1000);
}

TEST_F(RateLimits, ARenameBetweenDirectoriesDoesNotHoldUpOtherTrees) {
  start_with_trees();
  for (const char* path : {"/slow/0", "/slow/1", "/slow/2", "/slow/3", "/fast/f"})
    ASSERT_EQ(run(0, create_file(&kernel(0), path)), 0);
  limit({.changes_per_second = 1});
  ASSERT_EQ(run(0, kernel(0).chmod("/slow", 0700)), 0);
  pass(100ms);
  for (const std::string name : {"0", "1", "2", "3"})
    begin(0, kernel(0).rename("/slow/" + name, "/slow/below/" + name));
  pass(100ms);
  EXPECT_LT(time_of(0, kernel(0).rename("/fast/f", "/fast/below/f")), 100ms);
  EXPECT_GT(time_of(0, kernel(0).mkdir("/slow/later")), 3s);
}

TEST_F(RateLimits, ManyWaitingWritesDoNotBlockOtherTrees) {
  constexpr size_t kBeyond = 4, kWriters = 256 + kBeyond;
  start_with_trees();
  std::vector<FilePtr> files;
  for (size_t i = 0; i < kWriters; ++i)
    files.push_back(open(0, "/slow/" + std::to_string(i), O_WRONLY | O_CREAT | O_APPEND));
  limit(kLeast);
  run_into_debt();
  std::vector<Written> writes;
  for (const FilePtr& file : files)
    writes.push_back(begin(0, kernel(0).write(file, 0, std::string(kMiB, 'w'))));
  pass(1s);
  EXPECT_LT(time_of(0, create_file(&kernel(0), "/fast/f")), 200ms);
  EXPECT_EQ(std::ranges::count_if(writes, [](const Written& one) { return one->has_value(); }), kBeyond);

  // The other mount is stopped, so the freeze lasts. It releases all writes into the closed ChangeGate.
  write(1, open(1, "/fast/other"), 0, "x");
  cluster_->mount_node(1).pause();
  const std::string snapshot = encode(MetaOp(SnapshotOp{.name = "s"}));
  cluster_->mount_node(0).spawn(keep_result(
      cluster_->file_system(0)->command(kRootInode, {.admin = true}, Method<MutateRequest>::kId, snapshot, 0),
      std::make_shared<std::optional<Result<std::string>>>()));
  pass(1s);
  EXPECT_LT(time_of(0, kernel(0).list("/fast")), 200ms);
  EXPECT_EQ(std::ranges::count_if(writes, [](const Written& one) { return one->has_value(); }), kBeyond);
}

TEST_F(RateLimits, TheNearestExportAndAllTreesApplyAlsoAfterARestartOfTheLeader) {
  start_with_trees();
  ask_leader(SetExportRequest{.rule = {.path = "/", .client = "*", .rate = {.changes_per_second = 20}}});
  ask_leader(SetExportRequest{.rule = {.path = "/fast", .client = "*"}});
  ask_leader(SetExportRequest{.rule = {.path = "/fast/below", .client = "other", .rate = {.changes_per_second = 1}}});
  pass(4s);
  const Progress beside = std::make_shared<uint64_t>(), inside = std::make_shared<uint64_t>();
  begin(0, keep_creating(&kernel(0), "/a", beside));
  pass(1s);
  expect_rate({beside}, 20, 5s);
  const TimePoint began = now();
  for (int i = 0; i < 20; ++i)
    ASSERT_EQ(run(0, create_file(&kernel(0), "/fast/below/" + std::to_string(i))), 0);
  EXPECT_LT(now() - began, 300ms);

  limit({.changes_per_second = 5});
  cluster_->restart_leader(Crash::kPower);
  pass(8s);
  begin(0, keep_creating(&kernel(0), "/slow/b", inside));
  pass(2s);
  const uint64_t before = *beside;
  expect_rate({inside}, 5);
  EXPECT_NEAR(static_cast<double>(*beside - before), 150, 15);
}

TEST_F(RateLimits, SettingALimitDisturbsNoMountAndNeedsAnAdministrator) {
  start_with_trees();
  ASSERT_TRUE(command(slow_, SetTreeOp{.owner_snapshots = true}));
  write(0, open(0, "/fast/unsynced"), 0, "x");
  cluster_->mount_node(0).pause();
  const uint64_t version = cluster_->machine().counters().trees.rules_version;
  const TimePoint began = now();
  ASSERT_TRUE(command(slow_, op_for(kLeast)));
  EXPECT_LT(now() - began, 100ms);
  EXPECT_EQ(cluster_->machine().counters().trees.rules_version, version);
  EXPECT_TRUE(command(slow_, op_for({}), {.uid = 0}).failed_with(ErrorCode::kPermission));
  EXPECT_TRUE(command(slow_, op_for({.bytes_per_second = 100})).failed_with(ErrorCode::kInvalid));
}

}  // namespace
}  // namespace cairn
