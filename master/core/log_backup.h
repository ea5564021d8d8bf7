// A log backup has a run of log entries in the file format of a metadata dump (docs/internals/formats.md, "Metadata
// dump"). `cairn rescue` applies such files to a dump. Blocking.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/dump/dump_format.h"
#include "master/consensus/engine.h"
#include "master/namespace/command.h"

namespace cairn {

// Programs that know no log backups try files with this header last, and refuse them.
inline bool is_log_backup(const DumpHeader& header) {
  return header.applied_index == 0;
}

// Returns the parts of the file in order: header(), add() as often as needed, then end().
class LogBackupWriter {
 public:
  std::string header(ClusterId cluster, int64_t wall_ns);
  // Leaves out commands with secrets. The result is empty until a page is full.
  Result<std::string> add(const LogPart& part);
  Result<std::string> end();

 private:
  DumpWriter writer_;
};

// Decodes a record of a log backup. kCorrupt.
Result<LogEntry> decode_backup_entry(std::string_view key, std::string_view value);

}  // namespace cairn
