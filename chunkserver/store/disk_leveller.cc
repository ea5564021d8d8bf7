#include "chunkserver/store/disk_leveller.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "chunkserver/store/family_copy.h"
#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kPeriod = std::chrono::seconds(10);
constexpr size_t kChunksAPart = 32;
constexpr uint32_t kPieceBytes = kMiB;
// Rebalancing begins when one disk is this much fuller than another, and ends when the difference is kEndPercent.
constexpr double kBeginPercent = 10;
constexpr double kEndPercent = 2;

double percent_used(const StoreSpace& space) {
  if (space.total_bytes == 0) return 0;
  return 100 - 100.0 * static_cast<double>(space.free_bytes) / static_cast<double>(space.total_bytes);
}
}  // namespace

bool is_ahead(const ReplicaStatus& a, const ReplicaStatus& b) {
  auto rank = [](const ReplicaStatus& copy) {
    return std::tuple(copy.version, copy.complete, copy.sequence, copy.state == ChunkState::kSealed);
  };
  return rank(a) > rank(b);
}

DiskLeveller::DiskLeveller(World& world, MoveGate& gate, Directories directories)
    : world_(world),
      gate_(gate),
      directories_(std::move(directories)),
      wanted_(world.executor()),
      tasks_(world.executor(), world.clock()) {}

void DiskLeveller::start() {
  tasks_.on_stop([this] { wanted_.notify_all(); });
  tasks_.spawn(run());
}

void DiskLeveller::disk_hangs(uint32_t number) {
  if (std::ranges::find(switching_, number) != switching_.end()) gate_.open();
}

Task<void> DiskLeveller::stop() {
  co_await tasks_.stop();
}

Task<void> DiskLeveller::run() {
  while (!tasks_.stop_requested()) {
    bool more = co_await move_some();
    if (!more) (void)co_await wanted_.wait_until(world_.clock(), world_.clock().now() + kPeriod);
  }
}

std::vector<DiskLeveller::Place> DiskLeveller::others_with_room(uint32_t except) const {
  std::vector<Place> others = directories_.in_use();
  std::erase_if(others, [except](const Place& place) {
    return place.number == except || place.draining || place.store->space().free_bytes < kChunkSizeBytes;
  });
  std::ranges::sort(others, {}, [](const Place& place) { return percent_used(place.store->space()); });
  return others;
}

Task<bool> DiskLeveller::move_some() {
  const std::vector<Place> places = directories_.in_use();
  for (const Place& place : places) {
    if (!place.draining || place.store->space().chunks == 0) continue;
    bool moved = co_await move_from(place, kChunksAPart);
    if (moved) co_return true;
  }
  const Place* fullest = nullptr;
  double most = 0, least = 100;
  for (const Place& place : places) {
    if (place.draining) continue;
    const double used = percent_used(place.store->space());
    least = std::min(least, used);
    if (!fullest || used > most) {
      fullest = &place;
      most = used;
    }
  }
  levelling_ = fullest && most - least > (levelling_ ? kEndPercent : kBeginPercent);
  if (!levelling_) co_return false;
  bool moved = co_await move_from(*fullest, 1);
  co_return moved;
}

Task<bool> DiskLeveller::move_from(const Place& from, size_t count) {
  if (after_.size() <= from.number) after_.resize(from.number + 1);
  const ChunkId after = after_[from.number];
  Result<ChunkPage> page = co_await from.store->list(after, std::max<size_t>(count, kChunksAPart));
  if (!page) co_return false;
  bool moved = false;
  for (const ReplicaStatus& chunk : page->chunks) {
    if (count == 0 || tasks_.stop_requested()) co_return moved;
    after_[from.number] = chunk.chunk;
    const std::vector<Place> others = others_with_room(from.number);
    if (others.empty() || from.store->failed() || others.front().store->failed()) co_return false;
    if (!chunk.complete) continue;
    Result<void> done = co_await move_family(chunk.chunk, from, others.front());
    if (done) {
      moved = true;
      --count;
    } else if (!done.failed_with(ErrorCode::kNotFound) && !done.failed_with(ErrorCode::kConflict)) {
      log_warning("disk.chunk_not_moved", "chunk={} error={}", chunk.chunk, quoted(done.error().message()));
    }
  }
  if (page->last) after_[from.number] = ChunkId{};
  co_return moved || !page->last;
}

// Each original stays until the next member is copied, because the old directory must compare the two. The newest
// member, which may be in use, comes last and does not wait.
Task<Result<void>> DiskLeveller::move_family(ChunkId chunk, Place from, Place to) {
  Result<std::vector<ChunkId>> relatives = co_await from.store->relatives(chunk, kAnyVersion);
  std::vector<ChunkId> family = relatives.value_or(std::vector<ChunkId>());
  family.push_back(chunk);
  std::ranges::sort(family);
  Result<void> result = Error(ErrorCode::kConflict);  // of `chunk`
  std::optional<ReplicaStatus> previous;
  for (size_t i = 0; i <= family.size(); ++i) {
    std::optional<ReplicaStatus> next;
    if (i < family.size() && !tasks_.stop_requested() && to.store->space().free_bytes >= kChunkSizeBytes) {
      Result<void> served = co_await check_served(family[i], from);
      Result<ReplicaStatus> copied = Error(ErrorCode::kNotFound);
      if (served) copied = co_await copy(family[i], *from.store, *to.store);
      if (!copied) {
        if (family[i] == chunk) result = copied.error();
        continue;
      }
      next = *copied;
    }
    if (previous) {
      Result<void> switched = co_await switch_to_copy(*previous, from, to);
      if (previous->chunk == chunk) result = switched;
    }
    previous = next;
  }
  co_return result;
}

ChunkStore* DiskLeveller::store_in_use(uint32_t number) const {
  const std::vector<Place> places = directories_.in_use();
  auto found = std::ranges::find(places, number, &Place::number);
  return found == places.end() || found->store->failed() ? nullptr : found->store;
}

Task<Result<void>> DiskLeveller::check_served(ChunkId chunk, Place from) {
  Result<std::optional<uint32_t>> number = co_await directories_.locate(chunk);
  if (!number) co_return number.error();
  if (*number == from.number) co_return Result<void>();
  ChunkStore* serving = *number ? store_in_use(**number) : nullptr;
  if (!serving) co_return ErrorCode::kNotFound;
  Result<ReplicaStatus> leftover = co_await from.store->status(chunk);
  Result<ReplicaStatus> served = co_await serving->status(chunk);
  if (leftover && served && served->complete && !is_ahead(*leftover, *served))
    (void)co_await from.store->remove(chunk, leftover->version);
  co_return ErrorCode::kNotFound;
}

Task<Result<void>> DiskLeveller::switch_to_copy(ReplicaStatus copied, Place from, Place to) {
  const ChunkId chunk = copied.chunk;
  // If the original's directory is out of use, the copy may already serve requests.
  if (!store_in_use(from.number) || !store_in_use(to.number)) co_return ErrorCode::kConflict;
  switching_ = {from.number, to.number};
  const bool idle = co_await gate_.close(chunk);
  Result<void> done = Error(ErrorCode::kConflict);
  if (idle) done = co_await unchanged(copied, *to.store);
  if (done) done = co_await unchanged(copied, *from.store);
  if (done && !store_in_use(to.number)) done = Error(ErrorCode::kConflict);
  if (done) {
    done = co_await from.store->remove(chunk, copied.version);
    if (!store_in_use(from.number)) done = Result<void>();
  }
  if (done) directories_.redirect(chunk, to.number);
  gate_.open();
  switching_.clear();
  if (!done && store_in_use(from.number)) (void)co_await to.store->remove(chunk, copied.version);
  co_return done;
}

Task<Result<void>> DiskLeveller::unchanged(ReplicaStatus copied, ChunkStore& from) {
  Result<ReplicaStatus> now = co_await from.status(copied.chunk);
  if (!now) co_return now.error();
  if (now->version != copied.version || now->sequence != copied.sequence || now->state != copied.state)
    co_return ErrorCode::kConflict;
  co_return Result<void>();
}

Task<Result<ReplicaStatus>> DiskLeveller::copy(ChunkId chunk, ChunkStore& from, ChunkStore& to) {
  Result<ChunkMap> map = co_await from.map(chunk, kAnyVersion);
  if (!map) co_return map.error();
  const ReplicaStatus status = map->status;
  OwnerHint owner{.inode = status.inode, .index = status.index};
  Result<void> done = co_await to.begin_install(chunk, status.version, status.sequence, owner);
  if (!done) co_return done.error();
  Result<std::vector<ChunkId>> relatives = co_await from.relatives(chunk, status.version);
  std::vector<ChunkId> present = co_await present_relatives(to, relatives.value_or(std::vector<ChunkId>()));
  Result<std::vector<SharedBlocks>> shared = co_await from.shared_blocks(chunk, status.version, std::move(present));
  if (shared) map->data = co_await share_blocks(to, chunk, status.version, std::move(*shared), std::move(map->data));
  for (const ChunkMapReply::Range& range : map->data) {
    for (uint32_t at = 0; at < range.length && done; at += kPieceBytes) {
      const uint32_t length = std::min(kPieceBytes, range.length - at);
      Result<ReadResult> data = co_await from.read(chunk, status.version, range.offset + at, length);
      if (data) {
        done = co_await to.fill(chunk, status.version, data->offset, std::move(data->data), std::move(data->checksums));
      } else {
        done = data.error();
      }
      if (done && tasks_.stop_requested()) done = Error(ErrorCode::kCancelled);
    }
  }
  if (done) {
    const Installed as = status.state == ChunkState::kSealed ? Installed::kSealed
                         : status.verified                   ? Installed::kOpen
                                                             : Installed::kUnverified;
    Result<ReplicaStatus> finished = co_await to.finish_install(chunk, status.version, status.length, as);
    if (finished) co_return status;
    done = finished.error();
  }
  (void)co_await to.abandon_install(chunk, status.version);
  co_return done.error();
}

}  // namespace cairn
