// What `cairn send` and `cairn receive` do: a round as a stream that needs no answer. Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "fs/mirror/site.h"
#include "fs/mirror/stream/pipe.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

// `since`: the base; empty: sends everything. Returns the size of the stream.
Task<Result<uint64_t>> send_snapshot(Site& site, Pipe& pipe, std::string snapshot, std::string since);

// The input of these two has one or more streams. They report each one that is complete.

// Close the Site after an error. `received` gets the name of the new snapshot.
Task<Result<void>> receive_streams(Site& site, Pipe& pipe, std::function<void(const std::string&)> received);
// Needs no cluster. `checked` gets a stream's first record, and its size.
Task<Result<void>> check_streams(Pipe& pipe, std::function<void(const Begin&, uint64_t)> checked);

// Such as "the snapshot monday of 2026-12-21T18:00:00Z".
std::string base_in_words(const Begin& begin);

}  // namespace cairn::mirror
