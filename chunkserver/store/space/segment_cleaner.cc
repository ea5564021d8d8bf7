#include "chunkserver/store/space/segment_cleaner.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/log/segment_content.h"
#include "chunkserver/store/owned_task.h"
#include "common/base/crc32c.h"

namespace cairn {

// A copy with blocks in a segment.
struct SegmentCleaner::User {
  ChunkId chunk;
  BodyId body;
  std::vector<uint32_t> groups;  // at most kGroupsMovedMax
};

namespace {

// Segments are cleaned when they contain more dead data than this fraction of the free space.
constexpr uint64_t kDeadPart = 8, kDeadPartIfRewriting = 2;
// On ext4, a hole costs as much as moving this many live blocks.
constexpr uint64_t kMovesAHole = 8;
constexpr size_t kGroupsMovedMax = 8;  // per chunk: 2 MiB
constexpr size_t kGroupsAtOnce = 128;  // concurrent moves share syncs and batches

// Verifies the data before it is moved, so that damaged blocks are reported and not copied.
Result<Buffer> read_verified(SegmentFile& file, const std::vector<ExtentMap::Move>& moves,
                             const std::vector<uint32_t>& checksums, ChunkId chunk) {
  Buffer all = Buffer::allocate(moves.size() * kBlockSizeBytes);
  for (size_t i = 0; i < moves.size();) {
    size_t run = 1;
    while (i + run < moves.size() && moves[i + run].from == moves[i].from.plus(static_cast<uint32_t>(run)))
      ++run;
    Result<void> read =
        file.read(moves[i].from.block, all.mutable_span().subspan(i * kBlockSizeBytes, run * kBlockSizeBytes));
    if (!read) return read.error();
    i += run;
  }
  for (size_t i = 0; i < moves.size(); ++i) {
    if (crc32c(all.span().subspan(i * kBlockSizeBytes, kBlockSizeBytes)) != checksums[i])
      return damaged_block(chunk, moves[i].block);
  }
  return all;
}

}  // namespace

SegmentCleaner::SegmentCleaner(uint64_t bytes_per_second, ChunkTable& chunks, ValueLog& log, KvReader& reader,
                               LogRuns& runs, SegmentRecords& segments, BatchQueue& batches, SpaceGuard& space,
                               StoreHealth& health, TaskGroup& tasks)
    : bytes_per_second_(bytes_per_second),
      chunks_(chunks),
      log_(log),
      reader_(reader),
      runs_(runs),
      segments_(segments),
      batches_(batches),
      space_(space),
      health_(health),
      tasks_(tasks) {}

uint64_t SegmentCleaner::due_bytes() const {
  const uint64_t part = log_.keeps_extents() ? kDeadPartIfRewriting : kDeadPart;
  return log_.dead_bytes() > space_.free_bytes() / part ? log_.dead_bytes() : 0;
}

uint32_t SegmentCleaner::half_dead() const {
  const ValueLog::SegmentPtr worst = log_.keeps_extents() ? log_.find(log_.most_dead()) : nullptr;
  return worst && worst->dead_blocks >= worst->live_blocks ? worst->number : 0;
}

void SegmentCleaner::pause_after(uint64_t bytes) {
  clean_again_at_ = tasks_.clock().now() + Duration(bytes * 1'000'000'000 / bytes_per_second_);
}

Task<Result<bool>> SegmentCleaner::clean_one() {
  const TimePoint now = tasks_.clock().now();
  const uint64_t segment_bytes = uint64_t{log_.segment_blocks()} * kBlockSizeBytes;
  bool may_move = bytes_per_second_ > 0 && now >= move_again_at_;
  bool crowded = due_bytes() > 0;
  const bool has_room = space_.free_bytes() > 2 * segment_bytes;
  uint32_t segment = may_move ? log_.mostly_holes() : 0;
  if (segment != 0 && !has_room && log_.find(segment)->record.compressed()) segment = 0;  // its data would grow
  const bool worth_it = segment != 0 || (may_move && half_dead() != 0);
  if (!crowded && (!worth_it || now < clean_again_at_)) co_return worth_it;
  if (segment == 0) {
    segment = log_.most_dead();
    if (segment == 0) {
      // The dead data is in the active segment. If space is short, do not wait until that is full.
      if (space_.free_bytes() < segment_bytes) log_.retire_active();
      co_return log_.has_work();
    }
    const ValueLog::Segment& worst = *log_.find(segment);
    bool pays = worst.record.shared_ranges == 0 && worst.live_blocks < kMovesAHole * worst.dead_blocks;
    if (!may_move || !pays || !has_room) {
      const uint64_t live_bytes = uint64_t{worst.live_blocks} * kBlockSizeBytes;
      // Each step of a rewrite needs new space before it frees any.
      if (log_.keeps_extents() && std::min(live_bytes, kReserveStepBytes) > space_.disk_free_bytes()) co_return false;
      Result<void> punched = co_await segments_.punch_dead(segment);
      if (!punched) co_return punched.error();
      if (!crowded) pause_after(live_bytes);
      co_return true;
    }
  }
  Result<void> moved = co_await move_out(segment);
  if (!moved) co_return moved.error();
  co_return true;
}

Task<Result<void>> SegmentCleaner::move_out(uint32_t segment) {
  // Several groups of a chunk are moved together.
  auto read_users = [segment](KvIterator& view) -> Result<std::vector<User>> {
    const Result<std::vector<SegmentUser>> groups = users_of(view, segment);
    if (!groups) return groups.error();
    std::vector<User> users;
    for (const SegmentUser& one : *groups) {
      if (!one.chunk) return Error(ErrorCode::kCorrupt, "the record of a segment's user is damaged");
      bool same = !users.empty() && users.back().body == one.body && users.back().groups.size() < kGroupsMovedMax;
      if (!same) users.push_back({one.chunk, one.body, {}});
      users.back().groups.push_back(one.group);
    }
    return users;
  };
  Result<std::vector<User>> users = co_await reader_.scan(read_users);
  if (!users) co_return users.error();
  uint64_t bytes = 0;
  for (size_t next = 0; next < users->size();) {
    std::vector<Future<uint64_t>> moves;
    for (size_t groups = 0; next < users->size() && groups < kGroupsAtOnce; ++next) {
      // Syncs cost a hard disk far more than small files do. Flash takes few at a time, which keeps its queues short.
      groups += log_.hard_disk() ? (*users)[next].groups.size() : kGroupsMovedMax;
      moves.push_back(start_owned(tasks_, move_groups(std::move((*users)[next]), segment)));
    }
    Result<void> all;
    for (Future<uint64_t>& move : moves) {
      Result<uint64_t> moved = co_await std::move(move);
      if (moved) bytes += *moved;
      if (!moved && all) all = moved.error();
    }
    if (tasks_.stop_requested()) co_return Result<void>{};
    if (!all) {
      // Pause, or the same segment would be chosen again immediately.
      move_again_at_ = tasks_.clock().now() + 60s;
      co_return all;
    }
  }
  // If nothing was moved, all users of the segment are being removed or rewritten: check again later.
  pause_after(bytes);
  if (bytes == 0) clean_again_at_ += 10s;
  co_return Result<void>{};
}

// Moves these groups' blocks from the segment to the active one. Returns the number of bytes moved.
Task<Result<uint64_t>> SegmentCleaner::move_groups(User user, uint32_t segment) {
  Result<ChunkPtr> found = co_await chunks_.find(user.chunk);
  if (found.failed_with(ErrorCode::kNotFound)) co_return uint64_t{0};
  if (!found) co_return found.error();
  ChunkPtr chunk = std::move(*found);
  if (chunk->body != user.body) co_return uint64_t{0};
  Semaphore::Permit permit = co_await chunk->commit_mutex.lock();
  if (chunk->removed) co_return uint64_t{0};
  Result<void> loaded = co_await chunks_.load_groups(chunk, user.groups);
  if (!loaded) co_return loaded.error();
  std::vector<ExtentMap::Move> moves;
  std::vector<uint32_t> checksums;  // of each
  for (uint32_t group : user.groups) {
    const ExtentGroup* extents = chunk->map.committed(group);
    for (uint32_t i = 0; extents && i < kBlocksPerGroup; ++i) {
      const BlockEntry& entry = extents->at(i);
      if (entry.kind != BlockKind::kLog || entry.place.segment != segment) continue;
      moves.push_back({group * kBlocksPerGroup + i, entry.place, {}});
      checksums.push_back(entry.checksum);
    }
  }
  if (moves.empty()) co_return uint64_t{0};
  uint32_t blocks = static_cast<uint32_t>(moves.size());
  Result<void> space = co_await space_.take(blocks * kBlockSizeBytes);
  if (!space) co_return space.error();
  ValueLog::Pin pin = log_.pin();
  std::shared_ptr<SegmentFile> file = log_.file(segment);  // with the pin, because the compressor may replace it
  if (!file) co_return uint64_t{0};
  Result<Buffer> bytes = co_await reader_.run([file, moves, checksums, chunk = chunk->id](const KvLookup&) {
    return read_verified(*file, moves, checksums, chunk);
  });
  pin.reset();  // on a full disk, the batch below waits for all readers
  if (!bytes) {
    health_.report_bad(chunk->id, bytes.error());
    co_return bytes.error();
  }
  const PiecePtr piece = std::make_shared<Piece>(std::move(*bytes), std::move(checksums));
  Result<std::vector<LogPlace>> places = co_await runs_.store(blocks_of(piece));
  if (!places) co_return places.error();
  for (uint32_t i = 0; i < blocks; ++i)
    moves[i].to = (*places)[i];
  Result<void> moved = co_await batches_.commit([this, &chunk, &moves](BatchWriter& writer) {
    std::vector<LogPlace> unused;
    segments_.add(writer, *chunk, chunk->map.plan_moves(moves, unused));
    log_.free_uncommitted(unused);
  });
  if (!moved) co_return moved.error();
  co_return uint64_t{blocks} * kBlockSizeBytes;
}

}  // namespace cairn
