// CommitRounds writes the value log of a hard disk (docs/decisions/045-hard-disks.md). Data stays in memory until its
// commit. A round writes the data of all waiting commits as one range, in the order of their files, and syncs once.
//
// Event-loop thread only. The task that writes belongs to the given group.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <tuple>
#include <vector>

#include "chunkserver/store/chunk.h"
#include "chunkserver/store/parts/log_runs.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"

namespace cairn {

class CommitRounds {
 public:
  CommitRounds(LogRuns& runs, TaskGroup& io);

  // Whether the chunk's next commit is a short addition, which goes to the key-value store without a round: that takes
  // one access instead of three. Keep `permit` until the commit ends.
  bool lets_pass(const Chunk& chunk, Semaphore::Permit& permit);

  // Calls `take` when the commit's round begins, and writes those blocks. They are durable when it returns the place of
  // each. No places: there are so few that they belong into the key-value store. `blocks`: about how many there will
  // be. kNoSpace, kIo.
  using Take = std::move_only_function<std::vector<BlockBytes>()>;
  Task<Result<std::vector<LogPlace>>> store(const Chunk& chunk, uint32_t blocks, Take take);

 private:
  struct Member {
    std::tuple<InodeId, uint64_t, ChunkId> order;
    uint32_t blocks = 0;
    Take take;
    Promise<std::vector<LogPlace>> done;
  };

  Task<void> run();
  std::vector<Member> next_members();
  Task<void> run_round(std::vector<Member> members);
  Task<Result<std::vector<LogPlace>>> write(std::vector<BlockBytes> blocks);

  LogRuns& runs_;
  TaskGroup& io_;
  std::deque<Member> waiting_;
  bool running_ = false;
  Semaphore short_blocks_;  // of the commits that pass at the same time
  TimePoint gives_way_until_{};
};

}  // namespace cairn
