// Whether and when the leader codes cold chunks, and the summary for `cairn status`.
//
// Event-loop thread only.
#pragma once

#include <string>

#include "master/chunks/chunk_room.h"
#include "master/chunks/survival/survival_watch.h"

namespace cairn {

// ChunkOptions::cold_after_ms, but at most an hour while less than a tenth of the cluster's space is free.
Duration cold_after(const ChunkRoom& room);
// Why no chunk may be coded now, with the remedy. Empty: nothing is in the way.
std::string coding_obstacle(const ChunkRoom& room);
// `label`: as in StatusRequest::cold_label.
ColdStatus cold_status(const ChunkRoom& room, const SurvivalWatch& survival, const std::string& label);

}  // namespace cairn
