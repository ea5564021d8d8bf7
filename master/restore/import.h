// Creates the directory of a new master from a metadata dump (common/dump). This master forms a group of its own.
//
// Chunkservers may be ahead of the dump by any amount of time, and may have obeyed masters from an earlier recovery of
// the same dump. first_number() and master/namespace/ops/restore.cc take care of this. Blocking.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/dump/dump_format.h"
#include "common/kv/kv_store.h"
#include "common/runtime/disk.h"
#include "master/namespace/machine.h"
#include "master/namespace/records.h"

namespace cairn {

struct ImportOptions {
  std::string dump;     // path of the file
  std::string folder;   // of the new master; must be empty or not exist
  std::string address;  // of the new master
  MasterId master;      // a new id
  int64_t wall_ns = 0;
  std::string boot_id;
  RestoreSource source = RestoreSource::kExport;
  OpenKv open_kv = nullptr;  // null: LevelDB
  // Called after BeginRestore, before the state is used. Applies further commands with `apply`. `dumped` and
  // `cluster` are the dump's records.
  using Apply = std::function<Result<Reply>(Command command)>;
  std::function<Result<void>(const Machine& machine, const CounterRecord& dumped, const ClusterRecord& cluster,
                             const Apply& apply)>
      more;
};

// The claim may have moved to another mount after the dump was made.
struct ImportedClaim {
  std::string path;  // in the cluster
  std::string host, mountpoint;
};

struct ImportResult {
  DumpSummary dump;
  std::vector<ImportedClaim> claims;
  uint64_t inodes = 0, chunks = 0;
  uint64_t index = 0, term = 0, log_time_ms = 0;  // where the new log begins
};

// Returns the first number that a recovered cluster may use for new objects of a kind, if masters create fewer than
// `per_ms` of them per millisecond.
//
// The dump does not show which numbers are free: the masters continued after it, and it may have been restored before.
// So the time of the recovery determines the number. A later recovery begins above all numbers that an earlier one can
// have used. `known` is the highest number in the dump. If a clock was wrong, it can be higher than the time allows;
// then the result is as far above it as masters can have got since the dump.
struct RecoveryTime {
  int64_t now_ns = 0, dumped_ns = 0;
};
uint64_t first_number(RecoveryTime time, uint64_t per_ms, uint64_t known);
// For inodes, chunks, sessions and chunk versions. They stay below 2^53 until the year 2109, so programs that read JSON
// numbers as floating point keep them exact.
inline constexpr uint64_t kIdsPerMs = 2048;
// For terms and log time. Terms have 13 digits then; earlier releases cannot start with many more (design.md 3.5, M10).
inline constexpr uint64_t kTermsPerMs = 4;

// Opens a store for a state that is being restored. `open_kv` null: LevelDB.
Result<std::unique_ptr<KvStore>> open_scratch_store(Disk& disk, const std::string& folder, OpenKv open_kv);

// kNotEmpty unless the directory does not exist, is empty, or contains only the remains of a failed attempt. Protects
// mounted disks and the directories of other masters.
Result<void> check_free_folder(Disk& disk, const std::string& folder);

// kExists, kNotEmpty: the directory is in use. kCorrupt, kNotSupported: the dump is not valid. kInvalid: the machine's
// clock is wrong. In these cases nothing was written.
Result<ImportResult> import_dump(Disk& disk, const ImportOptions& options);

}  // namespace cairn
