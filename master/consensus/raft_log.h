// RaftLog: implements ReplicatedLog with libraft's core. It passes events to the core (raft_steps.h), and carries out
// what the core requests. Each other job has its own class, with its own state. Created by ReplicatedLog::open().
//
//   proposals       entry_batcher -> raft_steps -> entry_pipeline (log_writer, applier) -> replies
//   other masters   outbox (recent_entries), other_masters, group_changes
//   reads           read_rounds
//   files           log_space, checkpoint_maker, checkpoint_exchange, state_verifier
//
// See engine.h for threading and lifetime.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/consensus/applier.h"
#include "master/consensus/checkpoint_exchange.h"
#include "master/consensus/checkpoint_maker.h"
#include "master/consensus/engine.h"
#include "master/consensus/entry_batcher.h"
#include "master/consensus/entry_pipeline.h"
#include "master/consensus/group_changes.h"
#include "master/consensus/log_space.h"
#include "master/consensus/log_time.h"
#include "master/consensus/log_writer.h"
#include "master/consensus/other_masters.h"
#include "master/consensus/outbox.h"
#include "master/consensus/raft_steps.h"
#include "master/consensus/read_rounds.h"
#include "master/consensus/recent_entries.h"
#include "master/consensus/recovery.h"
#include "master/consensus/stall_watch.h"
#include "master/consensus/state_verifier.h"

namespace cairn {

class RaftLog final : public ReplicatedLog {
 public:
  // `peers` is null for a master without others.
  RaftLog(World& world, ReplicatedLogOptions options, StateMachine& machine, Peers* peers, RecoveredMaster recovered);

  // A sole voter leads when this returns. With other voters, another master may lead.
  Task<Result<void>> wait_until_leading();

  Task<Result<Committed>> propose(Proposal proposal) override;
  Task<Result<void>> read_barrier() override;
  void add_tick() override;
  std::vector<GroupMember> members() const override { return others_.members(); }
  Task<Result<void>> add_member(MasterId master, std::string address, TimePoint deadline) override {
    return group_.add_member(master, std::move(address), deadline);
  }
  Task<Result<void>> remove_member(MasterId master, TimePoint deadline) override {
    return group_.remove_member(master, deadline);
  }
  Task<Result<void>> transfer_leadership(MasterId to, TimePoint deadline) override {
    return group_.transfer_leadership(to, deadline);
  }
  void receive(std::string_view bytes) override;
  Task<Result<std::string>> serve(std::string question) override { return exchange_.serve(std::move(question)); }
  Task<Result<LogPart>> read(LogIndex from, LogIndex last) override;
  bool leading() const override { return leading_; }
  Term term() const override { return steps_.term(); }
  uint64_t log_time_ms() const override { return time_.now_ms(); }
  LogStatus status() const override;
  Task<Result<LogIndex>> checkpoint() override { return checkpoints_.make(); }
  Task<void> stop() override;

 private:
  using Waiters = EntryPipeline::Waiters;

  // Entries of this leader.
  LogEntryFields stamp();
  void submit(const std::shared_ptr<RaftEntry>& entry, Waiters waiters);
  void submit_empty();
  Error no_space(std::string where) const;
  uint64_t room_bytes() const;
  uint16_t room_kib() const;
  Task<void> tick();
  Task<void> look_up_members();

  // What the core requests.
  void carry_out(const StepRequests& requests);
  void append(const RaftEntryPtr& entry);
  void follow_role();
  void begin_leading();
  void end_leading();
  void follow_commit();

  // Events.
  void on_written(uint64_t number);
  void on_applied(std::vector<AppliedEntry> entries);
  void on_offer(const RaftMessage& message);
  void on_probe(const RaftMessage& message);
  bool can_take(const RaftMessage& message) const;
  LogIndex slowest_match() const;
  Task<void> start_anew(Checkpoint checkpoint);
  void fail(const Error& error);

  World& world_;
  const ReplicatedLogOptions options_;
  MasterFolder folder_;
  const std::unique_ptr<LogStore> store_;
  const std::unique_ptr<SnapshotStore> snapshots_;

  bool failed_ = false;
  bool stopping_ = false;
  bool leading_ = false;
  LogIndex first_own_ = 0;  // the first entry of this leadership; 0 until it is submitted
  TimePoint last_submit_{};
  Condition changed_;  // notified when entries are committed or applied, and when leading_ or failed_ changes

  // Each part uses only earlier ones, except through callbacks.
  LogTime time_;
  StallWatch stalls_;
  const std::unique_ptr<BlockingPool> files_;  // spare segments, purging, free space, fetched files
  LogWriter writer_;
  Applier applier_;
  RaftSteps steps_;
  EntryPipeline entries_;
  EntryBatcher batcher_;
  RecentEntries recent_;
  Outbox outbox_;
  OtherMasters others_;
  ReadRounds reads_;
  GroupChanges group_;
  LogSpace space_;
  CheckpointMaker checkpoints_;
  CheckpointExchange exchange_;
  StateVerifier verifier_;
  TaskGroup tasks_;
};

}  // namespace cairn
