// Throttle makes the calls of programs wait for the rate limits of their trees and exports
// (docs/decisions/042-rate-limits.md). Check is_on() before each use, so that a mount without limits pays one branch.
//
// An operation waits after it has recorded what the kernel holds for it (PageTraffic, OwnChange), and before it gives
// the file system a change. For all other code it is then a slow request.
//
// Event-loop thread only. Its task runs in the TaskGroup of the requests, which must end before it is destroyed.
#pragma once

#include <cstdint>
#include <memory>

#include <boost/intrusive/list.hpp>

#include "common/runtime/future.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"
#include "fs/fuse/caches/notifier.h"
#include "fs/fuse/callers/caller_state.h"
#include "fs/fuse/rates/known_rates.h"
#include "fs/fuse/reply.h"

namespace cairn {

class Throttle final : public RateListener {
 public:
  // Waiting calls must leave room for those of other trees: among the kernel's 4,096 requests in the background, and in
  // memory. Beyond these bounds, the oldest call in the longest queue is released.
  static constexpr size_t kWaitingMax = 2048;
  static constexpr uint64_t kWaitingBytesMax = RequestGate::kLimitedBytesMax;

  // `tasks` need not exist yet.
  Throttle(Executor& executor, FileSystem& file_system, KernelInodes& inodes, const Notifier& notifier,
           const CallerInfo& callers, TaskGroup& tasks);

  bool is_on() const { return on_; }

  // These wait for the call's turn, and charge it. `inode`: for a change of names, the directory.
  Task<void> change(Reply* reply, InodeId inode, uint64_t count = 1);
  Task<void> write(Reply* reply, InodeId file, uint64_t bytes);
  // Call it between a read of `bytes` and its answer. Returns immediately unless chunkservers have supplied them.
  Task<void> read(Reply* reply, InodeId file, uint64_t bytes);

  // For calls that must not wait. Later calls wait longer instead.
  void charge_change(InodeId inode);
  void charge_bytes(InodeId file, uint64_t bytes) override;
  // For dirty pages of a mapping. They may be newer than a waiting WRITE of the file, so that one begins first.
  Task<void> write_back(InodeId file, uint64_t bytes);
  // For a new file without a name, which the kernel does not keep in its directory.
  void inherit(InodeId file, InodeId directory) { rates_.inherit(file, directory, tasks_.clock().now()); }

  void limits_exist(bool exist) override;
  void release_waiting() override;
  uint64_t bytes_per_second(InodeId inode) override;

 private:
  struct Cost {
    InodeId inode;
    RateBucket RateBuckets::* measure = nullptr;
    uint64_t amount = 0;
    bool is_read = false;

    uint64_t memory_bytes() const { return measure == &RateBuckets::bytes ? amount : 0; }
  };
  // Lives in the frame of the call that waits.
  struct Waiter : boost::intrusive::list_base_hook<> {
    Waiter(Throttle& throttle_in, Reply& reply_in, Cost cost_in);
    ~Waiter();
    void wait_for(std::shared_ptr<RateBucket> next);

    Throttle& throttle;
    Reply& reply;
    const Cost cost;
    std::shared_ptr<RateBucket> bucket;  // shared with KnownRates, which may drop it
    Promise<void> released;
  };

  Task<void> admit(Reply* reply, Cost cost);
  // The bucket for which the call must wait; null: none.
  std::shared_ptr<RateBucket> obstacle(const Cost& cost, bool is_new);
  enum class Turn : uint8_t { kDue, kEarly };
  void charge(const Cost& cost, Turn turn);
  void release(Waiter& waiter, Turn turn = Turn::kEarly);
  void remove(Waiter& waiter);
  Task<void> serve_waiters();
  void release_needed();
  void release_stopped_callers(bool also_without_signal);

  FileSystem& file_system_;
  KernelInodes& inodes_;
  const Notifier& notifier_;
  const CallerInfo& callers_;
  TaskGroup& tasks_;
  KnownRates rates_;
  boost::intrusive::list<Waiter> waiters_;  // the oldest first
  uint64_t waiting_bytes_ = 0;
  size_t resuming_ = 0;  // calls that were released, and have not continued yet
  Condition resumed_;
  uint64_t rounds_ = 0;
  bool on_ = false;
  bool serving_ = false;
};

}  // namespace cairn
