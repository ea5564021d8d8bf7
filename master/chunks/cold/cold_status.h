// The summary of cold data for `cairn status`.
//
// Event-loop thread only.
#pragma once

#include <string>

#include "master/chunks/chunk_room.h"
#include "master/chunks/survival/survival_watch.h"

namespace cairn {

// `label`: as in StatusRequest::cold_label.
ColdStatus cold_status(const ChunkRoom& room, const SurvivalWatch& survival, const std::string& label);

}  // namespace cairn
