// What removals, large truncates and ended sessions leave to do. It is done in steps, whose size Tick limits.
#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "master/namespace/census/census.h"
#include "master/namespace/chunk_table.h"
#include "master/namespace/cold/cold_goals.h"
#include "master/namespace/ops/ops.h"
#include "master/namespace/tree.h"

namespace cairn {
namespace {

// The minimum cost of an item: its scans, even if they find nothing.
constexpr uint32_t kItemCost = 8;

// A step subtracts the records that it handles from its budget, and returns whether it has finished. If not, the
// WorkRecord contains where to continue. A list has ended if it had fewer records than the budget allowed.
bool spend(uint32_t& budget, size_t records) {
  budget -= static_cast<uint32_t>(records);
  return budget > 0;
}

// Up to `max` of the keys (prefix, id) that steps remove in ascending order. `place` is the first id to look at, and
// moves past the last one found, so that a step does not read over what earlier ones have removed. If there are fewer
// keys from there on, the search continues at the front of the list.
std::vector<std::string> keys_at(const Transaction& tx, const std::string& prefix, uint64_t& place, uint32_t max) {
  ByteWriter from;
  from.bytes(prefix);
  from.key_u64(place);
  std::vector<std::string> found = tx.keys_from(prefix, from.str(), max);
  const bool from_front = place == 0;
  if (!found.empty()) place = keys::second_id(found.back()) + 1;
  if (found.size() == max || from_front) return found;
  for (std::string& key : tx.keys_from(prefix, prefix, max - found.size())) {
    if (key < from.str()) found.push_back(std::move(key));
  }
  return found;
}

// Handles the inode's refs, beginning with work.next, which moves past them.
template <class Body>
bool for_refs(Transaction& tx, WorkRecord& work, uint32_t& budget, Body body) {
  const std::string prefix = keys::prefix(keys::Kind::kRef, work.inode.value);
  const std::vector<std::string> refs = tx.keys_from(prefix, keys::ref(work.inode, work.next), budget);
  for (const std::string& key : refs) {
    const uint64_t index = keys::ref_index(key);
    if (std::optional<ChunkRef> ref = tx.ref(work.inode, index)) body(index, *ref);
    work.next = index + 1;
  }
  return spend(budget, refs.size());
}

bool erase_all(Transaction& tx, const std::string& prefix, uint32_t& budget) {
  std::vector<std::string> found = tx.keys_from(prefix, prefix, budget);
  for (std::string& key : found)
    tx.erase(std::move(key));
  return spend(budget, found.size());
}

bool remove_inode_step(Transaction& tx, WorkRecord& work, uint32_t& budget) {
  tx.known_spans[work.inode] = work.spans;  // its record is gone
  auto drop = [&](uint64_t index, const ChunkRef& ref) { drop_ref(tx, work.inode, nullptr, index, ref); };
  if (!for_refs(tx, work, budget, drop)) return false;
  return erase_all(tx, keys::prefix(keys::Kind::kXattr, work.inode.value), budget);
}

bool cut_step(Transaction& tx, WorkRecord& work, uint32_t& budget) {
  std::optional<InodeRecord> inode = tx.inode(work.inode);
  if (!inode) return true;  // removing the inode removes all refs
  const bool finished = for_refs(tx, work, budget, [&](uint64_t index, const ChunkRef& ref) {
    if (ref.epoch < work.cut.epoch) drop_ref(tx, work.inode, &*inode, index, ref);
  });
  if (finished) std::erase(inode->cuts, work.cut);
  tx.put_inode(*inode);
  return finished;
}

// Gives the ref the cold goal of its file. No version is kept, because the data stays the same.
void follow_cold_goal(Transaction& tx, const InodeRecord& inode, uint64_t index, ChunkRef ref, ChunkRecord& chunk) {
  if (ref.cold_goal == inode.cold_goal) return;
  add_wish(chunk, inode.cold_goal, std::min(inode.attributes.mtime, tx.context().wall_ns));
  drop_wish(chunk, std::exchange(ref.cold_goal, inode.cold_goal));
  if (chunk.cold.stage != ColdStage::kWarm) chunk.cold.stage = ColdStage::kCold;
  tx.put(keys::ref(inode.attributes.inode, index), encode(ref));
}

bool set_goal_step(Transaction& tx, WorkRecord& work, uint32_t& budget) {
  std::optional<InodeRecord> inode = tx.inode(work.inode);
  if (!inode) return true;
  return for_refs(tx, work, budget, [&](uint64_t index, const ChunkRef& ref) {
    std::optional<ChunkRecord> before = tx.chunk(ref.chunk);
    if (!before || (before->owner != work.inode && !before->shared)) return;
    ChunkRecord after = *before;
    after.goal = inode->attributes.goal;
    if (before->refs > 1) after.goal = after.goal.at_least(before->goal);  // the other files may need more
    after.min_copies = std::min(after.min_copies, after.goal.copies());
    follow_cold_goal(tx, *inode, index, ref, after);
    if (work.kind == WorkRecord::Kind::kMakeCold && inode->cold_goal.is_set()) after.cold.stage = ColdStage::kCold;
    write_chunk(tx, ref.chunk, &*before, after);
  });
}

// A chunk that became part of a file after the dump is still an unused grant in the recovered metadata. Then only its
// record is removed: its data is kept with all that only servers know.
void drop_grant(Transaction& tx, ChunkId id, const ChunkRecord& chunk) {
  std::optional<ClusterRecord> cluster = tx.cluster();
  if (cluster && cluster->restore && chunk.session < cluster->restore->session) {
    forget_chunk(tx, id, chunk);
  } else {
    remove_chunk(tx, id, chunk);
  }
}

// Unused grants become garbage. Chunks of files stay open, and are recovered (rule 7).
bool drop_grants(Transaction& tx, WorkRecord& work, uint32_t& budget) {
  const std::string prefix = keys::prefix(keys::Kind::kOpenChunk, work.session.value);
  const std::vector<std::string> open =
      tx.keys_from(prefix, keys::open_chunk(work.session, ChunkId{work.next}), budget);
  for (const std::string& key : open) {
    const ChunkId id{keys::second_id(key)};
    std::optional<ChunkRecord> chunk = tx.chunk(id);
    if (chunk && chunk->refs == 0) drop_grant(tx, id, *chunk);
    work.next = id.value + 1;
  }
  return spend(budget, open.size());
}

// The locks are void since the session ended, but their records are still there.
bool release_locks_step(Transaction& tx, SessionId session, uint64_t& place, uint32_t& budget) {
  const std::string prefix = keys::prefix(keys::Kind::kSessionLocks, session.value);
  const std::vector<std::string> held = keys_at(tx, prefix, place, budget);
  for (const std::string& key : held) {
    const InodeId inode{keys::second_id(key)};
    InodeLocks locks = tx.locks(inode);
    locks.release_session(session);
    tx.put_locks(inode, locks);
  }
  return spend(budget, held.size());
}

bool release_orphans_step(Transaction& tx, SessionId session, uint64_t& place, uint32_t& budget) {
  const std::string prefix = keys::prefix(keys::Kind::kSessionOrphan, session.value);
  const std::vector<std::string> held = keys_at(tx, prefix, place, budget);
  for (const std::string& key : held)
    release_orphan(tx, session, InodeId{keys::second_id(key)});
  return spend(budget, held.size());
}

// When a session ends, cut.epoch tells which list is next (0: locks, 1: orphans), and cut.first_index the place in it.
bool end_session_step(Transaction& tx, WorkRecord& work, uint32_t& budget) {
  if (!erase_all(tx, keys::prefix(keys::Kind::kReply, work.session.value), budget)) return false;
  if (work.cut.epoch == 0) {
    if (!release_locks_step(tx, work.session, work.cut.first_index, budget)) return false;
    work.cut = {.first_index = 0, .epoch = 1};
  }
  if (!release_orphans_step(tx, work.session, work.cut.first_index, budget)) return false;
  if (!drop_grants(tx, work, budget)) return false;
  if (tx.counters().level != 0) tx.erase(keys::footprint(work.session));
  if (std::optional<SessionRecord> session = tx.session(work.session)) {
    session->cleaned = true;
    tx.put_session(work.session, std::move(*session));
  }
  return true;
}

// Removes the server's replicas from the records, and then its garbage. The first part adds no garbage for a removed
// server.
bool forget_server_step(Transaction& tx, WorkRecord& work, uint32_t& budget) {
  if (tx.server(work.server)) return true;  // the server is back, and reports its chunks
  const std::vector<std::string> held =
      keys_at(tx, keys::prefix(keys::Kind::kServerChunk, work.server.value), work.next, budget);
  for (const std::string& key : held) {
    const ChunkId id{keys::second_id(key)};
    const std::optional<ChunkRecord> before = tx.chunk(id);
    if (!before) {  // damaged: the index is written with the record
      tx.erase(key);
      continue;
    }
    ChunkRecord after = *before;
    std::erase_if(after.replicas, [&](const ReplicaRecord& replica) { return replica.server == work.server; });
    for (size_t number = 0; after.parts && number < after.parts->parts.size(); ++number) {
      ReplicaRecord& part = after.parts->parts[number];
      if (part.server == work.server) part = {.state = ReplicaState::kMissing};
    }
    write_chunk(tx, id, &*before, after);
  }
  if (!spend(budget, held.size())) return false;
  remove_from_census(tx, work.server);
  const std::string garbage = keys::prefix(keys::Kind::kGarbage, work.server.value);
  const std::vector<std::string> queued = keys_at(tx, garbage, work.cut.first_index, budget);
  for (const std::string& key : queued)
    remove_garbage(tx, work.server, ChunkId{keys::second_id(key)});
  return spend(budget, queued.size());
}

bool do_step(Transaction& tx, WorkRecord& work, uint32_t& budget) {
  switch (work.kind) {
    case WorkRecord::Kind::kRemoveInode:
      return remove_inode_step(tx, work, budget);
    case WorkRecord::Kind::kCut:
      return cut_step(tx, work, budget);
    case WorkRecord::Kind::kSetGoal:
    case WorkRecord::Kind::kMakeCold:
      return set_goal_step(tx, work, budget);
    case WorkRecord::Kind::kEndSession:
      return end_session_step(tx, work, budget);
    case WorkRecord::Kind::kForgetServer:
      return forget_server_step(tx, work, budget);
  }
  return true;
}

}  // namespace

// Work items have consecutive numbers, and are finished in this order. So the number of the first one is the next
// number minus the number of items. If the counters are wrong (`cairn fsck` corrects them), it must be searched for.
static std::string first_work(const Transaction& tx) {
  const CounterRecord& counters = tx.counters();
  std::string key = keys::work(counters.next_work - std::min(counters.next_work, counters.work));
  if (tx.raw(key)) return key;
  const std::string all = keys::prefix(keys::Kind::kWork);
  const std::vector<std::string> first = tx.keys_from(all, all, 1);
  return first.empty() ? std::string() : first.front();
}

void do_work(Transaction& tx, uint32_t budget) {
  while (budget > 0 && tx.counters().work > 0 && !tx.failed()) {
    std::string key = first_work(tx);
    std::optional<std::string> bytes;
    if (!key.empty()) bytes = tx.raw(key);
    WorkRecord work;
    if (!bytes || !decode(*bytes, work)) return;
    uint32_t left = budget;
    const bool finished = do_step(tx, work, left);
    budget = std::min(left, budget - std::min(budget, kItemCost));
    if (finished) {
      tx.erase(std::move(key));
      --tx.counters().work;
    } else {
      tx.put(std::move(key), encode(work));
    }
  }
}

}  // namespace cairn
