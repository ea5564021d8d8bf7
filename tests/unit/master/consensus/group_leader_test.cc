// The replicated log of several masters: leadership, promises that must be on disk, and invalid messages. These tests
// set up situations that random faults (tests/sim/group) rarely produce.
#include <functional>
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <vector>

#include "tests/unit/master/consensus/test_group.h"

namespace cairn {
namespace {

// ---- leadership

TEST(GroupLeader, CutOffAnswersNothingOnceAnotherLeads) {
  TestGroup group(6);
  ASSERT_TRUE(group.make(3));
  ASSERT_TRUE(group.read(0));
  for (size_t other : {1, 2})
    group.simulator.block(group.node(0), group.node(other));
  // This leader has not noticed yet that it is disconnected.
  ASSERT_TRUE(group.leads(0));
  TestGroup::Answer read = group.begin(0, group.log(0)->read_barrier());
  TestGroup::Answer proposal = group.begin_propose(0, "from the old one");
  ASSERT_TRUE(group.wait([&] { return group.leads(1) || group.leads(2); }));
  size_t leads = *group.leader();
  ASSERT_NE(leads, 0u);
  ASSERT_TRUE(group.propose(leads, "from the new one"));
  ASSERT_TRUE(group.wait([&] { return read->has_value() && proposal->has_value(); }));
  EXPECT_TRUE((*read)->failed_with(ErrorCode::kNotLeader));
  EXPECT_TRUE((*proposal)->failed_with(ErrorCode::kUnavailable));
  EXPECT_TRUE(group.read(0).failed_with(ErrorCode::kNotLeader));
  EXPECT_TRUE(group.propose(0, "late").failed_with(ErrorCode::kNotLeader));

  group.simulator.unblock_all();
  ASSERT_TRUE(group.wait([&] { return group.same_state(0, leads) && group.same_state(1, 2); }));
  EXPECT_EQ(group.master(0)->machine().commands(), std::vector<std::string>{"from the new one"});
}

TEST(GroupLeader, CutOffStopsLeadingSoonAndReturnsWithoutAnElection) {
  TestGroup group(6);
  ASSERT_TRUE(group.make(3));
  for (size_t other : {1, 2})
    group.simulator.block(group.node(0), group.node(other));
  EXPECT_TRUE(group.wait([&] { return !group.leads(0); }, 1200ms));  // two election timeouts and some heartbeats
  ASSERT_TRUE(group.wait([&] { return group.leads(1) || group.leads(2); }, 3s));
  const size_t leads = *group.leader();
  const Term term = group.log(leads)->term();
  group.simulator.run_for(10s);
  group.simulator.unblock_all();
  group.simulator.run_for(10s);
  EXPECT_TRUE(group.leads(leads));
  EXPECT_EQ(group.log(0)->term(), term);
}

// LevelDB may write the state to disk at any time. If it contained an entry that only the other masters have on disk,
// the state would be ahead of this master's log after a power failure.
TEST(GroupLeader, AppliesOnlyWhatItsOwnDiskHolds) {
  TestGroup group(12);
  ASSERT_TRUE(group.make(3));
  group.node(0).memory_disk().set_speed({.sync = 200ms});
  TestGroup::Answer proposal = group.begin_propose(0, "a change");
  group.simulator.run_for(100ms);  // the others have confirmed the entry by now
  EXPECT_EQ(group.master(0)->machine().count(), 0u);
  ASSERT_TRUE(group.wait([&] { return proposal->has_value(); }, 2s));
  EXPECT_TRUE(**proposal);
  EXPECT_EQ(group.master(0)->machine().count(), 1u);
}

// A paused leader does not notice that the others elect a new one. It learns this only from their answers.
TEST(GroupLeader, PausedAnswersNoReadAfterwards) {
  TestGroup group(7);
  ASSERT_TRUE(group.make(3));
  group.node(0).pause();
  ASSERT_TRUE(group.wait([&] { return group.leads(1) || group.leads(2); }));
  ASSERT_TRUE(group.propose(group.leads(1) ? 1 : 2, "from the new one"));
  for (size_t other : {1, 2})
    group.simulator.block(group.node(0), group.node(other));
  ASSERT_TRUE(group.leads(0));  // it does not know better
  TestGroup::Answer read = group.begin(0, group.log(0)->read_barrier());
  group.node(0).resume();
  ASSERT_TRUE(group.wait([&] { return read->has_value(); }));
  EXPECT_TRUE((*read)->failed_with(ErrorCode::kNotLeader));
}

TEST(GroupLeader, HandsOver) {
  TestGroup group(8);
  ASSERT_TRUE(group.make(3));
  EXPECT_TRUE(group.transfer(0, MasterId(0xEE)).failed_with(ErrorCode::kNotFound));
  EXPECT_TRUE(group.transfer(0, group.id(0)));
  ASSERT_TRUE(group.leads(0));
  for (size_t to : {2, 1, 0}) {
    size_t from = *group.leader();
    ASSERT_TRUE(group.transfer(from, group.id(to)));
    ASSERT_TRUE(group.wait([&] { return group.leads(to); }, 1s));
    EXPECT_FALSE(group.leads(from));
    EXPECT_TRUE(group.propose(to, "goes on"));
  }
  // Transfers leadership to the master with the longest log.
  ASSERT_TRUE(group.transfer(0, MasterId()));
  EXPECT_TRUE(group.wait([&] { return group.leads(1) || group.leads(2); }, 1s));
}

TEST(GroupLeader, HandsOverBeforeItStops) {
  TestGroup group(9);
  ASSERT_TRUE(group.make(3));
  ASSERT_TRUE(group.propose(0, "before"));
  TimePoint begin = group.simulator.now();
  TestGroup::Answer stopped = group.begin_stop(0);
  ASSERT_TRUE(group.wait([&] { return group.leads(1) || group.leads(2); }));
  EXPECT_LT(group.simulator.now() - begin, 300ms);  // less than an election timeout
  ASSERT_TRUE(group.wait([&] { return stopped->has_value(); }));
  EXPECT_TRUE(group.propose(group.leads(1) ? 1 : 2, "after"));
}

Task<Result<void>> stop_log(ReplicatedLog* log) {
  co_await log->stop();
  co_return Result<void>();
}

// Its owner has done that before it closed the connections. A second attempt would only delay the end.
TEST(GroupLeader, LogThatStopsDoesNotHandOver) {
  TestGroup group(9);
  ASSERT_TRUE(group.make(3));
  bool handed_over = false;
  group.on_send = [&](size_t, const RaftMessage& message) {
    handed_over |= message.core.type == CAIRN_RAFT_MESSAGE_TIMEOUT_NOW;
    return true;
  };
  TestGroup::Answer stopped = group.begin(0, stop_log(group.log(0)));
  ASSERT_TRUE(group.wait([&] { return stopped->has_value(); }));
  EXPECT_FALSE(handed_over);
}

// A master with free space will lead soon. Until then, clients must not see that the disk is full, even if the transfer
// of leadership takes a while.
TEST(GroupLeader, WithAFullDiskHandsOverAndRefusesNobodyForWantOfRoom) {
  TestGroup group(11);
  ASSERT_TRUE(group.make(3));
  TimePoint begin = group.simulator.now();
  std::optional<TimePoint> first;
  group.on_send = [&](size_t, const RaftMessage& message) {
    if (message.core.type != CAIRN_RAFT_MESSAGE_TIMEOUT_NOW) return true;
    if (!first) first = group.simulator.now();
    return group.simulator.now() - *first > 500ms;
  };
  MemoryDisk& disk = group.node(0).memory_disk();
  DiskSpace space = *disk.space("/");
  disk.set_capacity(space.total_bytes - space.free_bytes + 100 * kKiB);
  int refused = 0;
  while (group.leads(0) && group.simulator.now() - begin < 10s) {
    Result<void> proposed = group.propose(0, "a change");
    EXPECT_FALSE(proposed.failed_with(ErrorCode::kNoSpace)) << proposed.error().message();
    if (proposed.failed_with(ErrorCode::kNotLeader)) ++refused;
    group.simulator.run_for(10ms);
  }
  EXPECT_GT(refused, 0);
  EXPECT_TRUE(group.wait([&] { return group.leads(1) || group.leads(2); }, 2s));
}

TEST(GroupLeader, DoesNotAlternateBetweenTwoFullMasters) {
  for (const size_t second : {1U, 4U}) {
    TestGroup group(11);
    ASSERT_TRUE(group.make(5));
    for (const size_t full : {second, size_t{0}}) {
      MemoryDisk& disk = group.node(full).memory_disk();
      const DiskSpace space = *disk.space("/");
      disk.set_capacity(space.total_bytes - space.free_bytes + 100 * kKiB);
    }
    EXPECT_TRUE(group.wait([&] { return group.leader() && !group.leads(0) && !group.leads(second); }, 10s));
  }
}

// The remaining master with the longest log must be elected, but does not know the current term. It learns the term
// when its pre-vote is refused (design.md 3.5, M5).
TEST(GroupLeader, LongestLogWithAnOldTermLearnsTheTerm) {
  TestGroup group(10);
  ASSERT_TRUE(group.make(3));
  Term term = group.log(0)->term();
  // Master 0 is disconnected. The others hold one election after the other, because their votes are lost.
  group.on_send = [&](size_t from, const RaftMessage& message) {
    if (from == 0 || message.to == group.id(0)) return false;
    return message.core.type != CAIRN_RAFT_MESSAGE_REQUEST_VOTE_RESULT || message.core.pre_vote;
  };
  TestGroup::Answer proposal = group.begin_propose(0, "only here");
  ASSERT_TRUE(group.wait([&] { return group.log(1)->term() > term + 3; }));
  group.crash(2);
  group.crash(1);
  group.start(1);  // needs a pre-vote before it can begin another term
  group.simulator.run_for(5s);
  ASSERT_EQ(group.log(0)->term(), term);
  group.on_send = nullptr;
  ASSERT_TRUE(group.wait([&] { return group.leads(0); }));
  ASSERT_TRUE(group.propose(0, "goes on"));
  EXPECT_EQ(group.master(0)->machine().commands(), (std::vector<std::string>{"only here", "goes on"}));
}

// ---- promises must be on disk

// Cuts a master's power at the moment when it sends a message for which `says` returns true. Restarts the master
// without a connection to the others, and returns its number.
size_t crash_when(TestGroup& group, const std::function<bool(size_t from, const RaftMessage&)>& says) {
  std::optional<size_t> victim;
  group.on_send = [&](size_t from, const RaftMessage& message) {
    if (!victim && says(from, message)) {
      victim = from;
      group.simulator.after(Duration::zero(), [&group, from] { group.crash(from, Crash::kPower); });
    }
    return true;
  };
  EXPECT_TRUE(group.wait([&] { return victim && !group.node(*victim).running(); }));
  group.on_send = [](size_t, const RaftMessage&) { return false; };
  group.start(victim.value_or(0));
  return victim.value_or(0);
}

TEST(GroupPromise, VoteIsKept) {
  TestGroup group(14);
  ASSERT_TRUE(group.make(3));
  group.crash(0);
  Term voted = 0;
  size_t voter = crash_when(group, [&](size_t, const RaftMessage& message) {
    if (message.core.type != CAIRN_RAFT_MESSAGE_REQUEST_VOTE_RESULT || !message.core.vote_granted ||
        message.core.pre_vote)
      return false;
    voted = message.core.term;
    return true;
  });
  EXPECT_GE(group.log(voter)->term(), voted);
}

TEST(GroupPromise, EntryIsKept) {
  TestGroup group(15);
  ASSERT_TRUE(group.make(3));
  TestGroup::Answer proposal = group.begin_propose(0, "kept");
  LogIndex wanted = group.log(0)->status().last + 1;
  size_t follower = crash_when(group, [&](size_t, const RaftMessage& message) {
    return message.core.type == CAIRN_RAFT_MESSAGE_APPEND_ENTRIES_RESULT && message.core.rejected == 0 &&
           message.core.index >= wanted;
  });
  ASSERT_NE(follower, 0u);
  EXPECT_GE(group.log(follower)->status().last, wanted);
}

// ---- invalid messages

TEST(GroupMessages, WhatDoesNotFitIsDropped) {
  TestGroup group(11);
  ASSERT_TRUE(group.make(2));
  LogStatus before = group.log(0)->status();
  RaftMessage good;  // valid, and would depose the leader
  good.core.type = CAIRN_RAFT_MESSAGE_APPEND_ENTRIES;
  good.core.term = before.term + 5;
  good.core.index = before.last;
  good.core.log_term = before.term;
  good.core.commit = before.committed;
  good.cluster = kTestCluster;
  good.from = group.id(1);
  good.from_address = group.address(1);
  good.to = group.id(0);

  RaftMessage other_cluster = good;
  other_cluster.cluster = ClusterId(0xC2);
  RaftMessage same_id = good;
  same_id.from = group.id(0);
  RaftMessage for_another = good;
  for_another.to = MasterId(0xEE);
  RaftMessage unknown_type = good;
  unknown_type.core.type = 50;
  std::string bytes = encode_raft_message(good);
  std::vector<std::string> strange{encode_raft_message(other_cluster),
                                   encode_raft_message(same_id),
                                   encode_raft_message(for_another),
                                   encode_raft_message(unknown_type),
                                   "",
                                   "garbage",
                                   bytes + "x"};
  for (size_t length = 0; length < bytes.size(); ++length)
    strange.push_back(bytes.substr(0, length));
  std::string newer = bytes;
  newer[0] = 2;
  strange.push_back(newer);
  for (const std::string& message : strange) {
    group.log(0)->receive(message);
    ASSERT_TRUE(group.leads(0));
    ASSERT_EQ(group.log(0)->term(), before.term);
  }
  EXPECT_TRUE(group.propose(0, "goes on"));
  // Without these faults, the message is accepted.
  group.log(0)->receive(bytes);
  EXPECT_FALSE(group.leads(0));
  EXPECT_EQ(group.log(0)->term(), before.term + 5);
}

}  // namespace
}  // namespace cairn
