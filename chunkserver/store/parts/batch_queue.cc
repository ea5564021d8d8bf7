#include "chunkserver/store/parts/batch_queue.h"

#include <optional>
#include <string>
#include <utility>

#include "chunkserver/store/key_layout.h"
#include "common/base/log.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

constexpr size_t kBatchBytesMax = 8 * kMiB;
constexpr int kFullDiskTries = 50;
constexpr Duration kFullDiskPause = 100ms;

// Returns when everything that is ready to run now has run.
Task<void> run_others_first(Executor& executor) {
  Promise<void> posted(executor);
  Future<void> reached = posted.future();
  executor.post([posted = std::move(posted)]() mutable { posted.set({}); });
  Result<void> ignored = co_await std::move(reached);
  (void)ignored;  // kCancelled: the program ends
}

}  // namespace

BatchQueue::BatchQueue(KvStore& kv, BlockingPool& pool, ValueLog& log, SegmentRecords& segments, LogRuns& runs,
                       StoreNumbers& numbers, StoreHealth& health, TaskGroup& io, std::function<void()> reclaim)
    : kv_(kv),
      pool_(pool),
      log_(log),
      segments_(segments),
      runs_(runs),
      numbers_(numbers),
      health_(health),
      io_(io),
      reclaim_(std::move(reclaim)) {}

Task<Result<void>> BatchQueue::commit(std::move_only_function<void(BatchWriter&)> build,
                                      std::vector<ExtentMap::Pending>* blocks) {
  if (health_.failed()) co_return health_.usable();
  jobs_.push_back({std::move(build), blocks, Promise<void>(io_.executor())});
  Future<void> done = jobs_.back().done.future();
  if (!running_) {
    running_ = true;
    io_.spawn(run());
  }
  Result<void> result = co_await std::move(done);
  co_return result;
}

Task<void> BatchQueue::run() {
  co_await run_others_first(io_.executor());  // they may add jobs
  while (!jobs_.empty()) {
    size_t ready = co_await place_together();
    auto writer = std::make_shared<BatchWriter>();  // shared with the pool's job, which may outlive this task
    std::vector<Job> taken;
    while (taken.size() < ready && writer->bytes() < kBatchBytesMax && !health_.failed()) {
      taken.push_back(std::move(jobs_.front()));
      jobs_.pop_front();
      taken.back().build(*writer);
    }
    Result<void> written;
    if (health_.failed()) {
      while (!jobs_.empty()) {
        taken.push_back(std::move(jobs_.front()));
        jobs_.pop_front();
      }
      written = health_.usable();
    } else {
      segments_.finish(*writer);
      std::optional<std::string> numbers = numbers_.take_changed();
      if (numbers) writer->put(store_keys::store(), *numbers);
      written = co_await write(writer);
      if (!written) health_.fail(written.error());
    }
    if (written) {
      log_.free(writer->take_freed());
      reclaim_();
    }
    for (Job& job : taken)
      job.done.set(written);
  }
  running_ = false;
}

Task<size_t> BatchQueue::place_together() {
  size_t jobs = 0;
  std::vector<std::vector<ExtentMap::Pending>*> placed;
  std::vector<BlockBytes> bytes;
  for (const Job& job : jobs_) {
    if (bytes.size() * kBlockSizeBytes >= kBatchBytesMax) break;
    ++jobs;
    if (!job.blocks) continue;
    const std::vector<BlockBytes> own = ExtentMap::unplaced(*job.blocks);
    if (is_mostly_empty(own)) continue;
    placed.push_back(job.blocks);
    bytes.insert(bytes.end(), own.begin(), own.end());
  }
  if (!runs_.wants_log(static_cast<uint32_t>(bytes.size()))) co_return jobs;
  Result<std::vector<LogPlace>> places = co_await runs_.store(std::move(bytes));
  // If the disk is almost full, the key-value store may still use the reserve.
  if (!places) co_return jobs;
  std::span<const LogPlace> left = *places;
  for (std::vector<ExtentMap::Pending>* blocks : placed)
    left = ExtentMap::place(*blocks, left);
  co_return jobs;
}

// The changes have already been applied in memory, so the batch must be written. The reserve should be sufficient. If
// another program has filled the disk, there may be space again soon.
Task<Result<void>> BatchQueue::write(std::shared_ptr<BatchWriter> writer) {
  Result<void> written;
  for (int tries = 0; tries < kFullDiskTries; ++tries) {
    written = co_await despite_shortage(io_.executor(), io_.clock(), [this, writer] {
      return pool_.run([&kv = kv_, writer] { return kv.write(writer->fill(), /*sync=*/true); });
    });
    if (!written.failed_with(ErrorCode::kNoSpace)) break;
    log_warning("store.no_space", "directory={} try={}", health_.folder(), tries);
    Result<void> reclaimed = co_await segments_.reclaim();
    // Rewriting a segment would take the space that the batch needs.
    if (reclaimed && !log_.keeps_extents()) reclaimed = co_await segments_.punch_dead(log_.most_dead());
    Result<void> slept = co_await io_.sleep_for(kFullDiskPause);
    if (!reclaimed || !slept) break;
  }
  co_return written;
}

}  // namespace cairn
