// The masters' part of `pull --with-settings`: lists the settings in a directory, and stores those of a source in its
// mirror (docs/decisions/058-settings-in-mirrors.md).
#pragma once

#include "master/namespace/mirror/mirror_change.h"

namespace cairn {

// One page for MirrorInfoRequest::settings_of.
Result<MirrorInfoReply> read_carried_settings(const RecordReader& records, const MirrorInfoRequest& request);
// MirrorChange::kSettings.
Result<void> store_carried_settings(MirrorChangeContext& change);

}  // namespace cairn
