// Claims in a complete cluster: takeovers from mounts that work, are stopped, or lose their leader.
#include <chrono>
#include <gtest/gtest.h>
#include <memory>
#include <string>

#include "tests/sim/sim_files.h"
#include "tests/sim/tree_model.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

Task<Result<FS::HandleId>> create_unsynced(FS& fs, InodeId directory, std::string name) {
  Result<Entry> made = co_await fs.create(directory, name, 0644, {});
  if (!made) co_return made.error();
  Result<FS::HandleId> handle = fs.opened_by_create(made->attributes.inode, {.read = true, .write = true});
  if (!handle) co_return handle;
  Result<void> written = co_await fs.write(*handle, 0, Buffer::copy_of("old"));
  co_return written ? handle : written.error();
}

// Creates directories and files in them until that fails. Notes what the mount has accepted.
Task<void> fill_until_refused(FS* fs, InodeId directory, std::shared_ptr<size_t> files, std::shared_ptr<bool> refused) {
  for (;;) {
    Result<Entry> made = co_await fs->make_directory(directory, "d" + std::to_string(*files), 0755, {});
    Result<FS::HandleId> handle = ErrorCode::kReadOnly;
    if (made) handle = co_await create_unsynced(*fs, made->attributes.inode, "f");
    if (!handle) {
      *refused = made ? handle.code() == ErrorCode::kReadOnly : made.code() == ErrorCode::kReadOnly;
      co_return;
    }
    ++*files;
    if (*files % 4 == 0) (void)co_await fs->fsync(*handle, false);  // lets time pass
    co_await fs->release(*handle);
  }
}

class Claims : public testing::Test {
 protected:
  void start(uint64_t seed = 1) {
    cluster_ = std::make_unique<SimCluster>(seed, SimClusterOptions{.mounts = 3});
    ASSERT_TRUE(cluster_->start());
    top_ = make_directory(2, kRootInode, "t")->attributes.inode;
  }
  template <class T>
  Result<T> on(size_t mount, std::function<Task<Result<T>>(FS&)> call) {
    return cluster_->run<Result<T>>(mount, std::move(call), 120s).value_or(Error(ErrorCode::kTimeout, "did not end"));
  }
  Result<Entry> make_directory(size_t mount, InodeId parent, const std::string& name) {
    return on<Entry>(mount, [&](FS& fs) { return fs.make_directory(parent, name, 0755, {}); });
  }
  Result<MutationReply> claim(size_t mount, ClaimChange change, bool force = false) {
    return on<MutationReply>(mount,
                             [&](FS& fs) { return change_trees(fs, top_, ClaimOp{.change = change, .force = force}); });
  }
  Result<FS::HandleId> create(size_t mount, const std::string& name) {
    return on<FS::HandleId>(mount, [&](FS& fs) { return create_unsynced(fs, top_, name); });
  }
  Result<void> write(size_t mount, FS::HandleId handle) {
    return on<void>(mount, [&](FS& fs) { return fs.write(handle, 0, Buffer::copy_of("new")); });
  }
  TreeState read(size_t mount) {
    return *on<TreeState>(mount, [&](FS& fs) { return read_tree(fs, top_); });
  }

  std::unique_ptr<SimCluster> cluster_;
  InodeId top_;
};

TEST_F(Claims, OnlyTheOwnerChangesTheTree) {
  start();
  ASSERT_TRUE(claim(0, ClaimChange::kTake));
  EXPECT_TRUE(create(0, "a"));
  EXPECT_TRUE(create(1, "b").failed_with(ErrorCode::kReadOnly));
  EXPECT_TRUE(on<void>(1, [&](FS& fs) { return fs.unlink(top_, "a"); }).failed_with(ErrorCode::kReadOnly));
  EXPECT_TRUE(make_directory(1, kRootInode, "beside"));
  EXPECT_EQ(read(1), (TreeState{{"a", "old"}}));
  EXPECT_TRUE(claim(1, ClaimChange::kTake).failed_with(ErrorCode::kBusy));
  EXPECT_TRUE(claim(1, ClaimChange::kRelease).failed_with(ErrorCode::kBusy));

  ASSERT_TRUE(claim(0, ClaimChange::kOffer));
  EXPECT_TRUE(create(1, "b").failed_with(ErrorCode::kReadOnly));
  ASSERT_TRUE(claim(1, ClaimChange::kTake));
  EXPECT_TRUE(create(1, "b"));
  ASSERT_TRUE(claim(1, ClaimChange::kRelease));
  EXPECT_TRUE(create(0, "c"));
}

TEST_F(Claims, TheLeaseOfTheParentGivesNoLeaseInTheTree) {
  start();
  const InodeId parent = make_directory(1, kRootInode, "parent")->attributes.inode;
  top_ = make_directory(1, parent, "t")->attributes.inode;
  ASSERT_TRUE(on<void>(1, [&](FS& fs) { return fs.fsync_directory(parent); }));
  ASSERT_TRUE(claim(0, ClaimChange::kTake));
  for (int i = 0; i < 20; ++i)
    ASSERT_TRUE(make_directory(1, parent, std::to_string(i)));
  ASSERT_TRUE(on<Entry>(1, [&](FS& fs) { return fs.lookup(parent, "t"); }));
  EXPECT_TRUE(create(1, "a").failed_with(ErrorCode::kReadOnly));
}

TEST_F(Claims, CoverADirectoryThatIsMovedIn) {
  constexpr uint32_t kExchange = 2;
  start();
  ASSERT_TRUE(claim(0, ClaimChange::kTake));
  for (const bool exchanges : {false, true}) {
    const InodeId moved = make_directory(1, kRootInode, "new")->attributes.inode;
    const InodeId below = make_directory(1, moved, "below")->attributes.inode;
    const FS::HandleId handle = *on<FS::HandleId>(1, [&](FS& fs) { return create_unsynced(fs, below, "f"); });
    ASSERT_TRUE(on<void>(0, [&](FS& fs) {
      return exchanges ? fs.rename(top_, "d", kRootInode, "new", kExchange)
                       : fs.rename(kRootInode, "new", top_, "d", 0);
    }));
    EXPECT_TRUE(write(1, handle).failed_with(ErrorCode::kReadOnly));
    EXPECT_TRUE(make_directory(1, below, "late").failed_with(ErrorCode::kReadOnly));
    EXPECT_EQ(read(0)["d/below/f"], "old");
  }
}

TEST_F(Claims, AMountThatWasReplacedCannotWriteItsOpenFiles) {
  start();
  ASSERT_TRUE(claim(0, ClaimChange::kTake));
  const FS::HandleId handle = *create(0, "a");
  ASSERT_TRUE(on<void>(0, [&](FS& fs) { return fs.fsync(handle, false); }));
  cluster_->mount_node(0).pause();
  EXPECT_TRUE(claim(1, ClaimChange::kTake).failed_with(ErrorCode::kBusy));
  cluster_->simulator().run_for(15s);
  ASSERT_TRUE(claim(1, ClaimChange::kTake));
  ASSERT_TRUE(claim(1, ClaimChange::kOffer));
  cluster_->leader().crash(Crash::kProcess);
  cluster_->mount_node(0).resume();
  for (int i = 0; i < 5; ++i) {
    EXPECT_FALSE(write(0, handle));
    cluster_->simulator().run_for(2s);
  }
  EXPECT_TRUE(write(0, handle).failed_with(ErrorCode::kReadOnly));
  EXPECT_EQ(read(1), (TreeState{{"a", "old"}}));
}

TEST_F(Claims, TheListShowsTheirMountsAndSessions) {
  start();
  const auto list = [this](size_t mount, bool own_only) {
    const TreeInfoRequest request{.claims = true, .own_only = own_only};
    return on<TreeInfoReply>(mount, [&](FS& fs) { return ask_about_trees(fs, kRootInode, request); })->claims;
  };
  ASSERT_TRUE(claim(0, ClaimChange::kTake));
  ASSERT_EQ(list(0, true).size(), 1U);
  ASSERT_TRUE(list(1, true).empty());
  const ClaimInfo listed = list(1, false).at(0);
  EXPECT_EQ(listed.path, "t");
  EXPECT_EQ(listed.directory, top_);
  EXPECT_FALSE(listed.own);
  EXPECT_EQ(listed.sessions, 1U);
  cluster_->mount_node(0).pause();
  cluster_->simulator().run_for(15s);
  EXPECT_EQ(list(1, false).at(0).sessions, 0U);
}

TEST_F(Claims, OutlastTheSessionOfTheirMount) {
  start();
  ASSERT_TRUE(claim(0, ClaimChange::kTake));
  cluster_->mount_node(0).pause();
  cluster_->simulator().run_for(15s);
  cluster_->mount_node(0).resume();
  cluster_->simulator().run_for(5s);
  EXPECT_TRUE(claim(1, ClaimChange::kTake).failed_with(ErrorCode::kBusy));
  EXPECT_TRUE(create(0, "a"));
}

TEST_F(Claims, ATakeoverKeepsWhatWasAcceptedAndEndsTheRest) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    start(seed);
    const FS::HandleId handle = *create(0, "open");
    auto files = std::make_shared<size_t>(0);
    auto refused = std::make_shared<bool>(false);
    cluster_->mount_node(0).spawn(fill_until_refused(cluster_->file_system(0), top_, files, refused));
    cluster_->simulator().run_for(seed * 7ms);
    if (seed % 2 == 0) cluster_->leader().crash(Crash::kProcess);
    ASSERT_TRUE(claim(1, ClaimChange::kTake));
    const size_t accepted = *files;
    EXPECT_TRUE(write(0, handle).failed_with(ErrorCode::kReadOnly));
    cluster_->simulator().run_for(5s);
    EXPECT_TRUE(*refused);
    EXPECT_EQ(*files, accepted);
    TreeState state = read(1);
    EXPECT_EQ(state["open"], "old");
    for (size_t i = 0; i < accepted; ++i)
      EXPECT_EQ(state["d" + std::to_string(i) + "/f"], "old") << i;
  }
}

}  // namespace
}  // namespace cairn
