// ReplicatedLog: the masters' log and the state machine that applies it. A command is written to the logs of a majority
// of the masters, applied in log order, and answered. Uses libraft's pure core (raft_core.h) with its own storage
// (log_store.h, snapshot_store.h).
//
// ReplicatedLog is for the loop thread only. It calls StateMachine on its own threads: open(), apply() and close() one
// at a time, checkpoint() and write_held() possibly during apply().
//
// World, StateMachine and Peers must outlive the log. Await stop() before destroying it; otherwise the outcome of
// pending proposals is unknown, as after a crash.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/runtime/clock.h"
#include "common/runtime/task.h"
#include "common/runtime/world.h"

namespace cairn {

using LogIndex = uint64_t;  // of an entry, from 1
using Term = uint64_t;

// A command as the state machine uses it. The proposer may pass it along with the encoded bytes, so that the leader
// does not decode what it has just encoded.
struct DecodedCommand {
  virtual ~DecodedCommand() = default;
};

// The state machine's reply to a command. The log only passes it from apply() to the proposer.
struct CommandReply {
  virtual ~CommandReply() = default;
};

// Values that the leader chooses for all commands of an entry, so that apply() is deterministic.
struct EntryContext {
  LogIndex index = 0;
  Term term = 0;
  uint64_t log_time_ms = 0;  // total time with a leader (docs/internals/protocol.md, "Time"); never decreases
  WallTime wall;             // the leader's wall clock, for file times only; may go back
  uint64_t seed = 0;         // for pseudorandom choices of the state machine
};

struct EntryCommand {
  std::string_view bytes;                   // as proposed; valid until apply() returns
  const DecodedCommand* decoded = nullptr;  // the same command, if this process proposed it; otherwise null
};

// Deterministic: the same entries in the same order produce the same state and the same replies.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // Opens the state in `folder`; creates a new one if the directory is empty or missing. Returns the index of the last
  // entry that it includes, 0 for a new one. After kCorrupt, the state is restored from a checkpoint and the log.
  virtual Result<LogIndex> open(const std::string& folder) = 0;
  // Releases the directory. Never called during checkpoint(). open() may follow.
  virtual void close() = 0;

  // Applies one entry; indexes increase. `commands` is empty if the entry only advances log time. Returns one reply per
  // command, in order; a reply may be null. Store the index in the same batch as the changes; no sync is needed. An
  // error ends the process, because the state can no longer follow the log.
  virtual Result<std::vector<std::unique_ptr<CommandReply>>> apply(const EntryContext& entry,
                                                                   std::span<const EntryCommand> commands) = 0;

  // apply() may defer work, so that replies do not wait for it. holds_much() tells when to call write_held(), which
  // does this work. Both are thread-safe.
  virtual bool holds_much() const { return false; }
  virtual void write_held() {}

  // Writes a durable copy of the state to the new directory `target`. open() accepts a copy of that directory. Calls
  // `freeze` once, with the index of the last entry in the copy, while no change can happen (see KvStore::checkpoint).
  virtual Result<void> checkpoint(const std::string& target, const std::function<void(LogIndex)>& freeze) = 0;
  // A file that a checkpoint shares with the state is damaged. Thread-safe.
  virtual void found_damage(const Error& /*error*/) {}
};

// The version of the rules for applying commands. Each number adds commands or fields that earlier releases would apply
// differently. A leader uses a new level only after RaiseLevel has stored it ('cairn cluster finalize').
// docs/internals/formats.md lists the levels.
inline constexpr uint8_t kApplyLevel = 13;

class Peers;

struct ReplicatedLogOptions {
  std::string folder;  // created by initialise_master_folder()
  ClusterId cluster;   // kWrongCluster if the directory belongs to another one
  uint64_t segment_size_bytes = 64 * kMiB;
  uint64_t checkpoint_log_bytes = 256 * kMiB;              // create a checkpoint after this much new log,
  Duration checkpoint_interval = std::chrono::minutes(5);  // or this long after the first change since the last one
  uint64_t trailing_entries = 10'000;    // entries from before the newest checkpoint to keep (design.md 3.5, M6),
  uint64_t trailing_bytes = 256 * kMiB;  // up to this size
  // After a reboot, the tables of a larger state are verified while the master runs (state_verifier.h).
  uint64_t verify_first_bytes = UINT64_MAX;
  uint64_t reserve_bytes = 256 * kMiB;   // with less free disk space, only proposals with may_use_reserve are accepted
  Duration tick_interval = 1s;
  Duration election_timeout = 500ms;
  Duration heartbeat = 50ms;
  // Called on the loop every tick_interval while leading. Returns whether log time must advance without proposals, as
  // it must while there are sessions.
  std::function<bool()> ticks_wanted;
  // Called on the loop when this master becomes the leader or stops leading, before it answers anything in its new
  // role. Never called inside propose() or read_barrier(), so it may destroy their callers.
  std::function<void(bool leading, Term term)> on_leadership;
  // Called once on the loop when the log's disk or the state machine has failed. Nothing is answered any more. End the
  // process: after a failed sync, the contents of the disk are unknown. Default: log the error and abort().
  std::function<void(const Error& error)> on_fatal;
  // Called once on the loop when this master lacked entries that the others no longer have, and has fetched a
  // checkpoint instead. The master does nothing more until it is stopped and opened again. Also called when its state
  // turns out to come from a damaged checkpoint.
  std::function<void()> on_reopen;
};

struct Proposal {
  std::string bytes;  // at most kMaxCommandBytes
  std::unique_ptr<DecodedCommand> decoded;
  bool may_use_reserve = false;  // for commands that free space: accept them even if the disk is nearly full
};
inline constexpr uint64_t kMaxEntryBytes = 256 * kKiB;
inline constexpr uint64_t kMaxCommandBytes = kMaxEntryBytes - 64;  // leaves space for the entry's own fields
// Limits the proposals that wait in memory. Further ones are refused with kOverload.
inline constexpr uint64_t kMaxQueuedProposalBytes = 16 * kMiB;

struct Committed {
  LogIndex index = 0;
  Term term = 0;
  uint64_t log_time_ms = 0;
  std::unique_ptr<CommandReply> reply;
};

struct LogPart {
  struct Entry {
    LogIndex index = 0;
    Term term = 0;
    std::string payload;  // see master/proto/log_entry.h
  };
  std::vector<Entry> entries;
  LogIndex next = 0;  // where the next part begins
};

struct LogStatus {
  bool leading = false;
  Term term = 0;
  MasterId master;  // this one
  MasterId leader;  // none if unknown
  std::string leader_address;
  LogIndex last = 0;  // newest entry in this master's log
  LogIndex committed = 0;
  LogIndex applied = 0;
  LogIndex first = 0;       // oldest entry in the log
  LogIndex checkpoint = 0;  // newest durable one
  uint64_t log_bytes = 0;   // on disk, including spare segments
  bool disk_low = false;    // less free space than the reserve
  uint64_t disk_free_bytes = 0;
  uint64_t disk_total_bytes = 0;  // 0 until first checked
  bool member = false;      // of the group, as far as this master knows
  bool removed = false;     // another master has reported that this one was removed
  bool stalled = false;     // it does not keep up with the log (StallWatch)
};

enum class GroupRole : uint8_t { kVoter = 0, kStandby = 1, kSpare = 2 };
struct GroupMember {
  MasterId master;
  std::string address;
  GroupRole role = GroupRole::kVoter;
  LogIndex match = 0;      // newest entry that it has stored, as far as the leader knows
  uint64_t silent_ms = 0;  // since its last message; 0 for this master, UINT64_MAX if there was none
  uint8_t apply_level = 0;  // the kApplyLevel of its last message; 0 if there was none
};

class ReplicatedLog {
 public:
  // Recovers log and state from the directory, and joins the group. If this master is the only voter, it leads when
  // this returns. kBusy: the directory is in use. kNotFound: it does not exist or was never initialised. kWrongCluster.
  // kCorrupt: the message names the file and the ways to recover.
  static Task<Result<std::unique_ptr<ReplicatedLog>>> open(World& world, ReplicatedLogOptions options,
                                                           StateMachine& machine, Peers* peers = nullptr);
  virtual ~ReplicatedLog() = default;

  // Logs and applies a command, and returns the state machine's reply. kNotLeader (with "id address term" of the
  // leader, if it is known), kTooBig, kOverload, kNoSpace: nothing happened. kUnavailable: leadership was lost in the
  // meantime, and the outcome is unknown. kCancelled: the log is stopping.
  virtual Task<Result<Committed>> propose(Proposal proposal) = 0;

  // After success, the state includes everything that any master had acknowledged before the call. kNotLeader,
  // kCancelled.
  virtual Task<Result<void>> read_barrier() = 0;

  // A leader adds an entry without commands, unless another entry is under way. Only working masters apply it.
  virtual void add_tick() = 0;

  // The group of masters. A change is committed when the call returns; repeating it does nothing. kNotLeader.
  // kUnavailable: leadership was lost in the meantime. kTimeout: the change may still happen. kBusy: another change is
  // under way.
  virtual std::vector<GroupMember> members() const = 0;
  // Adds the master as a spare, and makes it a voter when it has received the log. kExists: another member has the
  // address.
  virtual Task<Result<void>> add_member(MasterId master, std::string address, TimePoint deadline) = 0;
  // If `master` is this one, transfers leadership and returns kNotLeader: repeat the call at the new leader. kInvalid:
  // it is the last voter.
  virtual Task<Result<void>> remove_member(MasterId master, TimePoint deadline) = 0;
  // To the given voter, or if `to` is 0 to the one with the longest log. kNotFound: there is no such voter.
  virtual Task<Result<void>> transfer_leadership(MasterId to, TimePoint deadline) = 0;

  // Handle what other masters send with Peers::send() and Peers::ask(). Invalid messages are dropped.
  virtual void receive(std::string_view message) = 0;
  virtual Task<Result<std::string>> serve(std::string question) = 0;

  // Returns some entries from index `from` on, up to `last`, which must be applied. Leaves out entries that are not for
  // the state machine. kNotFound: the log no longer has `from`.
  virtual Task<Result<LogPart>> read(LogIndex from, LogIndex last) = 0;

  virtual bool leading() const = 0;
  virtual Term term() const = 0;
  // The current log time if this master leads, otherwise that of the newest entry.
  virtual uint64_t log_time_ms() const = 0;
  virtual LogStatus status() const = 0;

  // Creates a checkpoint, after any that is under way, and removes log entries that are no longer needed. Returns the
  // checkpoint's index.
  virtual Task<Result<LogIndex>> checkpoint() = 0;

  // Refuses new proposals, waits for pending ones, and closes the state machine. A leader should transfer its
  // leadership before, while it still receives messages: otherwise the others elect a new one only after an election
  // timeout.
  virtual Task<void> stop() = 0;
};

// Initialises a directory for the first master of a new cluster, which is the only voter. kExists if it is already
// initialised. Blocking.
Result<void> initialise_master_folder(Disk& disk, const std::string& folder, ClusterId cluster, MasterId master,
                                      const std::string& address);
// The same for a master that will be added to a group: it waits until a leader contacts it.
Result<void> initialise_joining_folder(Disk& disk, const std::string& folder, ClusterId cluster, MasterId master,
                                       const std::string& address);

}  // namespace cairn
