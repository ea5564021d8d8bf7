// Reads the list of metadata backups on the chunkservers (ops/kept_dumps.cc).
#pragma once

#include <cstdint>
#include <vector>

#include "common/proto/messages.h"
#include "master/namespace/record_reader.h"

namespace cairn {

struct KeptFile {
  uint64_t index = 0;  // of its BeginKeptDump; the file has the changes at least up to this entry
  int64_t begun_ns = 0;
  bool whole = false;
  uint64_t first_index = 0;  // of the entries in a log; 0: a dump, or not whole

  InodeId inode() const { return InodeId{kKeptDumpInodeBase + index}; }
  bool is_log() const { return first_index != 0; }
};

// The oldest first.
std::vector<KeptFile> kept_files(const RecordReader& records);
// Whether one of the file's chunks has no current replica.
bool has_lost_chunk(const RecordReader& records, InodeId file);
// Whether the file is whole, and has lost no chunk.
bool is_readable(const RecordReader& records, const KeptFile& file);

}  // namespace cairn
