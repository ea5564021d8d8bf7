#include "master/chunks/repair/repair.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kLookAgain = std::chrono::seconds(2);
constexpr Duration kGather = std::chrono::milliseconds(20);  // steps that end together cause a single pass
constexpr size_t kStepsOfAServer = 64;
constexpr size_t kLookedAt = 2048;  // chunks per plan
}  // namespace

void Repair::start() {
  survey_.start();
  tasks_.spawn(run());
}

RepairStatus Repair::status() const {
  return {.last_copies = queue_.waiting(RepairNeed::kLastCopy),
          .under_goal = queue_.waiting(RepairNeed::kCopies),
          .misplaced = queue_.waiting(RepairNeed::kMove),
          .more = survey_.knows_of_more(),
          .running = static_cast<uint32_t>(steps_.running()),
          .chunks_per_minute = steps_.rate().chunks_per_minute(room_.now()),
          .bytes_per_second = steps_.rate().bytes_per_second(room_.now())};
}

// Completes a pending version bump that the previous leader had begun, or whose writer has given up.
Task<void> Repair::finish_pending(ChunkId chunk) {
  {
    ChunkLock lock = co_await room_.lock(chunk);
    Result<ChunkRecord> found = co_await room_.record(chunk);
    if (found && found->is_coded()) {
      (void)co_await raises_.abandon_decoding(chunk, *found);  // the survey finds it again
    } else if (found && found->pending) {
      SessionId session = found->pending->session;
      const bool frozen = co_await raises_.is_in_snapshot({chunk, *found});
      const bool writes = session && !frozen && room_.core.machine().session(session).has_value();
      Result<Raises::Raised> raised = co_await raises_.raise(chunk, writes ? session : SessionId{});
      if (!raised) {
        room_.chunk_log.failed("master.raise_unfinished", raised.error(), "chunk={}", chunk);
        room_.retry.failed(chunk, room_.now());
      }
    }
  }
  room_.running.erase(chunk);
  room_.repaired.notify_all();
}

size_t Repair::free_steps() const {
  const size_t most = room_.options.repairs_at_once > 0
                          ? room_.options.repairs_at_once
                          : kStepsOfAServer * std::max<size_t>(room_.servers.alive_count(), 1);
  return most - std::min(most, steps_.running());
}

Task<void> Repair::run() {
  for (;;) {
    found_ = false;
    const size_t steps = room_.restoring() || room_.servers.cut_off() ? 0 : free_steps();
    bool goes_on = false;
    if (steps > 0 && queue_.waiting() > 0) goes_on = co_await begin_some(steps);
    if (!goes_on && !found_) (void)co_await room_.repaired.wait_until(room_.clock(), room_.now() + kLookAgain);
    (void)co_await tasks_.sleep_for(kGather);
  }
}

// Reads the records and plans on the pool: with a thousand servers, a plan takes a while.
Task<bool> Repair::begin_some(size_t steps) {
  std::vector<RepairQueue::Entry> next = queue_.take(std::min(2 * steps, kLookedAt));
  const auto occupied = [this](ChunkId chunk) {
    return room_.running.contains(chunk) || room_.retry.waits(chunk, room_.now());
  };
  std::erase_if(next, [&](const RepairQueue::Entry& entry) { return occupied(entry.chunk); });
  struct Planned {
    RepairPlan plan;
    std::vector<ChunkId> pending;
  };
  auto ask = [next, steps, view = room_.servers.view(),
              seed = room_.core.world().random().next_u64()](Machine& machine) -> Result<Planned> {
    Planned planned;
    std::vector<RepairChunk> chunks;
    for (const RepairQueue::Entry& entry : next) {
      Result<ChunkRecord> record = machine.chunk(entry.chunk, ReadMode::kMayBlock);
      if (!record) continue;
      if (record->pending) {
        planned.pending.push_back(entry.chunk);
        continue;
      }
      std::optional<RepairChunk> chunk = repair_chunk(machine, {.id = entry.chunk, .chunk = std::move(*record)});
      if (chunk) chunks.push_back(std::move(*chunk));
    }
    planned.plan = plan_repair(RepairRules(view), chunks, {.steps_max = steps}, seed);
    return planned;
  };
  Result<Planned> planned = co_await room_.look(std::move(ask));
  if (!planned) co_return false;
  for (ChunkId chunk : planned->pending) {
    if (room_.running.insert(chunk).second) tasks_.spawn(finish_pending(chunk));
  }
  for (RepairStep& step : planned->plan.steps) {
    if (!occupied(step.chunk)) steps_.begin(std::move(step));
  }
  for (ChunkId chunk : planned->plan.waiting) {
    auto entry = std::ranges::find(next, chunk, &RepairQueue::Entry::chunk);
    queue_.add(*entry);
  }
  // The survey finds chunks without a place again and again. After a pause, they would be ahead of the others again.
  const bool others_are_next = planned->plan.waiting.empty() && queue_.waiting() > 0;
  co_return !planned->pending.empty() || !planned->plan.steps.empty() || others_are_next;
}

}  // namespace cairn
