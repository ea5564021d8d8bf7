// Cuts the ends of LevelDB's logs and manifests after a power failure. LevelDB's own reader either skips damaged
// records and continues after them, so that records in the middle are lost, or refuses the whole store. This code cuts
// at the first damage, so that a prefix remains.
//
// The format (LevelDB, doc/log_format.md): blocks of 32 KiB, which contain records of {u32 masked CRC32C of type and
// data, u16 length, u8 type, data}. The types are 1 whole, 2 first, 3 middle, 4 last. If fewer than 7 bytes are left in
// a block, they are zeros.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/disk.h"

namespace cairn {

struct LogScan {
  uint64_t end = 0;      // of the last whole record before any damage
  uint64_t records = 0;  // up to there
  bool damaged = false;  // something other than zeros follows
  uint64_t intact = 0;   // bytes before any damage; may end between two fragments of a record
};
// `visit` (may be empty) gets each of these records.
LogScan scan_leveldb_log(std::string_view content, const std::function<void(std::string_view record)>& visit = {});

// Whether a valid record, or the last part of one, begins anywhere at or after `from`.
bool has_record_after(std::string_view content, uint64_t from);

// kCorrupt unless the whole file consists of valid fragments.
Result<void> verify_leveldb_log(Disk& disk, const std::string& path);

// Cuts off records that were being written when the machine stopped. Call it before LevelDB opens the directory.
// kCorrupt if data is damaged or missing that must have been on disk: a record of the manifest before other records, a
// file that the manifest names, the end of a log before a later log, or CURRENT. Gaps between logs are found by the
// sequence numbers of the batches.
// `closed_logs_synced`: the store syncs a log before it begins the next, so a log without records never had any.
// `batches_synced`: it syncs each batch before it writes the next, so a damaged batch before another one is kCorrupt.
Result<void> cut_torn_tails(Disk& disk, const std::string& folder, bool closed_logs_synced = true,
                            bool batches_synced = false);

// Tables in the directory that the store does not use, left by a merge that failed. LevelDB removes them, too, but only
// after it has opened the store, which takes space.
Result<std::vector<std::string>> unused_tables(Disk& disk, const std::string& folder);

}  // namespace cairn
