// ChunkWriter writes one chunk that this session has open. It numbers the writes, sends them to all replicas, keeps
// them until every replica has them on disk, and sends them again after a replica has failed
// (docs/internals/protocol.md, "Versions" 1, 2 and 5). The replicas form a chain: a message of more than 64 KiB goes to
// the first, and each forwards it to the next. Smaller messages go to each replica directly, as do all messages while
// it is unknown which server of a chain hangs (ServerPool::in_doubt), and some synced ones (SyncedRoute). Messages
// leave in order, as the mount's TransferWindow permits.
//
// Event-loop thread only. Await stop() before destroying it. Calls that still wait then return kCancelled, and must
// keep the object alive until they do.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "common/base/buffer.h"
#include "common/proto/messages.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/data/chain_calls.h"
#include "fs/client/data/chunk_master.h"
#include "fs/client/data/retained_writes.h"
#include "fs/client/data/server_pool.h"
#include "fs/client/data/write_range.h"

namespace cairn {

// Changes of a file's open chunks, so that the file's writer need not check all of them.
struct ChunkNews {
  std::set<uint64_t> changed;  // indexes of chunks that were written, or have a new version
  bool broken = false;         // one of them may be broken
};

class ChunkWriter {
 public:
  struct Owner {
    InodeId inode;
    uint64_t index = 0;
    // Whether a change of the file by this mount has no answer yet. May be empty.
    std::function<bool()> is_changing = {};
  };
  // The source of replacements for a new chunk that has too few servers left. See GrantPool.
  struct Spares {
    std::function<Task<Result<ChunkGrant>>(TimePoint failed_taken_at, Deadline deadline)> take;
    std::function<void(ChunkId)> give_back;
  };
  // `sequence`, `length`, `limit`: from OpenChunkReply. Unless `limit` is UINT32_MAX, the chunk is truncated there
  // before any write. `spares`: for new chunks only.
  ChunkWriter(World& world, ChunkMaster& master, ServerPool& servers, Owner owner, ChunkGrant grant, uint64_t sequence,
              uint64_t length, uint32_t limit, Spares spares = {});

  // Reports changes to `news` from now on.
  void report_to(ChunkNews* news);
  // The file no longer needs the writes that are not durable. Ends the reports. A later refusal gives kCancelled.
  void retire() {
    news_ = nullptr;
    retired_ = true;
  }

  // Takes ranges of the file within this chunk, and sends them in as few messages as the link permits, after all
  // earlier writes. Delivery::kSynced also syncs those. The ranges' memory is released when they are durable or lost. A
  // broken chunk drops them.
  void write(std::vector<WriteRange> ranges, Delivery delivery);
  // Truncates the chunk: everything from `offset` on reads as zeros.
  void cut(uint32_t offset);
  void zero(uint32_t offset, uint32_t length);
  // Waits while kMessagesInFlightMax or kWritesInFlightMax is reached.
  Task<Result<void>> wait_for_room(Deadline deadline);
  // Waits until all replicas have accepted every write that was taken so far.
  Task<Result<void>> wait_accepted(Deadline deadline);
  // Waits until every write that was taken so far is on disk on all replicas.
  Task<Result<void>> sync(Deadline deadline);

  // If the masters find no space, the writes are kept, and sent again later. The waits above then fail with kNoSpace
  // immediately. False: the chunk breaks instead.
  void keep_without_space(bool keeps) { keeps_ = keeps; }

  // Replaces an old capability; they expire after an hour. Call before using grant().
  Task<void> renew_capability();
  // A replica has refused a read because `version` is too old: the master has bumped it, for example for a replica that
  // has returned. Returns when the new chain is known, or cannot be obtained, or at the deadline.
  Task<void> refused_as_old(uint64_t version, Deadline deadline);

  ChunkId chunk() const { return grant_.chunk; }
  uint64_t version() const { return grant_.version; }
  const ChunkGrant& grant() const { return grant_; }
  // Set when the master has refused a repair for good, never after a timeout. Nothing more is accepted then, and data
  // that was not durable is lost.
  const std::optional<Error>& broken() const { return broken_; }
  bool durable() const { return writes_.synced() >= writes_.last(); }
  uint64_t last_sequence() const { return writes_.last(); }  // of the last write that was taken
  uint64_t synced_sequence() const { return writes_.synced(); }  // the writes up to it are on disk on all replicas
  uint64_t unsynced_bytes() const { return writes_.bytes(); }
  auto unsynced_writes() const { return writes_.among({.first = 0, .last = UINT64_MAX}); }
  // End of the furthest byte in the chunk, and whether it has been truncated to `limit`.
  uint32_t length() const { return length_; }
  bool trimmed() const { return trimmed_; }
  // Disk space on each replica, as last reported. After a write, the chunk's length until a sync reports the new value.
  uint32_t allocated_bytes() const;
  bool allocation_known() const { return allocated_.has_value(); }

  Task<void> stop();

 private:
  using Write = RetainedWrites::Write;
  using Route = ChainCalls::Route;
  using Message = ChainCalls::Message;
  using Answers = ChainCalls::Answers;
  // The chunk and version that writes go to. Answers for another one are ignored.
  struct Chain {
    ChunkId chunk;
    uint64_t version = 0;
    bool operator==(const Chain&) const = default;
  };

  Chain chain() const { return {.chunk = grant_.chunk, .version = grant_.version}; }
  void take(Write write);
  void take_data(WriteRange range, Delivery delivery);
  void report_change();
  // Sends some writes in one message, until all replicas have accepted them.
  void send(RetainedWrites::Range writes);
  Task<void> send_queued();
  Route route_for(uint64_t bytes) const;
  Task<void> attempt(RetainedWrites::Range writes, TransferWindow::Ticket ticket);
  Task<Result<void>> wait_accepted_up_to(uint64_t sequence, Deadline deadline);
  ChunkWriteRequest request_for(uint64_t sequence, const Write& write) const;
  // Contains those writes that are still kept, which must be at least one.
  Message message_for(RetainedWrites::Range writes) const;
  // Also records the refusals among `answers.acks` in its other fields.
  bool all_accepted(Chain chain, Answers& answers) const;
  // Calls catch_up() for the replicas that are behind. Returns whether `chain` is still in use and needs a repair.
  Task<bool> catch_up_all(Chain chain, Answers* answers);
  // Sends a replica the writes after `from`, which it has lost in a restart.
  Task<Result<void>> catch_up(ServerId server, uint64_t from, Chain chain);
  // Asks the master for a chain without `failed`, and sends the unsynced writes again. The version may stay the same.
  // Only a final refusal breaks the chunk. Returns immediately if another repair is running.
  Task<void> repair(Chain chain, std::vector<ServerId> failed, std::optional<Error> error);
  void begin_chain(ChunkGrant grant);
  Task<bool> take_another();
  void note_synced(uint64_t sequence);
  void note_acks(const std::vector<ReplicaAck>& acks);
  // Gives up the writes that are not durable, after the masters' final refusal.
  Task<void> break_with(Error refusal);
  // On a hard mount, decides whether waiting can still help after the masters' `refusal` of a repair.
  Task<void> judge_refusal(Error refusal);
  // The servers are full, or the chunk is lost: ends the waits that have patient deadlines.
  void end_patient_waits();
  Task<Result<void>> wait_until(Deadline deadline);
  // The error at a deadline. The data is kept, and sent again.
  Error too_late() const;

  World& world_;
  ChunkMaster& master_;
  ServerPool& servers_;
  Owner owner_;
  Spares spares_;
  uint32_t anothers_ = 0;  // replacements so far
  ChunkNews* news_ = nullptr;
  ChunkGrant grant_;
  RetainedWrites writes_;
  uint32_t length_;
  bool trimmed_ = false;
  std::optional<uint32_t> allocated_;
  std::map<uint64_t, RetainedWrites::Range> queued_;  // messages to send, by their first write
  bool dequeuing_ = false;                            // send_queued() is running
  uint64_t sending_ = 0;  // messages in flight
  uint64_t large_ = 0;    // the large ones among them
  uint64_t chained_ = 0;  // the large ones that go down the chain
  std::map<ServerId, uint64_t> incarnations_;
  std::map<ServerId, uint64_t> synced_by_;  // with the current version
  TimePoint granted_at_{};
  bool retired_ = false;
  bool repairing_ = false;
  bool lacks_room_ = false;  // its servers had no free space for the last writes
  bool is_refused_ = false;  // the masters have just found no space on other servers either
  bool keeps_ = true;
  SpaceWait space_{master_.patience()};
  TimePoint check_loss_at_{};
  uint64_t patient_waits_ended_ = 0;  // how often
  std::optional<Error> broken_;
  Condition changed_;
  TaskGroup tasks_;
  ChainCalls calls_{world_, servers_, grant_, tasks_};
};

// Thresholds of wait_for_room() for one chunk: messages of up to 1 MiB each, and the writes in them. The last write()
// can exceed them, and a repair ignores both.
inline constexpr uint64_t kMessagesInFlightMax = 64;
inline constexpr uint64_t kWritesInFlightMax = 1024;

}  // namespace cairn
