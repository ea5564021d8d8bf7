#include "chunkserver/store/parts/store_salvage.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "chunkserver/store/index_age.h"
#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/kv_reader.h"
#include "chunkserver/store/log/compressed_format.h"
#include "chunkserver/store/log/value_log.h"
#include "chunkserver/store/parts/batch_writer.h"
#include "common/base/log.h"
#include "common/base/part_id.h"
#include "common/kv/folder.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

// Beside kv/. The first becomes the second when it is complete, and that becomes damaged-N.
constexpr const char* kSalvaging = "/salvaging";
constexpr const char* kSalvaged = "/salvaged";
constexpr const char* kNewIndex = "/new";  // in these
constexpr size_t kSalvagedBatchBytes = kMiB;

// Fills the new index.
class Salvage {
 public:
  Salvage(Disk& disk, std::string folder, std::string work, const KvStore& damaged, KvStore& fresh)
      : disk_(disk), folder_(std::move(folder)), work_(std::move(work)), damaged_(damaged), fresh_(fresh) {}

  Result<void> run() {
    Result<void> step = copy_chunks();
    if (step) step = rebuild_segments();
    if (step) step = take_over_starts(disk_, folder_, batch_);
    return step ? write_store_record() : step;
  }

 private:
  using Records = std::vector<std::pair<std::string, std::string>>;

  Result<void> copy_chunks();
  Result<void> copy_chunk(ChunkId id);
  Result<void> read_group(ChunkId id, BodyId body, uint32_t group, Records& records);
  Result<void> rebuild_segments();
  // `file`: its name; empty if it has none.
  Result<void> rebuild_segment(uint32_t segment, const std::string& file);
  Result<std::vector<uint32_t>> references_in(uint32_t segment) const;
  Result<void> set_aside(uint32_t segment, const std::string& file, const std::vector<uint32_t>& references);
  Result<void> write_store_record();
  Result<void> write_batch();

  Disk& disk_;
  const std::string folder_;
  const std::string work_;
  const KvStore& damaged_;
  KvStore& fresh_;
  WriteBatch batch_;
  size_t batch_bytes_ = 0;
  StoreRecord numbers_;          // of the chunks that were copied
  std::set<uint32_t> segments_;  // that these use
};

Result<void> Salvage::write_batch() {
  Result<void> written = fresh_.write(batch_, /*sync=*/true);
  batch_.clear();
  batch_bytes_ = 0;
  return written;
}

Result<void> Salvage::copy_chunks() {
  const std::string prefix = store_keys::prefix(store_keys::kChunkLetter);
  const std::unique_ptr<KvIterator> it = damaged_.iterate_past_damage();
  for (it->seek(prefix); it->valid() && it->key().starts_with(prefix); it->next()) {
    const Result<uint64_t> id = store_keys::parse_number_key(it->key());
    Result<void> step = id ? copy_chunk(ChunkId(*id)) : id.error();
    if (step.failed_with(ErrorCode::kCorrupt)) continue;
    if (step && batch_bytes_ >= kSalvagedBatchBytes) step = write_batch();
    if (!step) return step;
  }
  if (Result<void> ended = it->status(); !ended && !ended.failed_with(ErrorCode::kCorrupt)) return ended;
  return write_batch();
}

// Reads by key. Unlike a scan, that fails if the newest value may be in a damaged block, and hardly ever otherwise.
// kCorrupt: the chunk is lost.
Result<void> Salvage::copy_chunk(ChunkId id) {
  Result<std::string> value = damaged_.get(store_keys::chunk(id));
  if (value.failed_with(ErrorCode::kNotFound)) return {};
  if (!value) return value.error();
  const Result<StoredChunkRecord> record = StoredChunkRecord::decode(*value);
  if (!record) return record.error();
  Records records{{store_keys::chunk(id), std::move(*value)}};
  for (uint32_t group = 0; group * kBlocksPerGroup < blocks_for(record->length_bytes); ++group) {
    if (Result<void> read = read_group(id, record->body, group, records); !read) return read;
  }
  for (const auto& [key, bytes] : records) {
    batch_.put(key, bytes);
    batch_bytes_ += key.size() + bytes.size();
  }
  ++numbers_.chunks;
  numbers_.next_body = std::max(numbers_.next_body, record->body.value + 1);
  numbers_.boot = std::max(numbers_.boot, record->boot);
  if (!is_part(id)) numbers_.highest_chunk = id.value;
  return {};
}

Result<void> Salvage::read_group(ChunkId id, BodyId body, uint32_t group, Records& records) {
  const Result<ExtentGroup> extents = read_extents(KvLookup(damaged_), body, group);
  if (!extents) return extents.error();
  if (extents->allocated_blocks() == 0) return {};
  records.emplace_back(store_keys::extents(body, group), extents->encode());
  for (uint32_t i = 0; i < kBlocksPerGroup; ++i) {
    if (extents->at(i).kind != BlockKind::kInline) continue;
    std::string key = store_keys::inline_block(body, group * kBlocksPerGroup + i);
    Result<std::string> bytes = damaged_.get(key);
    if (!bytes) return bytes.failed_with(ErrorCode::kNotFound) ? Error(ErrorCode::kCorrupt) : bytes.error();
    records.emplace_back(std::move(key), std::move(*bytes));
  }
  ByteWriter owner;
  owner.u64(id.value);
  for (uint32_t segment : extents->segments()) {
    records.emplace_back(store_keys::user(segment, body, group), owner.str());
    segments_.insert(segment);
  }
  return {};
}

Result<void> Salvage::rebuild_segments() {
  const Result<std::vector<std::string>> names = disk_.list(folder_ + "/log");
  if (!names) return names.error();
  std::map<uint32_t, std::string> files;
  for (const std::string& name : *names) {
    const std::optional<uint32_t> segment = segment_number(name);
    if (!segment) continue;
    files.emplace(*segment, name);
    segments_.insert(*segment);
  }
  for (uint32_t segment : segments_) {
    Result<void> step = rebuild_segment(segment, files[segment]);
    if (step && batch_bytes_ >= kSalvagedBatchBytes) step = write_batch();
    if (!step) return step;
  }
  return {};
}

// The number of references to each block of the segment, in the new index.
Result<std::vector<uint32_t>> Salvage::references_in(uint32_t segment) const {
  std::vector<uint32_t> references;
  const std::string prefix = store_keys::segment_prefix(store_keys::kUserLetter, segment);
  const std::unique_ptr<KvIterator> it = fresh_.iterate();
  for (it->seek(prefix); it->valid() && it->key().starts_with(prefix); it->next()) {
    const Result<store_keys::UserKey> user = store_keys::parse_user_key(it->key());
    const Result<ExtentGroup> extents = user ? read_extents(KvLookup(fresh_), user->body, user->group) : user.error();
    if (!extents) return extents.error();
    for (uint32_t i = 0; i < kBlocksPerGroup; ++i) {
      const BlockEntry& entry = extents->at(i);
      if (entry.kind != BlockKind::kLog || entry.place.segment != segment) continue;
      if (entry.place.block >= references.size()) references.resize(size_t{entry.place.block} + 1);
      ++references[entry.place.block];
    }
  }
  if (Result<void> ended = it->status(); !ended) return ended.error();
  return references;
}

// A segment that may have lost blocks is left open, so that the store's recovery frees them.
Result<void> Salvage::rebuild_segment(uint32_t segment, const std::string& file) {
  const Result<std::vector<uint32_t>> references = references_in(segment);
  if (!references) return references.error();
  SegmentRecord record;
  for (uint32_t first = 0, end = 0; first < references->size(); first = end) {
    const uint32_t count = (*references)[first];
    while (end < references->size() && (*references)[end] == count)
      ++end;
    if (count > 0) record.live_blocks += end - first;
    if (count < 2) continue;
    batch_.put(store_keys::shared({segment, first}), SharedRecord{end - first, count}.encode());
    batch_bytes_ += sizeof(LogPlace) + sizeof(SharedRecord);
    ++record.shared_ranges;
  }
  const Result<std::string> value = damaged_.get(store_keys::segment(segment));
  if (is_shortage(value)) return value.error();
  const Result<SegmentRecord> before = value ? SegmentRecord::decode(*value) : value.error();
  if (before && before->live_blocks == record.live_blocks) {
    record.closed = before->closed;
    record.dead_blocks = before->dead_blocks;
    record.incompressible = before->incompressible;
    record.compressed_bytes = before->compressed_bytes;
    record.compressed_blocks = before->compressed_blocks;
  } else if (!file.empty()) {
    if (Result<void> saved = set_aside(segment, file, *references); !saved) return saved;
  }
  if (record.live_blocks > 0) batch_.put(store_keys::segment(segment), record.encode());
  return {};
}

// Copies the blocks without a reference to the same places of a sparse, plain file. A compressed file is linked
// instead if possible, because its blocks may not fit on the disk when they are expanded.
Result<void> Salvage::set_aside(uint32_t segment, const std::string& file, const std::vector<uint32_t>& references) {
  if (segment_form(file) == SegmentForm::kCompressed && disk_.link(folder_ + "/log/" + file, work_ + '/' + file))
    return {};
  Result<std::unique_ptr<File>> from = open_segment(disk_, folder_ + "/log/" + file, {.read_only = true});
  if (!from) return from.error();
  const Result<uint64_t> size = (*from)->size();
  if (!size) return size.error();
  Result<std::unique_ptr<File>> to = disk_.open(segment_path(work_, segment), {.create = true});
  if (!to) return to.error();
  const auto is_used = [&](uint64_t offset) {
    return offset / kBlockSizeBytes < references.size() && references[offset / kBlockSizeBytes] > 0;
  };
  Buffer buffer = Buffer::allocate(kUnitBytes);
  for (uint64_t offset = 0, end = 0; offset < *size; offset = std::max(end, offset + kBlockSizeBytes)) {
    for (end = offset; !is_used(end) && end / kUnitBytes == offset / kUnitBytes;)
      end += kBlockSizeBytes;
    if (end == offset) continue;
    const Result<size_t> got = (*from)->read(offset, buffer.mutable_span().first(end - offset));
    if (got.failed_with(ErrorCode::kCorrupt)) continue;  // a compressed unit that is a hole
    if (!got) return got.error();
    const std::span<const std::byte> bytes = buffer.span().first(*got);
    if (without_zeros(bytes).empty()) continue;
    if (Result<void> written = (*to)->write(offset, bytes); !written) return written;
  }
  return (*to)->sync();
}

// If the old record is lost, the missing boot id makes all open chunks unverified.
Result<void> Salvage::write_store_record() {
  const Result<std::string> value = damaged_.get(store_keys::store());
  if (is_shortage(value)) return value.error();
  const Result<StoreRecord> before = value ? StoreRecord::decode(*value) : value.error();
  StoreRecord record = before.value_or(numbers_);
  record.chunks = numbers_.chunks;
  batch_.put(store_keys::store(), record.encode());
  log_warning("store.salvaged", "directory={} chunks={} chunks_before={}", folder_, record.chunks,
              before ? std::to_string(before->chunks) : "unknown");
  return write_batch();
}

// Durable before the next step begins.
Result<void> rename_durably(Disk& disk, const std::string& from, const std::string& to) {
  Result<void> step = disk.rename(from, to);
  if (step) step = disk.sync_folder(parent_folder(to));
  return step ? disk.sync_folder(parent_folder(from)) : step;
}

Result<void> build_index(Disk& disk, const std::string& folder, const std::string& home, const KvStore& damaged,
                         const OpenIndex& open) {
  const std::string work = home + kSalvaging;
  Result<void> step = disk.remove_tree(work);
  if (step) step = make_durable_folder(disk, work);
  if (!step) return step;
  const Result<std::unique_ptr<KvStore>> fresh = open(work + kNewIndex);
  if (!fresh) return fresh.error();
  step = Salvage(disk, folder, work, damaged, **fresh).run();
  return step ? disk.sync_folder(work) : step;
}

}  // namespace

Result<void> salvage_store(Disk& disk, const std::string& folder, const std::string& home,
                           std::unique_ptr<KvStore> damaged, const OpenIndex& open) {
  Result<void> step = build_index(disk, folder, home, *damaged, open);
  damaged.reset();
  if (!step) {
    (void)disk.remove_tree(home + kSalvaging);  // the disk may be full
    return step.error().in("copying the intact records of the damaged index " + home +
                           "/kv (recovery.md, \"A chunkserver's index is damaged or missing\")");
  }
  step = rename_durably(disk, home + kSalvaging, home + kSalvaged);
  return step ? finish_salvage(disk, home) : step;
}

Result<void> finish_salvage(Disk& disk, const std::string& home) {
  const std::string work = home + kSalvaged;
  const Result<std::vector<std::string>> names = disk.list(work);
  if (!names) return names.failed_with(ErrorCode::kNotFound) ? Result<void>() : names.error();
  const auto has = [&names](std::string_view name) { return std::ranges::count(*names, name.substr(1)) > 0; };
  Result<void> step;
  if (!has("/kv")) step = rename_durably(disk, home + "/kv", work + "/kv");
  if (step && has(kNewIndex)) step = rename_durably(disk, work + kNewIndex, home + "/kv");
  for (uint64_t number = 1; step; ++number) {
    const std::string aside = home + "/damaged-" + std::to_string(number);
    const Result<bool> taken = disk.exists(aside);
    if (!taken) return taken.error();
    if (!*taken) return rename_durably(disk, work, aside);
  }
  return step;
}

}  // namespace cairn
