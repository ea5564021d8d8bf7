#include "chunkserver/store/kv_chunk_store.h"

#include "chunkserver/store/identity.h"
#include "common/base/log.h"

namespace cairn {

Task<Result<std::unique_ptr<ChunkStore>>> ChunkStore::open(World& world, StoreOptions options, StoreIdentity identity) {
  if (options.segment_size_bytes < kBlockSizeBytes || options.segment_size_bytes > (uint64_t{1} << 40)) {
    co_return Error(ErrorCode::kInvalid, "the size of a segment is out of bounds");
  }
  const uint64_t new_store_id = world.random().next_id();
  std::unique_ptr<BlockingPool> pool = world.make_pool("store-open", 1);
  Result<RecoveredStore> recovered =
      co_await pool->run([&disk = world.disk(), options, identity, boot_id = world.boot_id(), new_store_id] {
        return recover_store(disk, options, identity, boot_id, new_store_id);
      });
  if (!recovered) co_return recovered.error();
  std::unique_ptr<KvChunkStore> store(new KvChunkStore(world, options, std::move(*recovered)));
  StoreParts& parts = store->parts_;
  if (const std::string& home = store->identity_.index; !home.empty())
    parts.space.watch_index(home, SpaceAccount(options.reserve_bytes * options.indexes_beside, options.indexes_beside));
  Result<void> sampled = co_await parts.space.sample();
  if (!sampled) co_return sampled.error();
  if (parts.compression) parts.compression->start();
  log_info("store.opened", "directory={} chunks={} segments={} boot={}", options.folder, parts.numbers.chunks(),
           parts.log.segments().size(), parts.numbers.boot());
  std::unique_ptr<ChunkStore> opened = std::move(store);
  co_return opened;
}

KvChunkStore::KvChunkStore(World& world, const StoreOptions& options, RecoveredStore recovered)
    : world_(world),
      identity_(recovered.identity),
      disk_(options.disk),
      note_(recovered.note),
      parts_(world, options, std::move(recovered)),
      part_watch_(world, *this, {.may_be_shared = [this](ChunkId part) { return may_have_sibling(part); }}) {}

Task<void> KvChunkStore::close() {
  co_await part_watch_.stop();
  if (!parts_.health.closing()) co_await parts_.close(next_note_);
}

Task<Result<void>> KvChunkStore::join_cluster(ClusterId cluster) {
  StoreHealth& health = parts_.health;
  Result<void> ready = health.usable();
  if (!ready) co_return ready;
  if (identity_.cluster == cluster) co_return Result<void>{};
  StoreIdentity joined = identity_;
  joined.cluster = cluster;
  Result<StoreIdentity> agreed = reconcile_identity(health.folder(), identity_, joined);
  if (!agreed) co_return agreed.error();
  Result<void> written = co_await parts_.commit_pool->run(
      [&disk = world_.disk(), folder = health.folder(), joined] { return write_identity(disk, folder, joined); });
  if (!written) {
    health.fail_if_disk(written.error());
    co_return written;
  }
  identity_ = joined;
  co_return Result<void>{};
}

Task<Result<void>> KvChunkStore::begin_install(ChunkId chunk, uint64_t version, uint64_t sequence, OwnerHint owner,
                                               ChunkId) {
  Result<void> began = co_await parts_.installer.begin(chunk, version, sequence, owner);
  if (began) co_await part_watch_.check(chunk);
  co_return began;
}

Task<bool> KvChunkStore::may_have_sibling(ChunkId part) {
  const std::vector<ChunkId> siblings = siblings_of(part);
  for (const ChunkId sibling : siblings) {
    const Result<ReplicaStatus> found = co_await status(sibling);
    if (!found.failed_with(ErrorCode::kNotFound)) co_return true;
  }
  co_return false;
}

// ---- state and disks

StoreSpace KvChunkStore::space() {
  StoreSpace out;
  out.total_bytes = parts_.space.total_bytes();
  out.chunks = parts_.numbers.chunks();
  out.stores = failed() ? 0 : 1;
  out.stores_failed = failed() ? 1 : 0;
  if (failed()) return out;
  out.parts_apart = part_watch_.apart();
  // Dead data counts as free, because it is reclaimed when space is needed.
  out.free_bytes = parts_.space.free_bytes() + parts_.log.dead_bytes();
  // Erased records count with their plain size.
  if (identity_.index.empty() && !identity_.compressed) out.free_bytes += parts_.merger.reclaimable_bytes();
  if (parts_.space.index_is_full()) out.free_bytes = 0;
  out.freeing_bytes = parts_.purger.queued_bytes() + parts_.reclaimer.freeing_bytes();
  if (parts_.compression) {
    out.freeing_bytes += parts_.compression->segments.freeing_bytes();
    out.saved_bytes = parts_.compression->segments.saved_bytes();
  }
  if (parts_.space.outdated()) parts_.reclaimer.kick();
  return out;
}

std::vector<DiskReport> KvChunkStore::disk_reports() {
  const StoreSpace own = space();
  Load load = moved_;
  for (const BlockingPool* pool : parts_.serving_pools()) {
    load.calls += pool->totals().jobs;
    load.wait_us += to_microseconds(pool->totals().time);
  }
  std::string reason = identity_.index.empty() ? "" : "index in " + identity_.index;
  if (parts_.space.index_is_full()) reason += ", which is full";
  if (failed()) reason = parts_.health.failure()->message();
  return {{.store = identity_.store_id,
           .folder = parts_.health.folder(),
           .total_bytes = own.total_bytes,
           .free_bytes = own.free_bytes,
           .chunks = own.chunks,
           .state = failed() ? "failed" : "ok",
           .reason = reason,
           .load = load,
           .device = disk_.device,
           .filesystem = disk_.filesystem,
           .members = disk_.members,
           .kind = disk_work().hard_disk ? "hdd" : "flash",
           .compresses = parts_.compression && parts_.compression->is_on,
           .saved_bytes = own.saved_bytes,
           .uncompressed_bytes = parts_.compression ? parts_.compression->segments.waiting_bytes() : 0}};
}

Task<Result<void>> KvChunkStore::drain_disk(std::string folder, bool) {
  if (folder != parts_.health.folder()) co_return Error(ErrorCode::kNotFound, "no such data directory: " + folder);
  co_return Error(ErrorCode::kInvalid, folder + " is the only data directory: drain the whole chunkserver");
}

std::vector<std::string> KvChunkStore::failures() const {
  if (!failed()) return {};
  return {parts_.health.folder() + ": " + parts_.health.failure()->message()};
}

}  // namespace cairn
