// ChunkCheck compares the records of chunks with the files that refer to them, and with the lists that contain them.
// Internal to master/check.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "master/check/counted_objects.h"
#include "master/check/findings.h"
#include "master/check/list_sums.h"
#include "master/check/placement_audit.h"

namespace cairn {

class ChunkCheck {
 public:
  ChunkCheck(CountedObjects& objects, ListSums& list_sums, Findings& findings, CounterRecord& totals,
             const PlacementAudit& audit)
      : objects_(objects), list_sums_(list_sums), findings_(findings), totals_(totals), audit_(audit) {}

  // Second pass.
  void count_ref(std::string_view key, std::string_view value);
  void count_version(std::string_view key, std::string_view value);
  void count_attention(std::string_view key);
  void count_listed(keys::Kind kind, std::string_view key);  // in the list of a chunkserver or a session

  // Third pass, then finish().
  void judge_chunk(std::string_view key, std::string_view value);
  void judge_listed(keys::Kind kind, std::string_view key);
  void judge_ref(std::string_view key, std::string_view value);
  void finish();

  // Chunks that are recorded as part of the file, although it does not refer to them. Complete after all chunks.
  size_t loose_chunks(InodeId file) const;

 private:
  struct LooseChunk {
    ChunkId chunk;
    std::string seen;
    uint64_t index = 0;
    bool place_taken = false;  // another chunk has its place
  };

  // Empty unless only snapshots refer to the chunk.
  std::string snapshot_advice(ChunkId id) const;
  void judge_copies(ChunkId id, const ChunkRecord& chunk);

  CountedObjects& objects_;
  ListSums& list_sums_;  // has the records already
  Findings& findings_;
  CounterRecord& totals_;
  const PlacementAudit& audit_;
  std::map<InodeId, std::vector<LooseChunk>> loose_;  // by file
  std::set<TwoLists::Item> expected_;  // lists that should have the chunks in doubt: kind, server or session, chunk
  std::map<ChunkId, std::string> misplaced_;  // their records name another place than the one that refers to them
  bool has_shared_losses_ = false;            // some CountedChunk::loss is set
};

}  // namespace cairn
