// The cold goals of chunks. Each reference to a chunk wishes for the cold goal of its file, and the chunk's record
// counts the wishes. So a chunk that clones or snapshots share follows the safest wish, and falls back to the next
// safest when that reference is removed. Pure functions on records.
#pragma once

#include <optional>
#include <string_view>

#include "master/namespace/records.h"

namespace cairn {

// As ColdState::since_s.
uint32_t cold_seconds(FileTime time);

// Both do nothing if `wish` is not set. `written` matters only for the chunk's first wish.
void add_wish(ChunkRecord& chunk, Goal wish, FileTime written);
void drop_wish(ChunkRecord& chunk, Goal wish);

// Nullopt if the chunk is in copies, and has no cold goal.
std::optional<ColdForm> cold_form(const ChunkRecord& chunk);
std::string_view to_string(ColdForm form);

// The space that `allocated_bytes` of the chunk take in its present form, with all copies or parts.
uint64_t cold_stored_bytes(const ChunkRecord& chunk, uint32_t allocated_bytes);
// The chunk's share of the counters.
ColdCounters cold_counters_of(const ChunkRecord& chunk);

}  // namespace cairn
