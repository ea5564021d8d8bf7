#include "chunkserver/store/parts/segment_watch.h"

#include <algorithm>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "chunkserver/store/log/segment_content.h"
#include "common/base/log.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

constexpr Duration kSizesPeriod = 10s;
constexpr size_t kSizesPerStep = 1024;
constexpr Duration kSizesStepPause = 1s;
constexpr int kSearchTimePart = 50;  // searches without a sign of a loss take this fraction of the time
constexpr Duration kRepeatPauseMax = std::chrono::hours(1);
constexpr uint64_t kLossesPerSecond = 4096;  // the agent's list of damaged chunks has a limit

constexpr uint64_t kAllBlocks = UINT32_MAX;

Result<uint64_t> plain_size(Disk& disk, const std::string& path) {
  const Result<std::unique_ptr<File>> file = open_segment(disk, path, {.read_only = true});
  return file ? (*file)->size() : file.error();
}

// 0 for a plain segment. No file has the result if the tables must be read, because they may be damaged.
uint64_t intact_size(const ValueLog::Segment& segment) {
  return segment.record.compressed() && segment.file->is_damaged() ? UINT64_MAX : segment.record.compressed_bytes;
}

// The whole blocks of a file; 0 if it is missing. `compressed_bytes`: from intact_size(). A compressed file of this
// size is not opened. Blocks.
Result<uint64_t> blocks_in_file(Disk& disk, const std::string& path, uint64_t compressed_bytes) {
  Result<uint64_t> bytes = disk.file_size(path);
  if (bytes && compressed_bytes > 0) {
    if (*bytes == compressed_bytes) return kAllBlocks;
    bytes = plain_size(disk, path);
  }
  if (bytes) return *bytes / kBlockSizeBytes;
  if (!bytes.failed_with(ErrorCode::kNotFound)) return bytes.error();
  const Result<bool> has_folder = disk.exists(parent_folder(path));
  if (!has_folder) return has_folder.error();
  if (!*has_folder) return Error(ErrorCode::kNotFound, parent_folder(path) + " is missing");
  return uint64_t{0};
}

// The pointer is weak, so that a waiting job does not keep a removed file's space. Blocks.
bool is_nameless(const std::weak_ptr<SegmentFile>& file) {
  const std::shared_ptr<SegmentFile> held = file.lock();
  return held && held->has_lost_name();
}

struct SegmentLoss {
  uint64_t file_blocks = 0;
  std::map<BodyId, ChunkId> copies;  // with blocks past these
  bool nameless = false;             // as SegmentFile::has_lost_name()
};

// The blocks [file_blocks, end) are lost. Leaves damaged records to the scrubber. Blocks.
Result<SegmentLoss> find_loss(KvIterator& view, uint32_t segment, uint64_t file_blocks, uint64_t end = UINT64_MAX) {
  const Result<std::vector<SegmentUser>> users = users_of(view, segment);
  if (!users) return users.error();
  SegmentLoss loss{file_blocks, {}};
  for (const SegmentUser& user : *users) {
    if (!user.chunk || loss.copies.contains(user.body)) continue;
    const Result<ExtentGroup> extents = read_extents(view, user.body, user.group);
    for (uint32_t i = 0; extents && i < kBlocksPerGroup; ++i) {
      const BlockEntry& entry = extents->at(i);
      const bool is_here = entry.kind == BlockKind::kLog && entry.place.segment == segment;
      if (is_here && entry.place.block >= file_blocks && entry.place.block < end)
        loss.copies.try_emplace(user.body, user.chunk);
    }
  }
  if (Result<void> read = view.status(); !read) return read.error();
  return loss;
}

}  // namespace

SegmentWatch::SegmentWatch(std::vector<uint32_t> missing, Disk& disk, const KvStore& kv, BlockingPool& pool,
                           ValueLog& log, ChunkTable& chunks, StoreHealth& health, TaskGroup& tasks)
    : missing_(std::move(missing)),
      disk_(disk),
      pool_(pool),
      reader_(kv, pool),
      log_(log),
      chunks_(chunks),
      health_(health),
      tasks_(tasks) {}

void SegmentWatch::start() {
  if (health_.usable() && !std::exchange(started_, true)) tasks_.spawn(run());
}

Task<void> SegmentWatch::run() {
  // The newest segments come first: they suffer if the disk returns to an earlier state.
  for (uint32_t below = UINT32_MAX; health_.usable();) {
    const std::vector<uint32_t> missing = missing_;
    for (const uint32_t number : missing)
      co_await search(number);
    std::vector<uint32_t> step;
    for (auto it = log_.segments().lower_bound(below); it != log_.segments().begin() && step.size() < kSizesPerStep;)
      step.push_back((--it)->first);
    const bool last = step.size() < kSizesPerStep;
    below = last ? UINT32_MAX : step.back();
    const Duration pause = last ? kSizesPeriod : kSizesStepPause;
    if (!step.empty()) co_await check(std::move(step), pause / kSearchTimePart);
    if (last) {
      std::erase_if(watched_, [this](const auto& entry) {
        return !log_.find(entry.first) && !std::ranges::binary_search(missing_, entry.first);
      });
    }
    const Result<void> slept = co_await tasks_.sleep_for(pause);
    if (!slept) co_return;
  }
}

Task<void> SegmentWatch::check(std::vector<uint32_t> segments, Duration spare) {
  using Sizes = std::vector<std::pair<uint32_t, uint64_t>>;
  std::vector<std::tuple<uint32_t, uint64_t, std::weak_ptr<SegmentFile>>> files;
  for (const uint32_t number : segments) {
    if (const ValueLog::SegmentPtr segment = log_.find(number))
      files.emplace_back(number, intact_size(*segment), segment->file);
  }
  auto measure = [&disk = disk_, folder = log_.folder(), files = std::move(files)]() -> Result<Sizes> {
    Sizes sizes;
    for (const auto& [number, size, file] : files) {  // after an error, search() tries again
      const std::string path = segment_path(folder, number, size == 0 ? SegmentForm::kPlain : SegmentForm::kCompressed);
      sizes.emplace_back(number, is_nameless(file) ? 0 : blocks_in_file(disk, path, size).value_or(0));
    }
    return sizes;
  };
  const Result<Sizes> sizes = co_await pool_.run(std::move(measure));
  if (!sizes) co_return;
  const TimePoint spare_until = tasks_.clock().now() + spare;
  for (const auto& [number, blocks] : *sizes) {
    const ValueLog::SegmentPtr segment = log_.find(number);
    if (!segment) continue;
    Watched& watched = watched_[number];
    watched.seen_blocks = std::max(watched.seen_blocks, blocks);
    // The records do not contain the length of a segment, so it is known only for those of this process.
    const bool is_own = segment->active || segment->retired;
    if (blocks >= watched.enough_blocks.value_or(is_own ? segment->end_block : log_.segment_blocks())) continue;
    const uint64_t counted = uint64_t{segment->record.live_blocks} + segment->record.dead_blocks;
    const bool suspect = is_own || blocks < std::max(watched.seen_blocks, counted);
    if (suspect || tasks_.clock().now() < spare_until) co_await search(number);
  }
}

Task<void> SegmentWatch::search(uint32_t number) {
  Watched& watched = watched_[number];  // only run() erases it
  if (tasks_.clock().now() < watched.again_at || !health_.usable()) co_return;
  const ValueLog::SegmentPtr segment = log_.find(number);
  if (segment && segment->rewriting) co_return;  // its file loses its name on purpose
  const bool is_final = segment && (segment->record.closed || (!segment->active && !segment->retired));
  const std::string path = log_.path_of(number);
  // The order is pin, view, size: all blocks of the view were written before, and none is freed meanwhile.
  ValueLog::Pin pin = log_.pin();
  const std::weak_ptr<SegmentFile> file = segment ? segment->file : nullptr;
  auto find = [&disk = disk_, path, number, file, compressed_bytes = segment ? intact_size(*segment) : 0,
               in_use = segment != nullptr](KvIterator& view) -> Result<SegmentLoss> {
    const Result<uint64_t> blocks = in_use ? blocks_in_file(disk, path, compressed_bytes) : uint64_t{0};
    Result<SegmentLoss> found = blocks ? find_loss(view, number, *blocks) : blocks.error();
    if (found) found->nameless = is_nameless(file);
    return found;
  };
  Result<SegmentLoss> loss = co_await reader_.scan(std::move(find));
  pin.reset();
  if (loss && loss->nameless && segment->live_blocks > 0) {
    const Result<void> back = co_await put_back(segment);
    if (back || is_shortage(back)) co_return;
    log_error("store.segment_not_put_back", "error={}", quoted(back.error().message()));
  }
  if (loss && segment && (loss->nameless || loss->file_blocks == 0 || !loss->copies.empty())) log_.distrust(*segment);
  if (loss && loss->copies.empty()) {
    if (is_final) watched.enough_blocks = loss->file_blocks;
    std::erase(missing_, number);
    co_return;
  }
  watched.pause = std::clamp(2 * watched.pause, kSizesPeriod, kRepeatPauseMax);
  watched.again_at = tasks_.clock().now() + watched.pause;
  if (!loss) {
    health_.fail_if_disk(loss.error());
    co_return;
  }
  log_error("store.segment_missing", "path={} bytes_left={} chunks={}", path, loss->file_blocks * kBlockSizeBytes,
            loss->copies.size());
  Error error(ErrorCode::kIo, path + (loss->file_blocks == 0 ? " is missing or empty" : " is truncated"));
  co_await report(std::move(loss->copies), std::move(error));
}

// The segment must have live blocks: the pin then keeps the store from removing it.
Task<Result<void>> SegmentWatch::put_back(ValueLog::SegmentPtr segment) {
  const ValueLog::Pin pin = log_.pin();
  Result<void> done = co_await pool_.run([file = log_.file(segment->number)] { return file->put_back(); });
  co_return done;
}

Task<void> SegmentWatch::report_unreadable(LogRange range, Error error) {
  Result<SegmentLoss> loss = co_await reader_.scan([range](KvIterator& view) {
    return find_loss(view, range.place.segment, range.place.block, uint64_t{range.place.block} + range.blocks);
  });
  if (loss) co_await report(std::move(loss->copies), std::move(error));
}

// The masters would take a report about a replaced copy for one about its replacement.
Task<void> SegmentWatch::report(std::map<BodyId, ChunkId> copies, Error error) {
  for (const auto& [body, id] : copies) {
    if (++reports_ % kLossesPerSecond == 0) (void)co_await tasks_.sleep_for(1s);
    const Result<ChunkPtr> chunk = co_await chunks_.find(id);
    if (!health_.usable()) co_return;
    if (chunk && (*chunk)->body == body && !chunks_.incoming(id)) health_.report_bad(id, error);
  }
}

}  // namespace cairn
