// The source's part in comparing a mirror: describes the next part of a snapshot that both sites have.
#pragma once

#include <cstdint>
#include <string>

#include "fs/mirror/site.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

// Puts Paths and Checks from `cursor` on, and then Checked. Reads about `bytes`, or more if the cursor is a
// Checked::again. Each inode counts as 80 KiB. Stops at a file that the source cannot read.
Task<Result<void>> send_checks(Site& site, RecordSink& sink, InodeId top, std::string cursor, uint64_t bytes);

}  // namespace cairn::mirror
