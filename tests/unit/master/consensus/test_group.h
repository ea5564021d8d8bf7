// TestGroup: masters of one group on simulated nodes, for tests that set up a situation step by step.
#pragma once

#include <algorithm>
#include <functional>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "master/consensus/raft_message.h"
#include "tests/sim/group/group_master.h"
#include "tests/unit/master/consensus/test_ids.h"

namespace cairn {

// Master 0 creates the group, and the others join it.
class TestGroup {
 public:
  explicit TestGroup(uint64_t seed, SimOptions options = {.pool_works_late = true})
      : simulator(seed, std::move(options)) {}
  ~TestGroup() {
    for (Member& member : members_) {
      if (member.node->running()) member.node->crash(Crash::kProcess);
    }
  }

  // Creates a group with `voters` voters, led by master 0. Use it as ASSERT_TRUE(group.make(3)).
  bool make(size_t voters) {
    for (size_t i = 0; i < voters; ++i) {
      prepare();
      start(i);
      if (i == 0 && !wait([this] { return leads(0); })) return false;
      if (i > 0 && !add(0, i)) return false;
    }
    return leads(0);
  }

  // Prepares another master without starting it, and returns its number.
  size_t prepare() {
    size_t number = members_.size();
    Member member;
    member.node = &simulator.add_node("m" + std::to_string(number));
    member.id = MasterId(0xA1 + number);
    Disk& disk = member.node->memory_disk();
    Result<void> made = number == 0
                            ? initialise_master_folder(disk, "/master", kTestCluster, member.id, address(number))
                            : initialise_joining_folder(disk, "/master", kTestCluster, member.id, address(number));
    EXPECT_TRUE(made) << made.error().message();
    members_.push_back(member);
    return number;
  }
  // Replaces a crashed master by the only master of a new group, which has another id.
  void replace(size_t i) {
    Disk& disk = members_[i].node->memory_disk();
    EXPECT_TRUE(disk.remove_tree("/master"));
    members_[i].id = MasterId(0xF1 + i);
    EXPECT_TRUE(initialise_master_folder(disk, "/master", kTestCluster, members_[i].id, address(i)));
  }
  void start(size_t i) {
    GroupMasterSettings settings;
    settings.address = address(i);
    settings.log.folder = "/master";
    settings.log.cluster = kTestCluster;
    settings.log.segment_size_bytes = 1 * kMiB;
    settings.log.trailing_entries = 5;
    settings.log.reserve_bytes = 1 * kMiB;
    settings.on_send = [this, i](std::string_view bytes) {
      Result<RaftMessage> message = decode_raft_message(bytes);
      EXPECT_TRUE(message);
      return !on_send || !message || on_send(i, *message);
    };
    members_[i].node->start([this, settings](World& world) {
      return std::make_shared<GroupMaster>(world, simulator, history_, settings, working_);
    });
    EXPECT_TRUE(wait([this, i] { return log(i) != nullptr; }));
  }
  void crash(size_t i, Crash kind = Crash::kProcess) { node(i).crash(kind); }
  // The master's log may be shorter at its next start.
  void forget_history(size_t i) { history_.forget(address(i)); }

  SimNode& node(size_t i) { return *members_[i].node; }
  MasterId id(size_t i) const { return members_[i].id; }
  std::string address(size_t i) const { return "m" + std::to_string(i) + ":9400"; }
  GroupMaster* master(size_t i) { return node(i).running() ? node(i).program<GroupMaster>() : nullptr; }
  ReplicatedLog* log(size_t i) { return master(i) != nullptr ? master(i)->log() : nullptr; }
  bool leads(size_t i) { return log(i) != nullptr && log(i)->leading(); }
  // The master with the highest term among those that believe that they lead.
  std::optional<size_t> leader() {
    std::optional<size_t> found;
    for (size_t i = 0; i < members_.size(); ++i) {
      if (leads(i) && (!found || log(i)->term() > log(*found)->term())) found = i;
    }
    return found;
  }
  bool wait(const std::function<bool()>& condition, Duration limit = 30s) {
    return simulator.run_until(condition, limit);
  }

  // Each of these functions asks master `at`, and waits for the answer.
  Result<void> propose(size_t at, std::string text) { return ask(at, propose_one(log(at), std::move(text))); }
  Result<void> read(size_t at) { return ask(at, log(at)->read_barrier()); }
  Result<void> add(size_t at, size_t whom) { return ask(at, log(at)->add_member(id(whom), address(whom), soon(at))); }
  Result<void> add(size_t at, MasterId whom, const std::string& where) {
    return ask(at, log(at)->add_member(whom, where, soon(at)));
  }
  Result<void> remove(size_t at, size_t whom) { return ask(at, log(at)->remove_member(id(whom), soon(at))); }
  Result<void> transfer(size_t at, MasterId to) { return ask(at, log(at)->transfer_leadership(to, soon(at))); }
  Result<void> checkpoint(size_t at) { return ask(at, checkpoint_one(log(at))); }

  // Asks without waiting. The answer stays empty if the master ends first.
  using Answer = std::shared_ptr<std::optional<Result<void>>>;
  Answer begin(size_t at, Task<Result<void>> task) {
    auto answer = std::make_shared<std::optional<Result<void>>>();
    node(at).spawn(keep(std::move(task), answer));
    return answer;
  }
  Answer begin_add(size_t at, size_t whom) { return begin(at, log(at)->add_member(id(whom), address(whom), soon(at))); }
  Answer begin_propose(size_t at, std::string text) { return begin(at, propose_one(log(at), std::move(text))); }

  Answer begin_checkpoint(size_t at) { return begin(at, checkpoint_one(log(at))); }

  Answer begin_stop(size_t at) { return begin(at, stop_one(master(at))); }

  bool same_state(size_t a, size_t b) {
    return log(a) != nullptr && log(b) != nullptr && master(a)->machine().count() == master(b)->machine().count() &&
           master(a)->machine().hash() == master(b)->machine().hash();
  }
  // Returns whether `whom` is a voter, according to master `at`.
  bool is_voter(size_t at, size_t whom) {
    std::vector<GroupMember> all = log(at)->members();
    return std::ranges::any_of(
        all, [&](const GroupMember& m) { return m.master == id(whom) && m.role == GroupRole::kVoter; });
  }

  Simulator simulator;
  std::function<bool(size_t from, const RaftMessage&)> on_send;  // false: the message is lost

 private:
  struct Member {
    SimNode* node = nullptr;
    MasterId id;
  };
  TimePoint soon(size_t at) { return node(at).clock().now() + 60s; }
  Result<void> ask(size_t at, Task<Result<void>> task) {
    Answer answer = begin(at, std::move(task));
    if (!wait([&] { return answer->has_value(); }, 90s)) return Error(ErrorCode::kTimeout, "no answer");
    return **answer;
  }
  static Task<void> keep(Task<Result<void>> task, Answer answer) {
    Result<void> result = co_await std::move(task);
    answer->emplace(std::move(result));
  }
  static Task<Result<void>> propose_one(ReplicatedLog* log, std::string text) {
    Result<Committed> result = co_await log->propose({.bytes = std::move(text), .decoded = {}});
    if (!result) co_return result.error();
    co_return Result<void>();
  }
  static Task<Result<void>> checkpoint_one(ReplicatedLog* log) {
    Result<LogIndex> result = co_await log->checkpoint();
    if (!result) co_return result.error();
    co_return Result<void>();
  }
  static Task<Result<void>> stop_one(GroupMaster* master) {
    co_await master->close();
    co_return Result<void>();
  }

  GroupHistory history_;
  bool working_ = false;
  std::vector<Member> members_;
};

}  // namespace cairn
