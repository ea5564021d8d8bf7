#include "fs/client/cache/disk_cache.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/scoped_timer.h"

namespace cairn {

namespace {
constexpr size_t kCacheReaders = 16;
constexpr size_t kCacheReadsMax = 1024;  // further ones bypass the cache
constexpr size_t kFillingMax = 128;      // blocks in memory; further misses are not stored
constexpr Duration kDiskPatience = std::chrono::seconds(2);
constexpr Duration kWritePatience = std::chrono::seconds(30);  // with the time in the queue
constexpr Duration kOpenPatience = std::chrono::hours(24);
constexpr Duration kStopPatience = std::chrono::seconds(5);
constexpr Duration kStopPause = std::chrono::milliseconds(2);
constexpr Duration kAvoidDiskFor = std::chrono::seconds(30);
constexpr Duration kOpenAgain = std::chrono::seconds(1);
constexpr Duration kLogErrorsEvery = std::chrono::minutes(10);
}  // namespace

// Makes other reads of a block wait for its fetch, and then gives them its data until it is on the disk.
class DiskCache::Filling {
 public:
  Filling(DiskCache& cache, const BlockKey& key) : cache_(cache), entry_(cache.filling_.emplace(key, Buffer()).first) {}
  ~Filling() {
    cache_.filling_.erase(entry_);
    cache_.changed_.notify_all();
  }
  Filling(const Filling&) = delete;
  Filling& operator=(const Filling&) = delete;

  void arrived(Buffer data) {
    entry_->second = std::move(data);
    cache_.changed_.notify_all();
  }
  const BlockKey& key() const { return entry_->first; }
  const Buffer& data() const { return entry_->second; }

 private:
  DiskCache& cache_;
  std::map<BlockKey, Buffer>::iterator entry_;
};

DiskCache::DiskCache(World& world, DiskCacheOptions options)
    : world_(world),
      options_(std::move(options)),
      changed_(world.executor()),
      hit_bytes_(world.metrics().counter("cairn_client_disk_cache_hit_bytes_total", "bytes read from the disk cache")),
      miss_bytes_(world.metrics().counter("cairn_client_disk_cache_miss_bytes_total",
                                          "bytes that were read, and were not in the disk cache")),
      errors_(world.metrics().counter("cairn_client_disk_cache_errors_total",
                                      "failed or late operations of the disk cache, and damaged blocks")),
      used_bytes_(world.metrics().gauge("cairn_client_disk_cache_bytes", "data in the disk cache")),
      tasks_(world.executor(), world.clock()) {
  if (!enabled()) return;
  readers_ = world.make_pool("cache-read", kCacheReaders);
  writer_ = world.make_pool("cache-write", 1);
  opening_ = true;
  tasks_.spawn(open());
}

template <class T>
Task<Result<T>> DiskCache::on_disk(BlockingPool& pool, Duration patience, std::function<Result<T>()> work) {
  // Shared with work that ends too late.
  auto answer = std::make_shared<Promise<T>>(world_.executor());
  auto result = std::make_shared<std::optional<Result<T>>>();
  pool.submit([work = std::move(work), result] { *result = work(); },
              [answer, result] { answer->set(std::move(**result)); });
  const ScopedTimer timer(world_.clock(), world_.clock().now() + patience, [this, answer] {
    if (!answer->is_set()) avoid_until_ = world_.clock().now() + kAvoidDiskFor;
    answer->set(Error(ErrorCode::kTimeout, "the disk is too slow"));
  });
  const uint64_t stopper = tasks_.on_stop([answer] { answer->set(Error(ErrorCode::kCancelled)); });
  Result<T> done = co_await answer->future();
  tasks_.forget_on_stop(stopper);
  co_return done;
}

Task<void> DiskCache::stop() {
  co_await tasks_.stop();
  close_store();
  const TimePoint until = world_.clock().now() + kStopPatience;
  for (std::unique_ptr<BlockingPool>* pool : {&writer_, &readers_}) {
    while (*pool && (*pool)->pending() > 0 && world_.clock().now() < until)
      (void)co_await changed_.wait_until(world_.clock(), world_.clock().now() + kStopPause);
    // Its destructor would wait for the disk. The threads end with the process.
    if (*pool && (*pool)->pending() > 0) std::ignore = pool->release();
  }
}

// Even closing a file may wait for the disk.
void DiskCache::close_store() {
  if (store_) writer_->submit([store = std::move(store_)]() mutable { store.reset(); }, [] {});
}

// The previous process may still have the lock, or the disk may be mounted later.
Task<void> DiskCache::open() {
  for (Result<void> slept; slept;) {
    auto work = [&disk = world_.disk(), options = options_,
                 now = world_.clock().wall()]() -> Result<std::shared_ptr<BlockStore>> {
      const Result<std::string> folder = options.prepare ? options.prepare() : options.folder;
      if (!folder) return folder.error();
      if (Result<void> made = options.prepare ? Result<void>() : disk.make_folder(*folder); !made) return made.error();
      return BlockStore::open(disk, *folder, options.bytes, now.ns);
    };
    Result<std::shared_ptr<BlockStore>> opened =
        co_await on_disk<std::shared_ptr<BlockStore>>(*writer_, kOpenPatience, std::move(work));
    opening_ = false;
    changed_.notify_all();
    if (opened) {
      store_ = std::move(*opened);
      used_bytes_.set(static_cast<double>(store_->used_bytes()));
      co_return;
    }
    const Error busy(
        ErrorCode::kBusy,
        "another mount uses it, or a previous process waits for its disk: give each mount its own cache_dir");
    note_error(opened.failed_with(ErrorCode::kBusy) ? busy : opened.error(), nullptr);
    slept = co_await tasks_.sleep_for(kOpenAgain);
  }
}

// Further errors do not prolong the distrust. Otherwise small reads of a damaged block would never replace it.
void DiskCache::note_error(const Error& error, const BlockStore* source) {
  if (error.code == ErrorCode::kCancelled) return;
  errors_.add();
  const bool current = store_ && store_.get() == source;
  if (current && error.code == ErrorCode::kStale) {
    close_store();
    opening_ = true;
    tasks_.spawn(open());
  } else if (current && world_.clock().now() >= distrust_until_) {
    distrust_until_ = world_.clock().now() + kAvoidDiskFor;
  }
  TimePoint& quiet_until = quiet_until_[error.code];
  if (world_.clock().now() < quiet_until) return;
  quiet_until = world_.clock().now() + kLogErrorsEvery;
  log_warning("client.disk_cache_failed", "directory={} error={}", quoted(options_.folder), quoted(error.message()));
}

// ---------------------------------------------------------------- finding

DiskCache::Found DiskCache::look_up(BlockStore& store, const Query& query, int64_t now_ns) {
  Result<Buffer> data = store.get(query.key, query.offset, query.size, now_ns);
  if (data) return {.data = std::move(*data)};
  Found miss;
  if (!data.failed_with(ErrorCode::kNotFound)) miss.error = data.error();
  if (!query.warming) {
    miss.unused_since_ns = store.admit({query.key, query.offset}, now_ns);
  } else if (store.has_room(query.warming->ns, now_ns)) {
    miss.unused_since_ns = query.warming->ns;
  }
  return miss;
}

Task<DiskCache::Found> DiskCache::find(Query query) {
  const TimePoint until = world_.clock().now() + kDiskPatience;
  while (opening_) {
    const Result<void> waited = co_await changed_.wait_until(world_.clock(), until);
    opening_ = opening_ && waited;
  }
  for (;;) {
    if (const auto filling = filling_.find(query.key); filling != filling_.end()) {
      const Buffer& data = filling->second;
      if (data.size() >= query.offset + query.size) co_return Found{.data = data.slice(query.offset, query.size)};
      if (!data.empty()) co_return Found();
      co_await changed_.wait();
      continue;
    }
    if (!usable() || readers_->pending() >= kCacheReadsMax) co_return Found();
    const BlockStore* source = store_.get();
    auto work = [store = store_, query, now = world_.clock().wall()] { return look_up(*store, query, now.ns); };
    Result<Found> answer = co_await on_disk<Found>(*readers_, kDiskPatience, std::move(work));
    Found found = answer ? std::move(*answer) : Found{.error = answer.error()};
    if (found.error) note_error(*found.error, source);
    if (!store_) found.unused_since_ns.reset();
    if (!found.data.empty() || !filling_.contains(query.key)) co_return found;
  }
}

void DiskCache::note_miss(const CacheMiss& miss) {
  if (!usable() || readers_->pending() >= kCacheReadsMax) return;
  readers_->submit([store = store_, miss, now = world_.clock().wall()] { store->note_miss(miss, now.ns); }, [] {});
}

// ---------------------------------------------------------------- reading and filling

Task<Result<void>> DiskCache::read(Block block, uint32_t offset, uint32_t size, Payload* out,
                                   std::optional<CacheMiss>* unnoted) {
  const bool may_fetch_block = size == block.size || world_.clock().now() >= distrust_until_;
  Found found = co_await find({.key = block.key, .offset = offset, .size = size});
  (found.data.empty() ? miss_bytes_ : hit_bytes_).add(size);
  if (!found.data.empty()) {
    *out = {std::move(found.data)};
    co_return Result<void>();
  }
  if (!found.unused_since_ns || !may_fetch_block || std::max(filling_.size(), writer_->pending()) >= kFillingMax) {
    Result<void> fetched = co_await block.fetch(offset, size, out);
    // A failed read is repeated with another replica, which must not look like a second miss.
    if (!fetched || found.unused_since_ns) co_return fetched;
    if (unnoted) *unnoted = CacheMiss{block.key, offset};
    if (!unnoted) note_miss({block.key, offset});
    co_return fetched;
  }
  auto filling = std::make_unique<Filling>(*this, block.key);
  Payload data;
  Result<void> fetched = co_await block.fetch(0, block.size, &data);
  if (!fetched) co_return fetched;
  const Buffer whole = flatten(data);
  *out = {whole.slice(offset, size)};
  if (!block.unchanged()) co_return fetched;
  filling->arrived(whole);
  tasks_.spawn(store_later(std::move(filling), *found.unused_since_ns));
  co_return fetched;
}

Task<Result<void>> DiskCache::warm(Block block, WallTime began, Warmed* out) {
  const Found found = co_await find({.key = block.key, .offset = 0, .size = block.size, .warming = began});
  *out = usable() ? Warmed::kFull : Warmed::kFailing;
  if (!found.data.empty()) *out = Warmed::kPresent;
  if (!found.unused_since_ns) co_return Result<void>();
  auto filling = std::make_unique<Filling>(*this, block.key);
  Payload data;
  Result<void> fetched = co_await block.fetch(0, block.size, &data);
  *out = Warmed::kChanging;
  if (!fetched || !block.unchanged()) co_return fetched;
  filling->arrived(flatten(data));
  const Result<void> stored = co_await store(std::move(filling), *found.unused_since_ns);
  const bool full = stored.failed_with(ErrorCode::kTooBig) || stored.failed_with(ErrorCode::kNoSpace);
  *out = full ? Warmed::kFull : Warmed::kFailing;
  if (stored) *out = Warmed::kFetched;
  co_return fetched;
}

Task<Result<void>> DiskCache::store(std::unique_ptr<Filling> filling, int64_t unused_since_ns) {
  if (!store_) co_return Error(ErrorCode::kCancelled);
  const BlockStore* source = store_.get();
  auto work = [store = store_, key = filling->key(), data = filling->data(), unused_since_ns,
               now = world_.clock().wall()] { return store->put(key, data, unused_since_ns, now.ns); };
  Result<void> stored = co_await on_disk<void>(*writer_, kWritePatience, std::move(work));
  if (!stored && !stored.failed_with(ErrorCode::kTooBig)) note_error(stored.error(), source);
  if (store_) used_bytes_.set(static_cast<double>(store_->used_bytes()));
  co_return stored;
}

Task<void> DiskCache::store_later(std::unique_ptr<Filling> filling, int64_t unused_since_ns) {
  (void)co_await store(std::move(filling), unused_since_ns);
}

}  // namespace cairn
