// The source's part in a resync: it describes a whole snapshot, and sends the data that the mirror lacks
// (docs/decisions/055-resync.md). Event-loop thread only.
#pragma once

#include "fs/mirror/site.h"
#include "fs/mirror/stream/stream_writer.h"

namespace cairn::mirror {

// Writes everything from Resync to End, and reads the mirror's replies from the writer's `pipe`. Fills in the states of
// `begin`, and resumes at its position, unless that belongs to another snapshot. Errors name the path.
Task<Result<void>> send_resync(Site& site, StreamWriter& writer, Pipe& pipe, Resync resync, MirrorState target,
                               Begin begin);

// How far a resync has come at the position of one of its checkpoints, in words.
std::string resync_progress(const std::string& position);

}  // namespace cairn::mirror
