#include "fs/client/write/outside_changes.h"

#include <vector>

namespace cairn {

namespace {
// Each one takes a request. If there are more, all are dropped, and only those that are written are opened again.
constexpr size_t kChunksCheckedMax = 16;
}  // namespace

OutsideChanges::OutsideChanges(WriterShared& shared, const Inode& inode, UnsentWrites& unsent, WrittenChunks& chunks,
                               PendingAttributes& pending)
    : shared_(shared),
      inode_(inode),
      unsent_(unsent),
      chunks_(chunks),
      pending_(pending),
      leased_at_(shared.world.clock().now()) {}

// ---------------------------------------------------------------- other mounts

Task<void> OutsideChanges::heard(Attributes attributes, Lease lease) {
  // Otherwise, the answer to a later commit has already arrived.
  if (attributes.change >= inode_.attributes.change) shared_.learned(attributes, lease, false);
  moved_elsewhere();
  if (!pending_.dirty()) pending_.follow();
  co_await check_chunks();
}

void OutsideChanges::moved_elsewhere() {
  if (!pending_.outdated()) return;
  shared_.ranges.forget(inode_.id());
  pending_.follow();
  chunks_.retire_all();
}

// Another session may have opened a chunk since without writing to it, or its data was lost. The file's content has not
// changed then, but writes with the old version would be refused for good.
Task<void> OutsideChanges::check_chunks() {
  if (chunks_.size() > kChunksCheckedMax && !pending_.dirty()) chunks_.retire_all();
  std::vector<uint64_t> indexes;
  for (const auto& [index, chunk] : chunks_.all())
    indexes.push_back(index);
  for (uint64_t index : indexes) {
    const WrittenChunk* chunk = chunks_.find(index);
    if (!chunk || pending_.dirty()) continue;
    std::shared_ptr<ChunkWriter> writer = chunk->writer;
    RenewGrantRequest request{.chunk = writer->chunk()};
    auto reply = co_await shared_.master.ask(request);
    bool ours = reply ? reply->version == writer->version() : !reply.failed_with(ErrorCode::kStale);
    chunk = chunks_.find(index);
    if (!ours && !pending_.dirty() && chunk && chunk->writer == writer) chunks_.retire(index);
  }
}

void OutsideChanges::let_go_of_idle() {
  if (shared_.leases.writes(inode_)) lease_seen();
  if (leased_at_ + std::chrono::milliseconds(kWriterKeepsChunksMs) > shared_.world.clock().now()) return;
  (void)chunks_.retire_committed();
}

// ---------------------------------------------------------------- the masters

void OutsideChanges::truncated(const Attributes& attributes) {
  shared_.ranges.forget(inode_.id());
  pending_.truncated(attributes);
  // Data that was written through a mapping while the request was in flight counts as earlier.
  unsent_.drop(attributes.size, UINT64_MAX);
  chunks_.retire_within(chunk_index(attributes.size), UINT64_MAX);  // chunks entirely below the new end stay
  if (chunks_.empty() && unsent_.empty()) pending_.clean();
}

void OutsideChanges::replaced(const Attributes& attributes, uint64_t first, uint64_t end) {
  shared_.ranges.forget(inode_.id());
  pending_.replaced(attributes);
  // Data that was written through a mapping while the request was in flight counts as earlier.
  unsent_.drop(first * kChunkSizeBytes, end * kChunkSizeBytes);
  chunks_.retire_within(first, end);
  if (chunks_.empty() && unsent_.empty()) pending_.clean();
}

Task<Result<void>> OutsideChanges::ask_end(Deadline until) {
  const uint64_t cuts = pending_.cuts();
  GetAttributesRequest request{.inode = inode_.id()};
  auto reply = co_await shared_.master.ask_until(request, until);
  if (!reply) co_return reply.error();
  if (reply->attributes.change >= inode_.attributes.change) shared_.learned(reply->attributes, reply->lease, false);
  pending_.grow_to(inode_.attributes.size);
  if (pending_.cuts() == cuts) pending_.end_is_known();
  co_return Result<void>();
}

Task<Result<void>> OutsideChanges::ask_size(Deadline until) {
  // The change may still be under way, and a question would overtake it. This empty change follows it in the log, or
  // acknowledges its number, so that the masters refuse it. Only an even older unanswered change prevents that.
  const Result<MutationReply> fenced = co_await shared_.master.mutate_until(ReturnChunksOp{}, until);
  if (!fenced) co_return fenced.error();
  GetAttributesRequest request{.inode = inode_.id()};
  auto reply = co_await shared_.master.ask_until(request, until);
  if (!reply) co_return reply.error();
  pending_.doubt_size(false);
  if (pending_.dirty()) co_return Result<void>();
  shared_.learned(reply->attributes, reply->lease, false);
  truncated(inode_.attributes);
  co_return Result<void>();
}

}  // namespace cairn
