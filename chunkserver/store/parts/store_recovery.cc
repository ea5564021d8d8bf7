#include "chunkserver/store/parts/store_recovery.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "chunkserver/store/compression/index_compressor.h"
#include "chunkserver/store/data_folders.h"
#include "chunkserver/store/hard_disks/index_place.h"
#include "chunkserver/store/identity.h"
#include "chunkserver/store/index_age.h"
#include "chunkserver/store/log/compressed_file.h"
#include "chunkserver/store/log/segment_content.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/store_salvage.h"
#include "common/base/log.h"
#include "common/kv/leveldb_store.h"
#include "common/kv/watched_store.h"

namespace cairn {
namespace {

Result<void> prepare_folder(Disk& disk, const std::string& folder) {
  Result<bool> there = disk.exists(folder);
  if (!there) return there.error();
  if (*there) return {};
  Result<void> made = disk.make_folder(folder);
  if (!made) return made;
  size_t slash = folder.find_last_of('/');
  if (slash == std::string::npos || slash == 0) return {};
  return disk.sync_folder(folder.substr(0, slash));
}

// Returns the directory's identity, and saves it if it is new or has changed. A directory without an identity must not
// contain unknown files.
Result<StoreIdentity> agree_on_identity(Disk& disk, const std::string& folder, StoreIdentity expected,
                                        uint64_t new_store_id) {
  Result<std::optional<StoreIdentity>> found = read_identity(disk, folder);
  if (!found) return found.error();
  StoreIdentity identity;
  if (*found) {
    repair_identity(disk, folder, **found);
    Result<StoreIdentity> agreed = reconcile_identity(folder, **found, expected);
    if (!agreed) return agreed.error();
    if (agreed->cluster == (*found)->cluster && agreed->server == (*found)->server) return agreed;
    identity = *agreed;
  } else {
    Result<void> is_new = check_is_new(disk, folder);
    if (!is_new) return is_new.error();
    identity = expected;
    identity.store_id = new_store_id;
    identity.index.clear();
    identity.compressed = false;
  }
  Result<void> written = write_identity(disk, folder, identity);
  if (!written) return written.error();
  return identity;
}

// Locks out older releases, which would take compressed segments for lost. A full disk must start, so that chunks can
// be deleted: it then does not compress.
Result<void> allow_compression(Disk& disk, const std::string& folder, StoreIdentity& identity) {
  identity.compressed = true;
  const Result<void> written = write_identity(disk, folder, identity);
  if (!written.failed_with(ErrorCode::kNoSpace)) return written;
  identity.compressed = false;
  log_error("store.not_compressed", "path={} error={}", quoted(folder),
            quoted("the disk has no space at all: free some, and restart the chunkserver"));
  return {};
}

// Recovers a segment that was in use: keeps the blocks that surviving records refer to, turns long ranges of others
// into holes, and counts short ones as dead. Removes the segment if nothing is left. `stored`: its record so far.
Result<SegmentRecord> recover_segment(Disk& disk, const KvStore& kv, const std::string& path, uint32_t number,
                                      SegmentRecord stored, uint32_t segment_blocks) {
  Result<std::vector<bool>> live = live_blocks_of(*kv.iterate(), number, segment_blocks);
  if (live.failed_with(ErrorCode::kCorrupt)) {
    // One damaged record must not cost the whole store. Any block may be live, so keep all, and retry at the next
    // start.
    log_error("store.segment_not_recovered", "path={} error={}", path, quoted(live.error().message()));
    return stored;
  }
  if (!live) return live.error();
  SegmentRecord recovered;
  recovered.shared_ranges = stored.shared_ranges;
  recovered.live_blocks = static_cast<uint32_t>(std::ranges::count(*live, true));
  if (recovered.live_blocks == 0) {
    Result<void> removed = disk.remove(path);
    if (!removed && !removed.failed_with(ErrorCode::kNotFound)) return removed.error();
    return recovered;
  }
  recovered.closed = true;
  if (stored.compressed()) {  // a later rewrite frees the gaps
    while (!live->back())
      live->pop_back();
    recovered.dead_blocks = static_cast<uint32_t>(live->size()) - recovered.live_blocks;
    recovered.compressed_bytes = stored.compressed_bytes;
    recovered.compressed_blocks = std::max(stored.compressed_blocks, static_cast<uint32_t>(live->size()));
    return recovered;
  }
  Result<DiskSpace> space = disk.space(parent_folder(path));
  if (!space) return space.error();
  SegmentFile file(disk, path);
  Result<uint32_t> dead = make_holes(file, std::move(*live), hole_blocks_min(space->keeps_extents));
  if (!dead) return dead.error();
  recovered.dead_blocks = *dead;
  return recovered;
}

Result<std::unique_ptr<KvStore>> open_kv(Disk& disk, const StoreOptions& options, const std::string& folder) {
  if (options.open_kv) return options.open_kv(disk, folder);
  LevelDbOptions tuning;
  tuning.syncs_all_batches = true;
  tuning.compressed = options.compress;
  if (options.hard_disk) tuning.log_fill_bytes = std::min<uint64_t>(4 * kMiB, merge_space(options) / 16);
  tuning.block_cache_bytes = std::max<uint64_t>(options.cache_limit_bytes / 2, 8 * kMiB);
  tuning.table_index_bytes = options.table_index_bytes;
  tuning.write_buffer_bytes = merge_space(options) / 4;
  tuning.table_bytes = merge_space(options) / 8;
  Result<std::unique_ptr<LevelDbStore>> opened = LevelDbStore::open(disk, folder, tuning);
  if (!opened) return opened.error();
  return std::unique_ptr<KvStore>(std::move(*opened));
}

Result<std::unique_ptr<WatchedStore>> open_index(Disk& disk, const StoreOptions& options, const std::string& home) {
  const std::string folder = home + "/kv";
  Result<std::unique_ptr<KvStore>> kv = open_kv(disk, options, folder);
  if (kv.failed_with(ErrorCode::kCorrupt)) {
    return Error(ErrorCode::kCorrupt,
                 kv.error().context + ". See recovery.md, \"A chunkserver's index is damaged or missing\"");
  }
  if (!kv) return kv.error();
  return std::make_unique<WatchedStore>(std::move(*kv), disk, folder,
                                        "The chunkserver saves the intact chunks when it opens the directory again");
}

// Visits all records with this letter.
template <class Visit>
Result<void> for_each(const KvStore& kv, char letter, Visit visit) {
  std::string prefix = store_keys::prefix(letter);
  std::unique_ptr<KvIterator> it = kv.iterate();
  for (it->seek(prefix); it->valid() && it->key().starts_with(prefix); it->next()) {
    Result<void> visited = visit(it->key(), it->value());
    if (!visited) return visited;
  }
  return it->status();
}

Result<StoreRecord> recover_store_record(const KvStore& kv, const std::string& boot_id, WriteBatch& batch) {
  StoreRecord record;
  Result<std::string> value = kv.get(store_keys::store());
  if (value) {
    Result<StoreRecord> decoded = StoreRecord::decode(*value);
    if (!decoded) return decoded.error();
    record = *decoded;
  } else if (!value.failed_with(ErrorCode::kNotFound)) {
    return value.error();
  }
  if (record.boot_id != boot_id) {
    // The machine has restarted: open chunks may have lost data that other replicas still have.
    ++record.boot;
    record.boot_id = boot_id;
  }
  batch.put(store_keys::store(), record.encode());
  return record;
}

Result<std::vector<BodyId>> doomed_bodies(const KvStore& kv) {
  std::vector<BodyId> doomed;
  Result<void> read =
      for_each(kv, store_keys::kDoomedLetter, [&](std::string_view key, std::string_view) -> Result<void> {
        Result<uint64_t> body = store_keys::parse_number_key(key);
        if (!body) return body.error();
        doomed.push_back(BodyId(*body));
        return {};
      });
  if (!read) return read.error();
  return doomed;
}

// The segments of the value log, first as found on disk, then as recovered.
struct SegmentsFound {
  std::string folder;
  std::map<uint32_t, SegmentRecord> records;
  std::set<uint32_t> files;
  std::vector<uint32_t> missing;
  std::set<uint32_t> recovered;  // recovered by this start, which has counted their freed ranges
  uint32_t next = 1;             // above all numbers that were found
};

// Makes the record name the form that its only file has. They differ after a crash during the segment's compression.
Result<void> adopt_form(Disk& disk, const std::string& path, SegmentRecord& record) {
  record.incompressible = false;
  record.compressed_bytes = record.compressed_blocks = 0;
  if (segment_form(path) == SegmentForm::kPlain) return {};
  const Result<uint64_t> bytes = disk.file_size(path);
  if (!bytes) return bytes.error();
  // With more than its size, SegmentWatch looks into the file.
  record.compressed_bytes = static_cast<uint32_t>(std::min<uint64_t>(*bytes + 1, UINT32_MAX));
  record.compressed_blocks = record.live_blocks + record.dead_blocks;
  return {};
}

// A compressed segment has a file with the plain name after a crash, or because an administrator has put back a backup.
// Such a backup must neither give way to a truncated file, nor get holes although it is compressed.
Result<void> sort_out_plain_name(Disk& disk, const std::string& folder, uint32_t number) {
  const std::string plain = segment_path(folder, number, SegmentForm::kPlain);
  const std::string compressed = segment_path(folder, number, SegmentForm::kCompressed);
  const Result<bool> is_whole = CompressedFile::is_whole(disk, compressed);
  if (!is_whole && !is_whole.failed_with(ErrorCode::kNotFound)) return is_whole.error();
  if (is_whole && *is_whole) return {};
  const Result<bool> is_misnamed = CompressedFile::is_whole(disk, plain);
  if (!is_misnamed) return is_misnamed.error();
  Result<void> done = is_whole ? disk.rename(compressed, compressed + ".incomplete") : Result<void>();
  if (done && *is_misnamed) done = disk.rename(plain, compressed);
  return done ? disk.sync_folder(folder) : done;
}

// The names in the log's directory, after sort_out_plain_name().
Result<std::vector<std::string>> list_segments(Disk& disk, const SegmentsFound& found) {
  const Result<std::vector<std::string>> names = disk.list(found.folder);
  if (!names) return names;
  for (const std::string& name : *names) {
    const std::optional<uint32_t> number = segment_number(name);
    if (!number || segment_form(name) != SegmentForm::kPlain) continue;
    const auto record = found.records.find(*number);
    if (record == found.records.end() || !record->second.compressed()) continue;
    if (const Result<void> done = sort_out_plain_name(disk, found.folder, *number); !done) return done.error();
  }
  return disk.list(found.folder);
}

// Removes files without a record, which contain no live data: count_start() has checked that the index is the right
// one. If a segment has a file in both forms, each has all live blocks, and the one that the record names stays.
Result<SegmentsFound> find_segments(Disk& disk, const KvStore& kv, const std::string& folder, WriteBatch& batch) {
  SegmentsFound found{.folder = folder};
  Result<void> read =
      for_each(kv, store_keys::kSegmentLetter, [&](std::string_view key, std::string_view value) -> Result<void> {
        Result<uint32_t> number = store_keys::parse_segment_key(key);
        if (!number) return number.error();
        Result<SegmentRecord> decoded = SegmentRecord::decode(value);
        if (!decoded) return decoded.error();
        found.records[*number] = *decoded;
        found.next = std::max(found.next, *number + 1);
        return {};
      });
  if (!read) return read.error();
  Result<std::vector<std::string>> names = list_segments(disk, found);
  if (!names) return names.error();
  std::set<std::string> paths;
  for (const std::string& name : *names)
    paths.insert(folder + '/' + name);
  if (paths.contains(unfinished_segment_path(folder))) (void)disk.remove(unfinished_segment_path(folder));
  for (const std::string& name : *names) {
    std::optional<uint32_t> number = segment_number(name);
    if (!number) continue;
    found.next = std::max(found.next, *number + 1);
    found.files.insert(*number);
    const std::string path = segment_path(folder, *number, segment_form(name));
    const auto record = found.records.find(*number);
    if (record != found.records.end() && record->second.form() == segment_form(name)) continue;
    const bool is_needed =
        record != found.records.end() && !paths.contains(segment_path(folder, *number, record->second.form()));
    const Result<void> done = is_needed ? adopt_form(disk, path, record->second) : disk.remove(path);
    if (!done) return done.error();
    if (is_needed) batch.put(store_keys::segment(*number), record->second.encode());
  }
  return found;
}

// Closes the segments that were in use. Drops those without a file or without a live block.
Result<void> recover_segments(Disk& disk, const KvStore& kv, uint32_t segment_blocks, SegmentsFound& found,
                              WriteBatch& batch) {
  for (auto it = found.records.begin(); it != found.records.end();) {
    auto& [number, segment] = *it;
    const std::string path = segment_path(found.folder, number, segment.form());
    bool there = found.files.contains(number);
    bool holds_something = there;
    if (!there) {
      if (segment.live_blocks > 0) found.missing.push_back(number);
      if (segment.live_blocks == 0) batch.erase(store_keys::segment(number));
      // If the file is put back, its blocks must be counted again. Recovery cannot do that for shared ranges.
      if (segment.live_blocks > 0 && segment.shared_ranges == 0 && std::exchange(segment.closed, false))
        batch.put(store_keys::segment(number), segment.encode());
      found.recovered.insert(number);
    } else if (!segment.closed || segment.live_blocks == 0) {
      Result<SegmentRecord> now = recover_segment(disk, kv, path, number, segment, segment_blocks);
      if (!now) return now.error().in("recovering " + path);
      found.recovered.insert(number);
      holds_something = now->live_blocks > 0;
      if (holds_something) {
        segment = *now;
        batch.put(store_keys::segment(number), segment.encode());
      } else {
        batch.erase(store_keys::segment(number));
      }
    }
    it = holds_something ? std::next(it) : found.records.erase(it);
  }
  return {};
}

// Release 0.1.0 recorded each freed range that was not a hole yet. These now count as dead.
Result<void> count_freed(const KvStore& kv, SegmentsFound& found, WriteBatch& batch) {
  return for_each(kv, store_keys::kFreedLetter, [&](std::string_view key, std::string_view value) -> Result<void> {
    Result<LogPlace> place = store_keys::parse_place_key(key);
    if (!place) return place.error();
    ByteReader reader(value);
    uint32_t blocks = static_cast<uint32_t>(reader.varint());
    Result<void> finished = reader.finish("a freed range");
    if (!finished) return finished;
    batch.erase(key);
    auto segment = found.records.find(place->segment);
    if (found.recovered.contains(place->segment) || segment == found.records.end()) return {};
    segment->second.dead_blocks += blocks;
    batch.put(store_keys::segment(place->segment), segment->second.encode());
    return {};
  });
}

// Reads the store's own records into `out`, and makes the segments agree with the index.
Result<void> recover_records(Disk& disk, const StoreOptions& options, const std::string& boot_id, KvStore& kv,
                             RecoveredStore& out) {
  WriteBatch batch;
  const Result<uint64_t> starts =
      count_start(disk, options.folder, index_home(options.folder, out.identity), kv, batch);
  if (!starts) return starts.error();
  batch.put(store_keys::fence(), {});
  Result<StoreRecord> record = recover_store_record(kv, boot_id, batch);
  if (!record) return record.error();
  out.record = *record;
  if (Result<std::string> note = kv.get(store_keys::note())) {
    out.note = ByteReader(*note).u64();
    batch.erase(store_keys::note());
  }
  Result<std::vector<BodyId>> doomed = doomed_bodies(kv);
  if (!doomed) return doomed.error();
  out.doomed = std::move(*doomed);
  const Result<uint64_t> plain = recover_plain_bodies(kv, options.compress, out.record.next_body, batch);
  if (!plain) return plain.error();
  out.plain_bodies = *plain;

  Result<SegmentsFound> segments = find_segments(disk, kv, options.folder + "/log", batch);
  if (!segments) return segments.error();
  out.next_segment = segments->next;
  uint32_t segment_blocks = static_cast<uint32_t>(options.segment_size_bytes / kBlockSizeBytes);
  Result<void> usable = recover_segments(disk, kv, segment_blocks, *segments, batch);
  if (!usable) return usable.error();
  Result<void> counted = count_freed(kv, *segments, batch);
  if (!counted) return counted.error();
  out.missing_segments = std::move(segments->missing);
  out.segments.assign(segments->records.begin(), segments->records.end());
  Result<void> written = kv.write(batch, /*sync=*/true);
  return written ? save_starts(disk, options.folder, *starts) : written;
}

}  // namespace

Result<RecoveredStore> recover_store(Disk& disk, const StoreOptions& options, StoreIdentity identity,
                                     std::string boot_id, uint64_t new_store_id) {
  RecoveredStore out;
  const std::string& folder = options.folder;
  const std::string log_folder = folder + "/log";
  Result<void> prepared = prepare_folder(disk, folder);
  if (!prepared) return prepared.error();
  Result<std::unique_ptr<FolderLock>> lock = disk.lock_folder(folder);
  if (!lock) return lock.error();
  out.lock = std::move(*lock);
  Result<StoreIdentity> recovered = agree_on_identity(disk, folder, identity, new_store_id);
  if (!recovered) return recovered.error();
  out.identity = *recovered;
  Result<void> made = disk.make_folder(log_folder);
  if (!made) return made.error();
  Result<std::unique_ptr<FolderLock>> log_lock = disk.lock_folder(log_folder);
  if (!log_lock) return log_lock.error();
  out.log_lock = std::move(*log_lock);
  Result<void> named = disk.sync_folder(folder);
  if (!named) return named.error();
  Result<DiskSpace> space = disk.space(log_folder);
  if (!space) return space.error();
  out.keeps_extents = space->keeps_extents;
  // Without Snappy, merges would expand the tables, and could fill the disk.
  StoreOptions for_index = options;
  for_index.compress = options.compress || out.identity.compressed;
  const OpenIndex open = [&](const std::string& path) { return open_kv(disk, for_index, path); };
  Result<void> is_there = place_index(disk, for_index, out.identity, open);
  const std::string home = index_home(folder, out.identity);
  if (is_there) is_there = finish_salvage(disk, home);
  if (is_there) is_there = check_index_exists(disk, folder, home);
  if (!is_there) return is_there.error();
  Result<std::unique_ptr<WatchedStore>> kv = open_index(disk, for_index, home);
  if (!kv) return kv.error();

  Result<void> done;
  if (!(*kv)->damage()) done = recover_records(disk, for_index, boot_id, **kv, out);
  if ((*kv)->damage()) {
    done = salvage_store(disk, folder, home, std::move(*kv), open);
    if (!done) return done.error();
    kv = open_index(disk, for_index, home);
    if (!kv) return kv.error();
    out.note = 0;  // it would tell the masters that no chunk was lost
    done = recover_records(disk, for_index, boot_id, **kv, out);
  }
  if (!done) return done.error();
  // A hand-written IDENTITY may have too low a format.
  const bool has_compressed =
      std::ranges::any_of(out.segments, [](const auto& one) { return one.second.compressed(); });
  if ((options.compress || has_compressed) && !out.identity.compressed)
    done = allow_compression(disk, folder, out.identity);
  if (!done) return done.error();
  out.kv = std::move(*kv);
  return out;
}

}  // namespace cairn
