// The replicated log of several masters: changes of the group, and masters that catch up. These tests set up situations
// that random faults (tests/sim/group) rarely produce.
#include <algorithm>
#include <gtest/gtest.h>
#include <string>

#include "tests/unit/master/consensus/quiet_logs.h"
#include "tests/unit/master/consensus/test_group.h"

namespace cairn {
namespace {

bool has_change(const RaftMessage& message) {
  return std::ranges::any_of(message.entries, [](const auto& e) { return e.type == CAIRN_RAFT_CHANGE; });
}

// ---- changes of the group

// libraft gives a change a wrong index if it is not the first entry of its message, and then refuses all later changes
// (design.md 3.5, M2).
TEST(GroupChange, BeginsAMessageOfItsOwn) {
  TestGroup group(1);
  ASSERT_TRUE(group.make(3));
  size_t fourth = group.prepare();
  group.start(fourth);
  group.crash(2);
  for (int i = 0; i < 10; ++i)
    ASSERT_TRUE(group.propose(0, "before"));
  ASSERT_TRUE(group.add(0, fourth));
  ASSERT_TRUE(group.propose(0, "after"));

  size_t changes = 0;
  size_t behind_others = 0;
  group.on_send = [&](size_t, const RaftMessage& message) {
    for (size_t i = 0; i < message.entries.size(); ++i) {
      if (message.entries[i].type != CAIRN_RAFT_CHANGE) continue;
      ++changes;
      if (i > 0) ++behind_others;
    }
    return true;
  };
  group.start(2);
  ASSERT_TRUE(group.wait([&] { return group.same_state(0, 2); }));
  EXPECT_GE(changes, 2u);
  EXPECT_EQ(behind_others, 0u);

  // A master that received the changes this way can lead, and change the group.
  ASSERT_TRUE(group.transfer(0, group.id(2)));
  ASSERT_TRUE(group.wait([&] { return group.leads(2); }));
  ASSERT_TRUE(group.remove(2, fourth));
  EXPECT_FALSE(group.is_voter(2, fourth));
}

TEST(GroupChange, LastVoterStays) {
  TestGroup group(2);
  ASSERT_TRUE(group.make(1));
  EXPECT_TRUE(group.remove(0, 0).failed_with(ErrorCode::kInvalid));
  // This also holds while another master joins, but is not a voter yet.
  size_t other = group.prepare();
  TestGroup::Answer adding = group.begin_add(0, other);
  ASSERT_TRUE(group.wait([&] { return group.log(0)->members().size() == 2; }));
  EXPECT_TRUE(group.remove(0, 0).failed_with(ErrorCode::kInvalid));
  EXPECT_TRUE(group.propose(0, "still leads"));
}

TEST(GroupChange, WhatIsThereAlreadyIsDone) {
  TestGroup group(3);
  ASSERT_TRUE(group.make(2));
  LogIndex before = group.log(0)->status().last;
  EXPECT_TRUE(group.add(0, 1));
  EXPECT_TRUE(group.remove(0, group.prepare()));
  EXPECT_EQ(group.log(0)->members().size(), 2u);
  EXPECT_LE(group.log(0)->status().last, before + 2);  // only ticks of log time
}

TEST(GroupChange, AddressOfAnotherMemberIsRefused) {
  TestGroup group(4);
  ASSERT_TRUE(group.make(2));
  EXPECT_TRUE(group.add(0, MasterId(0xEE), group.address(1)).failed_with(ErrorCode::kExists));
  EXPECT_TRUE(group.add(0, MasterId(0xEE), group.address(0)).failed_with(ErrorCode::kExists));
  EXPECT_EQ(group.log(0)->members().size(), 2u);
}

TEST(GroupChange, MastersThatAreAddedTogetherAllStay) {
  TestGroup group(6);
  ASSERT_TRUE(group.make(1));
  const std::vector<size_t> added{group.prepare(), group.prepare(), group.prepare()};
  for (size_t master : added)
    group.start(master);
  std::vector<TestGroup::Answer> answers;
  for (size_t master : added)
    answers.push_back(group.begin_add(0, master));
  size_t members = 0;
  ASSERT_TRUE(group.wait([&] {
    EXPECT_GE(group.log(0)->members().size(), members);
    members = group.log(0)->members().size();
    return std::ranges::all_of(answers, [](const TestGroup::Answer& answer) { return answer->has_value(); });
  }));
  for (size_t master : added)
    EXPECT_TRUE(group.is_voter(0, master));
}

// The leader already counts the vote of the new voter. But this one does not know that it has a vote, and still
// believes in the crashed leader (design.md 3.5, M3 and M4).
TEST(GroupChange, PromotionThatOnlyTheLeaderKnowsGoesOnAfterItsCrash) {
  TestGroup group(5);
  ASSERT_TRUE(group.make(1));
  size_t second = group.prepare();
  group.start(second);
  bool lost = false;
  group.on_send = [&](size_t, const RaftMessage& message) {
    // The first of the two changes makes it a spare.
    bool promotes = has_change(message) && group.is_voter(0, second);
    lost |= promotes;
    return !promotes;
  };
  TestGroup::Answer adding = group.begin_add(0, second);
  ASSERT_TRUE(group.wait([&] { return lost; }));
  group.simulator.run_for(100ms);  // the change reaches the leader's disk
  group.crash(0, Crash::kPower);
  group.on_send = nullptr;
  group.start(0);
  ASSERT_TRUE(group.wait([&] { return group.leads(0); }));
  EXPECT_TRUE(group.propose(0, "goes on"));
  EXPECT_TRUE(group.is_voter(0, second));
}

// A new group has replaced master 0. Masters 1 and 2 still belong to the old group, and clients might follow their
// leader.
TEST(GroupChange, MastersThatWereGivenUpElectNobody) {
  TestGroup group(17);
  ASSERT_TRUE(group.make(3));
  const Term old_term = group.log(0)->term();
  for (size_t i : {0, 1, 2})
    group.crash(i);
  group.replace(0);
  do {  // each start of a single master begins a new term
    if (group.log(0) != nullptr) group.crash(0);
    group.start(0);
    ASSERT_TRUE(group.wait([&] { return group.leads(0); }));
  } while (group.log(0)->term() < old_term + 100);
  group.start(1);
  group.start(2);
  ASSERT_TRUE(group.wait([&] { return group.log(1)->status().removed && group.log(2)->status().removed; }));
  group.simulator.run_for(2s);  // a leader that was elected in the meantime steps down
  for (int i = 0; i < 100; ++i) {
    group.simulator.run_for(100ms);
    ASSERT_FALSE(group.leads(1) || group.leads(2));
  }
  EXPECT_LT(group.log(1)->term(), old_term + 50) << "the old masters must not adopt the new group's term";
  EXPECT_EQ(group.log(1)->status().leader, group.id(0)) << "it must name the new leader";
  EXPECT_TRUE(group.propose(0, "goes on"));
}

// The leader's log begins directly after the follower's last entry. To continue there, it would need that entry, too.
TEST(GroupChange, FollowerThatEndsJustBeforeTheLeadersFirstEntryGetsACheckpoint) {
  for (uint64_t more = 1; more <= 12; ++more) {
    TestGroup group(13);
    ASSERT_TRUE(group.make(3));
    ASSERT_TRUE(group.propose(0, "known to all"));
    ASSERT_TRUE(group.wait([&] { return group.same_state(0, 2) && group.same_state(0, 1); }));
    group.simulator.run_for(1s);  // all masters know what is committed
    ASSERT_TRUE(group.checkpoint(2));
    LogIndex known = group.log(2)->status().last;
    group.crash(2);
    while (group.log(0)->status().last < known + more)
      ASSERT_TRUE(group.propose(0, "only to two"));
    ASSERT_TRUE(group.checkpoint(0));
    // The log keeps the entries from before the first checkpoint until there is a second one.
    ASSERT_TRUE(group.propose(0, "before a second checkpoint"));
    ASSERT_TRUE(group.checkpoint(0));
    group.start(2);
    EXPECT_TRUE(group.wait([&] { return group.same_state(0, 2); })) << "with " << more << " entries between";
  }
}

// The network delivers a message only after its entries were purged from this log (M8). They must not be added again.
TEST(GroupChange, EntriesOfLongAgoAreNotTakenForNewOnes) {
  TestGroup group(16);
  std::string kept;
  group.on_send = [&](size_t from, const RaftMessage& message) {
    bool first = from == 0 && message.core.index == 0 && message.entries.size() > 1;
    if (first && message.core.type == CAIRN_RAFT_MESSAGE_APPEND_ENTRIES && kept.empty())
      kept = encode_raft_message(message);
    return true;
  };
  ASSERT_TRUE(group.make(2));
  ASSERT_FALSE(kept.empty());
  for (int part = 0; part < 3; ++part) {
    for (int i = 0; i < 20; ++i)
      ASSERT_TRUE(group.propose(0, "later"));
    ASSERT_TRUE(group.wait([&] { return group.same_state(0, 1); }));
    ASSERT_TRUE(group.checkpoint(1));
  }
  LogIndex last = group.log(1)->status().last;
  group.log(1)->receive(kept);
  group.simulator.run_for(100ms);
  EXPECT_EQ(group.log(1)->status().last, last);
  ASSERT_TRUE(group.propose(0, "the latest"));
  EXPECT_TRUE(group.wait([&] { return group.same_state(0, 1); }));
}

// After a restart, a new checkpoint may have the same index as the last one. The log must keep the entries that libraft
// still expects.
TEST(GroupChange, LogIsNotPurgedBehindTheCoresBack) {
  TestGroup group(15);
  ASSERT_TRUE(group.make(3));
  for (int part = 0; part < 2; ++part) {
    for (int i = 0; i < 200; ++i)
      ASSERT_TRUE(group.propose(0, std::string(10 * kKiB, 'x')));
    ASSERT_TRUE(group.wait([&] { return group.same_state(0, 1); }));
    LogIndex before = group.log(1)->status().checkpoint;
    TestGroup::Answer made = group.begin_checkpoint(1);
    // The second time, the master crashes when it has the checkpoint, but has not purged the log.
    ASSERT_TRUE(group.wait([&] { return part == 0 ? made->has_value() : group.log(1)->status().checkpoint > before; }));
  }
  for (size_t i : {0, 1, 2})
    group.crash(i);
  group.start(1);  // without a majority, it applies nothing
  ASSERT_TRUE(group.checkpoint(1));
  group.start(0);
  ASSERT_TRUE(group.wait([&] { return group.leader().has_value(); }));
  for (int tries = 0; tries < 10 && !group.leads(1); ++tries) {
    group.simulator.run_for(1s);
    if (group.leads(0)) (void)group.transfer(0, group.id(1));
  }
  ASSERT_TRUE(
      group.wait([&] { return group.leads(1) && group.log(1)->status().committed == group.log(1)->status().last; }));
  size_t newcomer = group.prepare();
  group.start(newcomer);
  EXPECT_TRUE(group.add(1, newcomer));
  EXPECT_TRUE(group.wait([&] { return group.same_state(1, newcomer); }));
}

// The follower receives the checkpoint only after another leader has sent the missing entries. They may be committed
// because this follower has confirmed them, so it must keep them.
TEST(GroupChange, CheckpointThatIsNoLongerLackedIsLeftAlone) {
  TestGroup group(14, {.bytes_per_second = 200'000, .pool_works_late = true});
  ASSERT_TRUE(group.make(3));
  group.crash(2);
  for (int i = 0; i < 30; ++i)
    ASSERT_TRUE(group.propose(0, std::string(10 * kKiB, 'x')));
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(group.propose(0, "before a checkpoint"));
    ASSERT_TRUE(group.checkpoint(0));
  }
  bool offered = false;
  group.on_send = [&](size_t from, const RaftMessage& message) {
    offered |= from == 0 && message.core.type == CAIRN_RAFT_MESSAGE_INSTALL_SNAPSHOT;
    return true;
  };
  group.start(2);
  ASSERT_TRUE(group.wait([&] { return offered; }));
  group.simulator.run_for(200ms);  // the first of two parts is being sent
  ASSERT_TRUE(group.transfer(0, group.id(1)));
  ASSERT_TRUE(group.wait([&] { return group.leads(1); }));
  group.node(0).pause();
  ASSERT_TRUE(group.propose(1, "sent by the other one"));
  ASSERT_TRUE(group.wait([&] { return group.same_state(1, 2); }, 8s));
  LogIndex last = group.log(2)->status().last;
  const auto has_fetched = [&] {
    return group.node(2).memory_disk().file_size("/master/checkpoints/incoming/state/journal").value_or(0) > 300 * kKiB;
  };
  ASSERT_FALSE(has_fetched());
  group.node(0).resume();
  ASSERT_TRUE(group.wait(has_fetched));
  bool went_back = group.wait([&] { return group.log(2) == nullptr || group.log(2)->status().last < last; }, 20s);
  EXPECT_FALSE(went_back);
}

// ---- checkpoints

enum class Cut { kNone, kSender, kReceiver };

// A new master joins a leader whose log no longer has its beginning.
class GroupCheckpoint : public testing::TestWithParam<Cut> {};

TEST_P(GroupCheckpoint, StandsInForALogThatIsTooShort) {
  // Sending 8 MiB takes four seconds.
  TestGroup group(12, SimOptions{.bytes_per_second = 2 * kMiB});
  ASSERT_TRUE(group.make(1));
  for (int i = 0; i < 40; ++i)
    ASSERT_TRUE(group.propose(0, std::string(200 * kKiB, static_cast<char>('a' + i % 26))));
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(group.checkpoint(0));
    for (int j = 0; j < 10; ++j)
      ASSERT_TRUE(group.propose(0, "small"));
  }
  ASSERT_GT(group.log(0)->status().first, 30u);

  size_t second = group.prepare();
  group.start(second);
  TestGroup::Answer adding = group.begin_add(0, second);
  if (GetParam() != Cut::kNone) {
    Disk& disk = group.node(second).memory_disk();
    ASSERT_TRUE(group.wait([&] {
      Result<uint64_t> size = disk.file_size("/master/checkpoints/incoming/state/journal");
      return size && *size > 2 * kMiB;
    }));
    size_t victim = GetParam() == Cut::kSender ? 0 : second;
    group.crash(victim, Crash::kPower);
    group.simulator.run_for(1s);
    group.start(victim);
  }
  ASSERT_TRUE(group.wait([&] { return group.leads(0); }));
  ASSERT_TRUE(group.add(0, second));
  ASSERT_TRUE(group.propose(0, "for both"));
  ASSERT_TRUE(group.wait([&] { return group.same_state(0, second); }));
  EXPECT_EQ(group.master(second)->machine().commands(), group.master(0)->machine().commands());
  EXPECT_GT(group.log(second)->status().first, 1u);  // its log does not begin with the first entry
  EXPECT_GT(group.log(second)->status().checkpoint, 0u);
}

INSTANTIATE_TEST_SUITE_P(TransferCutOff, GroupCheckpoint, testing::Values(Cut::kNone, Cut::kSender, Cut::kReceiver),
                         [](const testing::TestParamInfo<Cut>& cut) {
                           return cut.param == Cut::kNone     ? "Never"
                                  : cut.param == Cut::kSender ? "BySender"
                                                              : "ByReceiver";
                         });

}  // namespace
}  // namespace cairn
