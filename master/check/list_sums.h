// ListSums compares the lists of servers and sessions with the chunks' records by checksums over groups of chunks. A
// checksum per chunk would make the list of each server touch the whole table of chunks. Internal to master/check.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "master/check/counted_objects.h"
#include "master/namespace/keys.h"
#include "master/namespace/records.h"

namespace cairn {

inline constexpr auto kServerList = static_cast<uint64_t>(keys::Kind::kServerChunk);
inline constexpr auto kSessionList = static_cast<uint64_t>(keys::Kind::kOpenChunk);

// The lists that must contain the chunk: kind, and id of the server or session.
inline std::vector<std::pair<uint64_t, uint64_t>> lists_of(const ChunkRecord& chunk) {
  std::vector<std::pair<uint64_t, uint64_t>> lists;
  lists.reserve(chunk.pieces().size() + 1);
  for (const ReplicaRecord& piece : chunk.pieces()) {
    const std::pair list(kServerList, piece.server.value);
    if (piece.server && std::ranges::find(lists, list) == lists.end()) lists.push_back(list);
  }
  if (chunk.state == ChunkState::kOpen && chunk.session) lists.emplace_back(kSessionList, chunk.session.value);
  return lists;
}

class ListSums {
 public:
  // `chunks`: about how many there are.
  explicit ListSums(uint64_t chunks = 0) : sums_(std::min(chunks / kGroupChunks + 1, kGroupsMax)) {}

  void add_record(ChunkId id, const ChunkRecord& chunk) {
    for (const auto& [kind, whose] : lists_of(chunk))
      sums_[group_of(id)] += mixed(kind, whose, id.value);
  }
  void add_listed(uint64_t kind, uint64_t whose, ChunkId id) { sums_[group_of(id)] -= mixed(kind, whose, id.value); }
  // After all records and lists: true if those of this chunk, or of another one in its group, differ.
  bool in_doubt(ChunkId id) const { return sums_[group_of(id)] != 0; }

 private:
  static constexpr uint64_t kGroupChunks = 64;
  static constexpr uint64_t kGroupsMax = uint64_t{1} << 24;

  size_t group_of(ChunkId id) const { return id.value / kGroupChunks % sums_.size(); }

  std::vector<uint64_t> sums_;
};

}  // namespace cairn
