#include "master/chunks/writing/decodings.h"

#include <utility>

namespace cairn {

namespace {
constexpr Duration kDecodingAnswer = std::chrono::seconds(2);  // well below the time for which a mount waits
}  // namespace

Task<Result<DecodeChunkReply>> Decodings::decode(DecodeChunkRequest request) {
  const Key key{request.session, request.inode, request.index};
  const auto [entry, is_new] = jobs_.try_emplace(key);
  if (is_new) entry->second = std::make_shared<Job>(room_.core.world().executor());
  const std::shared_ptr<Job> job = entry->second;
  if (is_new) tasks_.spawn(run(key, job));
  if (!job->result) (void)co_await job->ended.wait_until(room_.clock(), room_.now() + kDecodingAnswer);
  if (!job->result) co_return DecodeChunkReply{.under_way = true};
  if (!*job->result) co_return job->result->error();
  co_return DecodeChunkReply{};
}

Task<void> Decodings::run(Key key, std::shared_ptr<Job> job) {
  const auto [session, inode, index] = key;
  Result<void> done = co_await make_copies(session, inode, index);
  if (!done) {
    const Error error = co_await new_chunks_.refuse(done.error(), session, inode, index);
    done = error;
  }
  // The chunk was decoded, shared or removed meanwhile. Opening it deals with its new state.
  if (done.failed_with(ErrorCode::kConflict) || done.failed_with(ErrorCode::kNotFound)) done = {};
  job->result = std::move(done);
  jobs_.erase(key);
  job->ended.notify_all();
}

Task<Result<void>> Decodings::make_copies(SessionId session, InodeId inode, uint64_t index) {
  auto ask = [inode, index](Machine& machine, ReadMode mode) { return machine.layout(inode, index, 1, mode); };
  const Result<std::vector<FileChunk>> layout = co_await room_.core.read(ask);
  if (!layout) co_return layout.error();
  if (layout->empty() || layout->front().index != index || !layout->front().chunk.is_coded()) co_return Result<void>();
  room_.writer_waits.note(session);  // the pages of a mapping may need many short decodings in a row
  const WriterWaits::Work work(room_.writer_waits, session);
  const Result<FileChunk> own = co_await unsharing_.own_chunk(inode, index);
  if (!own) co_return own.error();
  if (!own->chunk.is_coded()) co_return Result<void>();  // the copy of a shared chunk
  const ChunkLock lock = co_await room_.lock(own->id);
  const Result<Raises::Raised> opened = co_await decoder_.open(own->id, session);
  if (!opened) co_return opened.error();
  // Opening has made the chunk warm, so that it is not coded again. But another session may write it first.
  const Result<void> sealed = co_await raises_.recover_locked(own->id);
  co_return sealed;
}

}  // namespace cairn
