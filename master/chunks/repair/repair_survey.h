// RepairSurvey finds the chunks that need repair, and queues them. It reads two kinds of lists in the records: chunks
// that are marked as needing attention, and the chunks of each server that is down for longer, drained or in
// maintenance. It reads all chunks to find misplaced copies and parts: now and then, and when the servers offer better
// places. A new leader reads only samples of them, unless these show that its predecessor had work left.
//
// Long lists are read and judged on the pool (ChunkRoom::look). Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"
#include "master/placement/repair_queue.h"
#include "master/placement/target_watch.h"

namespace cairn {

// Nullopt if the chunk belongs to no file, or was left by a dead writer and must be recovered first.
std::optional<RepairChunk> repair_chunk(const Machine& machine, const ChunkEntry& entry);

class RepairSurvey {
 public:
  // `found` is called when something was queued.
  RepairSurvey(ChunkRoom& room, RepairQueue& queue, std::function<void()> found)
      : room_(room), queue_(queue), found_(std::move(found)), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start();
  // The number of chunks on the server when its list was last read to the end. Nullopt if it never was.
  std::optional<uint64_t> chunks_on(ServerId server) const;
  // The goals of files are changing, so misplaced chunks are searched for soon, and more often for a while.
  void goals_change();
  // Begins a pass over all chunks as soon as the pause after the last one allows. Call it only after start().
  void look_for_misplaced();
  // True if some chunks did not fit into the queue.
  bool knows_of_more() const;

 private:
  struct Kind {
    enum class List : uint8_t { kAttention, kServer, kAll } list = List::kAttention;
    ServerId server;
    auto operator<=>(const Kind&) const = default;
  };
  struct List {
    ChunkId after;
    TimePoint due{};
    Duration took{};
    uint64_t seen = 0;                // chunks in this pass so far
    std::optional<uint64_t> counted;  // chunks in the previous pass
    uint64_t found = 0;               // chunks in this pass that need repair, now or later
    Duration pause{};                 // between the previous pass and this one
    bool missed = false;              // some chunks did not fit into the queue
    bool drained = false;             // the server was being drained when the list was added
    uint32_t samples = 0;             // not 0: only so many pages are read, at random places
    bool outdated = false;            // the servers have changed during this pass
    TimePoint rested{};               // a change of the servers begins no pass before this time
    std::set<ChunkId> arriving = {};  // their steps began before the drain, so they may still reach the server
  };
  struct Page {
    std::vector<RepairQueue::Entry> found;
    ChunkId last;
    uint64_t count = 0;
    uint64_t stuck = 0;  // misplaced chunks that cannot move now
    bool end = false;
  };
  static Result<Page> read(const Machine& machine, Kind kind, ChunkId after, uint32_t max, const ClusterView& view);
  static Page judge(const Machine& machine, const std::vector<ChunkEntry>& entries, const ClusterView& view);

  Task<void> run();
  // Determines which lists must be read, given the present state of the servers.
  void update_lists();
  // Whether the servers have changed so that copies may be misplaced now.
  bool placement_changed(const ClusterView& view);
  // Begins a pass over all chunks if a server has become a better target for some.
  void watch_targets(const ClusterView& view);
  void sampled(const Page& page, List& list);
  std::optional<Kind> next_due();
  Task<void> read_page(Kind kind);
  Task<void> read_marked();
  void queue(const Page& page, List* list);
  // The time until the list is read again.
  Duration pause_after(const Kind& kind, const List& list) const;

  ChunkRoom& room_;
  RepairQueue& queue_;
  std::function<void()> found_;
  std::map<Kind, List> lists_;
  size_t placement_ = 0;                 // a hash of the domains of all servers
  std::map<ServerId, uint64_t> labels_;  // of the servers that have registered with this leader
  std::optional<TargetWatch> targets_;   // set when the servers have had time to register
  TimePoint started_{};
  TimePoint goals_until_{};
  TaskGroup tasks_;
};

}  // namespace cairn
