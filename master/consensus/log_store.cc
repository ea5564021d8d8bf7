#include "master/consensus/log_store.h"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <utility>

#include "common/base/buffer.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "common/kv/folder.h"
#include "common/kv/make_file_durable.h"

namespace cairn {

namespace {
constexpr std::string_view kSegmentSuffix = ".log";
constexpr std::string_view kSparePrefix = "spare-";
constexpr std::string_view kUnfinishedPrefix = "making-";
constexpr uint64_t kFillPieceBytes = kMiB;  // zeros are written in pieces of this size,
constexpr uint64_t kFillSyncBytes =
    8 * kMiB;  // and synced after so many, so that the log's own syncs do not wait for all of them

std::string segment_name(uint64_t generation) {
  return fmt::format("{:016x}{}", generation, kSegmentSuffix);
}

std::string spare_name(uint64_t number) {
  return fmt::format("{}{:016x}", kSparePrefix, number);
}

// Parses a name of the form PREFIX, 16 hexadecimal digits, SUFFIX.
std::optional<uint64_t> number_in(std::string_view name, std::string_view prefix, std::string_view suffix) {
  if (name.size() != prefix.size() + 16 + suffix.size() || !name.starts_with(prefix) || !name.ends_with(suffix))
    return {};
  const char* begin = name.data() + prefix.size();
  uint64_t number = 0;
  auto [end, error] = std::from_chars(begin, begin + 16, number, 16);
  if (error != std::errc() || end != begin + 16) return {};
  return number;
}

}  // namespace

// ---------------------------------------------------------------- opening

Result<std::unique_ptr<LogStore>> LogStore::open(Disk& disk, LogStoreOptions options, RecoveredLog& recovered) {
  CHECK(options.segment_size_bytes >= 2 * kSegmentHeaderBytes && options.segment_size_bytes <= kGiB);
  std::unique_ptr<LogStore> store(new LogStore(disk, std::move(options)));
  std::vector<uint64_t> generations;
  Result<void> found = store->find_files(generations);
  if (!found) return found.error();
  recovered = RecoveredLog{};
  recovered.first_index = 1;
  store->oldest_generation_ = generations.empty() ? 1 : generations.front();
  for (size_t i = 0; i < generations.size(); ++i) {
    Result<void> read = store->recover_segment(generations[i], i + 1 == generations.size(), recovered);
    if (!read) return read.error();
  }
  store->term_ = recovered.term;
  store->voted_for_ = recovered.voted_for;
  store->first_index_ = recovered.first_index;
  CHECK(store->locations_.size() == recovered.entries.size());
  return store;
}

Result<void> LogStore::find_files(std::vector<uint64_t>& generations) {
  Result<void> made = make_durable_folder(disk_, options_.folder);
  // The previous process may have ended before it made the name of a segment durable.
  if (made) made = disk_.sync_folder(options_.folder);
  if (!made) return made;
  Result<std::vector<std::string>> names = disk_.list(options_.folder);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (std::optional<uint64_t> generation = number_in(name, "", kSegmentSuffix)) {
      generations.push_back(*generation);
    } else if (std::optional<uint64_t> spare = number_in(name, kSparePrefix, "")) {
      next_spare_ = std::max(next_spare_, *spare + 1);
      Result<uint64_t> size = disk_.file_size(path_of(name));
      if (!size) return size.error();
      // Remove spares from before a change of the configured size.
      if (*size == options_.segment_size_bytes) {
        spares_.push_back(name);
      } else {
        Result<void> removed = disk_.remove(path_of(name));
        if (!removed) return removed;
      }
    } else if (name.starts_with(kUnfinishedPrefix)) {
      Result<void> removed = disk_.remove(path_of(name));
      if (!removed) return removed;
    }
  }
  std::sort(generations.begin(), generations.end());
  for (size_t i = 1; i < generations.size(); ++i) {
    if (generations[i] == generations[i - 1] + 1) continue;
    return Error(ErrorCode::kCorrupt,
                 "log segment " + path_of(segment_name(generations[i - 1] + 1)) +
                     " is missing, but later segments exist: put the file back, or see docs/recovery.md");
  }
  return {};
}

Error LogStore::damaged(const Segment& segment, uint64_t offset, std::string_view what) const {
  return Error(ErrorCode::kCorrupt,
               segment.path + " is damaged at offset " + std::to_string(offset) + ": " + std::string(what) +
                   ". The log is not truncated automatically, because these records were durable. If the group has "
                   "other masters, remove this one and add it again with an empty directory. Otherwise restore it from "
                   "a metadata dump or from the chunkservers (docs/recovery.md). To discard all changes from this "
                   "offset on instead, truncate the file (truncate -s " +
                   std::to_string(offset) + ") and delete all later segments");
}

Result<void> LogStore::recover_segment(uint64_t generation, bool last, RecoveredLog& recovered) {
  auto segment = std::make_shared<Segment>();
  segment->generation = generation;
  segment->path = path_of(segment_name(generation));
  if (last) {
    // Earlier segments were complete and durable before this one got its name. But the newest records of this one may
    // only be in the page cache, and acknowledged records will follow them.
    Result<void> durable = make_file_durable(disk_, segment->path);
    if (!durable) return durable;
  }
  Result<std::unique_ptr<File>> file = disk_.open(segment->path, OpenFlags{});
  if (!file) return file.error();
  segment->file = std::move(*file);
  Result<uint64_t> size = segment->file->size();
  if (!size) return size.error();
  segment->size = *size;

  Buffer content = Buffer::allocate(segment->size);
  Result<size_t> got = segment->file->read(0, content.mutable_span());
  if (!got) return got.error();
  std::string_view bytes = content.view().substr(0, *got);

  Result<SegmentHeader> header = decode_segment_header(bytes);
  if (!header && header.code() == ErrorCode::kNotSupported) return header.error().in(segment->path);
  if (!header) return damaged(*segment, 0, header.error().context);
  if (header->cluster != options_.cluster || header->master != options_.master) {
    return Error(ErrorCode::kWrongCluster, segment->path + " belongs to master " + to_string(header->master) +
                                               " of cluster " + to_string(header->cluster));
  }
  if (bytes.size() < kSegmentHeaderBytes) return damaged(*segment, 0, "the file ends within its header");
  if (header->generation != generation) return damaged(*segment, 0, "its header belongs to another segment");
  if (!segments_.empty()) {
    const Segment& before = *segments_.back();
    if (header->previous_end != before.end || header->previous_crc != before.last_crc) {
      return damaged(before, before.end, "records at its end are missing");
    }
  }
  segment->last_crc = chain_seed(generation);

  while (true) {
    std::optional<ReadRecord> read = read_record(bytes.substr(segment->end), generation);
    if (!read || read->previous_crc != segment->last_crc) break;
    Result<void> taken = take_record(*read, *segment, segment->end, recovered);
    if (!taken) return taken;
    segment->end += read->size;
    segment->last_crc = read->crc;
  }
  Result<void> checked = check_tail(*segment, bytes, last, recovered);
  if (!checked) return checked;
  active_ = segment;
  segments_.push_back(std::move(segment));
  return {};
}

Result<void> LogStore::take_record(const ReadRecord& read, Segment& segment, uint64_t offset, RecoveredLog& recovered) {
  const LogRecord& record = read.record;
  switch (record.type) {
    case RecordType::kTermAndVote:
      if (record.term < recovered.term) return damaged(segment, offset, "the term decreases");
      recovered.term = record.term;
      recovered.voted_for = record.index;
      return {};
    case RecordType::kReset:
      recovered.first_index = record.index + 1;
      recovered.entries.clear();
      first_index_ = recovered.first_index;
      locations_.clear();
      begun_ = true;
      return {};
    case RecordType::kEntry:
      break;
  }
  // The log begins with the first remaining entry.
  if (!begun_ || (record.index < recovered.first_index && oldest_generation_ > 1)) {
    // Or with a later one that has a lower index: it replaces entries of a segment that has been purged.
    begun_ = true;
    recovered.first_index = first_index_ = record.index;
    recovered.entries.clear();
    locations_.clear();
  }
  if (record.index < recovered.first_index || record.index > recovered.first_index + recovered.entries.size()) {
    return damaged(segment, offset,
                   "entry " + std::to_string(record.index) + " does not follow the entries before it (" +
                       std::to_string(recovered.first_index) + " to " +
                       std::to_string(recovered.first_index + recovered.entries.size() - 1) + ")");
  }
  recovered.entries.resize(record.index - recovered.first_index);
  recovered.entries.push_back({record.term, record.entry_type});
  note_entry(record.index, {segment.generation, static_cast<uint32_t>(offset), static_cast<uint32_t>(read.size)});
  segment.highest_index = std::max(segment.highest_index, record.index);
  return {};
}

// Checks what follows the last valid record: nothing, the remains of an unfinished group, or damage.
Result<void> LogStore::check_tail(Segment& segment, std::string_view bytes, bool last, RecoveredLog& recovered) {
  uint64_t found_end = segment.end;
  for (uint64_t at = segment.end; at + kRecordHeaderBytes <= bytes.size(); at += kRecordAlignment) {
    std::optional<ReadRecord> read = read_record(bytes.substr(at), segment.generation);
    if (!read) continue;
    // A group begins only when everything before it is durable, including the record that should be at segment.end.
    if (read->group_start > segment.end)
      return damaged(segment, segment.end, "a record is damaged, but later ones are intact");
    found_end = at + read->size;
    at = found_end - kRecordAlignment;
  }
  if (!last || found_end == segment.end) return {};
  recovered.cut_bytes += found_end - segment.end;
  log_warning("log.tail_cut", "file={} offset={} bytes={}", segment.path, segment.end, found_end - segment.end);
  // Clear intact records past this point: they would be valid again if the records before them were written again with
  // the same contents.
  Buffer zeros = Buffer::zeros(found_end - segment.end);
  Result<void> cleared = segment.file->write(segment.end, zeros.span());
  if (cleared) cleared = segment.file->sync();
  if (!cleared) return cleared.error().in("truncating " + segment.path);
  return {};
}

// ---------------------------------------------------------------- appending

Result<void> LogStore::append(std::span<const LogRecord> records) {
  size_t done = 0;
  while (done < records.size()) {
    // Write as many as fit into the segment. A group never spans two segments, because the first must be durable before
    // the second exists.
    uint64_t room = active_ != nullptr ? active_->room() : 0;
    uint64_t taken = 0;
    size_t count = 0;
    while (done + count < records.size()) {
      uint64_t size = record_size(records[done + count].payload.size());
      if (taken + size > room) break;
      taken += size;
      ++count;
    }
    if (count == 0) {
      uint64_t largest = options_.segment_size_bytes - kSegmentHeaderBytes - record_size(0);
      if (record_size(records[done].payload.size()) > largest)
        return Error(ErrorCode::kTooBig, "the record does not fit into a log segment");
      Result<void> activated = activate_segment();
      if (!activated) return activated;
      continue;
    }
    Result<void> written = write_group(*active_, records.subspan(done, count));
    if (!written) return written;
    done += count;
  }
  return {};
}

Result<void> LogStore::write_group(Segment& segment, std::span<const LogRecord> records) {
  std::string bytes;
  std::vector<uint64_t> offsets;
  offsets.reserve(records.size());
  uint64_t start = segment.end;
  uint32_t crc = segment.last_crc;
  for (const LogRecord& record : records) {
    offsets.push_back(start + bytes.size());
    crc = append_record(bytes, record, segment.generation, crc, start);
  }
  Result<void> written = segment.file->write(start, bytes_of(bytes));
  if (!written) return written;
  Result<void> synced = segment.file->sync();
  if (!synced) return synced;

  std::lock_guard lock(mutex_);
  segment.end = start + bytes.size();
  segment.last_crc = crc;
  appended_bytes_ += bytes.size();
  for (size_t i = 0; i < records.size(); ++i) {
    const LogRecord& record = records[i];
    if (record.type == RecordType::kTermAndVote) {
      term_ = record.term;
      voted_for_ = record.index;
    } else if (record.type == RecordType::kReset) {
      locations_.clear();
      first_index_ = record.index + 1;
    } else {
      note_entry(record.index, {segment.generation, static_cast<uint32_t>(offsets[i]),
                                static_cast<uint32_t>(record_size(record.payload.size()))});
      segment.highest_index = std::max(segment.highest_index, record.index);
    }
  }
  return {};
}

void LogStore::note_entry(uint64_t index, Location location) {
  if (locations_.empty()) first_index_ = index;
  CHECK(index >= first_index_ && index <= first_index_ + locations_.size());
  locations_.resize(index - first_index_);
  locations_.push_back(location);
}

// Takes a spare into use. The header is durable before the segment gets its name, and the name before the first record
// is written. So a segment that has its name but no valid header is damaged.
Result<void> LogStore::activate_segment() {
  std::string spare;
  {
    std::lock_guard lock(mutex_);
    if (!spares_.empty()) {
      spare = spares_.back();
      spares_.pop_back();
    }
  }
  if (spare.empty()) {
    // No spare is ready: allocate one. Its syncs are slower, because its blocks are written for the first time.
    Result<std::string> made = make_file(next_spare_name(), false);
    if (!made) return made.error();
    spare = std::move(*made);
  }
  SegmentHeader header{.generation = 1, .cluster = options_.cluster, .master = options_.master};
  if (active_ != nullptr) {
    header.generation = active_->generation + 1;
    header.previous_end = active_->end;
    header.previous_crc = active_->last_crc;
  }
  auto segment = std::make_shared<Segment>();
  segment->generation = header.generation;
  segment->last_crc = chain_seed(segment->generation);
  segment->size = options_.segment_size_bytes;
  segment->path = path_of(segment_name(segment->generation));
  Result<std::unique_ptr<File>> file = disk_.open(path_of(spare), OpenFlags{});
  if (!file) return file.error();
  segment->file = std::move(*file);
  Result<void> written = segment->file->write(0, bytes_of(encode_segment_header(header)));
  if (!written) return written.error().in("starting " + segment->path);
  Result<void> synced = segment->file->sync();
  if (!synced) return synced.error().in("starting " + segment->path);
  Result<void> renamed = disk_.rename(path_of(spare), segment->path);
  if (!renamed) return renamed;
  Result<void> named = disk_.sync_folder(options_.folder);
  if (!named) return named;
  active_ = segment;
  {
    std::lock_guard lock(mutex_);
    segments_.push_back(std::move(segment));
  }
  if (term_ == 0) return {};
  // Repeat the term, because the segment that contains it may be purged.
  LogRecord term{.type = RecordType::kTermAndVote, .index = voted_for_, .term = term_};
  return write_group(*active_, std::span(&term, 1));
}

// ---------------------------------------------------------------- space

bool LogStore::needs_spare() const {
  std::lock_guard lock(mutex_);
  return spares_.size() < kSparesMin;
}

Result<void> LogStore::prepare_spare() {
  if (!needs_spare()) return {};
  Result<std::string> made = make_file(next_spare_name(), true);
  if (!made) return made.error();
  std::lock_guard lock(mutex_);
  spares_.push_back(std::move(*made));
  return {};
}

std::string LogStore::next_spare_name() {
  std::lock_guard lock(mutex_);
  return spare_name(next_spare_++);
}

// Creates a durable file of a segment's size. It gets its name when it is complete.
Result<std::string> LogStore::make_file(const std::string& name, bool fill) {
  std::string unfinished = path_of(std::string(kUnfinishedPrefix) + name);
  Result<void> made = [&]() -> Result<void> {
    Result<std::unique_ptr<File>> file = disk_.open(unfinished, OpenFlags{.create = true, .truncate = true});
    if (!file) return file.error();
    uint64_t size = options_.segment_size_bytes;
    Result<void> allocated = (*file)->allocate(0, size);
    if (!allocated) return allocated;
    Buffer zeros = Buffer::zeros(std::min(size, kFillPieceBytes));
    uint64_t unsynced = 0;
    // Always write the header's page. If a later sync of it fails, the next process writes it again, which has no
    // effect in space that was only allocated (make_file_durable.h).
    const uint64_t filled = fill ? size : kSegmentHeaderBytes;
    for (uint64_t at = 0; at < filled; at += zeros.size()) {
      std::span<const std::byte> piece = zeros.span().first(std::min<uint64_t>(zeros.size(), filled - at));
      Result<void> written = (*file)->write(at, piece);
      if (!written) return written;
      unsynced += piece.size();
      if (unsynced < kFillSyncBytes) continue;
      Result<void> synced = (*file)->sync();
      if (!synced) return synced;
      unsynced = 0;
    }
    return (*file)->sync();
  }();
  if (made) made = disk_.rename(unfinished, path_of(name));
  if (made) made = disk_.sync_folder(options_.folder);
  if (!made) {
    Result<void> removed = disk_.remove(unfinished);
    if (!removed && removed.code() != ErrorCode::kNotFound) {
      log_warning("log.unfinished_left", "file={} error={}", unfinished, removed.error().message());
    }
    return made.error().in("preparing a log segment");
  }
  return name;
}

Result<void> LogStore::purge(uint64_t index) {
  while (true) {
    std::string path;
    std::string spare;
    {
      std::lock_guard lock(mutex_);
      if (segments_.size() < 2 || segments_.front()->highest_index > index) return {};
      std::shared_ptr<Segment> oldest = segments_.front();
      segments_.pop_front();
      path = oldest->path;
      while (!locations_.empty() && locations_.front().generation == oldest->generation) {
        locations_.pop_front();
        ++first_index_;
      }
      if (oldest->size == options_.segment_size_bytes && spares_.size() < kSparesMax) {
        spare = spare_name(next_spare_++);
      }
    }
    Result<void> gone = spare.empty() ? disk_.remove(path) : disk_.rename(path, path_of(spare));
    if (!gone) return gone;
    // Sync before the next removal: a crash could otherwise undo this one but not the next, which would look like a
    // missing segment. Sync before the file is reused: its old name must not return with new contents.
    Result<void> synced = disk_.sync_folder(options_.folder);
    if (!synced) return synced;
    if (spare.empty()) continue;
    std::lock_guard lock(mutex_);
    spares_.push_back(std::move(spare));
  }
}

// ---------------------------------------------------------------- reading

const LogStore::Location* LogStore::location(uint64_t index) const {
  if (index < first_index_ || index >= first_index_ + locations_.size()) return nullptr;
  return &locations_[index - first_index_];
}

Result<std::vector<StoredEntry>> LogStore::read(uint64_t from, uint64_t max_bytes) const {
  struct Piece {
    uint64_t index;
    Location location;
    std::shared_ptr<Segment> segment;
  };
  std::vector<Piece> pieces;
  {
    std::lock_guard lock(mutex_);
    uint64_t bytes = 0;
    for (uint64_t index = from; const Location* place = location(index); ++index) {
      if (!pieces.empty() && bytes + place->size > max_bytes) break;
      bytes += place->size;
      pieces.push_back({index, *place, segments_[place->generation - segments_.front()->generation]});
    }
  }
  if (pieces.empty()) return Error(ErrorCode::kNotFound, "log entry " + std::to_string(from));
  std::vector<StoredEntry> entries;
  entries.reserve(pieces.size());
  // Read adjacent entries together.
  for (size_t begin = 0; begin < pieces.size();) {
    size_t end = begin + 1;
    uint64_t size = pieces[begin].location.size;
    while (end < pieces.size() && pieces[end].segment == pieces[begin].segment &&
           pieces[end].location.offset == pieces[begin].location.offset + size) {
      size += pieces[end].location.size;
      ++end;
    }
    const Piece& first = pieces[begin];
    Buffer buffer = Buffer::allocate(size);
    Result<size_t> got = first.segment->file->read(first.location.offset, buffer.mutable_span());
    if (!got) return got.error().in("reading " + first.segment->path);
    std::string_view bytes = buffer.view().substr(0, *got);
    for (; begin < end; ++begin) {
      const Piece& piece = pieces[begin];
      size_t at = piece.location.offset - first.location.offset;
      std::optional<ReadRecord> read =
          at <= bytes.size() ? read_record(bytes.substr(at), piece.location.generation) : std::nullopt;
      if (!read || read->record.index != piece.index)
        return damaged(*piece.segment, piece.location.offset, "a record is damaged");
      entries.push_back({piece.index, read->record.term, read->record.entry_type, std::string(read->record.payload)});
    }
  }
  return entries;
}

uint64_t LogStore::first_index() const {
  std::lock_guard lock(mutex_);
  return first_index_;
}

uint64_t LogStore::last_index() const {
  std::lock_guard lock(mutex_);
  return first_index_ + locations_.size() - 1;
}

uint64_t LogStore::writable_bytes() const {
  // The end of a segment may stay unused because the next record does not fit.
  uint64_t slack = std::min<uint64_t>(record_size(256 * kKiB), options_.segment_size_bytes / 2);
  std::lock_guard lock(mutex_);
  uint64_t bytes = spares_.size() * (options_.segment_size_bytes - kSegmentHeaderBytes - slack);
  const uint64_t room = segments_.empty() ? 0 : segments_.back()->room();
  return bytes + (room > slack ? room - slack : 0);
}

uint64_t LogStore::disk_bytes() const {
  std::lock_guard lock(mutex_);
  uint64_t bytes = spares_.size() * options_.segment_size_bytes;
  for (const std::shared_ptr<Segment>& segment : segments_)
    bytes += segment->size;
  return bytes;
}

uint64_t LogStore::appended_bytes() const {
  std::lock_guard lock(mutex_);
  return appended_bytes_;
}

uint64_t LogStore::trailing_index(uint64_t upto, uint64_t entries, uint64_t bytes) const {
  std::lock_guard lock(mutex_);
  uint64_t index = upto;
  while (entries > 0) {
    const Location* place = location(index);
    if (place == nullptr || place->size > bytes) break;
    bytes -= place->size;
    --entries;
    --index;
  }
  return index;
}

}  // namespace cairn
