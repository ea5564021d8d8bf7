#include <algorithm>
#include <utility>

#include "fs/client/ops/copy_plan.h"
#include "fs/client/ops/mutation.h"

namespace cairn::ops {

namespace {
constexpr uint32_t kPieceBytes = kMiB;  // per read and write
// After this time, the bytes copied so far are the result, and the caller continues: the kernel locks the target
// meanwhile.
constexpr Duration kCopyTime = std::chrono::seconds(5);
// While another program writes to the source, its chunks are sealed only for moments.
constexpr int kCloneAttempts = 4;
constexpr Duration kClonePause = std::chrono::milliseconds(5);

struct Range {  // in the source or the target
  HandleId handle = 0;
  Inode& inode;
  uint64_t offset = 0;
  StillWanted wanted;  // of the target
  Author by = {};      // likewise
};

Task<Result<uint64_t>> copy_bytes(Client& client, const Range& from, const Range& to, uint64_t length) {
  uint64_t done = 0;
  TimePoint until = client.world.clock().now() + kCopyTime;
  while (done < length && client.world.clock().now() < until) {
    auto size = static_cast<uint32_t>(std::min<uint64_t>(length - done, kPieceBytes));
    Result<Payload> data = co_await read(client, from.handle, from.offset + done, size, 0);
    if (!data) co_return data.error();
    Buffer piece = flatten(*data);
    if (piece.empty()) break;  // the source has become shorter
    uint64_t bytes = piece.size();
    Result<void> written = co_await write_for_copy(client, to.by, to.offset + done, std::move(piece), to.wanted);
    if (!written) co_return written.error();
    done += bytes;
  }
  co_return done;
}

// Commits what this mount has written to the source, and seals its chunks: those that several files share are never
// written again.
Task<Result<void>> seal_source(Client& client, const Range& from) {
  FileWriter* writer = from.inode.writer();
  if (!writer) co_return Result<void>();
  Result<void> sealed = co_await writer->seal();
  if (!sealed) co_return sealed;
  // If data was lost, and this handle has not returned the error yet, do not copy the rest. The next fsync returns it.
  const Handles::Handle* handle = client.handles.find(from.handle);
  co_return handle != nullptr && handle->error ? *handle->error : Result<void>();
}

// The master makes the target refer to the source's chunks.
Task<Result<void>> try_clone(Client& client, const Range& from, const Range& to, uint64_t length) {
  FileWriter& target = *to.inode.writer();
  // A trim must not open a chunk that the clone replaces.
  const Result<Semaphore::Permit> no_writes = co_await target.admit(FileWriter::Change::kTruncation);
  if (!no_writes) co_return no_writes.error();
  Result<void> ready = co_await seal_source(client, from);
  if (ready) ready = co_await target.sync();
  if (!ready) co_return ready;
  // A commit of a chunk from before the clone must not reach the master after it.
  Semaphore::Permit no_commits = co_await target.pause_commits();
  if (to.wanted && !to.wanted()) co_return Error(ErrorCode::kInterrupted);
  if (ready = client.handles.check(to.by); !ready) co_return ready;
  CloneRangeOp op{.source = from.inode.id(),
                  .source_offset = from.offset,
                  .target = to.inode.id(),
                  .target_offset = to.offset,
                  .length = length};
  Result<MutationReply> reply = co_await change_inode(client, op, to.inode.id(), 0, to.by);
  if (!reply && outcome_unknown(reply.code())) target.size_in_doubt();
  if (!reply) co_return reply.error();
  uint64_t first = chunk_index(to.offset);
  target.replaced(reply->attributes, first, first + chunks_in(length));
  if (to.inode.reader()) to.inode.reader()->forget_layout();
  client.view.learn(reply->attributes, true);  // the kernel drops the range's pages itself
  co_return Result<void>();
}

Task<Result<void>> clone(Client& client, const Range& from, const Range& to, uint64_t length) {
  for (int attempt = 1;; ++attempt) {
    Result<void> done = co_await try_clone(client, from, to, length);
    if (done) co_return done;
    bool changing = done.failed_with(ErrorCode::kBusy) || done.failed_with(ErrorCode::kConflict) ||
                    done.failed_with(ErrorCode::kTooFewReplicas);
    if (!changing) co_return done;
    if (attempt == kCloneAttempts) co_return Error(ErrorCode::kNotSupported, done.error().message());
    Result<void> slept = co_await client.tasks.sleep_for(kClonePause);
    if (!slept) co_return slept;
  }
}
}  // namespace

Task<Result<uint64_t>> copy_range(Client& client, HandleId from, uint64_t from_offset, HandleId to, uint64_t to_offset,
                                  uint64_t length, StillWanted wanted, RequestId request) {
  Handles::Handle *source = client.handles.find(from), *target = client.handles.find(to);
  if (!source || !target || !target->flags.write) co_return Error(ErrorCode::kBadHandle);
  if (to_offset > kMaxFileSizeBytes || length > kMaxFileSizeBytes - to_offset)
    co_return Error(ErrorCode::kNotSupported);  // the caller then writes, and learns at which byte the limit is
  const Author by = client.handles.author(request, to);
  Result<void> unseen = client.handles.check(by);  // programs fall back to write(2), so it does not count as reported
  if (!unseen) co_return unseen.error();
  Range read{.handle = from, .inode = source->inode, .offset = from_offset, .wanted = {}};
  Range written{.handle = to, .inode = target->inode, .offset = to_offset, .wanted = std::move(wanted), .by = by};
  Using use_source(read.inode), use_target(written.inode);

  Result<AttributesView> source_now = co_await get_attributes(client, read.inode.id());
  if (!source_now) co_return source_now.error();
  Result<AttributesView> target_now = co_await get_attributes(client, written.inode.id());
  if (!target_now) co_return target_now.error();
  CopyPlan plan = plan_copy(from_offset, source_now->attributes.size, to_offset, target_now->attributes.size, length,
                            client.options.clone_min_bytes);
  if (plan.cloned == 0) co_return Error(ErrorCode::kNotSupported);
  Result<uint64_t> copied = co_await copy_bytes(client, read, written, plan.copied);
  if (!copied || *copied < plan.copied) co_return copied;
  read.offset += plan.copied;
  written.offset += plan.copied;
  Result<void> cloned = co_await clone(client, read, written, plan.cloned);
  if (!cloned && plan.copied > 0) co_return plan.copied;
  if (!cloned) co_return cloned.error();
  co_return plan.copied + plan.cloned;
}

}  // namespace cairn::ops
