#include "common/kv/leveldb_log.h"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <optional>
#include <set>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "common/kv/folder.h"

namespace cairn {
namespace {

constexpr uint64_t kLogBlockBytes = 32 * kKiB;
constexpr uint64_t kHeaderBytes = 7;
enum RecordType : uint8_t { kWhole = 1, kFirst = 2, kMiddle = 3, kLast = 4 };

struct Fragment {
  uint8_t type = 0;
  uint64_t end = 0;
};

// LevelDB masks checksums, because the CRC of data that contains CRCs is weak.
uint32_t unmasked(uint32_t checksum) {
  return std::rotr(checksum - 0xa282ead8u, 17);
}

// The valid fragment at `at`; type 0 if there is none.
Fragment fragment_at(std::string_view content, uint64_t at) {
  ByteReader header(content.substr(at));
  uint32_t masked = header.u32();
  uint16_t length = header.u16();
  uint8_t type = header.u8();
  uint64_t end = at + kHeaderBytes + length;
  uint64_t block_end = at / kLogBlockBytes * kLogBlockBytes + kLogBlockBytes;
  if (!header.ok() || type < kWhole || type > kLast || end > block_end || end > content.size()) return {};
  if (crc32c(content.substr(at + 6, 1 + length)) != unmasked(masked)) return {};
  return {type, end};
}

Result<void> cut(Disk& disk, const std::string& path, const LogScan& scan, uint64_t size) {
  log_warning("kv.log_cut", "path={} records={} kept_bytes={} cut_bytes={}", quoted(path), scan.records, scan.end,
              size - scan.end);
  Result<std::unique_ptr<File>> file = disk.open(path, {});
  if (!file) return file.error();
  Result<void> done = (*file)->truncate(scan.end);
  if (!done) return done;
  return (*file)->sync();
}

// The combined result of a manifest's records. A record is a list of fields, each preceded by its tag (LevelDB,
// version_edit.cc).
struct Manifest {
  std::optional<uint64_t> oldest_log;  // of those in use; 0 in a new store
  uint64_t last_sequence = 0;
  std::set<uint64_t> tables;
  bool understood = true;  // false: LevelDB will refuse it

  void take(std::string_view record) {
    enum Tag : uint64_t {
      kComparator = 1,
      kLogNumber = 2,
      kNextFile = 3,
      kLastSequence = 4,
      kCompactPointer = 5,
      kDeletedFile = 6,
      kNewFile = 7,
      kPreviousLogNumber = 9,
    };
    ByteReader in(record);
    while (in.ok() && !in.at_end()) {
      switch (in.varint()) {
        case kComparator:
          (void)in.string();
          break;
        case kLogNumber:
          oldest_log = in.varint();
          break;
        case kLastSequence:
          last_sequence = in.varint();
          break;
        case kNextFile:
        case kPreviousLogNumber:
          (void)in.varint();
          break;
        case kCompactPointer:
          (void)in.varint();  // level
          (void)in.string();
          break;
        case kDeletedFile:
          (void)in.varint();  // level
          tables.erase(in.varint());
          break;
        case kNewFile:
          (void)in.varint();  // level
          tables.insert(in.varint());
          (void)in.varint();  // size
          (void)in.string();
          (void)in.string();
          break;
        default:
          understood = false;
          return;
      }
    }
    understood = understood && in.ok();
  }
};

struct ManifestFile {
  std::string path;
  uint64_t size = 0;
  LogScan scan;
  Manifest manifest;  // up to the end of the scan
};

Result<ManifestFile> read_manifest(Disk& disk, const std::string& folder) {
  Result<std::string> current = read_file(disk, folder + "/CURRENT");
  if (!current) return current.error();
  while (current->ends_with('\n'))
    current->pop_back();
  ManifestFile file;
  file.path = folder + "/" + *current;
  Result<std::string> content = read_file(disk, file.path);
  if (content.failed_with(ErrorCode::kNotFound)) return Error(ErrorCode::kCorrupt, file.path + ": missing");
  if (!content) return content.error();
  file.size = content->size();
  file.scan = scan_leveldb_log(*content, [&](std::string_view record) { file.manifest.take(record); });
  // Each record is synced before the next is written, so a power failure cannot damage a record before a valid one.
  const bool cut_short = file.scan.end < file.size;
  if (cut_short && (file.scan.records == 0 || has_record_after(*content, file.scan.end + 1))) {
    return Error(ErrorCode::kCorrupt, file.path + ": damaged at byte " + std::to_string(file.scan.end));
  }
  return file;
}

uint64_t number_of(const std::string& name) {
  return std::strtoull(name.c_str(), nullptr, 10);
}

// LevelDB removes a file only after the record that replaces it is durable. So if a file is missing, the manifest has
// lost such a record, or the file was lost. LevelDB would not notice a missing log.
Result<void> check_named_files(const ManifestFile& file, const std::vector<std::string>& names) {
  const Manifest& manifest = file.manifest;
  if (!manifest.understood) return {};
  if (!manifest.oldest_log) return Error(ErrorCode::kCorrupt, file.path + ": damaged, it names no log");
  std::set<uint64_t> missing = manifest.tables;
  if (*manifest.oldest_log != 0) missing.insert(*manifest.oldest_log);
  for (const std::string& name : names) {
    if (is_table(name) || name.ends_with(".log")) missing.erase(number_of(name));
  }
  if (missing.empty()) return {};
  return Error(ErrorCode::kCorrupt,
               file.path + ": damaged, or the log or table number " + std::to_string(*missing.begin()) + " is missing");
}

// Where the fragment at `at` ends according to its header, even if its data is damaged. `at` if there is no header.
uint64_t claimed_end(std::string_view content, uint64_t at) {
  ByteReader header(content.substr(at + sizeof(uint32_t)));
  const uint64_t end = at + kHeaderBytes + header.u16();
  const uint8_t type = header.u8();
  return type >= kWhole && type <= kLast && (end - 1) / kLogBlockBytes == at / kLogBlockBytes ? end : at;
}

// Whether the fragment at `at` would be valid if it ended at `end`, so that only its length is damaged.
bool checksum_fits(std::string_view content, uint64_t at, uint64_t end) {
  return end >= at + kHeaderBytes &&
         crc32c(content.substr(at + 6, end - at - 6)) == unmasked(ByteReader(content.substr(at)).u32());
}

// Whether a batch with a sequence number in (above, up_to] begins after the damaged fragment at `from`. A user may have
// stored a LevelDB log in a value, so this ignores the data of fragments. If their headers are lost, the numbers tell.
bool has_batch_after(std::string_view content, uint64_t from, uint64_t above, uint64_t up_to) {
  uint64_t header = from, data_end = from;
  for (uint64_t at = from; at + kHeaderBytes + sizeof(uint64_t) <= content.size(); ++at) {
    const uint64_t number = ByteReader(content.substr(at + kHeaderBytes)).u64();
    const uint8_t type = at > from && number > above && number <= up_to ? fragment_at(content, at).type : 0;
    if ((type == kWhole || type == kFirst) && (at >= data_end || checksum_fits(content, header, at))) return true;
    if (at == from || at % kLogBlockBytes == 0) {
      header = at;
      data_end = claimed_end(content, at);
    }
  }
  return false;
}

// The sequence numbers of a log's batches: [first, end). A batch begins with its first number and a count.
struct BatchNumbers {
  uint64_t first = 0;
  uint64_t end = 0;

  void take(std::string_view record) {
    ByteReader batch(record);
    const uint64_t number = batch.u64();
    const uint32_t count = batch.u32();
    if (!batch.ok()) return;  // LevelDB will report it
    if (end == 0) first = number;
    end = number + count;
  }
};

}  // namespace

LogScan scan_leveldb_log(std::string_view content, const std::function<void(std::string_view record)>& visit) {
  LogScan scan;
  uint64_t at = 0;
  bool inside = false;
  std::string assembled;  // a record that consists of several fragments
  while (at < content.size()) {
    uint64_t left_in_block = kLogBlockBytes - at % kLogBlockBytes;
    if (left_in_block < kHeaderBytes) {
      at += left_in_block;
      continue;
    }
    Fragment fragment = fragment_at(content, at);
    bool starts = fragment.type == kWhole || fragment.type == kFirst;
    if (fragment.type == 0 || starts == inside) break;
    inside = fragment.type == kFirst || fragment.type == kMiddle;
    if (visit) {
      std::string_view data = content.substr(at + kHeaderBytes, fragment.end - at - kHeaderBytes);
      if (fragment.type == kWhole) visit(data);
      if (fragment.type == kFirst) assembled.clear();
      if (fragment.type != kWhole) assembled += data;
      if (fragment.type == kLast) visit(assembled);
    }
    at = scan.intact = fragment.end;
    if (!inside) {
      scan.end = at;
      scan.records++;
    }
  }
  scan.damaged = content.find_first_not_of('\0', scan.end) != std::string_view::npos;
  return scan;
}

bool has_record_after(std::string_view content, uint64_t from) {
  for (uint64_t at = from; at + kHeaderBytes <= content.size(); at++) {
    uint8_t type = fragment_at(content, at).type;
    if (type == kWhole || type == kLast) return true;
  }
  return false;
}

Result<void> verify_leveldb_log(Disk& disk, const std::string& path) {
  Result<std::string> content = read_file(disk, path);
  if (!content) return content.error();
  const uint64_t intact = scan_leveldb_log(*content).intact;
  if (intact < content->size()) return Error(ErrorCode::kCorrupt, path + ": damaged at byte " + std::to_string(intact));
  return {};
}

Result<void> cut_torn_tails(Disk& disk, const std::string& folder, bool closed_logs_synced, bool batches_synced) {
  Result<std::vector<std::string>> names = disk.list(folder);
  if (!names) return names.error();
  std::vector<std::string> logs;
  bool tables = false;
  for (const std::string& name : *names) {
    if (name.ends_with(".log")) logs.push_back(name);
    tables |= is_table(name);
  }
  if (std::ranges::find(*names, "CURRENT") == names->end()) {
    // LevelDB would create an empty store over it. (It creates logs and tables only after CURRENT.)
    if (tables || !logs.empty()) return Error(ErrorCode::kCorrupt, folder + ": the store's file CURRENT is missing");
    return {};
  }
  Result<ManifestFile> manifest = read_manifest(disk, folder);
  if (!manifest) return manifest.error();
  if (Result<void> complete = check_named_files(*manifest, *names); !complete) return complete;
  if (manifest->scan.end < manifest->size) {
    Result<void> done = cut(disk, manifest->path, manifest->scan, manifest->size);
    if (!done) return done;
  }

  // Sort by number. Numbers are padded to six digits, but may have more.
  std::ranges::sort(logs, [](const std::string& a, const std::string& b) {
    return a.size() != b.size() ? a.size() < b.size() : a < b;
  });
  std::string damaged;
  std::string before;  // the previous log in use
  BatchNumbers numbers_before;
  for (const std::string& name : logs) {
    std::string path = folder + "/" + name;
    Result<std::string> content = read_file(disk, path);
    if (!content) return content.error();
    BatchNumbers numbers;
    LogScan scan = scan_leveldb_log(*content, [&numbers](std::string_view record) { numbers.take(record); });
    // A log is synced before anything is written to the next.
    if (!damaged.empty() && scan.records > 0) {
      return Error(ErrorCode::kCorrupt, damaged + ": damaged, but the later log " + name + " has records");
    }
    if (number_of(name) >= manifest->manifest.oldest_log.value_or(0)) {
      const uint64_t highest =
          std::max({numbers.end, numbers_before.end, manifest->manifest.last_sequence}) + content->size();
      const uint64_t lowest = std::max(numbers.end, numbers_before.end);
      if (batches_synced && scan.damaged && has_batch_after(*content, scan.intact, lowest, highest))
        return Error(ErrorCode::kCorrupt, path + ": damaged at byte " + std::to_string(scan.end));
      // The previous log's end may be missing without a trace, if it was never synced or the disk lost synced data.
      const bool follows = numbers_before.end == 0 ? closed_logs_synced : numbers.first == numbers_before.end;
      if (!before.empty() && scan.records > 0 && !follows) {
        return Error(ErrorCode::kCorrupt, before + ": its end is missing, but the later log " + name + " has records");
      }
      before = path;
      numbers_before = numbers;
    }
    if (!scan.damaged) continue;
    damaged = path;
    Result<void> done = cut(disk, path, scan, content->size());
    if (!done) return done;
  }
  return {};
}

Result<std::vector<std::string>> unused_tables(Disk& disk, const std::string& folder) {
  std::vector<std::string> unused;
  Result<bool> is_store = disk.exists(folder + "/CURRENT");
  if (!is_store) return is_store.error();
  if (!*is_store) return unused;
  // List the names first, so that tables created in the meantime are not among them.
  Result<std::vector<std::string>> names = disk.list(folder);
  if (!names) return names.error();
  Result<ManifestFile> manifest = read_manifest(disk, folder);
  if (!manifest) return manifest.error();
  if (!manifest->manifest.understood) return unused;
  for (std::string& name : *names) {
    if (is_table(name) && !manifest->manifest.tables.contains(number_of(name))) unused.push_back(std::move(name));
  }
  return unused;
}

}  // namespace cairn
