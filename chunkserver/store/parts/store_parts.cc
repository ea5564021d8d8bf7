#include "chunkserver/store/parts/store_parts.h"

#include <utility>

#include "common/base/bytes.h"
#include "common/base/log.h"

namespace cairn {
namespace {

constexpr size_t kLogThreads = 3;  // writes and syncs of the value log
constexpr size_t kReadThreads = 32;  // an NVMe disk needs this many reads in flight

// The compressor writes a new file before it frees the old one, so writers leave it the space of a segment.
SpaceAccount account_for(const StoreOptions& options, const StoreIdentity& identity) {
  const uint64_t for_rewrites = identity.compressed ? options.segment_size_bytes * options.disk.directories : 0;
  return SpaceAccount(options.reserve_bytes + for_rewrites, options.disk.directories);
}

}  // namespace

StoreParts::StoreParts(World& world, const StoreOptions& options, RecoveredStore recovered)
    : io(std::make_unique<TaskGroup>(world.executor(), world.clock())),
      tasks(std::make_unique<TaskGroup>(world.executor(), world.clock())),
      lock(std::move(recovered.lock)),
      log_lock(std::move(recovered.log_lock)),
      kv(std::move(recovered.kv)),
      log_pool(world.make_pool("store-log", kLogThreads)),
      log(world, options.folder + "/log", options.segment_size_bytes, *log_pool, recovered.keeps_extents,
          options.hard_disk),
      commit_pool(world.make_pool("store-commit", 1)),
      read_pool(world.make_pool("store-read", kReadThreads)),
      merge_pool(world.make_pool("store-merge", 1)),
      meter(std::make_shared<DiskMeter>(options.hard_disk)),
      health(options.folder),
      numbers(std::move(recovered.record)),
      kv_reader(*kv, *read_pool),
      chunks(world.executor(), world.clock(), options.cache_limit_bytes, kv_reader, numbers, health),
      flusher(options.unsynced_limit_bytes, options.hard_disk, health, *tasks,
              [this](ChunkPtr chunk) { return committer.commit(std::move(chunk)); }),
      space(world, *read_pool, account_for(options, recovered.identity), flusher, log, health,
            [this] { reclaimer.kick(); }),
      runs(options.inline_limit_bytes, log, space, flusher, health, *io, *tasks),
      segments(log, kv_reader, *log_pool, health),
      batches(*kv, *commit_pool, log, segments, runs, numbers, health, *io, [this] { reclaimer.kick(); }),
      rounds(runs, *io),
      mover(chunks, kv_reader, runs, rounds, segments, batches, space, *tasks),
      committer(chunks, log, runs, rounds, mover, segments, batches, flusher, numbers, health, *tasks),
      fetcher(options.hard_disk, chunks, log, kv_reader, *meter, *tasks),
      reader(chunks, log, kv_reader, fetcher, health),
      writer(world.clock(), chunks, reader, log, runs, space, flusher, health),
      merger(merge_space(options), numbers.next_body(), *kv, *merge_pool, world.clock(), space, health,
             [this] { reclaimer.kick(); }),
      purger(log, kv_reader, segments, batches, merger, health, *tasks),
      remover(chunks, log, batches, flusher, purger, numbers, health, *tasks),
      installer(chunks, runs, space, flusher, committer, remover, numbers, health, *tasks),
      cloner(chunks, log, kv_reader, runs, mover, segments, batches, space, numbers, health, *tasks),
      relatives(chunks, log, kv_reader, segments, reader, committer, space, *tasks),
      cleaner(options.clean_bytes_per_second, chunks, log, kv_reader, runs, segments, batches, space, health, *tasks),
      reclaimer(log, segments, cleaner, merger, space, health, *tasks),
      segment_watch(std::move(recovered.missing_segments), world.disk(), *kv, *merge_pool, log, chunks, health,
                    *tasks) {
  health.on_end([this] {
    if (health.failed()) lock.reset();
  });
  for (size_t queue = 0; queue < DiskMeter::kQueues; ++queue) {
    auto count = [meter = meter, queue](bool ended, TimePoint now, Duration ran) {
      ended ? meter->finished(queue, now, ran) : meter->submitted(queue, now);
    };
    serving_pools()[queue]->wait_for_disk(world.clock(), options.folder, std::move(count));
  }
  for (const auto& [number, record] : recovered.segments)
    log.add_recovered(number, record);
  log.start(recovered.next_segment);
  if (recovered.identity.compressed)
    compression.emplace(world, options, recovered.plain_bodies, *kv, log, segment_watch, *meter, batches, space, health,
                        *tasks);
  for (BodyId body : recovered.doomed)
    purger.purge(body);
}

StoreParts::~StoreParts() {
  tasks.reset();
  io.reset();
}

Task<void> StoreParts::close(uint64_t note) {
  health.begin_close();
  co_await flusher.flush_all(chunks.unsynced());
  co_await tasks->stop();
  log.retire_active();
  Result<void> reclaimed;
  if (!health.failed()) reclaimed = co_await segments.reclaim();
  if (!health.failed() && reclaimed) {
    Result<void> noted = co_await batches.commit([note](BatchWriter& batch) {
      ByteWriter value;
      value.u64(note);
      if (note != 0) batch.put(store_keys::note(), value.str());
    });
    if (!noted) log_error("store.close", "directory={} error={}", health.folder(), quoted(noted.error().message()));
  }
  co_await io->stop();
}

}  // namespace cairn
