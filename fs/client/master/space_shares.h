// SpaceShares keeps the free space that the leader has promised to this mount: one share for each goal and min_copies
// that it writes with. A call takes its space before it changes anything, so accepted data has room on the chunkservers
// (docs/decisions/073-shares.md). A mount that does not write has no share, and asks for nothing.
//
// Event-loop thread only. Must outlive its Taken objects. Await stop() before destroying it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/master/master_link.h"

namespace cairn {

class SpaceShares {
 public:
  // `unsynced_bytes`: all accepted data that is not durable yet.
  SpaceShares(World& world, MasterLink& master, std::function<uint64_t()> unsynced_bytes);

  // Space that counts as this mount's while the object exists. Keep it until the data counts in `unsynced_bytes`.
  class Taken {
   public:
    Taken() = default;
    Taken(Taken&& other) noexcept { add(std::move(other)); }
    Taken& operator=(Taken&& other) noexcept;
    ~Taken();
    void add(Taken&& other);

   private:
    friend class SpaceShares;
    Taken(SpaceShares& shares, uint64_t bytes);
    SpaceShares* shares_ = nullptr;
    uint64_t bytes_ = 0;
  };

  // No value: the share is too small. Asks for more in the background when half of it is used.
  std::optional<Taken> try_take(Goal goal, uint8_t min_copies, uint64_t bytes);
  // Asks the leader. The errors are those of AskSpaceRequest and MasterLink. `is_exact`: `need.bytes` is all that the
  // call can take, so a share that has arrived meanwhile may cover it.
  Task<Result<Taken>> ask(SpaceNeed need, bool is_exact, Deadline deadline);
  // False while the leader runs 0.7.0. Then every call gets its space, but nothing is promised.
  bool are_promised() const { return old_term_ != master_.term(); }
  // Call it twice per second. Reports to the leader, and returns unused shares.
  void tend();
  Task<void> stop() { return tasks_.stop(); }

 private:
  using Kind = std::pair<uint8_t, uint8_t>;  // copies and min_copies
  struct Share {
    uint64_t left_bytes = 0;
    uint64_t low_bytes = 0;   // less than this starts a report
    uint64_t used_bytes = 0;  // since the last report
    TimePoint used_at{};
  };

  Share& use(Goal goal, uint8_t min_copies);
  void report_soon();
  Task<void> report();
  AskSpaceRequest begin_report();
  void hear(const AskSpaceRequest& request, const Result<AskSpaceReply>& reply);

  Clock& clock_;
  MasterLink& master_;
  const std::function<uint64_t()> unsynced_bytes_;
  std::map<Kind, Share> shares_;
  uint64_t taken_bytes_ = 0;  // by all Taken objects
  Goal highest_goal_;
  Mutex asking_;  // the leader must get the reports in their order
  bool is_report_planned_ = false;
  bool has_promise_ = false;  // the leader may count some space for this session
  TimePoint reported_at_{};
  uint64_t asked_term_ = 0;           // when the last report began
  uint64_t reported_term_ = 0;        // of the last one that was answered
  std::optional<uint64_t> old_term_;  // of a leader that knows no shares
  TaskGroup tasks_;
};

}  // namespace cairn
