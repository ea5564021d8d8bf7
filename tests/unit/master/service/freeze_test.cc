// Which mounts freeze for a snapshot, and what the others may do meanwhile. The tests carry out the orders, so they
// decide what happens between the steps of a freeze.
#include <gtest/gtest.h>
#include <string>

#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"
#include "master/trees/writer_search.h"
#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using testing::SimClient;
using testing::SimMaster;

// Snapshots are made of /in. Anna writes there, and the other mounts have no leases yet.
class FreezeTest : public ::testing::Test {
 protected:
  using Mutation = SimClient::Waiting<MutateRequest>;

  void SetUp() override {
    in_ = make(kRootInode, "in", FileType::kDirectory);
    out_ = make(kRootInode, "out", FileType::kDirectory);
    ASSERT_TRUE(succeeds(snapshot(in_)));
    hold(anna_, make(in_, "of-anna"));
  }

  InodeId make(InodeId parent, std::string name, FileType type = FileType::kRegular) {
    return admin_.mutate(CreateOp{.parent = parent, .name = std::move(name), .type = type, .mode = 0755})
        .value()
        .attributes.inode;
  }
  void hold(SimClient& mount, InodeId inode) { ASSERT_TRUE(mount.ask(WriteLeaseRequest{.inode = inode}, 100ms)); }
  Mutation snapshot(InodeId directory) {
    const std::string name = std::to_string(++snapshots_);
    return admin_.begin_mutation(SnapshotOp{.directory = directory, .name = name, .user = {.admin = true}});
  }
  bool last_snapshot_has(const std::string& name) {
    InodeId inode = in_;
    for (const std::string& step : {std::string(".snapshots"), std::to_string(snapshots_), name})
      inode = admin_.ask(LookupRequest{.parent = inode, .name = step}).value().attributes.inode;
    return bool{inode};
  }
  bool is_in_last_snapshot(InodeId inode) {
    auto ask = [inode](const RecordReader& records) -> Result<bool> {
      const Spans spans = snapshots_with(records, records.inode(inode).value());
      return newest_snapshot(records, spans, 0) == records.counters().trees.last_epoch;
    };
    return master_.server()->machine().read(ReadMode::kMayBlock, ask).value();
  }
  template <class Waiting>
  bool succeeds(const Waiting& answer) {
    return master_.done(answer, 50ms) && answer->value().has_value();
  }

  // The mount's order, after the leader has had time to give the next one.
  Order order_of(SimClient& mount) {
    master_.simulator().run_for(20ms);
    return mount.ask(TakeOrderRequest{}).value();
  }
  bool had_orders(SimClient& mount) { return order_of(mount).number > 1; }
  static TakeOrderRequest report(const Order& order) {
    return {.term = order.term, .number = order.number, .done = true};
  }
  void carry_out(SimClient& mount, OrderKind kind) {
    const Order order = order_of(mount);
    ASSERT_EQ(order.kind, kind);
    ASSERT_TRUE(mount.ask(report(order)));
  }
  // Cora begins to write while Anna freezes. The tree is then closed, until Cora has frozen, too.
  Mutation snapshot_in_second_round() {
    const InodeId file = make(in_, "of-cora");
    const Mutation made = snapshot(in_);
    carry_out(anna_, OrderKind::kFlush);
    hold(cora_, file);
    carry_out(anna_, OrderKind::kFreeze);
    EXPECT_EQ(order_of(cora_).kind, OrderKind::kFreeze);
    return made;
  }
  bool bert_counts_as_writer() {
    snapshot(in_);
    return had_orders(bert_);
  }

  SimMaster master_{1, {}};
  SimClient admin_{master_, "admin", ""};
  SimClient anna_{master_, "anna"}, bert_{master_, "bert"}, cora_{master_, "cora"};
  InodeId in_, out_;
  int snapshots_ = 0;
};

TEST_F(FreezeTest, AWriterOutsideGetsNoOrder) {
  hold(bert_, make(out_, "f"));
  hold(bert_, kRootInode);
  const Mutation made = snapshot(in_);
  carry_out(anna_, OrderKind::kFlush);
  carry_out(anna_, OrderKind::kFreeze);
  EXPECT_TRUE(succeeds(made));
  EXPECT_FALSE(had_orders(bert_));
}

TEST_F(FreezeTest, TheHolderOfADirectoryDeepInTheTreeIsAWriter) {
  hold(bert_, make(make(in_, "a", FileType::kDirectory), "b", FileType::kDirectory));
  EXPECT_TRUE(bert_counts_as_writer());
}

TEST_F(FreezeTest, TheHolderOfAFileWithOneOfItsNamesInTheTreeIsAWriter) {
  const InodeId file = make(in_, "f");
  ASSERT_TRUE(admin_.mutate(LinkOp{file, out_, "f"}));
  hold(bert_, file);
  EXPECT_TRUE(bert_counts_as_writer());
}

// All snapshots keep such a file, so its chunks must be sealed.
TEST_F(FreezeTest, TheHolderOfAFileWithTooManyNamesIsAWriter) {
  const InodeId file = make(out_, "f");
  ASSERT_TRUE(bert_.mutate(GrantInodesOp{1}));
  hold(bert_, file);
  hold(bert_, out_);
  JournalOp links;
  for (size_t i = 0; i < kNamePlacesMax; ++i)
    links.entries.push_back({.at = 1, .op = LinkOp{file, out_, std::to_string(i)}});
  ASSERT_TRUE(bert_.mutate(links).value().refusals.empty());
  EXPECT_TRUE(bert_counts_as_writer());
}

TEST_F(FreezeTest, TheHolderOfAPageSlotIsAWriter) {
  const InodeId file = make(in_, "f");
  ASSERT_TRUE(bert_.ask(GetAttributesRequest{.inode = file}));
  admin_.begin_mutation(SetAttributesOp{.inode = file, .size = 1});
  master_.simulator().run_for(20ms);
  ASSERT_TRUE(bert_.ask(WriteLeaseRequest{.inode = file, .renew = true}));
  EXPECT_TRUE(bert_counts_as_writer());
}

TEST_F(FreezeTest, AMountThatWaitsForALeaseInTheTreeIsAWriter) {
  const InodeId file = make(in_, "f");
  ASSERT_TRUE(cora_.ask(GetAttributesRequest{.inode = file}));
  ASSERT_FALSE(succeeds(bert_.begin(WriteLeaseRequest{.inode = file})));
  EXPECT_TRUE(bert_counts_as_writer());
  EXPECT_FALSE(had_orders(cora_));
}

TEST_F(FreezeTest, OnlyTheMountWithTooManyLeasesCountsAsAWriterUnread) {
  const InodeId file = make(out_, "f");
  master_.restart();
  for (SimClient* client : {&admin_, &anna_, &bert_, &cora_}) {
    RenewSessionRequest renewal;
    renewal.known_term = client->ask(renewal).value().term;
    if (client == &cora_) renewal.leases = {{file, true}};
    for (uint64_t i = 0; client == &bert_ && i < kSearchedLeasesMax; ++i)
      renewal.leases.push_back({InodeId{1000 + i}, true});
    ASSERT_TRUE(client->ask(renewal));
  }
  EXPECT_TRUE(bert_counts_as_writer());
  EXPECT_FALSE(had_orders(cora_));
}

TEST_F(FreezeTest, AMountThatBeginsToWriteDuringTheFreezeIsFrozenToo) {
  const Mutation made = snapshot_in_second_round();
  EXPECT_FALSE(succeeds(made));
  carry_out(cora_, OrderKind::kFreeze);
  EXPECT_TRUE(succeeds(made));
  EXPECT_EQ(order_of(anna_).kind, OrderKind::kRun);
  EXPECT_EQ(order_of(cora_).kind, OrderKind::kRun);
}

TEST_F(FreezeTest, OtherMountsWaitOnlyForChangesInTheClosedTree) {
  const InodeId inside = make(in_, "f"), outside = make(out_, "f");
  const Mutation made = snapshot_in_second_round();
  const auto lease = bert_.begin(WriteLeaseRequest{.inode = inside});
  const Mutation created = bert_.begin_mutation(CreateOp{.parent = in_, .name = "new", .open = true});
  EXPECT_TRUE(succeeds(bert_.begin(WriteLeaseRequest{.inode = outside})));
  EXPECT_TRUE(succeeds(bert_.begin_mutation(LinkOp{outside, kRootInode, "link"})));
  EXPECT_FALSE(succeeds(lease) || succeeds(created));
  carry_out(cora_, OrderKind::kFreeze);
  EXPECT_TRUE(succeeds(made) && succeeds(lease) && succeeds(created));
  EXPECT_FALSE(had_orders(bert_));
  EXPECT_FALSE(last_snapshot_has("new"));
}

TEST_F(FreezeTest, ALookupGivesNoExclusiveLeaseInTheClosedTree) {
  ASSERT_TRUE(admin_.mutate(LinkOp{make(in_, "f"), out_, "f"}));
  hold(bert_, out_);
  const Mutation made = snapshot_in_second_round();
  EXPECT_FALSE(bert_.ask(LookupRequest{.parent = out_, .name = "f"}).value().lease.exclusive);
  carry_out(cora_, OrderKind::kFreeze);
  ASSERT_TRUE(succeeds(made));
  EXPECT_TRUE(bert_.ask(LookupRequest{.parent = out_, .name = "f"}).value().lease.exclusive);
}

// The rename arrives at each moment around the end of Anna's freeze.
TEST_F(FreezeTest, ADirectoryEntersTheSnapshotOnlyWithItsWriterFrozen) {
  hold(bert_, make(make(out_, "d", FileType::kDirectory), "f"));
  const RenameOp inwards{.parent = out_, .name = "d", .new_parent = in_, .new_name = "d"};
  int included = 0, left_out = 0;
  for (Duration delay = -2ms; delay < 1ms; delay += 20us) {
    for (SimClient* client : {&admin_, &anna_, &bert_})
      ASSERT_TRUE(client->ask(RenewSessionRequest{.known_term = client->term()}));
    const Mutation made = snapshot(in_);
    carry_out(anna_, OrderKind::kFlush);
    const Order freeze = order_of(anna_);
    Mutation moved = delay < 0ms ? admin_.begin_mutation(inwards) : nullptr;
    master_.simulator().run_for(std::max<Duration>(-delay, 0ms));
    anna_.begin(report(freeze));
    master_.simulator().run_for(std::max<Duration>(delay, 0ms));
    if (!moved) moved = admin_.begin_mutation(inwards);

    const bool freezes = order_of(bert_).kind == OrderKind::kFreeze;
    if (freezes) carry_out(bert_, OrderKind::kFreeze);
    ASSERT_TRUE(succeeds(made) && succeeds(moved));
    ASSERT_EQ(last_snapshot_has("d"), freezes) << delay.count();
    ++(freezes ? included : left_out);
    ASSERT_TRUE(admin_.mutate(RenameOp{.parent = in_, .name = "d", .new_parent = out_, .new_name = "d"}));
  }
  EXPECT_GT(included, 0);
  EXPECT_GT(left_out, 0);
}

// The link arrives at each moment around the end of Anna's freeze, alone or in a journal.
TEST_F(FreezeTest, AFileGetsTooManyNamesOnlyWithItsWriterFrozenOrAfterTheSnapshot) {
  const InodeId file = make(out_, "f");
  ASSERT_TRUE(bert_.mutate(GrantInodesOp{1}));
  hold(bert_, file);
  hold(bert_, out_);
  JournalOp links;
  for (size_t i = 1; i < kNamePlacesMax; ++i)
    links.entries.push_back({.at = 1, .op = LinkOp{file, out_, std::to_string(i)}});
  ASSERT_TRUE(bert_.mutate(links).value().refusals.empty());
  const LinkOp link{file, kRootInode, "last"};
  JournalOp journal;
  journal.entries.push_back({.at = 1, .op = link});
  for (const MetaOp& op : {MetaOp(link), MetaOp(journal)}) {
    for (Duration delay = 0ms; delay < 1ms; delay += 50us) {
      for (SimClient* client : {&admin_, &anna_, &bert_})
        ASSERT_TRUE(client->ask(RenewSessionRequest{.known_term = client->term()}));
      hold(bert_, file);
      hold(bert_, kRootInode);
      const Mutation made = snapshot(in_);
      carry_out(anna_, OrderKind::kFlush);
      anna_.begin(report(order_of(anna_)));
      master_.simulator().run_for(delay);
      const Mutation linked = bert_.begin_mutation(op);
      if (order_of(bert_).kind == OrderKind::kFreeze) {
        carry_out(bert_, OrderKind::kFreeze);
        ASSERT_TRUE(succeeds(made) && succeeds(linked));
      } else {
        ASSERT_TRUE(succeeds(made) && succeeds(linked));
        EXPECT_FALSE(is_in_last_snapshot(file)) << delay.count();
      }
      ASSERT_TRUE(bert_.mutate(UnlinkOp{.parent = kRootInode, .name = "last"}));
    }
  }
}

TEST_F(FreezeTest, ARenameThatWaitsForAReaderDoesNotDelayTheSnapshot) {
  ASSERT_TRUE(cora_.ask(GetAttributesRequest{.inode = make(out_, "f")}));
  const Mutation moved =
      admin_.begin_mutation(RenameOp{.parent = out_, .name = "f", .new_parent = in_, .new_name = "f"});
  const Mutation made = snapshot(in_);
  carry_out(anna_, OrderKind::kFlush);
  carry_out(anna_, OrderKind::kFreeze);
  EXPECT_TRUE(succeeds(made));
  EXPECT_FALSE(moved->has_value());
}

TEST_F(FreezeTest, NeitherAnotherSnapshotNorNewRulesThawAMount) {
  hold(anna_, make(out_, "f"));
  const Mutation first = snapshot(in_);
  carry_out(anna_, OrderKind::kFlush);
  const Order freeze = order_of(anna_);
  const Mutation second = snapshot(out_);
  admin_.begin_mutation(SetTreeOp{.directory = out_, .trash_ms = 1000, .user = {.admin = true}});
  master_.simulator().run_for(100ms);
  EXPECT_EQ(order_of(anna_).number, freeze.number);
  carry_out(anna_, OrderKind::kFreeze);
  EXPECT_TRUE(succeeds(first));
  EXPECT_TRUE(order_of(anna_).rules.trash);
  carry_out(anna_, OrderKind::kRun);
  carry_out(anna_, OrderKind::kFreeze);
  EXPECT_TRUE(succeeds(second));
}

TEST_F(FreezeTest, AMountThatWasLateMustFlushBeforeAnotherSnapshotFreezesIt) {
  hold(anna_, make(out_, "f"));
  snapshot(in_);
  carry_out(anna_, OrderKind::kFlush);
  const Order freeze = order_of(anna_);
  snapshot(out_);
  Order next = freeze;
  while (next.number == freeze.number)
    next = order_of(anna_);
  EXPECT_EQ(next.kind, OrderKind::kFlush);
}

TEST_F(FreezeTest, ANewTrashTimeWaitsOnlyForTheWritersOfItsTree) {
  auto set_trash = [this](InodeId directory) {
    return admin_.begin_mutation(SetTreeOp{.directory = directory, .trash_ms = 1000, .user = {.admin = true}});
  };
  EXPECT_TRUE(succeeds(set_trash(out_)));
  const Mutation set = set_trash(in_);
  EXPECT_FALSE(succeeds(set));
  carry_out(anna_, OrderKind::kRun);
  EXPECT_TRUE(succeeds(set));
}

TEST_F(FreezeTest, AClaimWaitsOnlyForTheRequestsInItsTree) {
  auto claim = [this](InodeId directory) {
    return bert_.begin_mutation(ClaimOp{.directory = directory, .change = ClaimChange::kTake, .user = {.admin = true}});
  };
  const InodeId file = make(out_, "f");
  ASSERT_TRUE(cora_.ask(GetAttributesRequest{.inode = file}));
  const Mutation changed = admin_.begin_mutation(SetAttributesOp{.inode = file, .mode = 0600});
  ASSERT_FALSE(succeeds(changed));
  EXPECT_TRUE(succeeds(claim(make(kRootInode, "other", FileType::kDirectory))));
  const Mutation claimed = claim(out_);
  EXPECT_FALSE(succeeds(claimed));
  cora_.answer(cora_.recalls().at(0).sequence);
  EXPECT_TRUE(succeeds(changed) && succeeds(claimed));
}

}  // namespace
}  // namespace cairn
