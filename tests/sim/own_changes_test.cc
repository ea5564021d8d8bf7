// Local changes of a mount, concurrent with changes by the masters.
#include <gtest/gtest.h>

#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

Task<Result<InodeId>> make_and_close(FS& fs, std::string name) {
  Result<OpenFile> file = co_await make_open_file(fs, name);
  if (!file) co_return file.error();
  Result<void> written = co_await fs.write(file->handle, 0, Buffer::allocate(4));
  if (written) written = co_await fs.flush(file->handle);
  co_await fs.release(file->handle);
  co_return written ? Result<InodeId>(file->inode) : Result<InodeId>(written.error());
}

Task<Result<AttributesView>> cut_and_look(FS& fs, InodeId file) {
  Result<AttributesView> cut = co_await fs.set_attributes(file, {.mode = 0600, .size = 1});
  if (!cut) co_return cut;
  Result<AttributesView> seen = co_await fs.get_attributes(file);
  co_return seen;
}

// A commit of written data runs concurrently with a change that only the masters can make. Their replies may arrive in
// any order.
TEST(OwnChanges, ACommitDoesNotHideWhatTheMastersChange) {
  SimClusterOptions options;
  options.client.names_local = true;
  SimCluster cluster(3, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  for (int i = 0; i < 200; ++i) {
    auto make = [i](FS& fs) { return make_and_close(fs, "f" + std::to_string(i)); };
    auto made = cluster.run<Result<InodeId>>(0, make, 60s);
    ASSERT_TRUE(made && *made);
    InodeId file = **made;
    cluster.simulator().run_for(i * 50us);
    auto seen = cluster.run<Result<AttributesView>>(0, [file](FS& fs) { return cut_and_look(fs, file); }, 60s);
    ASSERT_TRUE(seen && *seen);
    EXPECT_EQ((*seen)->attributes.mode, 0600u) << i;
    cluster.simulator().run_for(300ms);
    auto later = cluster.run<Result<AttributesView>>(0, [file](FS& fs) { return fs.get_attributes(file); }, 60s);
    ASSERT_TRUE(later && *later);
    EXPECT_EQ((*later)->attributes.mode, 0600u) << i;
    EXPECT_EQ((*later)->attributes.size, 1u) << i;
  }
}

// The recall waits for an earlier entry of the journal, and a write-back adds another one meanwhile. Found by seeds
// 59501503 and 59503921 with --trees.
TEST(OwnChanges, ACommitThatBeginsDuringARecallIsAccepted) {
  SimClusterOptions options{.mounts = 2};
  options.client.names_local = true;
  SimCluster cluster(3, options);
  ASSERT_TRUE(cluster.start());
  Simulator& simulator = cluster.simulator();
  simulator.run_for(1s);
  auto next = [&](const char* metric) {
    const Counter& counter = cluster.mount_node(0).metrics().counter(metric, "");
    return simulator.run_until([&counter, before = counter.value()] { return counter.value() > before; }, 1s);
  };
  const OpenFile file = cluster.run<Result<OpenFile>>(0, [](FS& fs) { return make_open_file(fs, "f"); })->value();
  ASSERT_TRUE(*cluster.run<Result<void>>(0, [&](FS& fs) { return fs.write(file.handle, 0, Buffer::allocate(4)); }));
  ASSERT_TRUE(*cluster.run<Result<void>>(0, [&](FS& fs) { return fs.fsync(file.handle, false); }));
  const FS::Changes mode{.mode = 0600};
  ASSERT_TRUE(*cluster.run<Result<AttributesView>>(0, [&](FS& fs) { return fs.set_attributes(file.inode, mode); }));
  cluster.mount_node(1).spawn([](FS& fs, InodeId inode) -> Task<void> { (void)co_await fs.get_attributes(inode); }(
                                                            *cluster.file_system(1), file.inode));
  ASSERT_TRUE(next("cairn_client_recalls_total"));
  cluster.pause_masters();
  ASSERT_TRUE(next("cairn_client_journal_changes_total"));
  cluster.resume_masters();
  simulator.run_for(1s);
  EXPECT_TRUE(*cluster.run<Result<void>>(0, [&](FS& fs) { return fs.fsync(file.handle, false); }));
  EXPECT_EQ(cluster.leader().metrics().counter("cairn_master_journal_refused_total", "").value(), 0);
}

class FewRequests : public ::testing::Test {
 protected:
  static constexpr size_t kFiles = 200;
  static SimClusterOptions options() {
    SimClusterOptions options{.mounts = 2};
    options.client.names_local = true;
    return options;
  }
  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    cluster_.simulator().run_for(1s);
  }
  InodeId make(size_t number) {
    return cluster_.run<Result<InodeId>>(0, [&](FS& fs) { return make_and_close(fs, std::to_string(number)); })
        ->value();
  }
  double requests() {
    return cluster_.mount_node(0).metrics().counter("cairn_client_master_requests_total", "").value();
  }

  SimCluster cluster_{3, options()};
};

// As rsync does, to set the mode.
TEST_F(FewRequests, OpenAFileAgainThatWasJustWritten) {
  double asked = 0;
  for (size_t i = 0; i < kFiles; ++i) {
    const InodeId file = make(i);
    const double before = requests();
    ASSERT_TRUE(*cluster_.run<Result<FS::Opened>>(0, [&](FS& fs) { return fs.open(file, {.read = true}); }));
    asked += requests() - before;
  }
  EXPECT_LT(asked, kFiles / 4);
}

TEST_F(FewRequests, LinkFilesThatAnotherMountHasListed) {
  std::vector<InodeId> files;
  for (size_t i = 0; i < kFiles; ++i)
    files.push_back(make(i));
  for (int round = 0; round < 2; ++round) {
    cluster_.simulator().run_for(2s);
    ASSERT_TRUE(
        *cluster_.run<Result<FS::Listing>>(1, [](FS& fs) { return fs.read_directory(kRootInode, 0, 999, true); }));
  }
  const double before = requests();
  for (InodeId file : files) {
    const std::string name = "link" + to_string(file);
    ASSERT_TRUE(*cluster_.run<Result<Entry>>(0, [&](FS& fs) { return fs.lookup(kRootInode, name); }));
    ASSERT_TRUE(*cluster_.run<Result<Entry>>(0, [&](FS& fs) { return fs.link(file, kRootInode, name); }));
  }
  EXPECT_LT(requests() - before, kFiles / 2);
  const auto seen = cluster_.run<Result<AttributesView>>(1, [&](FS& fs) { return fs.get_attributes(files.back()); });
  EXPECT_EQ(seen->value().attributes.nlink, 2u);
}

struct Labelled {
  InodeId file;
  Duration took = Duration::zero();
};

// Like `cp -a`, rsync -X and Samba for each new file.
Task<Result<Labelled>> make_with_xattrs(FS& fs, Simulator& simulator) {
  Result<InodeId> file = co_await make_and_close(fs, "labelled");
  if (!file) co_return file.error();
  const TimePoint began = simulator.now();
  for (std::string name : {"user.a", "user.b", "user.a"}) {
    Result<void> set = co_await fs.set_xattr(*file, name, "value of " + name, false, false);
    if (!set) co_return set.error();
  }
  Result<void> removed = co_await fs.remove_xattr(*file, "user.b", {});
  if (!removed) co_return removed.error();
  Result<std::string> value = co_await fs.get_xattr(*file, "user.a");
  if (!value) co_return value.error();
  co_return Labelled{.file = *file, .took = simulator.now() - began};
}

TEST(OwnChanges, ExtendedAttributesOfNewFilesWaitForNobody) {
  SimClusterOptions options{.mounts = 2};
  options.client.names_local = true;
  SimCluster cluster(4, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  auto made = cluster.run<Result<Labelled>>(0, [&](FS& fs) { return make_with_xattrs(fs, cluster.simulator()); });
  ASSERT_TRUE(made && *made);
  EXPECT_EQ((*made)->took, Duration::zero());
  auto names = cluster.run<Result<std::vector<std::string>>>(1, [&](FS& fs) { return fs.list_xattr((*made)->file); });
  ASSERT_TRUE(names && *names);
  EXPECT_EQ(**names, std::vector<std::string>{"user.a"});
  auto value = cluster.run<Result<std::string>>(1, [&](FS& fs) { return fs.get_xattr((*made)->file, "user.a"); });
  ASSERT_TRUE(value && *value);
  EXPECT_EQ(**value, "value of user.a");
}

Task<Result<std::vector<InodeId>>> make_with_large_xattrs(FS& fs) {
  std::vector<InodeId> files;
  for (int i = 0; i < 300; ++i) {
    Result<Entry> made = co_await fs.make_directory(kRootInode, "large" + std::to_string(i), 0755, {});
    if (!made) co_return made.error();
    files.push_back(made->attributes.inode);
    Result<void> set = co_await fs.set_xattr(files.back(), "user.a", std::string(4096, 'x'), false, false);
    if (!set) co_return set.error();
  }
  co_return files;
}

TEST(OwnChanges, ManyLargeExtendedAttributesFitIntoTheMastersLog) {
  SimClusterOptions options{.mounts = 2};
  options.client.names_local = true;
  SimCluster cluster(5, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  auto made = cluster.run<Result<std::vector<InodeId>>>(0, [](FS& fs) { return make_with_large_xattrs(fs); });
  ASSERT_TRUE(made && *made);
  for (InodeId file : **made) {
    auto value = cluster.run<Result<std::string>>(1, [&](FS& fs) { return fs.get_xattr(file, "user.a"); });
    ASSERT_TRUE(value && *value);
    ASSERT_EQ((*value)->size(), 4096u);
  }
}

Task<Result<Duration>> make_and_read_link(FS& fs, Simulator& simulator) {
  Result<Entry> made = co_await fs.make_symlink(kRootInode, "link", "target", {});
  if (!made) co_return made.error();
  const TimePoint began = simulator.now();
  Result<std::string> target = co_await fs.read_link(made->attributes.inode);
  if (!target) co_return target.error();
  if (*target != "target") co_return Error(ErrorCode::kCorrupt, "it leads to " + *target);
  co_return simulator.now() - began;
}

TEST(OwnChanges, ANewSymlinkIsReadWithoutTheMasters) {
  SimClusterOptions options;
  options.client.names_local = true;
  SimCluster cluster(5, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  auto first = cluster.run<Result<InodeId>>(0, [](FS& fs) { return make_and_close(fs, "first"); });
  ASSERT_TRUE(first && *first);
  auto took = cluster.run<Result<Duration>>(0, [&](FS& fs) { return make_and_read_link(fs, cluster.simulator()); });
  ASSERT_TRUE(took && *took) << (took ? took->error().message() : "no end");
  EXPECT_EQ(**took, Duration::zero());
}

// An NFS client can take a file handle from one mount to another.
TEST(OwnChanges, AnotherMountFindsANewFileByItsNumber) {
  SimCluster cluster(5, {.mounts = 2, .client = {.names_local = true}});
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  const auto make_directory = [](FS& fs) { return fs.make_directory(kRootInode, "d", 0755, {}); };
  const InodeId top = cluster.run<Result<Entry>>(0, make_directory)->value().attributes.inode;
  InodeId made = top;
  for (int depth = 0; depth < 3; ++depth) {
    const auto make_below = [made](FS& fs) { return fs.make_directory(made, "new", 0755, {}); };
    made = cluster.run<Result<Entry>>(0, make_below)->value().attributes.inode;
  }
  ASSERT_FALSE(cluster.machine().get_attributes(made, ReadMode::kMayBlock)) << "it must be only in the journal";
  EXPECT_TRUE(*cluster.run<Result<AttributesView>>(1, [made](FS& fs) { return fs.get_attributes(made); }));
  const InodeId unused{made.value + 1};
  EXPECT_FALSE(*cluster.run<Result<AttributesView>>(1, [unused](FS& fs) { return fs.get_attributes(unused); }));
}

// The first request for inode numbers was in transit when the masters ended the session.
TEST(OwnChanges, GoOnInANewSession) {
  SimClusterOptions options;
  options.client.names_local = true;
  SimCluster cluster(3, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().block(cluster.mount_node(0), cluster.master());
  cluster.simulator().run_for(30s);
  cluster.simulator().unblock_all();
  cluster.simulator().run_for(10s);
  for (int i = 0; i < 100; ++i) {
    auto make = [i](FS& fs) { return make_and_close(fs, "f" + std::to_string(i)); };
    auto made = cluster.run<Result<InodeId>>(0, make, 60s);
    ASSERT_TRUE(made && *made);
  }
  EXPECT_GT(cluster.mount_node(0).metrics().counter("cairn_client_journal_changes_total", "").value(), 0);
}

struct ReadBack {
  std::string data;
  Duration took = Duration::zero();
};

Task<Result<ReadBack>> read_back(FS& fs, Simulator& simulator, InodeId file) {
  Result<FS::Opened> opened = co_await fs.open(file, {.read = true});
  if (!opened) co_return opened.error();
  const TimePoint began = simulator.now();
  Result<Payload> data = co_await fs.read(opened->handle, 0, 100);
  const Duration took = simulator.now() - began;
  co_await fs.release(opened->handle);
  if (!data) co_return data.error();
  co_return ReadBack{.data = std::string(flatten(*data).view()), .took = took};
}

Task<Result<InodeId>> write_and_close(FS& fs, std::string content) {
  Result<OpenFile> file = co_await make_open_file(fs, "file");
  if (!file) co_return file.error();
  Result<void> written = co_await fs.write(file->handle, 0, Buffer::copy_of(content));
  if (written) written = co_await fs.flush(file->handle);
  co_await fs.release(file->handle);
  co_return written ? Result<InodeId>(file->inode) : Result<InodeId>(written.error());
}

TEST(OwnChanges, ReadingANewFileBackAsksNoServer) {
  SimClusterOptions options{.mounts = 2};
  options.client.names_local = true;
  SimCluster cluster(6, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  auto made = cluster.run<Result<InodeId>>(0, [](FS& fs) { return write_and_close(fs, "first content"); });
  ASSERT_TRUE(made && *made);
  const InodeId file = **made;
  for (Duration later : {0s, 1s, 5s}) {  // in the mount only; on the chunkservers; without a writer
    cluster.simulator().run_for(later);
    auto read = cluster.run<Result<ReadBack>>(0, [&](FS& fs) { return read_back(fs, cluster.simulator(), file); });
    ASSERT_TRUE(read && *read);
    EXPECT_EQ((*read)->data, "first content");
    EXPECT_EQ((*read)->took, Duration::zero()) << later.count();
  }
  auto replaced = cluster.run<Result<void>>(1, [file](FS& fs) { return overwrite(fs, file, "other"); });
  ASSERT_TRUE(replaced && *replaced);
  auto read = cluster.run<Result<ReadBack>>(0, [&](FS& fs) { return read_back(fs, cluster.simulator(), file); });
  ASSERT_TRUE(read && *read);
  EXPECT_EQ((*read)->data, "other content");
}

Task<Result<Duration>> make_and_sync(FS& fs, Simulator& simulator, InodeId parent) {
  Result<Entry> made = co_await fs.make_directory(parent, "synced", 0755, {});
  if (!made) co_return made.error();
  const TimePoint began = simulator.now();
  Result<void> synced = co_await fs.fsync_directory(parent);
  if (!synced) co_return synced.error();
  co_return simulator.now() - began;
}

TEST(OwnChanges, ShareMessagesUntilAProgramSyncs) {
  SimClusterOptions options;
  options.client.names_local = true;
  SimCluster cluster(7, options);
  ASSERT_TRUE(cluster.start());
  cluster.simulator().run_for(1s);
  auto parent = cluster.run<Result<Entry>>(0, [](FS& fs) { return fs.make_directory(kRootInode, "parent", 0755, {}); });
  ASSERT_TRUE(parent && *parent);
  const InodeId directory = (*parent)->attributes.inode;
  cluster.simulator().run_for(1s);
  Counter& messages = cluster.mount_node(0).metrics().counter("cairn_client_journal_messages_total", "");
  const double before = messages.value();
  for (int i = 0; i < 15; ++i) {
    auto made = cluster.run<Result<Entry>>(
        0, [&](FS& fs) { return fs.make_directory(directory, std::to_string(i), 0755, {}); });
    ASSERT_TRUE(made && *made);
    cluster.simulator().run_for(1ms);
  }
  cluster.simulator().run_for(1s);
  EXPECT_EQ(messages.value() - before, 1);
  auto took =
      cluster.run<Result<Duration>>(0, [&](FS& fs) { return make_and_sync(fs, cluster.simulator(), directory); });
  ASSERT_TRUE(took && *took);
  EXPECT_LT(**took, 10ms);
}

}  // namespace
}  // namespace cairn
