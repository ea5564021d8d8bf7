// Finds data that only a damaged record referred to, by comparing the intact records with each other. The results stay
// true while the store changes, because nothing can reach such data.
//
// Blocking and slow: for a pool, and only after damage. All reads use the one iterator, which is a consistent view.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "chunkserver/store/key_layout.h"
#include "common/kv/kv_store.h"

namespace cairn {

// Bodies that have extents, but belong to no chunk and are not doomed. kCorrupt while any chunk record is damaged,
// because it may name any of them.
Result<std::vector<BodyId>> find_orphaned_bodies(KvIterator& it);

// References that a segment's records count, but that no intact extent has.
struct OrphanedBlocks {
  uint32_t segment = 0;
  std::vector<std::string> user_keys;  // of the damaged groups
  std::vector<LogPlace> shared;        // once per reference
  uint32_t unshared_blocks = 0;        // only their number is known
};
// One result per segment that the `damaged` groups (keys of extents) use. If other groups of a segment are damaged too,
// its result has no blocks: they are found with the last of these groups.
Result<std::vector<OrphanedBlocks>> find_orphaned_blocks(KvIterator& it, const std::set<std::string>& damaged);

}  // namespace cairn
