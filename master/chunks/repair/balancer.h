// Balancer moves chunks from fuller chunkservers to emptier ones (master/placement/balance_plan decides which). It
// moves so few at a time that clients do not notice, and none while chunks lack copies. Both limits are relaxed while
// writers wait for free space.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/chunks/repair/repair.h"
#include "master/placement/balance_plan.h"

namespace cairn {

class Balancer {
 public:
  Balancer(ChunkRoom& room, RepairSteps& steps, const Repair& repair, Garbage& garbage)
      : room_(room), steps_(steps), repair_(repair), tasks_(room.make_tasks()) {
    garbage.on_deleted([this](ServerId server, std::span<const ChunkId> chunks) { deleted(server, chunks); });
  }
  // Call this once, when the term begins.
  void start();
  bool active() const { return running_ > 0; }
  // How much can still be written to files with this goal when these servers are equally full. 0 if no chunks are
  // moving.
  uint64_t storable_when_level(std::span<const ServerView* const> servers, Goal goal, uint8_t min_copies) const;
  // True if chunks are moving off fuller servers, or may begin to.
  bool frees_room() const;

 private:
  struct Recent {
    TimePoint at;
    uint64_t bytes = 0;
  };
  struct Load {
    size_t moves = 0;                                           // under way
    uint64_t coming = 0, going = 0;                             // their bytes
    uint64_t leaving = 0;                                       // bytes copied elsewhere, but not yet deleted here
    std::deque<Recent> came, deleted;                           // recently; the server may not have counted them yet
    TimePoint gave = TimePoint::min(), got = TimePoint::min();  // when a chunk last left or reached the server
  };
  struct Left {
    TimePoint at;
    ServerId server;
    ChunkId chunk;
  };
  Task<void> run();
  // False if nothing can begin now.
  Task<bool> begin_some();
  // Likewise. `exact`: the heartbeats show all earlier moves.
  Task<bool> begin_moves(std::vector<BalanceMove> moves, ClusterView view, bool exact);
  void begin(const RepairStep& step);
  std::vector<ServerFill> fills(const ClusterView& view) const;
  // How full the server will be when all moves and deletions under way have ended, if it reports this space now.
  ServerFill fill_then(ServerId server, uint64_t total_bytes, uint64_t free_bytes) const;
  static void note(std::deque<Recent>& list, TimePoint now, uint64_t bytes);
  void deleted(ServerId server, std::span<const ChunkId> chunks);
  void forget_old();
  // How many more moves the server can take part in now.
  size_t free_moves(const ServerView& server);
  // Chunks on `move.from` that would be placed as well on `move.to`: the largest ones of a sample. Shared chunks
  // come last: their relatives move with them, so the size of the move is unknown.
  Task<std::vector<RepairStep>> find_chunks(BalanceMove move, size_t most);
  // True if chunks are moving, if heartbeats may not show the freed space yet, or if a server or disk has been added
  // since the last pass.
  bool moves_some() const;
  uint64_t capacity_bytes() const;  // of the servers that accept chunks
  bool somebody_waits() const { return room_.need.somebody_waits(room_.now()); }

  ChunkRoom& room_;
  RepairSteps& steps_;
  const Repair& repair_;
  BalancePlan plan_;
  std::map<ServerId, Load> loads_;
  std::map<std::pair<ServerId, ChunkId>, uint64_t> leaving_;  // bytes of moved chunks that are not deleted yet
  std::deque<Left> left_;                                     // keys of leaving_ and some deleted ones, oldest first
  std::map<std::pair<ServerId, ServerId>, TimePoint> vain_;   // no chunk could be moved: try again at this time
  size_t running_ = 0;
  // When the last pass began, if it found nothing to move; otherwise TimePoint::min().
  TimePoint rests_since_ = TimePoint::min();
  uint64_t capacity_seen_bytes_ = 0;  // by the last pass
  TaskGroup tasks_;
};

}  // namespace cairn
