// What has changed in a directory since one of its states. Only reads, and takes no snapshot, so it misses changes that
// a mount has not yet sent. Event-loop thread only.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "fs/mirror/site.h"

namespace cairn::mirror {

struct OwnChanges {
  uint64_t count = 0;              // of paths; a new or removed directory counts once
  std::vector<std::string> paths;  // the first few
};

Task<Result<bool>> has_changed_since(Site& site, MirrorState state);
// A mirror counts as its newest state.
Task<Result<OwnChanges>> changes_since(Site& site, const SiteInfo* info, MirrorState state);

}  // namespace cairn::mirror
