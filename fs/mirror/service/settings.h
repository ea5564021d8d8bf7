// Both ends of `pull --with-settings` (docs/decisions/058-settings-in-mirrors.md). Between rounds, the mirror sends a
// hash of its settings. If the source has others, it answers with all of them. Directories are named by their paths in
// the mirror's newest state.
//
// Event-loop thread only.
#pragma once

#include <functional>
#include <vector>

#include "fs/mirror/site.h"
#include "fs/mirror/stream/pipe.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

// The mirror must be taken, and have no unfinished round. Sets `link_failed` if the error is from the connection.
// Returns the number of directories that keep their settings, although the source has none for them.
// `removing` may be empty. It gets the settings that are about to be removed, because no snapshot keeps them.
Task<Result<size_t>> pull_settings(Site& site, Pipe& pipe, const SiteInfo* info, bool* link_failed,
                                   std::function<void(const DirectorySettings&)> removing);
// The settings that pull_settings() would remove at a state that both sites have. Changes nothing.
Task<Result<std::vector<DirectorySettings>>> settings_to_lose(Site& site, Pipe& pipe, MirrorState common);
Task<Result<void>> answer_settings(Site& site, Pipe& pipe, SettingsRequest request);

}  // namespace cairn::mirror
