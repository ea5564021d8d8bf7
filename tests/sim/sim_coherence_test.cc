// Coherence between two mounts: when an operation on one has returned, the next operation on the other sees its result,
// without any delay. Unchanged data needs no messages.
#include <algorithm>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "tests/sim/keep_result.h"
#include "tests/sim/late_followers.h"
#include "tests/support/sim_cluster.h"

namespace cairn {
namespace {

using FS = FileSystem;
using namespace std::chrono_literals;

Buffer text(const std::string& bytes) {
  Buffer buffer = Buffer::allocate(bytes.size());
  std::ranges::copy(std::as_bytes(std::span(bytes)), buffer.mutable_span().begin());
  return buffer;
}

Task<Result<void>> write_at(FS& fs, FS::HandleId handle, uint64_t offset, std::string bytes) {
  Result<void> written = co_await fs.write(handle, offset, text(bytes));
  co_return written;
}

Task<bool> close_it(FS& fs, FS::HandleId handle) {
  co_await fs.release(handle);
  co_return true;
}

Task<Result<std::string>> read_at(FS& fs, FS::HandleId handle, uint64_t offset, uint32_t size) {
  Result<Payload> data = co_await fs.read(handle, offset, size);
  if (!data) co_return data.error();
  co_return std::string(flatten(*data).view());
}

class Coherence : public testing::Test {
 protected:
  explicit Coherence(SimClusterOptions options = {.mounts = 2}) : cluster_(11, options) { started_ = cluster_.start(); }
  void SetUp() override { ASSERT_TRUE(started_); }

  template <class T>
  T run(size_t mount, std::function<Task<Result<T>>(FS&)> operation, Duration limit = 120s) {
    auto done = cluster_.run<Result<T>>(mount, std::move(operation), limit);
    if (!done) {
      ADD_FAILURE() << "it did not end";
      return T{};
    }
    if (!*done) {
      ADD_FAILURE() << done->error().message();
      return T{};
    }
    return std::move(**done);
  }
  void run_void(size_t mount, std::function<Task<Result<void>>(FS&)> operation, Duration limit = 120s) {
    auto done = cluster_.run<Result<void>>(mount, std::move(operation), limit);
    ASSERT_TRUE(done.has_value()) << "it did not end";
    ASSERT_TRUE(done->has_value()) << done->error().message();
  }
  InodeId lookup(size_t mount, const std::string& name, InodeId parent = kRootInode) {
    return run<Entry>(mount, [&](FS& fs) { return fs.lookup(parent, name); }).attributes.inode;
  }
  Attributes attributes(size_t mount, InodeId inode) {
    return run<AttributesView>(mount, [&](FS& fs) { return fs.get_attributes(inode); }).attributes;
  }
  InodeId make_directory(size_t mount, const std::string& name, InodeId parent = kRootInode) {
    return run<Entry>(mount, [&](FS& fs) { return fs.make_directory(parent, name, 0755, {}); }).attributes.inode;
  }
  // Creates a file and opens it.
  FS::HandleId create(size_t mount, const std::string& name, InodeId* inode = nullptr, InodeId parent = kRootInode) {
    InodeId made = run<Entry>(mount, [&](FS& fs) { return fs.create(parent, name, 0644, {}); }).attributes.inode;
    if (inode) *inode = made;
    Result<FS::HandleId> handle = cluster_.file_system(mount)->opened_by_create(made, {.read = true, .write = true});
    EXPECT_TRUE(handle);
    return handle ? *handle : 0;
  }
  FS::HandleId open(size_t mount, InodeId inode, bool write = true) {
    return run<FS::Opened>(mount, [&](FS& fs) { return fs.open(inode, {.read = true, .write = write}); }).handle;
  }
  void close(size_t mount, FS::HandleId handle) {
    (void)cluster_.run<bool>(mount, [&](FS& fs) { return close_it(fs, handle); });
  }
  void write(size_t mount, FS::HandleId handle, uint64_t offset, const std::string& bytes) {
    run_void(mount, [&](FS& fs) { return write_at(fs, handle, offset, bytes); });
  }
  std::string read(size_t mount, FS::HandleId handle, uint64_t offset = 0, uint32_t size = 1 << 20) {
    return run<std::string>(mount, [&](FS& fs) { return read_at(fs, handle, offset, size); });
  }
  std::vector<std::string> list(size_t mount, InodeId directory, bool plus = true) {
    std::vector<std::string> names;
    uint64_t cookie = 0;
    for (;;) {
      FS::Listing listing =
          run<FS::Listing>(mount, [&](FS& fs) { return fs.read_directory(directory, cookie, 100, plus); });
      for (const DirectoryEntry& entry : listing.entries)
        names.push_back(entry.name);
      if (listing.end || listing.entries.empty()) break;
      cookie = listing.entries.back().cookie;
    }
    std::ranges::sort(names);
    return names;
  }
  // Loads everything that a mount can cache about a directory and one of its names.
  void look(size_t mount, InodeId directory, const std::string& name) {
    (void)attributes(mount, directory);
    (void)list(mount, directory);
    if (InodeId inode = lookup(mount, name, directory)) (void)attributes(mount, inode);
  }
  double requests(size_t mount) {
    return cluster_.mount_node(mount).metrics().counter("cairn_client_master_requests_total", "").value();
  }

  SimCluster cluster_;
  bool started_ = false;
};

// The parameters: the mount that makes the changes, and whether the followers are late.
class BothWays : public Coherence, public testing::WithParamInterface<std::tuple<size_t, bool>> {
 protected:
  void SetUp() override {
    Coherence::SetUp();
    if (std::get<1>(GetParam())) make_followers_late(cluster_);
  }
  size_t here() const { return std::get<0>(GetParam()); }
  size_t there() const { return 1 - here(); }
};
INSTANTIATE_TEST_SUITE_P(Coherence, BothWays, testing::Combine(testing::Values<size_t>(0, 1), testing::Bool()));

TEST_P(BothWays, Names) {
  InodeId d = make_directory(0, "d");
  InodeId e = make_directory(1, "e");
  look(here(), d, "a");
  look(there(), d, "a");
  EXPECT_FALSE(lookup(there(), "a", d));
  InodeId file;
  FS::HandleId handle = create(here(), "a", &file, d);
  EXPECT_EQ(lookup(there(), "a", d), file);
  EXPECT_EQ(attributes(there(), d).size, 1u);
  EXPECT_THAT(list(there(), d), testing::ElementsAre("a"));
  look(there(), d, "b");
  run<Entry>(here(), [&](FS& fs) { return fs.link(file, d, "b"); });
  EXPECT_EQ(lookup(there(), "b", d), file);
  EXPECT_EQ(attributes(there(), file).nlink, 2u);
  EXPECT_THAT(list(there(), d), testing::ElementsAre("a", "b"));
  look(there(), e, "c");
  run_void(here(), [&](FS& fs) { return fs.rename(d, "b", e, "c", 0); });
  EXPECT_FALSE(lookup(there(), "b", d));
  EXPECT_EQ(lookup(there(), "c", e), file);
  EXPECT_THAT(list(there(), d), testing::ElementsAre("a"));
  EXPECT_THAT(list(there(), e), testing::ElementsAre("c"));
  run_void(here(), [&](FS& fs) { return fs.unlink(e, "c"); });
  EXPECT_FALSE(lookup(there(), "c", e));
  EXPECT_EQ(attributes(there(), file).nlink, 1u);
  EXPECT_THAT(list(there(), e), testing::IsEmpty());
  run_void(here(), [&](FS& fs) { return fs.remove_directory(kRootInode, "e"); });
  EXPECT_FALSE(lookup(there(), "e"));
  (void)handle;
}

TEST_F(Coherence, ManyLookupsInADirectoryBringAllOfIt) {
  InodeId d = make_directory(0, "d");
  std::vector<InodeId> made;
  for (int i = 0; i < 400; ++i)
    made.push_back(
        run<Entry>(0, [&](FS& fs) { return fs.make_directory(d, std::to_string(i), 0755, {}); }).attributes.inode);
  (void)list(0, d);
  const double before = requests(1);
  for (int i = 0; i < 400; ++i)
    EXPECT_EQ(lookup(1, std::to_string(i), d), made[static_cast<size_t>(i)]);
  EXPECT_FALSE(lookup(1, "other", d));
  EXPECT_LT(requests(1) - before, 40);
  InodeId fresh = make_directory(0, "fresh", d);
  EXPECT_EQ(lookup(1, "fresh", d), fresh);
}

TEST_P(BothWays, AttributesAndExtendedAttributes) {
  InodeId file;
  FS::HandleId handle = create(0, "f", &file);
  (void)handle;
  EXPECT_EQ(attributes(there(), file).mode, 0644u);
  FS::Changes changes;
  changes.mode = 0600;
  changes.mtime = 12345;
  run<AttributesView>(here(), [&](FS& fs) { return fs.set_attributes(file, changes); });
  EXPECT_EQ(attributes(there(), file).mode, 0600u);
  EXPECT_EQ(attributes(there(), file).mtime, 12345);
  EXPECT_EQ(attributes(here(), file).mtime, 12345);
  EXPECT_THAT(run<std::vector<std::string>>(there(), [&](FS& fs) { return fs.list_xattr(file); }), testing::IsEmpty());
  run_void(here(), [&](FS& fs) { return fs.set_xattr(file, "user.a", "1", false, false); });
  EXPECT_EQ(run<std::string>(there(), [&](FS& fs) { return fs.get_xattr(file, "user.a"); }), "1");
  run_void(here(), [&](FS& fs) { return fs.set_xattr(file, "user.a", "2", false, false); });
  EXPECT_EQ(run<std::string>(there(), [&](FS& fs) { return fs.get_xattr(file, "user.a"); }), "2");
  run_void(here(), [&](FS& fs) { return fs.remove_xattr(file, "user.a", {}); });
  EXPECT_THAT(run<std::vector<std::string>>(there(), [&](FS& fs) { return fs.list_xattr(file); }), testing::IsEmpty());
}

TEST_P(BothWays, DataAndSizes) {
  InodeId file;
  FS::HandleId handles[2];
  handles[here()] = create(here(), "f", &file);
  handles[there()] = open(there(), file);
  EXPECT_EQ(read(there(), handles[there()]), "");
  write(here(), handles[here()], 0, "one");
  EXPECT_EQ(attributes(there(), file).size, 3u);
  EXPECT_EQ(read(there(), handles[there()]), "one");
  write(here(), handles[here()], 0, "two, and more");
  EXPECT_EQ(read(there(), handles[there()]), "two, and more");
  write(there(), handles[there()], 3, "XX");
  EXPECT_EQ(read(here(), handles[here()]), "twoXXand more");
  FS::Changes cut;
  cut.size = 4;
  run<AttributesView>(here(), [&](FS& fs) { return fs.set_attributes(file, cut); });
  EXPECT_EQ(read(there(), handles[there()]), "twoX");
  EXPECT_EQ(attributes(there(), file).size, 4u);
  cut.size = 6;
  run<AttributesView>(there(), [&](FS& fs) { return fs.set_attributes(file, cut); });
  EXPECT_EQ(read(here(), handles[here()]), std::string("twoX\0\0", 6));
  EXPECT_EQ(attributes(here(), file), attributes(there(), file));
}

TEST_F(Coherence, AppendsFromTwoMountsFollowOneAnother) {
  make_followers_late(cluster_);
  InodeId file;
  FS::HandleId handles[2];
  handles[0] = create(0, "log", &file);
  handles[1] = open(1, file);
  std::string expected;
  for (int i = 0; i < 40; ++i) {
    std::string line = "line " + std::to_string(i) + "\n";
    size_t mount = static_cast<size_t>(i / 3 % 2);
    uint64_t at = run<uint64_t>(mount, [&](FS& fs) { return fs.append(handles[mount], text(line)); });
    EXPECT_EQ(at, expected.size());
    expected += line;
  }
  EXPECT_EQ(read(0, handles[0]), expected);
  EXPECT_EQ(read(1, handles[1]), expected);
}

TEST_F(Coherence, ASecondLookAtAQuietTreeAsksNothing) {
  InodeId d = make_directory(0, "d");
  std::vector<InodeId> files;
  for (int i = 0; i < 250; ++i) {
    InodeId file;
    FS::HandleId handle = create(0, "f" + std::to_string(i), &file, d);
    write(0, handle, 0, "x");
    run_void(0, [&](FS& fs) { return fs.flush(handle); });
    close(0, handle);
    files.push_back(file);
  }
  cluster_.simulator().run_for(2s);
  auto walk = [&](size_t mount) {
    EXPECT_EQ(list(mount, d).size(), 250u);
    EXPECT_FALSE(lookup(mount, "missing", d));
    for (size_t i = 0; i < files.size(); ++i) {
      EXPECT_EQ(lookup(mount, "f" + std::to_string(i), d), files[i]);
      EXPECT_EQ(attributes(mount, files[i]).size, 1u);
      if (i > 20) continue;
      FS::HandleId handle = open(mount, files[i], false);
      EXPECT_EQ(read(mount, handle), "x");
      close(mount, handle);
      EXPECT_THAT(run<std::vector<std::string>>(mount, [&](FS& fs) { return fs.list_xattr(files[i]); }),
                  testing::IsEmpty());
    }
  };
  for (size_t mount : {0u, 1u}) {
    walk(mount);
    cluster_.simulator().run_for(60s);
    double before = requests(mount);
    walk(mount);
    EXPECT_EQ(requests(mount), before) << "mount " << mount;
  }
}

// The lease of a file also covers its name, so new files in the same directory do not matter.
TEST_F(Coherence, NamesThatNobodyTouchesCostNothingWhereOthersMakeNewOnes) {
  InodeId d = make_directory(0, "d");
  std::vector<InodeId> files;
  for (int i = 0; i < 20; ++i) {
    files.push_back(run<Entry>(0, [&](FS& fs) {
                      return fs.make_node(d, std::to_string(i), FileType::kRegular, 0644, 0, {});
                    }).attributes.inode);
  }
  EXPECT_EQ(list(1, d).size(), 20u);
  const auto make = [&](const std::string& name) {
    run<Entry>(0, [&](FS& fs) { return fs.make_node(d, name, FileType::kRegular, 0644, 0, {}); });
  };
  make("new");
  double before = requests(1);
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(lookup(1, std::to_string(i), d), files[i]);
  EXPECT_EQ(requests(1), before);
  // One name now belongs to another file, and one is gone.
  run_void(0, [&](FS& fs) { return fs.rename(d, "3", d, "4", 0); });
  run_void(0, [&](FS& fs) { return fs.unlink(d, "5"); });
  EXPECT_EQ(lookup(1, "4", d), files[3]);
  EXPECT_FALSE(lookup(1, "3", d));
  EXPECT_FALSE(lookup(1, "5", d));
  EXPECT_EQ(lookup(1, "6", d), files[6]);
}

TEST_F(Coherence, WhatWasLookedUpAgainCanBeOpenedForAMoment) {
  for (bool again : {false, true}) {
    InodeId file;
    FS::HandleId made = create(0, "f", &file);
    write(0, made, 0, "text");
    close(0, made);
    Entry found =
        run<Entry>(1, [&](FS& fs) { return again ? fs.lookup_again(kRootInode, "f") : fs.lookup(kRootInode, "f"); });
    EXPECT_EQ(found.attributes.inode, file);
    run_void(0, [&](FS& fs) { return fs.unlink(kRootInode, "f"); });
    auto opened = cluster_.run<Result<FS::Opened>>(1, [&](FS& fs) { return fs.open(file, {.read = true}); }, 120s);
    ASSERT_TRUE(opened);
    EXPECT_EQ(opened->has_value(), again);
    if (!again) continue;
    EXPECT_EQ(read(1, (*opened)->handle), "text");
    close(1, (*opened)->handle);
    cluster_.simulator().run_for(5s);
    auto gone = cluster_.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes(file); }, 120s);
    EXPECT_TRUE(gone && gone->failed_with(ErrorCode::kStale));
  }
}

TEST_F(Coherence, AMountThatIsCutOffIsFencedAndTheOtherGoesOn) {
  InodeId file;
  FS::HandleId handles[2];
  handles[0] = create(0, "f", &file);
  handles[1] = open(1, file);
  write(0, handles[0], 0, "durable");
  run_void(0, [&](FS& fs) { return fs.fsync(handles[0], false); });
  write(0, handles[0], 0, "is lost");
  cluster_.mount_node(0).pause();
  TimePoint before = cluster_.simulator().now();
  write(1, handles[1], 7, "!");
  EXPECT_LT(cluster_.simulator().now() - before, 25s);
  EXPECT_EQ(read(1, handles[1], 7), "!");
  cluster_.simulator().run_for(60s);
  cluster_.mount_node(0).resume();
  auto late = cluster_.run<Result<void>>(0, [&](FS& fs) { return fs.fsync(handles[0], false); });
  ASSERT_TRUE(late.has_value());
  EXPECT_FALSE(late->has_value()) << "the loss is reported";
  EXPECT_EQ(read(0, handles[0]), read(1, handles[1]));
}

TEST_F(Coherence, AMountThatWasStoppedForAMinuteServesNothingOld) {
  InodeId d = make_directory(0, "d");
  InodeId file;
  FS::HandleId handle = create(0, "f", &file, d);
  write(0, handle, 0, "old");
  run_void(0, [&](FS& fs) { return fs.fsync(handle, false); });
  FS::HandleId theirs = open(1, file);
  look(1, d, "f");
  EXPECT_EQ(read(1, theirs), "old");
  cluster_.mount_node(1).pause();
  cluster_.simulator().run_for(60s);
  write(0, handle, 0, "new");
  run_void(0, [&](FS& fs) { return fs.rename(d, "f", d, "g", 0); });
  FS::Changes changes;
  changes.mode = 0600;
  run<AttributesView>(0, [&](FS& fs) { return fs.set_attributes(file, changes); });
  cluster_.mount_node(1).resume();
  EXPECT_FALSE(lookup(1, "f", d));
  EXPECT_EQ(lookup(1, "g", d), file);
  EXPECT_EQ(attributes(1, file).mode, 0600u);
  EXPECT_EQ(read(1, theirs), "new");
}

// Like the kernel: it drops the file's pages only after data stored in one of them has been written back.
class StoredPage : public KernelCaches {
 public:
  StoredPage(World& world, FS& fs, FS::HandleId handle)
      : fs_(fs), handle_(handle), writes_(world.executor()), tasks_(world.executor(), world.clock()) {}
  bool synced = false;  // the data is synced immediately
  Task<void> forget_pages(InodeId) override {
    asked = true;
    while (!write)
      co_await writes_.wait();
    written = co_await fs_.write_pages(handle_, 0, text("stored"));
    if (!synced) co_return;
    tasks_.spawn(sync());
    (void)co_await tasks_.sleep_for(200ms);
  }
  Task<void> forget_attributes(InodeId) override { co_return; }
  Task<void> forget_name(InodeId, std::string) override { co_return; }
  Task<void> forget_everything() override { co_return; }
  void go() {
    write = true;
    writes_.notify_all();
  }

  Task<void> sync() { (void)co_await fs_.fsync(handle_, false); }

  bool asked = false, write = false;
  std::optional<Result<void>> written;

 private:
  FS& fs_;
  FS::HandleId handle_;
  Condition writes_;
  TaskGroup tasks_;
};

// Mount 0 wants to write, so mount 1 must drop its pages, and has stored data in one of them. Then mount 0 and the
// master that sent the recall die.
class StoredBeforeAnElection : public Coherence {
 protected:
  StoredBeforeAnElection() : Coherence({.masters = 3, .mounts = 3}) {}
  void SetUp() override {
    Coherence::SetUp();
    FS::HandleId theirs = create(0, "f", &file_);
    write(0, theirs, 0, "before");
    run_void(0, [&](FS& fs) { return fs.fsync(theirs, false); });
    ours_ = open(1, file_);
    EXPECT_EQ(read(1, ours_), "before");
    kernel_ = std::make_unique<StoredPage>(cluster_.mount_node(1), *cluster_.file_system(1), ours_);
    cluster_.file_system(1)->set_kernel_caches(kernel_.get());
    cluster_.mount_node(0).spawn([](FS& fs, FS::HandleId handle) -> Task<void> {
      (void)co_await fs.write(handle, 0, text("theirs"));
    }(*cluster_.file_system(0), theirs));
    ASSERT_TRUE(cluster_.simulator().run_until([&] { return kernel_->asked; }, 5s));
    cluster_.mount_node(0).pause();
    std::optional<size_t> leader = cluster_.leading_master();
    ASSERT_TRUE(leader);
    cluster_.master(*leader).crash(Crash::kProcess);
    ASSERT_TRUE(cluster_.simulator().run_until(
        [&] { return cluster_.leading_master() && cluster_.leading_master() != leader; }, 10s));
  }
  void expect_written() {
    kernel_->go();
    // The session of mount 0 must end first.
    EXPECT_TRUE(cluster_.simulator().run_until([&] { return kernel_->written.has_value(); }, 30s));
    ASSERT_TRUE(kernel_->written.has_value());
    EXPECT_TRUE(kernel_->written->has_value()) << kernel_->written->error().message();
    cluster_.file_system(1)->set_kernel_caches(nullptr);
    EXPECT_EQ(read(1, ours_), "stored");
  }

  InodeId file_;
  FS::HandleId ours_ = 0;
  std::unique_ptr<StoredPage> kernel_;
};

TEST_F(StoredBeforeAnElection, IsWrittenThoughNobodyAsksForItAnyMore) {
  cluster_.simulator().run_for(2s);  // the mount has reported its leases to the new leader
  expect_written();
}

// The write needs a lease, which the leader grants only after the mount has answered its recall. Found by seed 7511233
// with --kernel --names.
TEST_F(StoredBeforeAnElection, IsWrittenThoughTheNewLeaderRecallsTheAttributes) {
  cluster_.mount_node(2).spawn([](FS& fs, InodeId file) -> Task<void> {
    (void)co_await fs.set_attributes(file, {.mode = 0600});
  }(*cluster_.file_system(2), file_));
  cluster_.simulator().run_for(2s);
  expect_written();
}

// A mount that lost its exclusive lease to a reader keeps its open chunk, and seals it after its last close. By then,
// it may be requesting the lease again, and the other mount may have stored data in a mapping before it returns the
// lease.
TEST_F(Coherence, AChunkThatWasOnlyToBeSealedMayBeSomebodyElsesByThen) {
  for (Duration wait = 0ms; wait < 40ms; wait += 2ms) {
    std::string name = "f" + std::to_string(wait.count());
    InodeId file;
    FS::HandleId first = create(0, name, &file);
    write(0, first, 0, "before");
    run_void(0, [&](FS& fs) { return fs.fsync(first, false); });
    FS::HandleId theirs = open(1, file);
    EXPECT_EQ(read(1, theirs), "before");
    StoredPage kernel(cluster_.mount_node(1), *cluster_.file_system(1), theirs);
    kernel.synced = kernel.write = true;
    cluster_.file_system(1)->set_kernel_caches(&kernel);
    std::optional<Result<void>> written;
    cluster_.mount_node(0).spawn([](FS& fs, FS::HandleId handle, std::optional<Result<void>>* out) -> Task<void> {
      Result<void> done = co_await fs.write(handle, 6, text(" after"));
      *out = std::move(done);
    }(*cluster_.file_system(0), first, &written));
    close(0, first);
    cluster_.simulator().run_for(wait);
    FS::HandleId again = open(0, file);
    ASSERT_TRUE(cluster_.simulator().run_until([&] { return written.has_value(); }, 10s));
    EXPECT_TRUE(written->has_value()) << wait.count() << ": " << written->error().message();
    cluster_.simulator().run_for(1s);
    auto synced = cluster_.run<Result<void>>(0, [&](FS& fs) { return fs.fsync(again, false); });
    ASSERT_TRUE(synced);
    EXPECT_TRUE(synced->has_value()) << wait.count() << ": " << synced->error().message();
    cluster_.file_system(1)->set_kernel_caches(nullptr);
    EXPECT_EQ(read(1, theirs), "stored after");
    EXPECT_EQ(read(0, again), "stored after");
  }
}

// The mount may have requested a chunk in the previous session: its data is lost, and there is nothing left to send.
struct CoherenceWithoutGrace : Coherence {
  CoherenceWithoutGrace() : Coherence({.mounts = 2, .master = {.session_grace = 0s, .log_segment_bytes = kMiB}}) {}
};

TEST_F(CoherenceWithoutGrace, AnFsyncEndsWithItsSession) {
  InodeId file;
  FS::HandleId ours = create(0, "f", &file);
  write(0, ours, 0, "before");
  close(0, ours);
  cluster_.simulator().run_for(1s);
  ours = open(0, file);
  write(0, ours, 0, "after");
  cluster_.block_masters(cluster_.mount_node(0));
  std::optional<Result<void>> synced;
  cluster_.mount_node(0).spawn([](FS& fs, FS::HandleId handle, std::optional<Result<void>>* out) -> Task<void> {
    Result<void> done = co_await fs.fsync(handle, false);
    *out = std::move(done);
  }(*cluster_.file_system(0), ours, &synced));
  cluster_.simulator().run_for(15s);
  EXPECT_FALSE(synced.has_value());
  cluster_.simulator().unblock_all();
  ASSERT_TRUE(cluster_.simulator().run_until([&] { return synced.has_value(); }, 10s));
  EXPECT_FALSE(synced->has_value());
  ours = open(0, file);
  write(0, ours, 0, "again");
  run_void(0, [&](FS& fs) { return fs.fsync(ours, false); });
  EXPECT_EQ(read(1, open(1, file)), "againe");
}

// A rename also returns a lease on the renamed file: open handles must use the attributes that came with it.
TEST_F(Coherence, WhatIsOpenIsReadAsItIsAfterARename) {
  InodeId file;
  close(0, create(0, "f", &file));
  FS::HandleId ours = open(0, file, false);
  FS::HandleId theirs = open(1, file);
  write(1, theirs, 0, "theirs");
  close(1, theirs);
  cluster_.simulator().run_for(10s);  // idle: the other mount has lowered its lease
  run_void(0, [&](FS& fs) { return fs.rename(kRootInode, "f", kRootInode, "g", 0); });
  EXPECT_EQ(read(0, ours), "theirs");
}

// The seal after a last close, and changes of times, wait at the master for changes by other mounts, which recall
// leases from this mount.
TEST_F(Coherence, ARecallDoesNotWaitForWhatWaitsForIt) {
  make_followers_late(cluster_);
  for (Duration wait = 0ms; wait < 40ms; wait += 1ms) {
    std::string name = "f" + std::to_string(wait.count());
    InodeId file;
    FS::HandleId ours = create(0, name, &file);
    write(0, ours, 0, "content");
    run_void(0, [&](FS& fs) { return fs.fsync(ours, false); });
    FS::HandleId theirs = open(1, file);
    EXPECT_EQ(read(1, theirs), "content");
    close(0, ours);
    cluster_.simulator().run_for(wait);
    int done = 0;
    auto change = [](FS& fs, InodeId inode, uint32_t mode, int* count) -> Task<void> {
      FS::Changes changes;
      if (mode % 3 != 0) changes.mode = mode;
      if (mode % 3 != 1) changes.mtime = FileTime(mode);
      auto changed = co_await fs.set_attributes(inode, changes);
      if (changed) ++*count;
    };
    TimePoint began = cluster_.simulator().now();
    for (uint32_t mode = 0600; mode < 0606; ++mode) {
      size_t mount = mode % 2;
      cluster_.mount_node(mount).spawn(change(*cluster_.file_system(mount), file, mode, &done));
    }
    ASSERT_TRUE(cluster_.simulator().run_until([&] { return done == 6; }, 60s));
    EXPECT_LT(cluster_.simulator().now() - began, 1s) << wait.count();
    close(1, theirs);
  }
}

// The masters do not recall a directory whose removal will probably fail.
TEST(RemovedDirectory, IsRecalledIfItWasEmptiedAtTheLastMoment) {
  SimCluster cluster(11, {.mounts = 3});
  ASSERT_TRUE(cluster.start());
  const auto on = [&cluster]<class T>(size_t mount, Task<Result<T>> call) {
    return cluster.run<Result<T>>(mount, [&call](FS&) { return std::move(call); }).value_or(Error(ErrorCode::kTimeout));
  };
  FS& user = *cluster.file_system(1);
  const InodeId directory = on(1, user.make_directory(kRootInode, "d", 0755, {})).value().attributes.inode;
  ASSERT_TRUE(on(1, user.make_directory(directory, "last", 0755, {})));
  ASSERT_TRUE(on(2, cluster.file_system(2)->get_attributes(kRootInode)));
  cluster.mount_node(2).pause();  // the removal waits for its answer
  const auto removed = std::make_shared<std::optional<Result<void>>>();
  cluster.mount_node(0).spawn(keep_result(cluster.file_system(0)->remove_directory(kRootInode, "d"), removed));
  cluster.simulator().run_for(200ms);
  ASSERT_TRUE(on(1, user.remove_directory(directory, "last")));
  ASSERT_TRUE(on(1, user.get_attributes(directory)));
  cluster.mount_node(2).resume();
  cluster.simulator().run_until([&removed] { return removed->has_value(); }, 10s);
  ASSERT_TRUE(removed->value_or(Error(ErrorCode::kTimeout)));
  EXPECT_TRUE(on(1, user.get_attributes(directory)).failed_with(ErrorCode::kStale));
}

}  // namespace
}  // namespace cairn
