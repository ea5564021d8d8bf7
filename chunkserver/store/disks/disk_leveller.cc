#include "chunkserver/store/disks/disk_leveller.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "chunkserver/store/family_copy.h"
#include "common/base/log.h"
#include "common/base/part_id.h"

namespace cairn {

namespace {
constexpr Duration kPeriod = std::chrono::seconds(10);
constexpr Duration kPauseIfStuck = std::chrono::minutes(30);  // after a pass that found no better place for any chunk
constexpr size_t kChunksAPart = 32;
constexpr size_t kSweptAtOnce = 256;
constexpr int kPauseAfterVerifying = 3;  // times as long as it took
constexpr uint32_t kPieceBytes = kMiB;
// Rebalancing begins when one disk is this much fuller than another, and ends when the difference is kEndPercent.
constexpr double kBeginPercent = 10;
constexpr double kEndPercent = 2;

}  // namespace

bool is_newer(const ReplicaStatus& a, const ReplicaStatus& b) {
  auto rank = [](const ReplicaStatus& copy) {
    return std::tuple(copy.version, copy.complete, copy.sequence, copy.state == ChunkState::kSealed);
  };
  return rank(a) > rank(b);
}

DiskLeveller::DiskLeveller(World& world, DataDisks& disks, MoveGate& gate, PartWatch& part_watch, Routing routing)
    : world_(world),
      disks_(disks),
      gate_(gate),
      part_watch_(part_watch),
      routing_(std::move(routing)),
      moving_(world.executor()),
      removing_(world.executor()),
      wanted_(world.executor()),
      tasks_(world.executor(), world.clock()) {}

void DiskLeveller::start() {
  tasks_.on_stop([this] { wanted_.notify_all(); });
  tasks_.spawn(run());
}

Task<void> DiskLeveller::stop() {
  co_await tasks_.stop();
}

Task<void> DiskLeveller::wait_for_removal() {
  (void)co_await removing_.lock();
}

Task<Result<void>> DiskLeveller::remove_spare(ReplicaStatus spare, uint32_t from, uint32_t keeper) {
  const Mutex::Permit permit = co_await removing_.lock();
  if (!usable(keeper)) co_return ErrorCode::kConflict;
  const Result<void> removed = co_await disks_.ask(from, store(from).remove(spare.chunk, spare.version));
  co_return removed;
}

Task<void> DiskLeveller::run() {
  while (!tasks_.stop_requested()) {
    bool more = co_await move_some();
    if (!more) (void)co_await wanted_.wait_until(world_.clock(), world_.clock().now() + kPeriod);
  }
}

void DiskLeveller::remove_leftovers() {
  if (!tasks_.stop_requested() && !std::exchange(sweeping_, true)) tasks_.spawn(sweep());
}

Task<void> DiskLeveller::sweep() {
  (void)co_await tasks_.sleep_for(kPeriod);  // meanwhile the listing learns where the chunks are
  for (uint32_t from = 0; from < disks_.size(); ++from) {
    for (ChunkId after; usable(from) && !tasks_.stop_requested();) {
      const Result<ChunkPage> page = co_await disks_.ask(from, store(from).list(after, kSweptAtOnce));
      if (!page || page->chunks.empty()) break;
      for (const ReplicaStatus& status : page->chunks)
        co_await remove_if_leftover(status.chunk, from);
      after = page->chunks.back().chunk;
    }
  }
  sweeping_ = false;
}

Task<void> DiskLeveller::remove_if_leftover(ChunkId chunk, uint32_t from) {
  if (tasks_.stop_requested()) co_return;
  const Result<std::optional<uint32_t>> number = co_await routing_.locate(chunk);
  if (!number || !*number || **number == from) co_return;
  // A disk from another server brings a real replica, which repair may be unable to replace.
  if (store(from).identity().formerly != store(**number).identity().formerly) co_return;
  const Mutex::Permit permit = co_await moving_.lock();  // the new copy of a move looks like a leftover
  if (usable(from)) (void)co_await check_served(chunk, from);
}

std::vector<uint32_t> DiskLeveller::others_with_room(uint32_t except) const {
  std::vector<uint32_t> others;
  for (uint32_t number = 0; number < disks_.size(); ++number) {
    if (number != except && disks_.accepts_chunks(number)) others.push_back(number);
  }
  std::ranges::sort(others, {}, [this](uint32_t number) { return disks_.percent_used(number); });
  return others;
}

std::optional<uint32_t> DiskLeveller::apart_from(const std::vector<uint32_t>& siblings, uint32_t except) const {
  for (const uint32_t number : others_with_room(except)) {
    if (!disks_.shares_disk(number, siblings)) return number;
  }
  return std::nullopt;
}

Task<void> DiskLeveller::separate(ChunkId part) {
  const Mutex::Permit permit = co_await moving_.lock();
  const Result<std::optional<uint32_t>> from = co_await routing_.locate(part);
  const Result<std::vector<uint32_t>> siblings = co_await routing_.locate_siblings(part);
  if (!from || !*from || !siblings || !disks_.shares_disk(**from, *siblings)) co_return;
  if (const std::optional<uint32_t> to = apart_from(*siblings, **from)) (void)co_await move(part, **from, *to);
}

Task<bool> DiskLeveller::move_some() {
  for (const DataDisks::InUse& disk : disks_.all_in_use()) {
    if (!disk.draining || store(disk.number).space().chunks == 0) continue;
    bool moved = co_await move_from(disk.number, kChunksAPart, /*draining=*/true);
    if (moved) co_return true;
  }
  std::optional<uint32_t> fullest;
  double most = 0, least = 100;
  for (const DataDisks::InUse& disk : disks_.all_in_use()) {
    if (disk.draining) continue;
    const double used = disks_.percent_used(disk.number);
    least = std::min(least, used);
    // Directories on one filesystem are equally full.
    if (!fullest || used > most ||
        (used == most && store(disk.number).space().chunks > store(*fullest).space().chunks)) {
      fullest = disk.number;
      most = used;
    }
  }
  levelling_ = most - least > (levelling_ ? kEndPercent : kBeginPercent);
  if (!fullest || !levelling_ || world_.clock().now() < paused_until_) co_return false;
  bool moved = co_await move_from(*fullest, 1, /*draining=*/false);
  co_return moved;
}

Task<bool> DiskLeveller::move_from(uint32_t from, size_t count, bool draining) {
  if (after_.size() <= from) after_.resize(from + 1);
  const ChunkId after = after_[from];
  Result<ChunkPage> page = co_await disks_.ask(from, store(from).list(after, std::max<size_t>(count, kChunksAPart)));
  if (!page) co_return false;
  bool moved = false, left_some = false;
  for (const ReplicaStatus& chunk : page->chunks) {
    if (count == 0 || tasks_.stop_requested()) co_return moved;
    after_[from] = chunk.chunk;
    const Mutex::Permit permit = co_await moving_.lock();
    const Result<std::vector<uint32_t>> siblings = co_await routing_.locate_siblings(chunk.chunk);
    const std::vector<uint32_t> others = others_with_room(from);
    if (others.empty()) co_return false;
    const std::optional<uint32_t> apart = siblings ? apart_from(*siblings, from) : std::nullopt;
    const uint32_t to = apart.value_or(others.front());
    if (!usable(from) || !usable(to)) co_return false;
    const double gain = disks_.percent_used(from) - disks_.percent_used(to);
    const bool stays = !draining && (!apart || gain <= kEndPercent);
    left_some |= stays;
    if (!chunk.complete || stays) continue;
    bool done = co_await move(chunk.chunk, from, to);
    if (!done && draining) done = co_await move_if_written(chunk, from, to);
    moved |= done;
    if (done) --count;
  }
  if (page->last) after_[from] = ChunkId{};
  if (page->last && left_some && !moved) paused_until_ = world_.clock().now() + kPauseIfStuck;
  co_return moved || !page->last;
}

Task<bool> DiskLeveller::move(ChunkId chunk, uint32_t from, uint32_t to) {
  const Result<void> done = co_await move_family(chunk, from, to);
  if (!done && !done.failed_with(ErrorCode::kNotFound) && !done.failed_with(ErrorCode::kConflict))
    log_warning("disk.chunk_not_moved", "chunk={} error={}", chunk, quoted(done.error().message()));
  co_return done.has_value();
}

Task<bool> DiskLeveller::move_if_written(ReplicaStatus listed, uint32_t from, uint32_t to) {
  if (tasks_.stop_requested() || !usable(from) || !usable(to)) co_return false;
  const Result<void> same = co_await unchanged(listed, from);
  if (!same.failed_with(ErrorCode::kConflict)) co_return false;
  const Result<void> served = co_await check_served(listed.chunk, from);
  if (!served) co_return false;
  const bool idle = co_await gate_.close(listed.chunk);
  Result<ReplicaStatus> copied = Error(ErrorCode::kConflict);
  if (idle) copied = co_await copy(listed.chunk, from, to);
  Result<void> switched = Error(ErrorCode::kConflict);
  if (copied) switched = co_await switch_to_copy(*copied, from, to);
  gate_.open();
  co_return switched.has_value();
}

// Each original stays until the next member is copied, because the old directory must compare the two. The newest
// member, which may be in use, comes last and does not wait.
Task<Result<void>> DiskLeveller::move_family(ChunkId chunk, uint32_t from, uint32_t to) {
  Result<std::vector<ChunkId>> relatives = co_await disks_.ask(from, store(from).relatives(chunk, kAnyVersion));
  std::vector<ChunkId> family = relatives.value_or(std::vector<ChunkId>());
  family.push_back(chunk);
  std::ranges::sort(family);
  Result<void> result = Error(ErrorCode::kConflict);  // of `chunk`
  std::optional<ReplicaStatus> previous;
  for (size_t i = 0; i <= family.size(); ++i) {
    std::optional<ReplicaStatus> next;
    if (i < family.size() && !tasks_.stop_requested() && store(to).space().free_bytes >= kChunkSizeBytes) {
      Result<void> served = co_await check_served(family[i], from);
      Result<ReplicaStatus> copied = Error(ErrorCode::kNotFound);
      if (served) copied = co_await copy(family[i], from, to);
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

Task<Result<void>> DiskLeveller::check_served(ChunkId chunk, uint32_t from) {
  Result<std::optional<uint32_t>> number = co_await routing_.locate(chunk);
  if (!number) co_return number.error();
  if (*number == from) co_return Result<void>();
  if (!*number || !usable(**number)) co_return ErrorCode::kNotFound;
  // The copy that stays is verified first: it may be on the disk that had trouble.
  const Result<ReplicaStatus> staying = co_await disks_.ask(**number, store(**number).status(chunk));
  if (!staying) co_return ErrorCode::kNotFound;
  for (uint32_t at = 0; at < staying->length; at += kPieceBytes) {
    const TimePoint began = world_.clock().now();
    Result<void> done = co_await disks_.ask(**number, store(**number).verify(chunk, staying->version, at, kPieceBytes));
    if (done) done = co_await tasks_.sleep_for((world_.clock().now() - began) * kPauseAfterVerifying);
    if (!done) co_return ErrorCode::kNotFound;
  }
  if (!usable(from) || !usable(**number)) co_return ErrorCode::kNotFound;
  Result<ReplicaStatus> leftover = co_await disks_.ask(from, store(from).status(chunk));
  Result<ReplicaStatus> served = co_await disks_.ask(**number, store(**number).status(chunk));
  if (leftover && served && served->complete && !is_newer(*leftover, *served))
    (void)co_await remove_spare(*leftover, from, **number);
  co_return ErrorCode::kNotFound;
}

Task<Result<void>> DiskLeveller::switch_to_copy(ReplicaStatus copied, uint32_t from, uint32_t to) {
  const ChunkId chunk = copied.chunk;
  // If the original's directory is out of use, the copy may already serve requests.
  if (!usable(from) || !usable(to)) co_return ErrorCode::kConflict;
  if (is_part(chunk)) {
    const Result<std::vector<uint32_t>> siblings = co_await routing_.locate_siblings(chunk);
    if (!siblings || disks_.may_share_disk(to, *siblings)) part_watch_.suspect();
  }
  const bool idle = co_await gate_.close(chunk);
  Result<void> done = Error(ErrorCode::kConflict);
  if (idle) done = co_await unchanged(copied, to);
  if (done) done = co_await unchanged(copied, from);
  if (done) {
    done = co_await remove_spare(copied, from, to);
    if (!usable(from)) done = Result<void>();
  }
  if (done) routing_.redirect(chunk, to);
  gate_.open();
  if (!done) (void)co_await remove_spare(copied, to, from);
  if (done) co_await part_watch_.check(chunk);  // the copy of a sibling may have begun during the switch
  co_return done;
}

Task<Result<void>> DiskLeveller::unchanged(ReplicaStatus copied, uint32_t number) {
  Result<ReplicaStatus> now = co_await disks_.ask(number, store(number).status(copied.chunk));
  if (!now) co_return now.error();
  if (now->version != copied.version || now->sequence != copied.sequence || now->state != copied.state)
    co_return ErrorCode::kConflict;
  co_return Result<void>();
}

Task<std::vector<ChunkMapReply::Range>> DiskLeveller::share(ChunkMap map, uint32_t from, uint32_t to) {
  const ChunkId chunk = map.status.chunk;
  const uint64_t version = map.status.version;
  Result<std::vector<ChunkId>> relatives = co_await disks_.ask(from, store(from).relatives(chunk, version));
  if (relatives) relatives = co_await disks_.ask(to, as_result(present_relatives(store(to), *relatives)));
  if (!relatives) co_return std::move(map.data);
  Result<std::vector<SharedBlocks>> shared =
      co_await disks_.ask(from, store(from).shared_blocks(chunk, version, std::move(*relatives)));
  if (!shared) co_return std::move(map.data);
  Result<std::vector<ChunkMapReply::Range>> lacking =
      co_await disks_.ask(to, as_result(share_blocks(store(to), chunk, version, std::move(*shared), map.data)));
  co_return lacking ? std::move(*lacking) : std::move(map.data);
}

Task<Result<ReplicaStatus>> DiskLeveller::copy(ChunkId chunk, uint32_t from, uint32_t to) {
  Result<ChunkMap> map = co_await disks_.ask(from, store(from).map(chunk, kAnyVersion));
  if (!map) co_return map.error();
  const ReplicaStatus status = map->status;
  OwnerHint owner{.inode = status.inode, .index = status.index};
  Result<void> done = co_await disks_.ask(to, store(to).begin_install(chunk, status.version, status.sequence, owner));
  if (!done) co_return done.error();
  const std::vector<ChunkMapReply::Range> lacking = co_await share(std::move(*map), from, to);
  for (const ChunkMapReply::Range& range : lacking) {
    for (uint32_t at = 0; at < range.length && done; at += kPieceBytes) {
      const uint32_t length = std::min(kPieceBytes, range.length - at);
      Result<ReadResult> data =
          co_await disks_.ask(from, store(from).read(chunk, status.version, range.offset + at, length));
      if (data) {
        done = co_await disks_.ask(
            to, store(to).fill(chunk, status.version, data->offset, std::move(data->data), std::move(data->checksums)));
        // A read leaves the checksums to its receiver. Only verify() reports the damage, so that repair replaces it.
        if (done.failed_with(ErrorCode::kCorrupt))
          (void)co_await disks_.ask(from, store(from).verify(chunk, status.version, range.offset + at, length));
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
    Result<ReplicaStatus> finished =
        co_await disks_.ask(to, store(to).finish_install(chunk, status.version, status.length, as));
    if (finished) co_return status;
    done = finished.error();
  }
  (void)co_await disks_.ask(to, store(to).abandon_install(chunk, status.version));
  co_return done.error();
}

}  // namespace cairn
