// RaftSteps: libraft's pure core (raft_core.h) with a clock and a timer. Each step passes one event to the core, then
// calls `carry_out` with what the core requests. Further steps may run inside that call.
//
// Loop thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "master/consensus/engine.h"
#include "master/consensus/log_store.h"
#include "master/consensus/master_folder.h"
#include "master/consensus/raft_core.h"
#include "master/consensus/raft_entry.h"
#include "master/consensus/raft_message.h"
#include "master/consensus/snapshot_store.h"
#include "master/consensus/vote_guard.h"

namespace cairn {

// What a step requests, in the order in which it must be carried out.
struct StepRequests {
  bool vote_changed = false;          // write term() and voted_for(); `messages` must not leave before they are durable
  std::vector<RaftEntryPtr> entries;  // append them to the log, in place of those that it has from their index on
  std::span<const CairnRaftMessage> messages;  // send them; valid until the next step
  bool role_changed = false;                   // between follower, candidate and leader
  bool commit_changed = false;
};

class RaftSteps {
 public:
  struct Options {
    MasterIdentity self;
    unsigned seed = 0;  // for the random part of the election timeout
    Duration election_timeout{};
    Duration heartbeat{};
    uint16_t room_min_kib = 0;  // submit() needs as much space in the logs of a majority
  };
  struct Callbacks {
    std::function<void(const StepRequests&)> carry_out;
    std::function<void(const Error&)> failed;  // the core has failed; call stop()
  };
  RaftSteps(Clock& clock, Options options, Callbacks callbacks);
  ~RaftSteps();
  RaftSteps(const RaftSteps&) = delete;
  RaftSteps& operator=(const RaftSteps&) = delete;

  // The first step. `changes`: those of the log's entries that change the group.
  void start(const RecoveredLog& log, std::vector<StoredEntry> changes, const std::optional<Checkpoint>& newest);
  // Ends the timer. Make no further steps.
  void stop();
  bool stopped() const { return stopped_; }

  // Adds an entry to the leader's log. `room_kib`: the space that this master's log has for entries. kNotLeader,
  // kNoSpace, kBusy: nothing happened.
  Result<void> submit(const std::shared_ptr<RaftEntry>& entry, uint16_t room_kib);
  // This master's log is durable up to `index`.
  void persisted(LogIndex index);
  // Takes a message of one of libraft's types, except InstallSnapshot. Without `take_entries`, an AppendEntries only
  // counts as a heartbeat; the leader repeats its entries.
  void receive(const RaftMessage& message, bool take_entries, uint16_t room_kib);
  // Call this when the commit index has changed. Completes changes of the group that are now committed.
  void complete_changes();
  // The log has a checkpoint, and keeps `trailing` entries from before it.
  void snapshot_taken(const CheckpointMeta& meta, uint64_t trailing);
  // The leader begins to send the log to a member that will become a voter.
  void catch_up(MasterId member);
  // Begins to transfer leadership to a voter; 0: to the one with the longest log. kNotFound: there is no such voter.
  Result<void> transfer(MasterId to);

  MasterId self() const { return options_.self.master; }
  bool leading() const { return cairn_raft_state(core_) == CAIRN_RAFT_LEADER; }
  Term term() const { return cairn_raft_term(core_); }
  uint64_t voted_for() const { return cairn_raft_voted_for(core_); }
  LogIndex committed() const { return cairn_raft_commit_index(core_); }
  LogIndex last_index() const { return cairn_raft_last_index(core_); }
  // The oldest entry that can be sent. The log may begin earlier, because it is purged by whole segments.
  LogIndex first_index() const { return cairn_raft_first_index(core_); }
  // On a follower: its log is known to match the leader's up to here.
  LogIndex follower_match() const { return cairn_raft_follower_match(core_); }

  struct Leader {
    MasterId master;  // none if unknown
    std::string address;
  };
  Leader leader() const;
  // kNotLeader, with "id address term" of the leader if another master leads.
  Error not_leader() const;

  // The current configuration, committed or not. `match` is only set on the leader, `silent_ms` never.
  std::vector<GroupMember> members() const;
  std::vector<MasterId> member_ids() const;
  bool is_member(MasterId master) const;
  // Whether this master is the only voter.
  bool is_sole_voter() const { return cairn_raft_is_sole_voter(core_, self().value); }
  bool is_changing() const { return cairn_raft_is_changing(core_); }
  int catch_up_status(MasterId member) const { return cairn_raft_catch_up_status(core_, member.value); }
  // Whether a transfer of leadership is under way.
  bool is_transferring() const { return cairn_raft_transferee(core_) != 0; }

 private:
  uint64_t now_ms() const;
  void finish(int status, const CairnRaftUpdate& update, std::span<const std::shared_ptr<RaftEntry>> given = {},
              LogIndex given_from = 0);
  void arm_timer();
  void on_timer();

  Clock& clock_;
  const Options options_;
  const Callbacks callbacks_;
  CairnRaft* const core_;
  std::deque<StoredEntry> changes_;  // entries that change the group and may be uncommitted
  VoteGuard votes_;
  bool stopped_ = false;
  Clock::TimerId timer_ = 0;
  uint64_t timer_ms_ = 0;
  uint64_t last_timeout_ms_ = 0;
};

// The payload of an entry that changes the group. kInvalid: two members have the same id or address.
Result<std::string> encode_group(const std::vector<GroupMember>& members);

}  // namespace cairn
