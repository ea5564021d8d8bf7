#include "fs/client/write/chunk_opener.h"

#include <algorithm>
#include <utility>

#include "fs/client/write/servers_wait.h"

namespace cairn {

Task<Result<std::shared_ptr<ChunkWriter>>> ChunkOpener::open(uint64_t index, Deadline until, bool make) {
  // A writer that broke has lost data, perhaps without a caller that waited for it. Report this before anything else is
  // written. Otherwise the next fsync would succeed without the data.
  std::optional<Error> broken = chunks_.broken();
  if (broken) co_return *broken;
  if (const WrittenChunk* chunk = chunks_.find(index)) co_return chunk->writer;
  WriteErrors::Moment began = errors_.now();
  SessionId session = shared_.master.session();  // the one that holds the lease for this
  Result<bool> there = co_await may_be_there(index, until);
  if (!there) co_return there.error();
  Result<WrittenChunk> opened = WrittenChunk();
  if (*there) opened = co_await open_committed(index, until, session);
  if (opened && !opened->writer && !make) co_return nullptr;
  if (opened && !opened->writer) opened = co_await make_new(index, until);
  if (!opened) co_return opened.error();
  if (errors_.session_ended_since(began)) co_return errors_.last();
  std::shared_ptr<ChunkWriter> writer = opened->writer;
  chunks_.add(index, std::move(*opened));
  holes_.fill(index);
  co_return writer;
}

// Where one chunk is missing, more may be. So the next request covers many indexes.
Task<Result<bool>> ChunkOpener::may_be_there(uint64_t index, Deadline until) {
  if (index * kChunkSizeBytes >= inode_.attributes.size) co_return false;
  holes_.under(shared_.leases.tenure(inode_));
  if (holes_.contains(index)) co_return false;
  if (holes_.question() == 1) co_return true;
  Result<uint64_t> next = co_await next_committed(index, index, until);
  if (!next) co_return next.error();
  co_return *next == index;
}

ChunkWriter::Owner ChunkOpener::owner_of(uint64_t index) const {
  return {.inode = inode_.id(), .index = index, .is_changing = [&inode = inode_] { return inode.changing > 0; }};
}

Task<Result<WrittenChunk>> ChunkOpener::open_committed(uint64_t index, Deadline deadline, SessionId session) {
  OpenChunkRequest request;
  request.inode = inode_.id();
  request.index = index;
  request.released = chunks_.take_released(index).value_or(ReleasedChunk());
  ServersWait wait(shared_, inode_.id(), index, shared_.patience.now(), deadline);
  auto reply = co_await shared_.master.ask_until(request, deadline, session);
  while (reply.failed_with(ErrorCode::kTooFewReplicas)) {
    Result<void> slept = co_await wait.pause_after(reply.error(), tasks_);
    if (!slept) co_return slept.error();
    reply = co_await shared_.master.ask_until(request, deadline, session);
  }
  if (reply.failed_with(ErrorCode::kNotFound)) {
    holes_.learn(index, index + 1, {});
    co_return WrittenChunk();
  }
  if (!reply) co_return reply.error();
  WrittenChunk opened;
  opened.committed_version = reply->grant.version;
  opened.committed_length = static_cast<uint32_t>(reply->length);
  opened.writer = std::make_shared<ChunkWriter>(shared_.world, shared_.master, shared_.servers, owner_of(index),
                                                std::move(reply->grant), reply->sequence, reply->length, reply->limit);
  co_return opened;
}

Task<Result<WrittenChunk>> ChunkOpener::make_new(uint64_t index, Deadline deadline) {
  const Attributes& file = inode_.attributes;
  Result<ChunkGrant> grant = co_await shared_.grants.take(file.goal, file.min_copies, deadline);
  if (!grant) co_return grant.error();
  GrantPool& grants = shared_.grants;
  ChunkWriter::Spares spares;
  spares.take = [&grants, goal = file.goal, min_copies = file.min_copies](TimePoint failed_taken_at, Deadline until) {
    return grants.take_after_failure(failed_taken_at, goal, min_copies, until);
  };
  spares.give_back = [&grants](ChunkId chunk) { grants.give_back({chunk}); };
  WrittenChunk made;
  made.writer = std::make_shared<ChunkWriter>(shared_.world, shared_.master, shared_.servers, owner_of(index),
                                              std::move(*grant), 0, 0, UINT32_MAX, std::move(spares));
  co_return made;
}

Task<Result<uint64_t>> ChunkOpener::next_committed(uint64_t index, uint64_t last, Deadline until) {
  const LeaseKeeper& leases = shared_.leases;
  for (;;) {
    uint64_t tenure = leases.tenure(inode_);
    holes_.under(tenure);
    index = holes_.end_of(index);
    if (index > last) co_return last + 1;
    GetLayoutRequest request{.inode = inode_.id(), .first_index = index, .count = holes_.question()};
    uint64_t content = inode_.attributes.data_change;
    auto reply = co_await shared_.master.ask_until(request, until);
    if (!reply) co_return reply.error();
    uint64_t end = index + request.count;
    holes_.learn(index, end, reply->chunks);
    const std::map<uint64_t, WrittenChunk>& open = chunks_.all();
    for (auto ours = open.lower_bound(index); ours != open.end() && ours->first < end; ++ours)
      holes_.fill(ours->first);  // it is in the file, or will be after the next commit
    // The answer may lack chunks that were committed while it was in flight.
    if (tenure != leases.tenure(inode_) || content != inode_.attributes.data_change) holes_.clear();
    if (!reply->chunks.empty()) co_return std::min(reply->chunks.front().index, last + 1);
    index = end;
  }
}

}  // namespace cairn
