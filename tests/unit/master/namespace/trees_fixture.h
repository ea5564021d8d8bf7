// TreesTest: the fixture for snapshots, clones, trash and quotas. `cairn fsck` must find no error at the end of a test.
#pragma once

#include "master/namespace/trees/tree_reads.h"
#include "tests/support/check_machine.h"
#include "tests/unit/master/namespace/chunk_fixture.h"
#include "tests/unit/master/namespace/tree_copy.h"

namespace cairn {

inline const User kOwner{.uid = 10, .gid = 20};  // of what MachineTest creates
inline const User kStranger{.uid = 11, .gid = 21};

class TreesTest : public ChunkTest {
 protected:
  void SetUp() override {
    ChunkTest::SetUp();
    d = directory(kRootInode, "d");
  }
  void TearDown() override { EXPECT_EQ(errors(), ""); }
  std::string errors() { return testing::errors_of(testing::check_machine(machine())); }

  void upgrade() { ASSERT_TRUE(leader.tell(UpgradeTrees{})); }
  // Returns the snapshot's top directory.
  InodeId snapshot(InodeId top, const std::string& name) {
    EXPECT_TRUE(mutate(SnapshotOp{.directory = top, .name = name, .user = kAdmin}));
    return find(find(top, kSnapshotsName), name);
  }
  Result<MutationReply> delete_snapshot(InodeId top, std::string name) {
    return mutate(SnapshotOp{.directory = top, .name = std::move(name), .remove = true, .user = kAdmin});
  }
  InodeId clone(InodeId source, std::string name) {
    return mutate(CloneTreeOp{kRootInode, std::move(name), source, kAdmin}).value().attributes.inode;
  }
  // One directory, or with 0 all of them.
  void fill(InodeId unfilled = {}) {
    InodeId recalled;
    while (unfilled ? leader.store().get(keys::fill(unfilled)).has_value() : counters().unfilled > 0)
      recalled = leader.ask<MutationReply>(FillDirectory{unfilled, recalled}).value().attributes.inode;
  }
  // Returns the number of steps.
  int tend() {
    int steps = 0;
    for (; steps < 100 && needs_tending(counters(), leader.log_time_ms()); ++steps)
      EXPECT_TRUE(leader.tell(TendTrees{}));
    return steps;
  }
  void set_trash(InodeId top, uint64_t ms) {
    ASSERT_TRUE(mutate(SetTreeOp{.directory = top, .trash_ms = ms, .user = kAdmin}));
  }
  void set_quota(InodeId top, Limits limits = {}) {
    ASSERT_TRUE(mutate(SetQuotaOp{.directory = top, .limits = limits, .user = kAdmin}));
    tend();
  }

  // Applies make(0) to make(count - 1) in one log entry.
  void mutate_many(size_t count, const std::function<MetaOp(size_t)>& make) {
    std::vector<Command> commands;
    for (size_t i = 0; i < count; ++i)
      commands.emplace_back(leader.mutation(session, make(i)));
    for (const Reply& reply : leader.entry(std::move(commands)))
      ASSERT_TRUE(reply) << reply.error().message();
  }
  // They are named "0", "1" and so on.
  void create_many(InodeId parent, size_t count) {
    mutate_many(count, [&](size_t i) { return CreateOp{.parent = parent, .name = std::to_string(i)}; });
  }
  // With one sealed chunk.
  InodeId written(InodeId parent, std::string name) {
    const InodeId inode = file(parent, std::move(name));
    EXPECT_TRUE(mutate(
        CommitOp{.inode = inode, .size_at_least = 4096, .chunks = {{0, grant().chunk, 1, 4096, false, 4096, true}}}));
    return inode;
  }

  template <class Ask>
  auto read(Ask ask) {
    return machine().read(ReadMode::kMayBlock, ask);
  }
  TreeCopy copy_of(InodeId top) { return TreeReader(machine(), 100).read(top); }
  TreeCounters counters() { return machine().counters().trees; }
  FileChunk first_chunk(InodeId inode) { return machine().layout(inode, 0, 1, ReadMode::kMayBlock).value().at(0); }
  AccountInfo account(InodeId top) {
    const AccountsRequest request{.directory = top, .user = kAdmin};
    return read([&](auto& records) { return read_accounts(records, request, leader.log_time_ms()); })
        .value()
        .accounts.at(0);
  }

  InodeId d;
};

}  // namespace cairn
