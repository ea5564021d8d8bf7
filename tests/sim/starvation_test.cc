// Many mounts want the same lease, lock or escrow, and no server fails. Each grant is used, and each call gets its
// turn.
#include <algorithm>
#include <gtest/gtest.h>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/keep_result.h"
#include "tests/sim/late_followers.h"
#include "tests/sim/progress_check.h"
#include "tests/sim/sim_files.h"
#include "tests/sim/sleep_on.h"
#include "tests/sim/tree_model.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

class Starvation : public testing::Test {
 protected:
  template <class T>
  using Outcome = std::shared_ptr<std::optional<Result<T>>>;

  void start(size_t mounts, ClientOptions client = {}) {
    cluster_ = std::make_unique<SimCluster>(5, SimClusterOptions{.masters = 3, .mounts = mounts, .client = client});
    progress_.emplace(*cluster_);
    ASSERT_TRUE(cluster_->start());
    const OpenFile made = finish(begin(0, make_open_file(fs(0), "f"))).value();
    file_ = made.inode;
    handles_ = {made.handle};
    for (size_t i = 1; i < mounts; ++i)
      handles_.push_back(finish(begin(i, fs(i).open(file_, {.read = true, .write = true}))).value().handle);
    make_followers_late(*cluster_);
  }
  FS& fs(size_t mount) { return *cluster_->file_system(mount); }
  TimePoint now() { return cluster_->simulator().now(); }
  uint64_t grants() { return progress_->grants(file_); }

  template <class T>
  Outcome<T> begin(size_t mount, Task<Result<T>> call) {
    auto outcome = std::make_shared<std::optional<Result<T>>>();
    cluster_->mount_node(mount).spawn(keep_result(std::move(call), outcome));
    return outcome;
  }
  template <class T>
  Result<T> finish(Outcome<T> outcome, Duration limit = 50s) {
    const auto is_over = [&] {
      if (violation_.empty()) violation_ = progress_->check();
      return outcome->has_value() || !violation_.empty();
    };
    cluster_->simulator().run_until(is_over, limit);
    if (!violation_.empty()) return Error(ErrorCode::kTimeout, violation_);
    return outcome->value_or(Error(ErrorCode::kTimeout, "the call has not ended"));
  }
  template <class T>
  testing::AssertionResult succeeds(Outcome<T> outcome, Duration limit = 50s) {
    const Result<T> result = finish(outcome, limit);
    return result ? testing::AssertionSuccess() : testing::AssertionFailure() << result.error().message();
  }

  // As the kernel's WRITE does it.
  Task<Result<void>> write(size_t mount, uint64_t offset, std::string data) {
    const Result<Attributes> prepared = co_await fs(mount).prepare_write(handles_[mount], {});
    if (!prepared) co_return prepared.error();
    const Result<void> written = co_await fs(mount).write(handles_[mount], offset, Buffer::copy_of(data));
    co_return written;
  }
  Task<Result<void>> keep_writing(size_t mount, size_t bytes, Duration pause) {
    for (Result<void> written;; ++writes_) {
      written = co_await write(mount, mount * bytes, std::string(bytes, 'w'));
      if (!written || stops_) co_return written;
      co_await sleep_on(cluster_->mount_node(mount), pause);
    }
  }
  Task<Result<void>> keep_polling(size_t mount) {
    while (!stops_) {
      const Result<Payload> data = co_await fs(mount).read(handles_[mount], 0, 8);
      if (!data) co_return data.error();
      co_await sleep_on(cluster_->mount_node(mount), 10ms);
    }
    co_return Result<void>();
  }
  Task<Result<void>> keep_locking(size_t mount, bool waits) {
    while (!stops_) {
      const Result<void> locked = co_await lock(mount, LockMode::kExclusive, waits);
      if (locked) ++locks_;
      if (locked) (void)co_await lock(mount, LockMode::kUnlock, false);
    }
    co_return Result<void>();
  }
  Task<Result<void>> lock(size_t mount, LockMode mode, bool waits, uint64_t owner = 1) {
    const FileLock wanted{.owner = owner, .kind = LockKind::kFlock, .mode = mode};
    return fs(mount).set_lock(handles_[mount], wanted, waits ? std::make_shared<LockWait>() : nullptr);
  }
  void stop(const std::vector<Outcome<void>>& workers) {
    stops_ = true;
    for (const Outcome<void>& worker : workers)
      EXPECT_TRUE(succeeds(worker));
  }

  void write_in_step(size_t mounts) {
    constexpr size_t kRecordBytes = 47'008, kRounds = 4;
    start(mounts);
    std::string expected;
    for (size_t round = 0; round < kRounds; ++round) {
      std::vector<Outcome<void>> ranks;
      for (size_t rank = 0; rank < mounts; ++rank) {
        const std::string record(kRecordBytes, static_cast<char>('a' + rank));
        ranks.push_back(begin(rank, write(rank, expected.size(), record)));
        expected += record;
      }
      for (const Outcome<void>& rank : ranks)
        ASSERT_TRUE(succeeds(rank));
    }
    EXPECT_LE(grants(), kRounds * mounts);
    std::string found;
    while (found.size() < expected.size())
      found += flatten(finish(begin(0, fs(0).read(handles_[0], found.size(), kMiB))).value()).view();
    EXPECT_TRUE(found == expected);
  }

  InodeId file_;
  std::vector<FS::HandleId> handles_;
  bool stops_ = false;
  uint64_t writes_ = 0;
  uint64_t locks_ = 0;
  std::string violation_;
  std::unique_ptr<SimCluster> cluster_;
  std::optional<ProgressCheck> progress_;
};

// ---- the exclusive lease

TEST_F(Starvation, FourWritersNeedOneGrantPerWrite) {
  write_in_step(4);
}

TEST_F(Starvation, SixteenWritersNeedOneGrantPerWrite) {
  write_in_step(16);
}

TEST_F(Starvation, PollingReadersLeaveAWriterEachGrant) {
  constexpr uint64_t kWrites = 10;
  start(7);
  std::vector<Outcome<void>> readers;
  for (size_t i = 1; i < 7; ++i)
    readers.push_back(begin(i, keep_polling(i)));
  for (uint64_t i = 0; i < kWrites; ++i) {
    ASSERT_TRUE(succeeds(begin(0, write(0, 0, "12345678"))));
    cluster_->simulator().run_for(200ms);
  }
  EXPECT_LE(grants(), kWrites);
  stop(readers);
}

TEST_F(Starvation, BusyWritersLetOthersLookAndLock) {
  start(5);
  std::vector<Outcome<void>> writers;
  for (size_t i = 1; i < 5; ++i)
    writers.push_back(begin(i, keep_writing(i, 100, 200us)));
  ASSERT_TRUE(succeeds(begin(0, write(0, 0, "x"))));
  for (int round = 0; round < 5; ++round) {
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return !fs(0).has_lease(file_); }, 5s));
    (void)progress_->check();
    const uint64_t before = grants();
    ASSERT_TRUE(succeeds(begin(0, fs(0).get_attributes(file_))));
    ASSERT_TRUE(succeeds(begin(0, lock(0, LockMode::kExclusive, false))));
    EXPECT_LE(grants() - before, 3u);
  }
  EXPECT_TRUE(succeeds(begin(0, fs(0).read(handles_[0], 0, 100))));
  stop(writers);
  EXPECT_GT(writes_, 20 * grants()) << "each writes for longer than a handover takes";
}

// A read without a lease asks again, and each attempt waits for the writer's batch.
TEST_F(Starvation, ABusyWriterLeavesAReaderItsLease) {
  constexpr uint64_t kReads = 10;
  start(2);
  const auto writer = begin(1, keep_writing(1, 100, 200us));
  for (uint64_t i = 0; i < kReads; ++i) {
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return !fs(0).has_lease(file_); }, 5s));
    (void)progress_->check();
    const uint64_t before = grants();
    ASSERT_TRUE(succeeds(begin(0, fs(0).read(handles_[0], 0, 100))));
    EXPECT_LE(grants() - before, 3u);
  }
  stop({writer});
}

TEST_F(Starvation, AReaderBesideBusyWritersStopsInsistingOnALease) {
  constexpr uint64_t kReads = 20;
  start(4);
  std::vector<Outcome<void>> writers;
  for (size_t i = 1; i < 4; ++i)
    writers.push_back(begin(i, keep_writing(i, 100, 200us)));
  ASSERT_TRUE(cluster_->simulator().run_until([&] { return !fs(0).has_lease(file_); }, 5s));
  for (uint64_t i = 0; i < kReads; ++i)
    ASSERT_TRUE(succeeds(begin(0, fs(0).read(handles_[0], 0, 100))));
  EXPECT_LE(grants(), 4 * kReads);
  stop(writers);
}

// A request gives up after 5 s, and is sent again. Here a round of all writers takes longer.
TEST_F(Starvation, RequestsKeepTheirPlacesThroughSlowHandovers) {
  constexpr size_t kWriters = 7;
  start(kWriters + 1);
  std::vector<Outcome<void>> writers;
  for (size_t i = 0; i < 3; ++i)
    cluster_->server(i).memory_disk().set_speed({.sync = 1s});
  for (size_t i = 1; i <= kWriters; ++i)
    writers.push_back(begin(i, keep_writing(i, 30'000, 200ms)));
  ASSERT_TRUE(succeeds(begin(0, write(0, 0, "x"))));
  for (uint32_t mode = 0600; mode < 0604; ++mode) {
    const uint64_t before = grants();
    ASSERT_TRUE(succeeds(begin(0, write(0, 0, "x"))));
    cluster_->simulator().run_for(2s);
    ASSERT_TRUE(succeeds(begin(0, fs(0).set_attributes(file_, {.mode = mode}))));
    EXPECT_LE(grants() - before, 2 * (kWriters + 2));
  }
  stop(writers);
}

TEST_F(Starvation, WaitersForARemovedFileDelayNoRecall) {
  start(3);
  ASSERT_TRUE(succeeds(begin(0, write(0, 0, "x"))));
  const TimePoint began = now();
  const auto removed = begin(0, fs(0).unlink(kRootInode, "f"));
  const auto first = begin(1, write(1, 0, "y")), second = begin(2, write(2, 1, "z"));
  EXPECT_TRUE(succeeds(removed) && succeeds(first) && succeeds(second));
  EXPECT_LT(now() - began, 1s);
}

// Otherwise the mount would end itself, because a notification waits behind the kernel's WRITE.
TEST_F(Starvation, BothSidesOfASlowHandoverKnowOfIt) {
  start(2, {.hard = true});
  ASSERT_TRUE(succeeds(begin(0, write(0, 0, "x"))));
  EXPECT_FALSE(fs(0).awaits_handover(file_) || fs(1).awaits_handover(file_));
  cluster_->mount_node(0).uplink().bytes_per_second = 20'000;
  ASSERT_TRUE(succeeds(begin(0, write(0, 0, std::string(40'000, 'x')))));
  const auto written = begin(1, write(1, 0, "y"));
  cluster_->simulator().run_for(1s);
  EXPECT_TRUE(fs(0).awaits_handover(file_) && fs(1).awaits_handover(file_));
  EXPECT_TRUE(succeeds(written));
  EXPECT_FALSE(fs(0).awaits_handover(file_) || fs(1).awaits_handover(file_));
}

// ---- locks

TEST_F(Starvation, BusyLockersDoNotKeepALockFromASlowMount) {
  for (const bool waits : {true, false}) {
    start(3);
    stops_ = false;
    cluster_->simulator().run_for(5s);  // until the connection has tested full packets, which would fill the slow link
    cluster_->mount_node(0).uplink().bytes_per_second = 10'000;
    const std::vector lockers{begin(1, keep_locking(1, waits)), begin(2, keep_locking(2, waits))};
    for (int round = 0; round < 5; ++round) {
      cluster_->simulator().run_for(200ms);
      const uint64_t before = locks_;
      ASSERT_TRUE(succeeds(begin(0, lock(0, LockMode::kExclusive, true)), 10s));
      EXPECT_LE(locks_ - before, 10u);
      ASSERT_TRUE(succeeds(begin(0, lock(0, LockMode::kUnlock, false))));
    }
    stop(lockers);
  }
}

// The second program waits at the master, but then takes the lock on its own mount.
TEST_F(Starvation, AnUnusedTurnDelaysNoOtherMount) {
  start(2);
  ASSERT_TRUE(succeeds(begin(0, write(0, 0, "x"))));
  ASSERT_TRUE(succeeds(begin(0, lock(0, LockMode::kExclusive, false))));
  const auto second = begin(0, lock(0, LockMode::kExclusive, true, 2));
  cluster_->simulator().run_for(500ms);
  ASSERT_TRUE(succeeds(begin(0, lock(0, LockMode::kUnlock, false))) && succeeds(second));
  ASSERT_TRUE(succeeds(begin(0, lock(0, LockMode::kUnlock, false, 2))));
  EXPECT_TRUE(succeeds(begin(1, lock(1, LockMode::kExclusive, false)), 200ms));
}

// ---- escrow

// Each write needs escrow of the tree, the user and the group, and only one of the writes fits.
TEST_F(Starvation, OneOfSeveralWritersGetsTheRestOfAQuota) {
  constexpr size_t kMounts = 6, kBytes = 600'000;
  start(kMounts);
  std::vector<FS::HandleId> files;
  for (size_t i = 0; i < kMounts; ++i)
    files.push_back(finish(begin(i, make_open_file(fs(i), "own" + std::to_string(i)))).value().handle);
  for (const AccountKind kind : {AccountKind::kTree, AccountKind::kUser}) {
    const SetQuotaOp op{.account = {.kind = kind}, .limits = Limits{.hard = {.bytes = 1'000'000}}};
    ASSERT_TRUE(succeeds(begin(0, change_trees(fs(0), kRootInode, op))));
  }
  const TimePoint began = now();
  std::vector<Outcome<void>> writes;
  for (size_t i = 0; i < kMounts; ++i)
    writes.push_back(begin(i, fs(i).write(files[i], 0, Buffer::zeros(kBytes))));
  size_t refused = 0;
  for (const Outcome<void>& one : writes)
    refused += finish(one).failed_with(ErrorCode::kQuota) ? 1 : 0;
  EXPECT_EQ(refused, kMounts - 1);
  EXPECT_EQ(std::ranges::count_if(writes, [](const auto& one) { return *one && **one; }), 1);
  EXPECT_LT(now() - began, 160ms) << "the mounts take the escrow from each other";
}

}  // namespace
}  // namespace cairn
