#include "chunkserver/store/index_age.h"

#include <algorithm>

#include "chunkserver/store/key_layout.h"
#include "chunkserver/store/log/value_log.h"
#include "common/base/bytes.h"
#include "common/base/crc32c.h"

namespace cairn {
namespace {

std::string starts_path(const std::string& folder) {
  return folder + "/STARTS";
}

std::string encode_starts(uint64_t starts) {
  ByteWriter out;
  out.u64(starts);
  out.u32(crc32c(out.str()));
  return out.take();
}

// 0 if the bytes are damaged.
uint64_t decode_starts(std::string_view bytes) {
  const uint64_t starts = ByteReader(bytes).u64();
  return bytes == encode_starts(starts) ? starts : 0;
}

// 0 without a record, as in a new store, or one of a release before 0.5.0.
Result<uint64_t> starts_in(const Result<std::string>& record) {
  if (record) return decode_starts(*record);
  if (record.failed_with(ErrorCode::kNotFound)) return uint64_t{0};
  return record.error();
}

// The names in a directory that may not exist.
Result<std::vector<std::string>> names_in(Disk& disk, const std::string& folder) {
  Result<std::vector<std::string>> names = disk.list(folder);
  if (names.failed_with(ErrorCode::kNotFound)) return std::vector<std::string>();
  return names;
}

Error wrong_index(const std::string& folder, const std::string& home, const std::string& what) {
  return {ErrorCode::kCorrupt, "its index " + home + "/kv " + what +
                                   (home == folder ? ". Put" : ". Mount its disk, or put") +
                                   " the right one back. If that is lost, empty " + folder +
                                   ", and run: cairn-chunkserver --new-directory " + folder};
}

// The first start writes to the index before it creates STARTS or a segment.
Result<void> check_never_started(Disk& disk, const std::string& folder, const std::string& home) {
  const Result<bool> started = disk.exists(starts_path(folder));
  if (!started) return started.error();
  const Result<std::vector<std::string>> names = names_in(disk, folder + "/log");
  if (!names) return names.error();
  if (*started || std::ranges::any_of(*names, [](const std::string& name) { return segment_number(name).has_value(); }))
    return wrong_index(folder, home, "is missing or empty");
  return {};
}

}  // namespace

Result<bool> has_index(Disk& disk, const std::string& home) {
  const Result<std::vector<std::string>> names = names_in(disk, home + "/kv");
  return names ? Result<bool>(!names->empty()) : names.error();
}

Result<void> check_index_exists(Disk& disk, const std::string& folder, const std::string& home) {
  const Result<bool> has = has_index(disk, home);
  if (!has) return has.error();
  if (*has) return {};
  const Result<bool> is_being_replaced = disk.exists(home + "/salvaged");  // store_salvage.h
  if (!is_being_replaced) return is_being_replaced.error();
  return *is_being_replaced ? Result<void>() : check_never_started(disk, folder, home);
}

Result<uint64_t> starts_of(const KvStore& kv) {
  return starts_in(kv.get(store_keys::starts()));
}

Result<uint64_t> count_start(Disk& disk, const std::string& folder, const std::string& home, const KvStore& kv,
                             WriteBatch& batch) {
  if (kv.get(store_keys::store()).failed_with(ErrorCode::kNotFound)) {
    if (Result<void> is_new = check_never_started(disk, folder, home); !is_new) return is_new.error();
  }
  const Result<uint64_t> of_index = starts_of(kv);
  if (!of_index) return of_index;
  const Result<uint64_t> of_folder = starts_in(read_file(disk, starts_path(folder)));
  if (!of_folder) return of_folder;
  if (*of_index < *of_folder) return wrong_index(folder, home, "is older than the data");
  // A copy of the directory names the same index. So STARTS may lag only by one start, which has not saved it.
  const bool is_apart = home != folder && *of_folder > 0;
  if (is_apart && *of_index > *of_folder + 1) return wrong_index(folder, home, "is newer than the data");
  const uint64_t start = (is_apart ? *of_folder : *of_index) + 1;
  batch.put(store_keys::starts(), encode_starts(start));
  return start;
}

Result<void> save_starts(Disk& disk, const std::string& folder, uint64_t starts) {
  Result<void> saved = write_file(disk, starts_path(folder), encode_starts(starts));
  // A full disk must start, so that chunks can be deleted. A lower number in the file is harmless.
  return saved.failed_with(ErrorCode::kNoSpace) ? Result<void>() : saved;
}

Result<void> take_over_starts(Disk& disk, const std::string& folder, WriteBatch& batch) {
  const Result<uint64_t> starts = starts_in(read_file(disk, starts_path(folder)));
  if (!starts) return starts.error();
  batch.put(store_keys::starts(), encode_starts(*starts));
  return {};
}

}  // namespace cairn
