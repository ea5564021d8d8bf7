#include "fs/client/write/write_space.h"

#include <utility>

#include "common/base/units.h"
#include "fs/client/data/temporary_errors.h"
#include "fs/client/write/servers_wait.h"

namespace cairn {

namespace {
constexpr uint64_t kUnreservedBytesMax = kMiB;  // the margins absorb such errors
}  // namespace

WriteSpace::WriteSpace(WriterShared& shared, const Inode& inode, const PendingAttributes& pending,
                       const CodedChunks& coded, const Sender& sender, Committer& committer, TaskGroup& tasks)
    : shared_(shared),
      inode_(inode),
      pending_(pending),
      coded_(coded),
      sender_(sender),
      committer_(committer),
      tasks_(tasks),
      turn_(shared.world.executor()) {}

// A chunkserver stores whole blocks. Writes that follow one another share those at their ends.
SpaceNeed WriteSpace::need_of_write(uint64_t offset, uint64_t size) const {
  return {.goal = inode_.attributes.goal,
          .min_copies = inode_.attributes.min_copies,
          .bytes = size + (offset == last_end_ ? 0 : 2 * kBlockSizeBytes),
          .inode = inode_.id(),
          .offset = offset,
          .length = size};
}

// Only the leader knows what the first write to a cold chunk costs.
std::optional<WriteSpace::Taken> WriteSpace::try_take(uint64_t offset, uint64_t size) {
  if (turn_.free() == 0 || sender_.lacks_space() || coded_.must_decode(offset, size)) return std::nullopt;
  const SpaceNeed need = need_of_write(offset, size);
  std::optional<Taken> taken = shared_.shares.try_take(need.goal, need.min_copies, need.bytes);
  if (taken) note_write(offset, size);
  return taken;
}

void WriteSpace::note_write(uint64_t offset, uint64_t size) {
  last_end_ = offset + size;
  if (offset + size > reserved_end_) unreserved_bytes_ += size;
}

Task<Result<WriteSpace::Taken>> WriteSpace::take(uint64_t offset, uint64_t size, RequestId request) {
  const SpaceNeed need = need_of_write(offset, size);
  note_write(offset, size);
  return wait_for(need, request);
}

Task<Result<WriteSpace::Taken>> WriteSpace::take_for_reservation(uint64_t offset, uint64_t length, uint64_t bytes) {
  // The masters assume that the data of a commit fills its reservations (count_reserved()).
  if (unreserved_bytes_ > kUnreservedBytesMax && pending_.uncommitted()) {
    const Result<void> committed = co_await committer_.sync(Committer::Kind::kAll);
    if (!committed) co_return committed.error();
  }
  unreserved_bytes_ = 0;
  SpaceNeed need = need_of_write(offset, length);
  need.bytes = bytes;
  need.reserves = true;
  Result<Taken> taken = co_await wait_for(need, 0);
  if (!taken || shared_.shares.are_promised()) co_return taken;
  const Result<StatFsReply> space = co_await shared_.master.ask(StatFsRequest{.inode = need.inode});
  if (!space) co_return space.error();
  if (bytes > space->free_bytes) co_return Error(ErrorCode::kNoSpace, "the cluster has too little free space");
  co_return taken;
}

Task<Result<WriteSpace::Taken>> WriteSpace::wait_for(SpaceNeed need, RequestId request) {
  const Deadline deadline = shared_.deadline(request);
  ServersWait wait(shared_, need.inode, chunk_index(need.offset), shared_.patience.now(), deadline);
  const Result<Semaphore::Permit> turn = co_await shared_.patience.acquire(turn_, 1, deadline);
  if (!turn) co_return Error(ErrorCode::kIo, "an earlier write to the file did not get its space in time");
  Result<void> ready;
  if (sender_.lacks_space()) ready = co_await committer_.sync(Committer::Kind::kAll, request);
  for (bool has_committed = false; ready;) {
    const bool is_exact = need.reserves || !coded_.must_decode(need.offset, need.length);
    Result<Taken> taken = co_await shared_.shares.ask(need, is_exact, deadline);
    const bool is_refused = taken.failed_with(ErrorCode::kNoSpace) || taken.failed_with(ErrorCode::kTooFewReplicas);
    // Other errors are left to the call: the mount may not write, or the leader runs 0.7.0.
    if (!is_refused) co_return taken || is_temporary(taken.code()) ? std::move(taken) : Taken();
    // The leader must know the file's reservations and data: this call may have its space there.
    if (pending_.uncommitted() && !std::exchange(has_committed, true)) {
      ready = co_await committer_.sync(Committer::Kind::kAll, request);
    } else if (taken.failed_with(ErrorCode::kNoSpace)) {
      co_return taken;
    } else {
      ready = co_await wait.pause_after(taken.error(), tasks_);
    }
  }
  co_return ready.error();
}

void WriteSpace::keep_until_committed(Taken space, uint64_t end) {
  reserved_end_ = std::max(reserved_end_, end);
  reserved_.add(std::move(space));
  follow();
}

void WriteSpace::follow() {
  if (pending_.reservations().empty()) reserved_ = {};
}

}  // namespace cairn
