// GrantPool keeps chunks that the master has granted in advance, so that a new file's data needs no round trip to the
// master.
//
// Event-loop thread only. When the session ends, the master frees the chunks that are left.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/data/server_pool.h"
#include "fs/client/master/master_link.h"

namespace cairn {

// How long a writer of a soft mount waits while fewer than min_copies chunkservers are up (docs/consistency.md).
inline constexpr Duration kServersWait = std::chrono::seconds(30);

class GrantPool {
 public:
  GrantPool(World& world, MasterLink& master, const ServerPool& servers);
  // At the deadline, fails with kNoSpace if the chunkservers are full, or with kTimeout if no master has responded.
  Task<Result<ChunkGrant>> take(Goal goal, uint8_t min_copies, Deadline deadline);
  // Takes a replacement for a chunk whose servers are down. First returns the grants that were no longer new when that
  // chunk was taken: they may be on the same servers, and the master may know better by now.
  Task<Result<ChunkGrant>> take_after_failure(TimePoint failed_taken_at, Goal goal, uint8_t min_copies,
                                              Deadline deadline);
  // Returns chunks that are not needed, even if they contain data. Runs in the background.
  void give_back(const std::vector<ChunkId>& chunks);
  // A commit has made the chunk part of a file.
  void attached(ChunkId chunk) { unattached_.erase(chunk); }
  // Adds a chunk that was granted to the previous process.
  void inherit(ChunkId chunk) { keep(chunk); }
  // Returns all chunks of the previous process. Call it when its commits are done, and before the first take().
  void return_inherited();
  // For the end of the session, which makes all grants invalid.
  void forget_all();
  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Request {
    TimePoint asked_at;
    std::set<std::string> in_trouble;  // servers that were silent or slow at that time
  };
  struct Ready {
    ChunkGrant grant;
    std::shared_ptr<const Request> request;  // shared by all grants of one answer
  };
  struct Kind {
    explicit Kind(Executor& executor) : answered(executor) {}
    Condition answered;
    std::deque<Ready> ready;  // the oldest first
    bool asking = false;
    uint32_t batch = 1;               // doubles with each request
    std::optional<Error> last_error;  // of the last answer, if it had one
    uint32_t unserved = 0;            // waiters for which the last answer had no chunk
    uint64_t rounds = 0;              // number of answers so far
  };
  Kind& kind_of(Goal goal, uint8_t min_copies);
  Task<void> refill(Goal goal, uint8_t min_copies);
  // Removes the next usable grant from the pool, and returns unusable ones before it to the master.
  std::optional<ChunkGrant> next(Kind& kind);
  // False if the grant is old, or if one of its servers has become silent or slow since it was requested. If the server
  // already was then, the master had no better one: it had been asked to avoid this one.
  bool usable(const Ready& ready) const;
  void keep(ChunkId chunk);
  Task<void> return_unused();

  World& world_;
  MasterLink& master_;
  const ServerPool& servers_;
  std::map<std::pair<uint8_t, uint8_t>, Kind> kinds_;
  std::map<ChunkId, Record> unattached_;  // KeptGrant
  std::deque<ChunkId> unused_;            // to be returned
  bool returning_ = false;
  TaskGroup tasks_;
};

}  // namespace cairn
