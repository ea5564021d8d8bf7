// Commands of the administrator for chunkservers: draining, maintenance, rebalancing, labels.
//
// Event-loop thread only.
#pragma once

#include "common/proto/messages.h"
#include "master/chunks/chunk_room.h"
#include "master/chunks/survival/survival_watch.h"

namespace cairn {

// kNotFound if there is no such server.
Task<Result<CareForServerReply>> care_for_server(ChunkRoom& room, const SurvivalWatch& survival,
                                                 CareForServerRequest request);
Task<Result<EmptyReply>> set_balancing(ChunkRoom& room, bool off);
// The number that files use for the label (Goal::label). Assigns one if it has none.
Task<Result<uint8_t>> number_of_label(ChunkRoom& room, std::string label);

}  // namespace cairn
