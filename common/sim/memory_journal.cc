#include "common/sim/memory_journal.h"

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "common/kv/make_file_durable.h"
#include "common/runtime/shortage.h"

namespace cairn {
namespace {

constexpr std::string_view kMagic = "CAIRNKV1";
constexpr size_t kRecordHeaderBytes = 8;
constexpr uint8_t kPut = 1;
constexpr uint8_t kErase = 2;

std::string encode_record(const WriteBatch& batch) {
  ByteWriter payload;
  payload.varint(batch.changes().size());
  for (const WriteBatch::Change& change : batch.changes()) {
    payload.u8(change.value ? kPut : kErase);
    payload.string(change.key);
    if (change.value) payload.string(*change.value);
  }
  ByteWriter size;
  size.u32(static_cast<uint32_t>(payload.size()));
  // The checksum includes the size, so that a header of zeros is not a valid record.
  uint32_t crc = crc32c(payload.str(), crc32c(size.str()));
  ByteWriter record;
  record.bytes(size.str());
  record.u32(crc);
  record.bytes(payload.str());
  return record.take();
}

// After false, `batch` must not be used.
bool decode_payload(std::string_view payload, WriteBatch& batch) {
  ByteReader reader(payload);
  uint64_t count = reader.varint();
  for (uint64_t i = 0; i < count && reader.ok(); i++) {
    uint8_t kind = reader.u8();
    std::string_view key = reader.string();
    if (kind == kPut) {
      batch.put(key, reader.string());
    } else if (kind == kErase) {
      batch.erase(key);
    } else {
      return false;
    }
  }
  return reader.finish("batch").has_value();
}

// The size of the record at the beginning of `rest`; 0 if it is incomplete or damaged.
size_t next_record(std::string_view rest, WriteBatch& batch) {
  ByteReader header(rest);
  uint32_t size = header.u32();
  uint32_t crc = header.u32();
  std::string_view payload = header.bytes(size);
  if (!header.ok() || crc32c(payload, crc32c(rest.substr(0, 4))) != crc) return 0;
  return decode_payload(payload, batch) ? kRecordHeaderBytes + size : 0;
}

// Writes a whole journal in batches of about a megabyte, syncs it, and returns its size.
Result<uint64_t> write_journal(File& file, PersistentMap content) {
  Result<void> done = file.write(0, bytes_of(kMagic));
  uint64_t end = kMagic.size();
  PersistentMap::Cursor cursor(std::move(content));
  cursor.seek("");
  while (done && cursor.valid()) {
    WriteBatch batch;
    for (uint64_t bytes = 0; cursor.valid() && bytes < kMiB; cursor.next()) {
      bytes += cursor.key().size() + cursor.value().size();
      batch.put(cursor.key(), cursor.value());
    }
    std::string record = encode_record(batch);
    done = file.write(end, bytes_of(record));
    end += record.size();
  }
  if (done) done = file.sync();
  if (!done) return done.error();
  return end;
}

}  // namespace

Result<std::unique_ptr<MemoryJournal>> MemoryJournal::open(Disk& disk, const std::string& folder,
                                                           const std::function<void(const WriteBatch&)>& replay) {
  std::string path = folder + "/journal";
  Result<bool> there = disk.exists(path);
  if (!there) return there.error();
  if (!*there) return replace(disk, folder, PersistentMap());

  // New batches will follow the data that is read here, so make the file and its name durable first.
  Result<void> durable = make_file_durable(disk, path);
  if (durable) durable = disk.sync_folder(folder);
  if (!durable) return durable.error();
  Result<std::string> content = read_file(disk, path);
  if (!content) return content.error();
  // A journal gets its name when its first bytes are durable, so anything else was never a journal.
  if (!content->starts_with(kMagic)) return Error(ErrorCode::kCorrupt, path + ": not a journal");
  size_t end = kMagic.size();
  while (end < content->size()) {
    WriteBatch batch;
    size_t size = next_record(std::string_view(*content).substr(end), batch);
    if (size == 0) break;
    replay(batch);
    end += size;
  }

  Result<std::unique_ptr<File>> file = disk.open(path, {});
  if (!file) return file.error();
  if (end < content->size()) {
    log_warning("kv.journal_cut", "path={} bytes={} kept={}", quoted(path), content->size() - end, end);
    // Make this durable before appending anything: complete records may follow the damage, and must not reappear.
    Result<void> cut = (*file)->truncate(end);
    if (cut) cut = (*file)->sync();
    if (!cut) return cut.error();
  }
  return std::unique_ptr<MemoryJournal>(new MemoryJournal(std::move(*file), end));
}

Result<std::unique_ptr<MemoryJournal>> MemoryJournal::replace(Disk& disk, const std::string& folder,
                                                              PersistentMap content) {
  std::string temporary = folder + "/journal.new";
  Result<std::unique_ptr<File>> file = disk.open(temporary, {.create = true, .truncate = true});
  if (!file) return file.error();
  Result<uint64_t> end = write_journal(**file, std::move(content));
  if (!end) {
    (void)disk.remove(temporary);  // it is useless, and may occupy the space that is missing
    return end.error();
  }
  Result<void> renamed = disk.rename(temporary, folder + "/journal");
  if (renamed) renamed = disk.sync_folder(folder);
  if (!renamed) return renamed.error();
  return std::unique_ptr<MemoryJournal>(new MemoryJournal(std::move(*file), *end));
}

Result<void> MemoryJournal::append(const WriteBatch& batch, bool sync) {
  if (broken_) return Error(ErrorCode::kIo, "the journal failed before");
  std::string record = encode_record(batch);
  Result<void> written = file_->write(size_bytes_, bytes_of(record));
  if (is_shortage(written)) return written;  // MemoryDisk has written nothing
  if (!written) {
    Result<void> cut = file_->truncate(size_bytes_);
    broken_ = !cut || written.code() != ErrorCode::kNoSpace;
    return written;
  }
  size_bytes_ += record.size();
  if (!sync) return {};
  Result<void> synced = file_->sync();
  broken_ = !synced;
  return synced;
}

}  // namespace cairn
