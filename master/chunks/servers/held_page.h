// HeldPage: a range of the chunks that a chunkserver has, for comparison with the same range of the records.
#pragma once

#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "master/namespace/machine.h"

namespace cairn {

struct HeldPage {
  ServerId server;
  ChunkId after, end;               // the range: above `after`, up to `end`
  ChunkId next_chunk;               // ignore ids from here on: they were assigned after the server was asked
  std::vector<ReplicaStatus> held;  // ascending
};

// Whether a file uses the chunk, and the server has a current copy according to the record.
bool must_hold(ServerId server, const ChunkRecord& chunk);

// Chunks that the server should have according to the records, but does not. They may have arrived after the page was
// made. Blocks.
Result<std::vector<ChunkEntry>> not_held(const Machine& machine, const HeldPage& page);

}  // namespace cairn
