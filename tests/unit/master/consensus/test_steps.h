// TestSteps: RaftSteps of one master, for tests of the parts of the log. Its entries are durable immediately. The other
// masters of its group do not exist: a test answers for them.
#pragma once

#include <cstddef>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "master/consensus/raft_steps.h"
#include "tests/unit/common/runtime/manual_loop.h"

namespace cairn {

class TestSteps {
 public:
  // A group of `voters` masters with the ids 1, 2... This is the first one.
  explicit TestSteps(size_t voters)
      : steps(loop,
              {.self = {.cluster = ClusterId(0xC1), .master = MasterId(1), .address = "m1"},
               .seed = 1,
               .election_timeout = 500ms,
               .heartbeat = 50ms,
               .room_min_kib = 1},
              {.carry_out = [this](const StepRequests& requests) { carry_out(requests); },
               .failed = [this](const Error& error) { failure = error; }}) {
    std::vector<GroupMember> group;
    for (uint64_t id = 1; id <= voters; ++id)
      group.push_back({.master = MasterId(id), .address = "m" + std::to_string(id)});
    Result<std::string> payload = encode_group(group);
    EXPECT_TRUE(payload);
    RecoveredLog log{.term = 1, .first_index = 1, .entries = {{.term = 1, .type = CAIRN_RAFT_CHANGE}}};
    steps.start(log, {{.index = 1, .term = 1, .type = CAIRN_RAFT_CHANGE, .payload = *payload}}, std::nullopt);
  }

  // The next masters, just enough for a majority, vote for this one, whatever it asks.
  bool lead() {
    for (int i = 0; i < 100 && !steps.leading(); ++i) {
      const size_t before = sent.size();
      loop.advance(20ms);
      for (size_t j = before; j < sent.size(); ++j) {
        if (sent[j].type != CAIRN_RAFT_MESSAGE_REQUEST_VOTE || sent[j].peer > steps.members().size() / 2 + 1) continue;
        RaftMessage vote = from(sent[j].peer, CAIRN_RAFT_MESSAGE_REQUEST_VOTE_RESULT, sent[j].term);
        vote.core.vote_granted = true;
        vote.core.pre_vote = sent[j].pre_vote;
        steps.receive(vote, true, 1000);
      }
    }
    return steps.leading();
  }
  // The master has stored all entries.
  void confirm_all(uint64_t master) {
    RaftMessage result = from(master, CAIRN_RAFT_MESSAGE_APPEND_ENTRIES_RESULT, steps.term());
    result.core.index = steps.last_index();
    result.core.features = 1;
    result.core.capacity_kib = 1000;
    steps.receive(result, true, 1000);
  }
  static RaftMessage from(uint64_t master, int type, Term term) {
    RaftMessage message;
    message.core.type = type;
    message.core.term = term;
    message.cluster = ClusterId(0xC1);
    message.from = MasterId(master);
    message.from_address = "m" + std::to_string(master);
    message.to = MasterId(1);
    return message;
  }
  static std::shared_ptr<RaftEntry> command(std::string text) {
    return std::make_shared<RaftEntry>(RaftEntry{.type = CAIRN_RAFT_COMMAND, .payload = std::move(text)});
  }

  ManualLoop loop;
  std::vector<RaftEntryPtr> entries;   // all that were to be written
  std::vector<CairnRaftMessage> sent;  // without addresses
  std::optional<Error> failure;
  RaftSteps steps;

 private:
  void carry_out(const StepRequests& requests) {
    entries.insert(entries.end(), requests.entries.begin(), requests.entries.end());
    sent.insert(sent.end(), requests.messages.begin(), requests.messages.end());
    if (!requests.entries.empty()) {
      loop.post([this, index = requests.entries.back()->index] { steps.persisted(index); });
    }
    if (requests.commit_changed) steps.complete_changes();
  }
};

}  // namespace cairn
