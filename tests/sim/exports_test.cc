// A misbehaving client requests inodes by number, and claims to have them open. It must get access only to what is
// exported to it.
#include <gtest/gtest.h>

#include "tests/sim/repair_fixture.h"
#include "tests/sim/tree_model.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

ClientOptions options() {
  ClientOptions options;
  options.masters = {Address{.host_or_path = "master", .port = 9400}};
  options.request_timeout = 2s;
  return options;
}

struct Tree {
  InodeId mine, other, my_file, secret;
};

Task<InodeId> make_inode(MasterLink& link, InodeId parent, std::string name, FileType type) {
  CreateOp create;
  create.parent = parent;
  create.name = std::move(name);
  create.type = type;
  create.mode = 0755;
  Result<MutationReply> made = co_await link.mutate(std::move(create));
  EXPECT_TRUE(made) << made.error().message();
  co_return made ? made->attributes.inode : InodeId{};
}

Task<Result<void>> make_tree(World& world, std::shared_ptr<Tree> tree) {
  MasterLink link(world, options());
  Result<void> opened = co_await link.open_session();
  if (!opened) co_return opened;
  tree->mine = co_await make_inode(link, kRootInode, "mine", FileType::kDirectory);
  tree->other = co_await make_inode(link, kRootInode, "other", FileType::kDirectory);
  tree->my_file = co_await make_inode(link, tree->mine, "file", FileType::kRegular);
  tree->secret = co_await make_inode(link, tree->other, "secret", FileType::kRegular);
  co_await link.close(world.clock().now() + 5s);
  co_return Result<void>();
}

struct Answers {
  std::vector<std::pair<std::string, ErrorCode>> refused;
  std::vector<std::string> given;
  template <class T>
  void take(std::string what, const Result<T>& answer) {
    if (answer) {
      given.push_back(std::move(what));
    } else {
      refused.emplace_back(std::move(what), answer.code());
    }
  }
};

Task<Result<void>> ask_for(World& world, Tree tree, std::shared_ptr<Answers> answers) {
  MasterLink link(world, options());
  Result<void> opened = co_await link.open_session();
  if (!opened) co_return opened;
  auto mine = co_await link.ask(LookupRequest{.parent = tree.mine, .name = "file"});
  answers->take("my file", mine);
  auto attributes = co_await link.ask(GetAttributesRequest{.inode = tree.secret});
  answers->take("attributes", attributes);
  auto layout = co_await link.ask(GetLayoutRequest{.inode = tree.secret});
  answers->take("layout", layout);
  auto open = co_await link.ask(OpenRequest{.inode = tree.secret});
  answers->take("open", open);
  auto lease = co_await link.ask(WriteLeaseRequest{.inode = tree.secret});
  answers->take("lease", lease);
  auto found = co_await link.ask(LookupRequest{.parent = tree.other, .name = "secret"});
  answers->take("its name", found);
  auto list = co_await link.ask(ReadDirectoryRequest{.directory = tree.other, .count_max = 10});
  answers->take("list", list);
  Result<MutationReply> linked =
      co_await link.mutate(LinkOp{.inode = tree.secret, .new_parent = tree.mine, .new_name = "stolen"});
  answers->take("link", linked);
  Result<MutationReply> moved = co_await link.mutate(
      RenameOp{.parent = tree.other, .name = "secret", .new_parent = tree.mine, .new_name = "stolen", .holders = {}});
  answers->take("move", moved);
  SetAttributesOp cut;
  cut.inode = tree.secret;
  cut.size = 0;
  Result<MutationReply> truncated = co_await link.mutate(std::move(cut));
  answers->take("cut", truncated);
  JournalOp journal;
  journal.entries.push_back({.at = 1, .op = UnlinkOp{.parent = tree.other, .name = "secret", .holders = {}}});
  Result<MutationReply> told = co_await link.mutate(std::move(journal));
  if (told && told->refusals.size() == 1) told = Error(ErrorCode::kStale);  // entries are refused one by one
  answers->take("journal", told);
  co_await link.close(world.clock().now() + 5s);
  co_return Result<void>();
}

Task<Result<void>> move(World& world, RenameOp op) {
  MasterLink link(world, options());
  Result<void> opened = co_await link.open_session();
  if (!opened) co_return opened;
  Result<MutationReply> moved = co_await link.mutate(std::move(op));
  co_await link.close(world.clock().now() + 5s);
  co_return moved ? Result<void>() : Result<void>(moved.error());
}

Task<Result<void>> look_at_mine(World& world, Tree tree, std::shared_ptr<Answers> answers) {
  MasterLink link(world, options());
  Result<void> opened = co_await link.open_session();
  if (!opened) co_return opened;
  auto entry = co_await link.ask(LookupRequest{.parent = tree.mine, .name = "file"});
  answers->take("name", entry);
  auto attributes = co_await link.ask(GetAttributesRequest{.inode = tree.my_file});
  answers->take("file", attributes);
  (void)co_await link.ask(LookupRequest{.parent = tree.other, .name = "secret"});
  Result<MutationReply> linked =
      co_await link.mutate(LinkOp{.inode = tree.secret, .new_parent = tree.mine, .new_name = "taken"});
  answers->take("link", linked);
  co_await link.close(world.clock().now() + 5s);
  co_return Result<void>();
}

class Exports : public RepairFixture {
 protected:
  void set(SimCluster& cluster, std::string path, bool remove = false, bool read_only = false) {
    SetExportRequest request{.rule = {.path = std::move(path), .client = "*", .groups = {}}, .remove = remove};
    request.rule.read_only = read_only;
    ask(cluster, cluster.leader_address(), std::move(request));
  }
};

TEST_F(Exports, WhatMovesOutIsOutAndWhatMayBeReadIsNotLinkedToWhereItMayBeWritten) {
  SimCluster cluster(62, {});
  ASSERT_TRUE(cluster.start());
  SimNode& node = cluster.mount_node(0);
  auto tree = std::make_shared<Tree>();
  auto made = cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(node, tree); });
  ASSERT_TRUE(made && *made);
  set(cluster, "/mine");
  set(cluster, "/other", false, true);
  set(cluster, "/", true);
  auto before = std::make_shared<Answers>();
  auto looked = cluster.run<Result<void>>(0, [&](FileSystem&) { return look_at_mine(node, *tree, before); });
  ASSERT_TRUE(looked && *looked);
  EXPECT_EQ(before->given, (std::vector<std::string>{"name", "file"}));
  ASSERT_EQ(before->refused.size(), 1u);
  EXPECT_EQ(before->refused.front().second, ErrorCode::kReadOnly);

  set(cluster, "/");
  set(cluster, "/other", true);
  RenameOp out{.parent = tree->mine, .name = "file", .new_parent = tree->other, .new_name = "file", .holders = {}};
  auto moved = cluster.run<Result<void>>(0, [&](FileSystem&) { return move(node, out); });
  ASSERT_TRUE(moved && *moved) << (moved ? moved->error().message() : "it did not end");
  set(cluster, "/", true);
  auto after = std::make_shared<Answers>();
  looked = cluster.run<Result<void>>(0, [&](FileSystem&) { return look_at_mine(node, *tree, after); });
  ASSERT_TRUE(looked && *looked);
  EXPECT_EQ(after->given, std::vector<std::string>{"name"}) << "the reply to the lookup: the name does not exist";
}

TEST_F(Exports, NumbersOfInodesOpenNothingElsewhere) {
  SimCluster cluster(61, {});
  ASSERT_TRUE(cluster.start());
  SimNode& node = cluster.mount_node(0);
  auto tree = std::make_shared<Tree>();
  auto made = cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(node, tree); });
  ASSERT_TRUE(made && *made);
  ask(cluster, cluster.leader_address(), SetExportRequest{.rule = {.path = "/mine", .client = "*", .groups = {}}});
  ask(cluster, cluster.leader_address(),
      SetExportRequest{.rule = {.path = "/", .client = "*", .groups = {}}, .remove = true});
  auto answers = std::make_shared<Answers>();
  auto asked = cluster.run<Result<void>>(0, [&](FileSystem&) { return ask_for(node, *tree, answers); });
  ASSERT_TRUE(asked && *asked);
  EXPECT_EQ(answers->given, std::vector<std::string>{"my file"});
  EXPECT_EQ(answers->refused.size(), 10u);
  for (const auto& [what, code] : answers->refused)
    EXPECT_EQ(code, ErrorCode::kStale) << what << ": " << to_string(code);
}

TEST_F(Exports, AClientWithoutAnyGetsAnErrorAtOnceAlsoAfterItsSessionHasEnded) {
  SimCluster cluster(63, {});
  ASSERT_TRUE(cluster.start());
  SimNode& node = cluster.mount_node(0);
  auto tree = std::make_shared<Tree>();
  auto made = cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(node, tree); });
  ASSERT_TRUE(made && *made);
  auto look = [&]() -> std::optional<ErrorCode> {
    auto seen = cluster.run<Result<Entry>>(0, [&](FileSystem& fs) { return fs.lookup(tree->mine, "file"); });
    if (!seen) return ErrorCode::kTimeout;
    return *seen ? std::nullopt : std::optional(seen->code());
  };
  set(cluster, "/mine");
  set(cluster, "/", true);
  EXPECT_EQ(look(), std::nullopt);
  set(cluster, "/mine", true);
  node.pause();
  cluster.simulator().run_for(15s);
  node.resume();
  const TimePoint begin = node.clock().now();
  EXPECT_EQ(look(), ErrorCode::kAccess);
  EXPECT_EQ(look(), ErrorCode::kAccess);
  EXPECT_LT(node.clock().now() - begin, 2s);
  set(cluster, "/mine");
  cluster.simulator().run_for(2s);
  EXPECT_EQ(look(), std::nullopt);
}

TEST_F(Exports, ASessionThatEndedUnderAnotherLeaderIsNotAffected) {
  SimCluster cluster(3, {.masters = 3, .mounts = 2});
  ASSERT_TRUE(cluster.start());
  const auto transfer_to = [&](size_t master) {
    cluster.administrator().spawn(cluster.transfer_leadership(cluster.master_server(master)->log().status().master));
    cluster.simulator().run_for(5s);  // the mounts renew their sessions there
    return cluster.leading_master() == master;
  };
  ASSERT_TRUE(transfer_to(0));
  ASSERT_TRUE(transfer_to(1));
  cluster.mount_node(1).crash(Crash::kPower);
  cluster.simulator().run_for(15s);
  ASSERT_TRUE(transfer_to(0));
  SetExportRequest request{.rule = {.path = "/", .client = "*", .groups = {}}};
  request.rule.read_only = true;
  EXPECT_EQ(ask(cluster, cluster.leader_address(), request).sessions, 1u);
}

TEST_F(Exports, FsyncReportsALocalChangeThatTheMastersRefuse) {
  SimClusterOptions settings{.mounts = 2};
  settings.client.names_local = true;
  SimCluster cluster(64, settings);
  ASSERT_TRUE(cluster.start());
  const auto make = [&](InodeId parent) {
    return cluster.run<Result<Entry>>(1, [&](FileSystem& fs) { return fs.make_directory(parent, "d", 0755, {}); });
  };
  const InodeId top = make(kRootInode).value()->attributes.inode;
  cluster.simulator().run_for(1s);
  ASSERT_TRUE(make(top).value());
  cluster.mount_node(1).pause();  // before it has reported the change
  SetExportRequest request{.rule = {.path = "/", .client = "*", .read_only = true, .groups = {}}};
  ask(cluster, cluster.leader_address(), request);
  cluster.mount_node(1).resume();
  EXPECT_FALSE(cluster.run<Result<void>>(1, [&](FileSystem& fs) { return fs.fsync_directory(top); }).value());
  const auto sync = [](FileSystem& fs) { return fs.sync_mount(kNever); };
  EXPECT_FALSE(cluster.run<Result<void>>(1, sync).value());  // for the new directory itself
  EXPECT_TRUE(cluster.run<Result<void>>(1, sync).value());
  EXPECT_EQ(cluster.mount_node(1).metrics().counter("cairn_client_journal_differ_total", "").value(), 1);
}

TEST_F(Exports, ASyncReportsAClosedFileThatLeftTheExportsBeforeItsWriteBack) {
  SimCluster cluster(66, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  auto tree = std::make_shared<Tree>();
  ASSERT_TRUE(cluster.run<Result<void>>(1, [&](FileSystem&) { return make_tree(cluster.mount_node(1), tree); }));
  set(cluster, "/mine");
  const auto sync = [](FileSystem& fs) { return fs.sync_mount(kNever); };
  const auto file = cluster.run<Result<OpenFile>>(1, [](FileSystem& fs) { return make_open_file(fs, "f"); }).value();
  ASSERT_TRUE(file);
  ASSERT_TRUE(cluster.run<Result<void>>(1, sync).value());
  const auto write_byte = [&](FileSystem& fs) { return fs.write(file->handle, 0, Buffer::copy_of(std::string("x"))); };
  ASSERT_TRUE(cluster.run<Result<void>>(1, write_byte).value());
  ASSERT_TRUE(cluster.run<Result<void>>(1, [&](FileSystem& fs) { return close_file(fs, file->handle); }));
  cluster.mount_node(1).pause();
  set(cluster, "/", true);
  cluster.mount_node(1).resume();
  // The sync begins at the first moment at which the file no longer counts as unsynced.
  ASSERT_TRUE(cluster.simulator().run_until([&] { return cluster.file_system(1)->unsynced().empty(); }, 10s));
  EXPECT_FALSE(cluster.run<Result<void>>(1, sync).value());
}

// Found by `cairn_sim --trees --rules`. The new leader ignored the file's lease, which the mount went on using.
TEST_F(Exports, AFileThatWasInTheTrashDuringAnElectionCanBeWrittenAgain) {
  SimCluster cluster(67, {.client = {.names_local = true}});
  ASSERT_TRUE(cluster.start());
  auto tree = std::make_shared<Tree>();
  ASSERT_TRUE(cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(cluster.mount_node(0), tree); }));
  const auto change = [&](const MetaOp& op) {
    return cluster.run<Result<MutationReply>>(0, [&](FS& fs) { return change_trees(fs, tree->mine, op); }).value();
  };
  const auto call = [&](const std::function<Task<Result<void>>(FS&)>& task) { return cluster.run(0, task).value(); };
  ASSERT_TRUE(change(SetTreeOp{.trash_ms = 600'000}));
  set(cluster, "/mine");
  set(cluster, "/", true);
  cluster.simulator().run_for(4s);
  const auto mkdir = [&](FS& fs) { return fs.make_directory(tree->mine, "d", 0755, {}); };
  const InodeId directory = cluster.run<Result<Entry>>(0, mkdir).value()->attributes.inode;
  const auto create = [&](FS& fs) { return fs.make_node(directory, "f", FileType::kRegular, 0644, 0, {}); };
  const InodeId file = cluster.run<Result<Entry>>(0, create).value()->attributes.inode;
  ASSERT_TRUE(call([&](FS& fs) { return overwrite(fs, file, "x"); }));
  ASSERT_TRUE(call([&](FS& fs) { return fs.unlink(directory, "f"); }));
  ASSERT_TRUE(call([&](FS& fs) { return fs.remove_directory(tree->mine, "d"); }));
  cluster.simulator().run_for(4s);
  cluster.restart_leader(Crash::kProcess);
  cluster.simulator().run_for(4s);
  ASSERT_TRUE(change(RestoreTrashOp{.inode = file, .new_parent = tree->mine, .new_name = "f"}));
  ASSERT_TRUE(cluster.run<Result<Entry>>(0, [&](FS& fs) { return fs.lookup(tree->mine, "f"); }).value());
  ASSERT_TRUE(call([&](FS& fs) { return overwrite(fs, file, "longer"); }));
  EXPECT_TRUE(call([](FS& fs) { return fs.sync_mount(kNever); }));
}

// Found by `cairn_sim --trees --rules`. The reader's ignored lease conflicted with the writer's.
TEST_F(Exports, TheReaderOfARestoredFileKeepsItsSessionThroughTwoElections) {
  SimCluster cluster(72, {.mounts = 2});
  ASSERT_TRUE(cluster.start());
  auto tree = std::make_shared<Tree>();
  ASSERT_TRUE(cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(cluster.mount_node(0), tree); }));
  const auto change = [&](const MetaOp& op) {
    return cluster.run<Result<MutationReply>>(0, [&](FS& fs) { return change_trees(fs, tree->mine, op); }).value();
  };
  const auto call = [&](const std::function<Task<Result<void>>(FS&)>& task) { return cluster.run(0, task).value(); };
  const auto elect = [&] {
    cluster.restart_leader(Crash::kProcess);
    cluster.simulator().run_for(4s);
  };
  ASSERT_TRUE(change(SetTreeOp{.trash_ms = 600'000}));
  set(cluster, "/mine");
  set(cluster, "/", true);
  const auto mkdir = [&](FS& fs) { return fs.make_directory(tree->mine, "d", 0755, {}); };
  const InodeId directory = cluster.run<Result<Entry>>(0, mkdir).value()->attributes.inode;
  const auto create = [&](FS& fs) { return fs.make_node(directory, "f", FileType::kRegular, 0644, 0, {}); };
  const InodeId file = cluster.run<Result<Entry>>(0, create).value()->attributes.inode;
  ASSERT_TRUE(cluster.run<Result<Entry>>(1, [&](FS& fs) { return fs.lookup(directory, "f"); }).value());
  ASSERT_TRUE(call([&](FS& fs) { return fs.unlink(directory, "f"); }));
  ASSERT_TRUE(call([&](FS& fs) { return fs.remove_directory(tree->mine, "d"); }));
  const std::array sessions{cluster.file_system(0)->session(), cluster.file_system(1)->session()};
  elect();
  ASSERT_TRUE(change(RestoreTrashOp{.inode = file, .new_parent = tree->mine, .new_name = "f"}));
  ASSERT_TRUE(call([&](FS& fs) { return overwrite(fs, file, "x"); }));
  elect();
  for (const size_t mount : {0, 1})
    EXPECT_EQ(cluster.file_system(mount)->session(), sessions[mount]);
}

// Found by `cairn_sim --trees --rules`. The move compared the earlier exports, and left a writer in a read-only one.
TEST_F(Exports, AWaitingMoveObeysAnExportThatIsAddedMeanwhile) {
  SimCluster cluster(68, {.mounts = 3});
  ASSERT_TRUE(cluster.start());
  auto tree = std::make_shared<Tree>();
  ASSERT_TRUE(cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(cluster.mount_node(0), tree); }));
  const auto open = [&](FS& fs) { return fs.open(tree->my_file, {.write = true}); };
  const FS::HandleId handle = cluster.run<Result<FS::Opened>>(1, open).value()->handle;
  const auto write_byte = [&](FS& fs) { return fs.write(handle, 0, Buffer::copy_of(std::string("x"))); };
  ASSERT_TRUE(cluster.run<Result<void>>(1, write_byte).value());
  ASSERT_TRUE(cluster.run<Result<Entry>>(2, [](FS& fs) { return fs.lookup(kRootInode, "mine"); }).value());
  cluster.mount_node(2).pause();
  const auto move = [&](FS& fs) { return fs.rename(kRootInode, "mine", tree->other, "mine", 0); };
  ASSERT_FALSE(cluster.run<Result<void>>(0, move, 100ms));
  ask(cluster, cluster.leader_address(),
      SetExportRequest{.rule = {.path = "/other", .client = "*", .read_only = true}});
  cluster.mount_node(2).resume();
  cluster.simulator().run_for(2s);
  // The mover may not write to the target any more.
  EXPECT_EQ(cluster.machine().lookup(kRootInode, "mine", ReadMode::kMayBlock)->attributes.inode, tree->mine);
  EXPECT_TRUE(cluster.run<Result<void>>(1, write_byte).value());
}

TEST_F(Exports, AWaitingMoveRecallsNoFilesIfTheExportsStayEqual) {
  SimCluster cluster(70, {.mounts = 3});
  ASSERT_TRUE(cluster.start());
  auto tree = std::make_shared<Tree>();
  ASSERT_TRUE(cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(cluster.mount_node(0), tree); }));
  set(cluster, "/");
  ASSERT_TRUE(cluster.run<Result<void>>(1, [&](FS& fs) { return overwrite(fs, tree->my_file, "x"); }).value());
  ASSERT_TRUE(cluster.run<Result<Entry>>(2, [](FS& fs) { return fs.lookup(kRootInode, "mine"); }).value());
  cluster.mount_node(2).pause();
  const auto move = [&](FS& fs) { return fs.rename(kRootInode, "mine", tree->other, "mine", 0); };
  ASSERT_FALSE(cluster.run<Result<void>>(0, move, 100ms));
  set(cluster, "/");
  cluster.mount_node(2).resume();
  cluster.simulator().run_for(100ms);
  EXPECT_EQ(cluster.mount_node(1).metrics().counter("cairn_client_recalls_total", "").value(), 0u);
}

// Found by `cairn_sim --trees --rules`. Neither removal alone takes /mine away, so its writer could not write back.
TEST_F(Exports, TwoRemovalsAtTheSameTimeLoseNoData) {
  SimCluster cluster(69, {.mounts = 3});
  ASSERT_TRUE(cluster.start());
  auto tree = std::make_shared<Tree>();
  ASSERT_TRUE(cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(cluster.mount_node(0), tree); }));
  set(cluster, "/mine");
  const auto open = [&](size_t mount, InodeId file) {
    return cluster.run<Result<FS::Opened>>(mount, [&](FS& fs) { return fs.open(file, {.write = true}); }).value();
  };
  const auto write_byte = [&](size_t mount, FS::HandleId handle) {
    const auto call = [&](FS& fs) { return fs.write(handle, 0, Buffer::copy_of(std::string("x"))); };
    return cluster.run<Result<void>>(mount, call).value();
  };
  const FS::HandleId mine = open(1, tree->my_file)->handle;
  ASSERT_TRUE(write_byte(1, mine));
  ASSERT_TRUE(write_byte(2, open(2, tree->secret)->handle));
  cluster.mount_node(2).pause();  // the first removal waits for it
  for (const char* path : {"/", "/mine"}) {
    const SetExportRequest request{.rule = {.path = path, .client = "*"}, .remove = true};
    const auto remove = [&](FS&) {
      return ask_server(cluster.mount_node(0), *parse_address(cluster.leader_address()), request);
    };
    (void)cluster.run<Result<SetExportReply>>(0, remove, 20ms);
  }
  ASSERT_TRUE(write_byte(1, mine));
  cluster.mount_node(2).resume();
  cluster.simulator().run_for(3s);
  EXPECT_TRUE(cluster.run<Result<void>>(1, [&](FS& fs) { return fs.fsync(mine, false); }).value());
}

// Only the replicas know the size after the second fsync. The exports refuse the commit that would report it.
struct RefusedWriter {
  SimCluster cluster{71, {.mounts = 2, .client = {.names_local = true}}};
  std::shared_ptr<Tree> tree = std::make_shared<Tree>();

  void sync_two_bytes() {
    ASSERT_TRUE(cluster.start());
    ASSERT_TRUE(cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(cluster.mount_node(0), tree); }));
    const auto open = [&](FileSystem& fs) { return fs.open(tree->my_file, {.write = true}); };
    const FileSystem::HandleId handle = cluster.run<Result<FileSystem::Opened>>(1, open).value()->handle;
    for (const uint64_t offset : {0, 1}) {
      const auto write = [&](FileSystem& fs) { return fs.write(handle, offset, Buffer::copy_of(std::string("x"))); };
      ASSERT_TRUE(cluster.run<Result<void>>(1, write).value());
      ASSERT_TRUE(cluster.run<Result<void>>(1, [&](FileSystem& fs) { return fs.fsync(handle, false); }).value());
    }
  }

  void set_read_only(bool is_read_only, Duration time) {
    const SetExportRequest request{.rule = {.path = "/", .client = "*", .read_only = is_read_only}};
    const Address master = *parse_address(cluster.leader_address());
    const auto ask = [&](FileSystem&) { return ask_server(cluster.mount_node(0), master, request); };
    (void)cluster.run<Result<SetExportReply>>(0, ask, 100ms);
    cluster.simulator().run_for(time);
  }

  void miss_the_write_back(bool are_servers_down) {
    cluster.mount_node(1).pause();
    // First, because the leader would later complete a version bump that it could begin.
    for (size_t i = 0; i < cluster.servers() && are_servers_down; ++i)
      cluster.server(i).crash(Crash::kProcess);
    set_read_only(true, 5500ms);
    cluster.mount_node(1).resume();
    cluster.simulator().run_for(1s);
    if (!are_servers_down) return;
    for (size_t i = 0; i < cluster.servers(); ++i)
      cluster.start_server(i);
    cluster.simulator().run_for(3s);
  }

  // As stat(2) finds it: attributes from a lookup count only if they have a timeout.
  uint64_t size() {
    const auto look = [&](FileSystem& fs) { return fs.lookup(tree->mine, "file"); };
    const Entry found = cluster.run<Result<Entry>>(0, look).value().value();
    if (found.valid_for > Duration::zero()) return found.attributes.size;
    const auto stat = [&](FileSystem& fs) { return fs.get_attributes(tree->my_file); };
    return cluster.run<Result<AttributesView>>(0, stat).value()->attributes.size;
  }
};

// Found by `cairn_sim --trees --rules`.
TEST_F(Exports, SyncedDataStaysIfItsWriterMissesTheTimeToWriteBack) {
  for (const bool are_servers_down : {false, true}) {
    RefusedWriter writer;
    ASSERT_NO_FATAL_FAILURE(writer.sync_two_bytes());
    writer.miss_the_write_back(are_servers_down);
    EXPECT_EQ(writer.size(), 2u) << are_servers_down;
  }
}

TEST_F(Exports, ATruncationKeepsTheSyncedDataOfARefusedWriter) {
  RefusedWriter writer;
  ASSERT_NO_FATAL_FAILURE(writer.sync_two_bytes());
  writer.miss_the_write_back(true);
  writer.set_read_only(false, 1s);
  const InodeId file = writer.tree->my_file;
  const auto extend = [&](FS& fs) { return fs.set_attributes(file, {.size = 3}); };
  ASSERT_TRUE(writer.cluster.run<Result<AttributesView>>(0, extend).value());
  const auto open = [&](FS& fs) { return fs.open(file, {}); };
  const FS::HandleId handle = writer.cluster.run<Result<FS::Opened>>(0, open).value()->handle;
  const auto data = writer.cluster.run<Result<Payload>>(0, [&](FS& fs) { return fs.read(handle, 0, 3); }).value();
  ASSERT_TRUE(data);
  EXPECT_EQ(flatten(*data).view(), std::string("xx") + char(0));
}

TEST_F(Exports, AListingFindsAnExportAfterAPageOfHiddenNames) {
  SimCluster cluster(65, {});
  ASSERT_TRUE(cluster.start());
  auto tree = std::make_shared<Tree>();
  ASSERT_TRUE(cluster.run<Result<void>>(0, [&](FileSystem&) { return make_tree(cluster.mount_node(0), tree); }));
  set(cluster, "/other");
  set(cluster, "/", true);
  auto page = cluster.run<Result<FileSystem::Listing>>(
      0, [&](FileSystem& fs) { return fs.read_directory(kRootInode, 0, 1, false); });
  ASSERT_TRUE(page && *page);
  ASSERT_EQ((*page)->entries.size(), 1u);
  EXPECT_EQ((*page)->entries[0].name, "other");
}

}  // namespace
}  // namespace cairn
