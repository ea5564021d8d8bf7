// What an administrator must know about the snapshots of a directory that was just promoted: which ones stay, and
// whether new ones are taken and locked. Event-loop thread only.
#pragma once

#include <string>
#include <vector>

#include "fs/mirror/site.h"

namespace cairn::mirror {

// `before`: from just before the promotion. It cannot fail, because the promotion has succeeded.
Task<std::vector<std::string>> promotion_notes(Site& site, const SiteInfo* before);

}  // namespace cairn::mirror
