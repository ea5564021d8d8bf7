#include "fs/client/cache/block_store.h"

#include <algorithm>
#include <span>
#include <vector>

#include "common/base/quantity.h"
#include "fs/client/cache/block_record.h"

namespace cairn {

namespace {

constexpr std::string_view kIndexName = "/index-2";
constexpr std::string_view kOldIndexName = "/index-1";  // of 0.4.0
constexpr std::string_view kSegmentPrefix = "segment-";
constexpr uint64_t kSegmentBytesMax = 256 * kMiB;
constexpr uint64_t kSegmentsMin = 16;
constexpr uint64_t kRecordBytesMax = kCacheBlockBytes + 4 * kKiB;
constexpr int64_t kSaveUseEveryNs = 1'000'000'000;
constexpr int64_t kDiskFullNs = 5'000'000'000;

Error removed_by_others() {
  return Error(ErrorCode::kStale, "its files were removed");
}

// A segment begins with the time of its last use.
Result<void> save_use(File& file, int64_t time_ns) {
  return file.write(0, std::as_bytes(std::span(&time_ns, 1)));
}

}  // namespace

// ---------------------------------------------------------------- opening

Result<std::shared_ptr<BlockStore>> BlockStore::open(Disk& disk, const std::string& folder, uint64_t bytes,
                                                     int64_t now_ns) {
  Result<std::unique_ptr<FolderLock>> lock = disk.lock_folder(folder);
  if (!lock) return lock.error();
  const std::string path = folder + std::string(kIndexName);
  const bool was_old = disk.remove(folder + std::string(kOldIndexName)).has_value();
  const bool keep = !was_old && disk.file_size(path).value_or(0) == BlockIndex::bytes_for(bytes);
  Result<std::unique_ptr<File>> index = disk.open(path, {.create = true, .truncate = !keep});
  if (!index) return index.error();
  if (Result<void> sized = (*index)->truncate(BlockIndex::bytes_for(bytes)); !sized) return sized.error();
  auto store = std::make_shared<BlockStore>(disk, folder, bytes, std::move(*lock), std::move(*index));
  if (Result<void> loaded = store->load_segments(keep, now_ns); !loaded) return loaded.error();
  return store;
}

BlockStore::BlockStore(Disk& disk, std::string folder, uint64_t bytes, std::unique_ptr<FolderLock> lock,
                       std::unique_ptr<File> index)
    : disk_(disk),
      folder_(std::move(folder)),
      limit_bytes_(bytes - BlockIndex::bytes_for(bytes)),
      lock_(std::move(lock)),
      index_(std::move(index), BlockIndex::bytes_for(bytes)) {}

std::string BlockStore::path_of(uint32_t segment) const {
  return folder_ + "/" + std::string(kSegmentPrefix) + std::to_string(segment);
}

Result<void> BlockStore::load_segments(bool keep, int64_t now_ns) {
  const Result<std::vector<std::string>> names = disk_.list(folder_);
  if (!names) return names.error();
  for (const std::string_view name : *names) {
    if (!name.starts_with(kSegmentPrefix)) continue;
    const uint32_t number = parse_decimal<uint32_t>(name.substr(kSegmentPrefix.size())).value_or(0);
    if (number == 0) continue;
    last_segment_ = std::max(last_segment_, number);
    const Result<std::unique_ptr<File>> file = disk_.open(path_of(number), {.read_only = true});
    int64_t used_ns = 0;
    if (!keep || !file || !(*file)->read(0, std::as_writable_bytes(std::span(&used_ns, 1)))) {
      (void)disk_.remove(path_of(number));
      continue;
    }
    used_ns = std::clamp<int64_t>(used_ns, 0, now_ns);  // it may be damaged, or the clock was set back
    const uint64_t bytes = std::max<uint64_t>((*file)->size().value_or(0), kCacheRecordBytesMin);
    segments_[number] = {.bytes = bytes, .used_ns = used_ns, .saved_ns = used_ns};
    by_use_.emplace(used_ns, number);
    used_bytes_ += bytes;
  }
  return {};
}

// ---------------------------------------------------------------- reading

bool BlockStore::exists(uint32_t segment) const {
  const std::scoped_lock lock(mutex_);
  return segments_.contains(segment);
}

uint64_t BlockStore::used_bytes() const {
  const std::scoped_lock lock(mutex_);
  return used_bytes_;
}

bool BlockStore::note_use(uint32_t number, int64_t now_ns) {
  const std::scoped_lock lock(mutex_);
  const auto found = segments_.find(number);
  if (found == segments_.end() || now_ns <= found->second.used_ns) return false;
  Segment& segment = found->second;
  by_use_.erase({std::exchange(segment.used_ns, now_ns), number});
  by_use_.emplace(now_ns, number);
  if (now_ns < segment.saved_ns + kSaveUseEveryNs) return false;
  segment.saved_ns = now_ns;
  return true;
}

Result<Buffer> BlockStore::get(const BlockKey& key, uint32_t offset, uint32_t size, int64_t now_ns) {
  const Result<std::optional<BlockIndex::Entry>> entry = index_.find(key, 0);
  if (!entry) return entry.error();
  if (!*entry || !exists((*entry)->segment)) return ErrorCode::kNotFound;
  const Result<std::unique_ptr<File>> file = disk_.open(path_of((*entry)->segment), {});
  if (file.failed_with(ErrorCode::kNotFound) && exists((*entry)->segment)) return removed_by_others();
  if (!file) return file.error();
  Result<Buffer> data = read_record(**file, (*entry)->offset, key, offset, size);
  if (data && note_use((*entry)->segment, now_ns)) (void)save_use(**file, now_ns);
  return data;
}

// ---------------------------------------------------------------- writing

bool BlockStore::is_full(int64_t now_ns) const {
  return used_bytes_ + kRecordBytesMax > (now_ns < disk_full_until_ns_ ? fitting_bytes_ : limit_bytes_);
}

bool BlockStore::has_room(int64_t unused_since_ns, int64_t now_ns) {
  const std::scoped_lock lock(mutex_);
  return !is_full(now_ns) || can_evict(unused_since_ns);
}

std::optional<int64_t> BlockStore::admit(const CacheMiss& miss, int64_t now_ns) {
  if (has_room(0, now_ns)) return 0;
  const std::optional<BlockIndex::Entry> before = index_.find(miss.key, miss.offset).value_or(std::nullopt);
  if (before && has_room(before->missed_ns, now_ns)) return before->missed_ns;
  return std::nullopt;
}

void BlockStore::note_miss(const CacheMiss& miss, int64_t now_ns) {
  (void)index_.put(miss.key, miss.offset, {.missed_ns = now_ns}, [this](uint32_t segment) { return exists(segment); });
}

// Writes to an open file still succeed after it was removed.
Result<void> BlockStore::check_not_removed() {
  Result<bool> found = disk_.exists(folder_ + std::string(kIndexName));
  if (found && *found && appended_) found = disk_.exists(path_of(last_segment_));
  if (!found) return found.error();
  if (!*found) return removed_by_others();
  return {};
}

Result<void> BlockStore::make_room(int64_t unused_since_ns, int64_t now_ns) {
  for (;;) {
    std::unique_lock lock(mutex_);
    if (!is_full(now_ns)) return {};
    if (!can_evict(unused_since_ns)) return Error(ErrorCode::kTooBig, "the cache is full");
    const uint32_t oldest = by_use_.extract(by_use_.begin()).value().second;
    used_bytes_ -= segments_.extract(oldest).mapped().bytes;
    lock.unlock();
    if (oldest == last_segment_) appended_.reset();
    Result<void> removed = disk_.remove(path_of(oldest));
    if (!removed && !removed.failed_with(ErrorCode::kNotFound)) return removed;
  }
}

// After an error, the next record replaces what was written of this one.
Result<void> BlockStore::append(const BlockKey& key, const Buffer& data, int64_t now_ns) {
  if (!appended_ || end_ >= std::min(limit_bytes_ / kSegmentsMin, kSegmentBytesMax)) {
    Result<std::unique_ptr<File>> file = disk_.open(path_of(last_segment_ + 1), {.create = true, .truncate = true});
    if (!file) return file.failed_with(ErrorCode::kNotFound) ? removed_by_others() : file.error();
    appended_ = std::move(*file);
    end_ = sizeof now_ns;
    const std::scoped_lock lock(mutex_);
    segments_[++last_segment_] = {};
    by_use_.emplace(0, last_segment_);
  }
  const Result<uint64_t> written = write_record(*appended_, end_, key, data);
  if (!written) return written.error();
  const BlockIndex::Entry entry{.segment = last_segment_, .offset = static_cast<uint32_t>(end_)};
  const uint64_t bytes = std::max<uint64_t>(*written, kCacheRecordBytesMin);
  end_ += bytes;
  {
    const std::scoped_lock lock(mutex_);
    segments_[last_segment_].bytes += bytes;
    used_bytes_ += bytes;
  }
  if (note_use(last_segment_, now_ns)) (void)save_use(*appended_, now_ns);
  return index_.put(key, 0, entry, [this](uint32_t segment) { return exists(segment); });
}

Result<void> BlockStore::put(const BlockKey& key, const Buffer& data, int64_t unused_since_ns, int64_t now_ns) {
  if (Result<void> present = check_not_removed(); !present) return present;
  if (Result<void> room = make_room(unused_since_ns, now_ns); !room) return room;
  Result<void> stored = append(key, data, now_ns);
  if (stored.failed_with(ErrorCode::kNoSpace)) {
    const std::scoped_lock lock(mutex_);
    fitting_bytes_ = used_bytes_;
    disk_full_until_ns_ = now_ns + kDiskFullNs;
  }
  return stored;
}

}  // namespace cairn
