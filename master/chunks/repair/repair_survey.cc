#include "master/chunks/repair/repair_survey.h"

#include <algorithm>
#include <utility>

#include "master/namespace/cold/cold_goals.h"

namespace cairn {

namespace {
constexpr Duration kSurveyPeriod = std::chrono::seconds(2);
constexpr Duration kMarksGather = std::chrono::milliseconds(20);  // steps that end together cause a single look
constexpr int kPauseAfterPass = 10;  // times the duration of the pass
// The list of all chunks contains nothing urgent: reading it takes at most a quarter of a thread's time, and is done
// rarely.
constexpr int kPauseInAll = 3;
constexpr Duration kAllPeriod = std::chrono::hours(1);
constexpr int kPauseAfterAll = 100;
constexpr uint32_t kSamples = 8;
constexpr Duration kPerChunk = std::chrono::microseconds(2);  // until a pass has been timed
// A changed goal reaches the chunks of a large file within this time.
constexpr Duration kGoalsChange = std::chrono::minutes(5);
// A new leader waits this long for all servers before it looks for misplaced chunks.
constexpr Duration kRegistering = std::chrono::seconds(15);

RepairChunk as_repair_chunk(const ChunkEntry& entry) {
  const ChunkRecord& chunk = entry.chunk;
  RepairChunk repair{.chunk = entry.id,
                     .version = chunk.version,
                     .open = chunk.state == ChunkState::kOpen,
                     .goal = chunk.goal_now(),
                     .bytes = chunk.allocated_bytes,
                     .replicas = {}};
  if (chunk.is_coded()) repair.code = chunk.parts.value().layout().code();
  if (cold_form(chunk) == ColdForm::kWaiting) repair.goal = repair.goal.with_label(0);  // its copies are about to go
  for (const ReplicaRecord& replica : chunk.pieces())
    repair.replicas.push_back({.server = replica.server, .state = replica.state});
  return repair;
}
}  // namespace

std::optional<RepairChunk> repair_chunk(const Machine& machine, const ChunkEntry& entry) {
  const ChunkRecord& chunk = entry.chunk;
  if (chunk.refs == 0 || (chunk.state == ChunkState::kOpen && !machine.session(chunk.session))) return std::nullopt;
  return as_repair_chunk(entry);
}

void RepairSurvey::start() {
  started_ = room_.now();
  placement_changed(room_.servers.view());
  const bool many = room_.core.machine().counters().chunks > uint64_t{kSamples} * room_.options.repair_list;
  lists_[{.list = Kind::List::kAll, .server = {}}] = {.due = room_.now() + kSurveyPeriod,
                                                      .samples = many ? kSamples : 0};
  tasks_.spawn(run());
}

std::optional<uint64_t> RepairSurvey::chunks_on(ServerId server) const {
  auto found = lists_.find({.list = Kind::List::kServer, .server = server});
  const LiveServer* live = room_.servers.find(server);
  if (found == lists_.end() || live == nullptr || found->second.drained != live->draining) return std::nullopt;
  return found->second.counted;
}

void RepairSurvey::goals_change() {
  goals_until_ = room_.now() + kGoalsChange;
  auto all = lists_.find({.list = Kind::List::kAll, .server = {}});
  if (all == lists_.end()) return;
  all->second.due = std::min(all->second.due, room_.now() + kSurveyPeriod);
  all->second.samples = 0;
}

bool RepairSurvey::knows_of_more() const {
  return std::ranges::any_of(lists_, [](const auto& entry) { return entry.second.missed; });
}

// A machine counts by its first server, because its own number changes with each reboot.
bool RepairSurvey::placement_changed(const ClusterView& view) {
  std::map<uint64_t, ServerId> first_on;
  size_t placement = 0;
  bool relabelled = false;
  for (const ServerView& server : view.servers()) {
    const ServerId first = first_on.try_emplace(server.domain.machine(), server.server).first->second;
    placement = (placement * 31 + server.server.value) * 31 + first.value;
    for (uint64_t place : server.domain.places())
      placement = placement * 31 + place;
    if (room_.servers.find(server.server)->incarnation == 0) continue;
    uint64_t& labels = labels_.try_emplace(server.server, server.labels).first->second;
    relabelled = std::exchange(labels, server.labels) != server.labels || relabelled;
  }
  return std::exchange(placement_, placement) != placement || relabelled;
}

void RepairSurvey::update_lists() {
  lists_.try_emplace(Kind{});
  const ClusterView view = room_.servers.view();
  for (const ServerView& server : view.servers()) {
    const Kind kind{.list = Kind::List::kServer, .server = server.server};
    // Chunks that are being written leave a server in maintenance, too.
    const bool wanted = server.health >= ServerHealth::kGone || !server.accepts_chunks;
    if (wanted) {
      List& list = lists_[kind];
      if (list.drained != server.draining)
        list = {.drained = server.draining, .arriving = server.draining ? room_.running : std::set<ChunkId>()};
    } else {
      lists_.erase(kind);
    }
  }
  if (placement_changed(view)) lists_[{.list = Kind::List::kAll, .server = {}}] = {.due = room_.now() + kSurveyPeriod};
  watch_targets(view);
}

// Servers that register with a new leader have not returned. The first pass, or its samples, follow them.
void RepairSurvey::watch_targets(const ClusterView& view) {
  List& all = lists_.at({.list = Kind::List::kAll, .server = {}});
  if (!targets_) {
    if (std::ranges::all_of(view.servers(), &ServerView::is_alive) || room_.now() >= started_ + kRegistering) {
      targets_.emplace(view);
    } else {
      all.due = std::max(all.due, room_.now() + kSurveyPeriod);
    }
  } else if (targets_->has_new_target(view)) {
    look_for_misplaced();
  }
}

void RepairSurvey::look_for_misplaced() {
  List& all = lists_.at({.list = Kind::List::kAll, .server = {}});
  all.outdated = all.outdated || all.after;
  all.due = std::min(all.due, std::max(room_.now() + kSurveyPeriod, all.rested));  // servers often return together
  all.pause = {};
  all.samples = 0;
}

// The list that has been due for the longest time. The list of all chunks comes last.
std::optional<RepairSurvey::Kind> RepairSurvey::next_due() {
  std::optional<Kind> next;
  for (const auto& [kind, list] : lists_) {
    const bool full = list.missed && queue_.is_long(RepairNeed::kCopies);
    if (list.due > room_.now() || full) continue;
    if (!next || (kind.list != Kind::List::kAll && list.due < lists_.at(*next).due)) next = kind;
  }
  return next;
}

Task<void> RepairSurvey::run() {
  for (;;) {
    if (!room_.restoring()) {
      update_lists();
      co_await read_marked();
      std::optional<Kind> next = next_due();
      if (next) {
        co_await read_page(*next);
        continue;
      }
    }
    (void)co_await room_.marked_some.wait_until(room_.clock(), room_.now() + kSurveyPeriod / 4);
    (void)co_await tasks_.sleep_for(kMarksGather);
  }
}

RepairSurvey::Page RepairSurvey::judge(const Machine& machine, const std::vector<ChunkEntry>& entries,
                                       const ClusterView& view) {
  const RepairRules rules(view);
  Page page;
  for (const ChunkEntry& entry : entries) {
    if (entry.chunk.pending) {  // a version bump that may have been given up
      page.found.push_back({.chunk = entry.id, .need = RepairNeed::kLastCopy});
      continue;
    }
    std::optional<RepairChunk> chunk = repair_chunk(machine, entry);
    std::optional<RepairNeed> need = chunk ? rules.need(*chunk) : std::nullopt;
    if (need) {
      page.found.push_back({.chunk = entry.id, .need = *need});
    } else if (rules.is_misplaced(chunk ? *chunk : as_repair_chunk(entry))) {
      ++page.stuck;
    }
  }
  const auto counts = [&](const ChunkRecord& chunk) { return chunk.refs > 0 || is_grant_on_drained(chunk, view); };
  page.count = static_cast<uint64_t>(std::ranges::count_if(entries, counts, &ChunkEntry::chunk));
  return page;
}

Result<RepairSurvey::Page> RepairSurvey::read(const Machine& machine, Kind kind, ChunkId after, uint32_t max,
                                              const ClusterView& view) {
  Result<std::vector<ChunkEntry>> entries = std::vector<ChunkEntry>();
  switch (kind.list) {
    case Kind::List::kAttention:
      entries = machine.chunks_to_repair(after, max);
      break;
    case Kind::List::kServer:
      entries = machine.chunks_on(kind.server, after, max);
      break;
    case Kind::List::kAll:
      entries = machine.chunks(after, max);
      break;
  }
  if (!entries) return entries.error();
  Page page = judge(machine, *entries, view);
  page.end = entries->size() < max;
  if (!entries->empty()) page.last = entries->back().id;
  return page;
}

void RepairSurvey::queue(const Page& page, List* list) {
  for (const RepairQueue::Entry& entry : page.found) {
    if (room_.running.contains(entry.chunk) || room_.retry.waits(entry.chunk, room_.now())) continue;
    if (!queue_.add(entry) && list) list->missed = true;
  }
  if (!page.found.empty()) found_();
}

Task<void> RepairSurvey::read_page(Kind kind) {
  const TimePoint began = room_.now();
  if (List& list = lists_.at(kind); !list.after)
    std::erase_if(list.arriving, [this](ChunkId chunk) { return !room_.running.contains(chunk); });
  const bool sample = lists_.at(kind).samples > 0;
  auto ask = [kind, after = sample ? room_.any_chunk() : lists_.at(kind).after, max = room_.options.repair_list,
              view = room_.servers.view()](Machine& machine) { return read(machine, kind, after, max, view); };
  Result<Page> page = co_await room_.look(std::move(ask));
  auto found = lists_.find(kind);
  if (found == lists_.end()) co_return;
  List& list = found->second;
  if (!page) {
    list.due = room_.now() + kSurveyPeriod;
    co_return;
  }
  if (sample) {
    if (list.samples > 0) sampled(*page, list);
    co_return;
  }
  if (!list.after) list.missed = false;
  queue(*page, &list);
  const Duration took = room_.now() - began;
  const bool all = kind.list == Kind::List::kAll;
  list.took += took;
  list.seen += page->count;
  list.found += page->found.size() + page->stuck;
  if (!page->end) {
    list.after = page->last;
    if (all) list.due = room_.now() + took * kPauseInAll;
    co_return;
  }
  const Duration pause = pause_after(kind, list);
  list = {.due = room_.now() + pause,
          .counted = std::max<uint64_t>(list.seen, list.arriving.empty() ? 0 : 1),
          .pause = pause,
          .missed = list.missed,
          .drained = list.drained,
          .rested = room_.now() + list.took * kPauseAfterPass,
          .arriving = std::move(list.arriving)};
}

// One misplaced chunk begins a whole pass.
void RepairSurvey::sampled(const Page& page, List& list) {
  if (std::ranges::count(page.found, RepairNeed::kMove, &RepairQueue::Entry::need) > 0) {
    list.samples = 0;
  } else if (--list.samples == 0) {
    const auto chunks = static_cast<int64_t>(room_.core.machine().counters().chunks);
    list.due = room_.now() + std::max<Duration>(kAllPeriod, kPerChunk * chunks * kPauseAfterAll);
  }
}

// A long list of chunks that cannot be repaired must not keep a processor busy.
Duration RepairSurvey::pause_after(const Kind& kind, const List& list) const {
  if (kind.list != Kind::List::kAll) return std::max<Duration>(kSurveyPeriod, list.took * kPauseAfterPass);
  const Duration seldom = std::max<Duration>(kAllPeriod, list.took * kPauseAfterAll);
  const Duration soon = std::max<Duration>(kSurveyPeriod * 10, list.took * kPauseAfterPass);
  if (list.outdated || room_.now() <= goals_until_) return soon;
  if (list.found == 0) return seldom;
  // Only this list contains misplaced chunks. Those that could not be moved this time are found again, after ever
  // longer pauses.
  return std::min(seldom, std::max(soon, list.pause * 2));
}

// Chunks that were just found bad or missing do not wait for the next pass of their list.
Task<void> RepairSurvey::read_marked() {
  if (room_.marked.empty()) co_return;
  auto ask = [chunks = std::exchange(room_.marked, {}), view = room_.servers.view()](Machine& machine) -> Result<Page> {
    std::vector<ChunkEntry> entries;
    for (ChunkId chunk : chunks) {
      Result<ChunkRecord> record = machine.chunk(chunk, ReadMode::kMayBlock);
      if (record) entries.push_back({.id = chunk, .chunk = std::move(*record)});
    }
    return judge(machine, entries, view);
  };
  Result<Page> page = co_await room_.look(std::move(ask));
  if (page) queue(*page, nullptr);
}

}  // namespace cairn
