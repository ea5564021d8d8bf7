#include "master/chunks/servers/held_page.h"

#include <algorithm>
#include <utility>

#include "common/base/part_id.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

bool must_hold(ServerId server, const ChunkRecord& chunk) {
  return chunk.refs > 0 && is_current_on(chunk, server);
}

Result<std::vector<ChunkEntry>> not_held(const Machine& machine, const HeldPage& page) {
  std::vector<ChunkEntry> missing;
  for (ChunkId after = page.after; after < page.end;) {
    Result<std::vector<ChunkEntry>> named = machine.stored_on(page.server, after, kListedAtOnce, page.end);
    if (!named) return named.error();
    if (named->empty()) break;
    after = named->back().id;
    for (ChunkEntry& entry : *named) {
      if (whole_of(entry.id) >= page.next_chunk) continue;
      const bool held = std::ranges::binary_search(page.held, entry.id, {}, &ReplicaStatus::chunk);
      if (must_hold(page.server, entry.chunk) && !held) missing.push_back(std::move(entry));
    }
  }
  return missing;
}

}  // namespace cairn
