#include "master/chunks/writing/unsharing.h"

#include <algorithm>
#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "master/chunks/compare/sequences.h"
#include "master/chunks/space/cold_room.h"
#include "master/namespace/chunk_table.h"
#include "master/placement/choose.h"

namespace cairn {

namespace {
constexpr int kAttemptsMax = 5;  // the chunk of the file was changed meanwhile

std::vector<ServerId> live_holders(const ServerTable& servers, const ChunkRecord& chunk) {
  std::vector<ServerId> holders;
  for (const ReplicaRecord& replica : chunk.replicas) {
    if (replica.state == ReplicaState::kCurrent && servers.alive(replica.server)) holders.push_back(replica.server);
  }
  return holders;
}

// Whether enough holders are up, but too few servers have space for a clone, or for a copy to clone.
bool is_too_full_to_clone(const ServerTable& servers, const ChunkRecord& chunk, size_t wanted) {
  return live_holders(servers, chunk).size() >= wanted && when_writable(servers, chunk) != Writable::kNow;
}
}  // namespace

// The orders for one copy, and their results.
struct Unsharing::Copy {
  Copy(Executor& executor, FileChunk part_in, InodeId inode_in, ChunkId copy_in)
      : part(std::move(part_in)), inode(inode_in), copy(copy_in), changed(executor) {}
  FileChunk part;
  InodeId inode;
  ChunkId copy;
  size_t waiting = 0;
  bool lacks_space = false;  // a server had no space for its clone
  std::vector<Raises::Answer> made;
  std::vector<ServerId> asked;
  Condition changed;
};

Task<void> Unsharing::clone_at(ServerId server, std::shared_ptr<Copy> unsharing) {
  CloneChunkRequest clone{.source = unsharing->part.id,
                          .source_version = unsharing->part.chunk.version,
                          .target = unsharing->copy,
                          .target_version = 1,
                          .inode = unsharing->inode,
                          .index = unsharing->part.index,
                          .for_writer = true};
  auto made = co_await room_.order(server, std::move(clone));
  if (made && made->status.sequence < unsharing->part.chunk.sequence) {
    made = Error(ErrorCode::kMissingWrites, "the replica is outdated");
    co_await check_refusing_replica(&room_, unsharing->part.id);
  }
  if (made) {
    unsharing->made.push_back({.server = server, .incarnation = made->incarnation, .status = made->status});
  } else {
    if (made.failed_with(ErrorCode::kNoSpace)) unsharing->lacks_space = true;
    room_.chunk_log.failed("master.clone_failed", made.error(), "chunk={} copy={} server={}", unsharing->part.id,
                           unsharing->copy, server);
  }
  --unsharing->waiting;
  unsharing->changed.notify_all();
}

Task<void> Unsharing::clone_on(std::vector<ServerId> targets, std::shared_ptr<Copy> unsharing) {
  unsharing->waiting = targets.size();
  for (ServerId server : targets) {
    unsharing->asked.push_back(server);
    tasks_.spawn(clone_at(server, unsharing));
  }
  while (unsharing->waiting > 0)
    co_await unsharing->changed.wait();
}

// If too few servers have the shared chunk, or space for a clone, other servers first get a copy of it, which is
// deleted again afterwards.
Task<Result<void>> Unsharing::clone_elsewhere(size_t missing, std::shared_ptr<Copy> unsharing) {
  const FileChunk& part = unsharing->part;
  ChooseRequest choose{.room_bytes = part.chunk.allocated_bytes + kLeastRoomBytes};
  choose.count = choose.count_min = static_cast<uint32_t>(missing);
  for (const ReplicaRecord& replica : part.chunk.replicas)
    choose.members.push_back(replica.server);
  const std::vector<ServerId> sources = live_holders(room_.servers, part.chunk);
  if (sources.empty())
    co_return Error(ErrorCode::kTooFewReplicas, "no replica of chunk " + to_string(part.id) + " answers");
  const bool cold = is_too_cold_to_write(part.chunk, sources.size());
  Result<std::vector<ServerId>> chosen = room_.servers.choose(choose, room_.core.world().random().next_u64());
  if (!chosen && cold && only_space_helps(chosen.error(), room_.servers, part.chunk)) co_return no_room_for_copies();
  if (!chosen)
    co_return Error(ErrorCode::kTooFewReplicas,
                    "copying chunk " + to_string(part.id) + ": " + chosen.error().message());
  std::vector<Raises::Answer> filled =
      co_await raises_.order_copies(part.id, part.chunk.version, part.chunk.sequence, sources.front(), *chosen, true);
  std::vector<ServerId> targets;
  for (const Raises::Answer& answer : filled)
    targets.push_back(answer.server);
  co_await clone_on(targets, unsharing);
  // If a chosen server has just died, the next attempt may find space on another one.
  if (!std::ranges::all_of(*chosen, [this](ServerId id) { return room_.servers.alive(id); }))
    unsharing->lacks_space = false;
  for (ServerId server : *chosen)
    co_await give_up_at(server, part.id, part.chunk.version);
  co_return Result<void>();
}

// Queues the server's copy for deletion, unless a record names it.
Task<void> Unsharing::give_up_at(ServerId server, ChunkId chunk, uint64_t version) {
  AddGarbage garbage{.server = server, .chunks = {{.chunk = chunk, .version = version}}};
  Result<ReplyBody> added = co_await room_.core.propose(std::move(garbage), true);
  // If this fails, the server's next report shows the copy.
  if (!added) room_.chunk_log.failed("master.garbage_unsaid", added.error(), "chunk={} server={}", chunk, server);
}

Task<Result<void>> Unsharing::clone_copies(size_t wanted, std::shared_ptr<Copy> unsharing) {
  co_await clone_on(live_holders(room_.servers, unsharing->part.chunk), unsharing);
  Result<void> done;
  if (unsharing->made.size() < wanted) done = co_await clone_elsewhere(wanted - unsharing->made.size(), unsharing);
  co_return done;
}

// Equal open clones are like the replicas of a released chunk, so their first writer needs no version bump. But if a
// server has not answered, only a bump tells its clone from the others.
void Unsharing::release(const Copy& unsharing) {
  const ReplicaStatus& first = unsharing.made.front().status;
  const auto is_ready = [&first](const Raises::Answer& clone) {
    const ReplicaStatus& status = clone.status;
    return status.state == ChunkState::kOpen && status.sequence == first.sequence && status.length == first.length;
  };
  if (unsharing.made.size() < unsharing.asked.size() || !std::ranges::all_of(unsharing.made, is_ready)) return;
  handovers_.released(
      SessionId(),
      {{.chunk = unsharing.copy, .version = first.version, .sequence = first.sequence, .length = first.length}});
}

// The record is read again, because the chunk may have been coded while the caller waited for its lock.
Task<Result<ChunkRecord>> Unsharing::in_copies(ChunkId chunk) {
  Result<ChunkRecord> record = co_await room_.record(chunk);
  if (record && record->is_coded()) {
    const Result<Raises::Raised> decoded = co_await decoder_.open(chunk, SessionId{});
    record = co_await room_.record(chunk);
    if (record && !decoded) co_return decoded.error();
  }
  if (record.failed_with(ErrorCode::kNotFound)) co_return chunk_conflict(chunk, "it was removed");
  co_return record;
}

Task<Result<void>> Unsharing::unshare(InodeId inode, FileChunk part) {
  Result<ChunkRecord> record = co_await in_copies(part.id);
  if (!record) co_return record.error();
  part.chunk = std::move(*record);
  const size_t wanted = std::max<size_t>(part.chunk.min_copies, 1);
  // A failed attempt leaves garbage. Its deletion would count as freed space, and keep the writer waiting in vain.
  if (is_too_full_to_clone(room_.servers, part.chunk, wanted)) co_return no_room_for_copies();
  if (needs_comparing(room_, part.chunk)) {
    const Result<uint64_t> sequence = co_await check_replicas(&room_, {part.id, part.chunk});
    if (!sequence) co_return sequence.error();
    part.chunk.sequence = *sequence;
  }
  UnshareChunk command{.inode = inode, .index = part.index, .chunk = part.id};
  Result<MutationReply> begun = co_await room_.core.propose_for<MutationReply>(command);
  if (!begun) co_return begun.error();
  command.copy = begun->grants.front().chunk;
  auto unsharing = std::make_shared<Copy>(room_.core.world().executor(), part, inode, command.copy);
  room_.cloning.insert(command.copy);
  Result<void> done = co_await clone_copies(wanted, unsharing);
  if (done && unsharing->made.size() < wanted)
    done = Error(ErrorCode::kTooFewReplicas, "chunk " + to_string(part.id) + " cannot be copied for its writer");
  // A clone must stay on its source's disk. If only that disk is full, the trash must not be purged for it.
  if (!done && unsharing->lacks_space) {
    done = is_too_full_to_clone(room_.servers, part.chunk, wanted)
               ? no_room_for_copies()
               : Error(ErrorCode::kNoSpace, "the disks with chunk " + to_string(part.id) + " are full");
  }
  if (done) {
    std::ranges::sort(unsharing->made, {}, &Raises::Answer::server);
    for (const Raises::Answer& answer : unsharing->made)
      command.replicas.push_back(answer.spec());
    command.length = unsharing->made.front().status.length;
    command.allocated_bytes = unsharing->made.front().status.allocated_bytes;
    Result<ReplyBody> said = co_await room_.core.propose(command);
    if (!said) done = said.error();
  }
  room_.cloning.erase(command.copy);
  // Each server that was asked may have a copy, whatever it answered.
  for (ServerId server : unsharing->asked) {
    bool made = std::ranges::find(unsharing->made, server, &Raises::Answer::server) != unsharing->made.end();
    if (!done || !made) co_await give_up_at(server, command.copy, 1);
  }
  if (!done) co_return done;
  release(*unsharing);
  room_.chunk_log.done(ChunkLog::Done::kUnshared, 1, "master.unshared",
                       "inode={} index={} chunk={} copy={} replicas={}", inode, part.index, part.id, command.copy,
                       command.replicas.size());
  co_return done;
}

Task<Result<FileChunk>> Unsharing::own_chunk(InodeId inode, uint64_t index) {
  auto ask = [inode, index](Machine& machine, ReadMode mode) { return machine.layout(inode, index, 1, mode); };
  if (in_snapshot(inode)) co_return Error(ErrorCode::kReadOnly, "snapshots are read-only");
  for (int attempt = 0;; ++attempt) {
    Result<std::vector<FileChunk>> layout = co_await room_.core.read(ask);
    if (!layout) co_return layout.error();
    if (layout->empty() || layout->front().index != index) co_return Error(ErrorCode::kNotFound, "no chunk there");
    FileChunk part = std::move(layout->front());
    if (!part.chunk.shared && !part.frozen) co_return part;
    // A snapshot may have been made before a chunk without a writer was sealed.
    if ((part.chunk.state == ChunkState::kOpen || part.chunk.pending) && attempt < kAttemptsMax) {
      Result<void> sealed = co_await raises_.recover(part.id);
      if (!sealed) co_return sealed.error();
      continue;
    }
    ChunkLock lock = co_await room_.lock(part.id);
    Result<void> done = co_await unshare(inode, std::move(part));
    if (!done && (!done.failed_with(ErrorCode::kConflict) || attempt >= kAttemptsMax)) co_return done.error();
  }
}

}  // namespace cairn
