// Needs for the space that silent sessions occupy (lapses.h). Loop thread only.
#pragma once

#include "master/core/core.h"
#include "master/sessions/lapses.h"

namespace cairn {

// For writers without space: ends the silent sessions that keep removed files. Returns whether there are any.
Task<bool> need_removed_files(MasterCore* core, Lapses* lapses);

// Repair moves only the chunks of files. So this ends the silent sessions that have uncommitted chunks on a draining
// chunkserver (Urgency::kCanWait).
Task<void> need_uncommitted_chunks(MasterCore* core, Lapses* lapses);

}  // namespace cairn
