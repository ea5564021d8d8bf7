// How far the scrubber of a data directory is, in its file SCRUB (docs/internals/formats.md, "Chunk store").
// Blocking, stateless functions, for a thread pool.
#pragma once

#include <string>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "common/runtime/disk.h"

namespace cairn {

struct ScrubPosition {
  ChunkId after;   // the current pass has verified the chunks up to this one
  WallTime since;  // when the last pass ended, or the first one began
};

// kNotFound for a directory that was never scrubbed, or by a release up to 0.3.0. kCorrupt.
Result<ScrubPosition> load_scrub_position(Disk& disk, const std::string& folder);
Result<void> save_scrub_position(Disk& disk, const std::string& folder, const ScrubPosition& position);

}  // namespace cairn
