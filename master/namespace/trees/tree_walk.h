// TreeWalk: visits each inode below a directory once, live or in a snapshot, a limited number at a time. The tree must
// not change meanwhile. Entries that a clone still lacks are left out. Not thread-safe.
#pragma once

#include <functional>
#include <unordered_set>
#include <vector>

#include "master/namespace/record_reader.h"

namespace cairn {

class TreeWalk {
 public:
  explicit TreeWalk(InodeId top) : pending_{{top, 0}} {}

  // Continues for about as long as it takes to read `budget` entries.
  void run(const RecordReader& records, uint64_t budget, const std::function<void(const InodeRecord&)>& visit);
  bool done() const { return pending_.empty(); }
  uint64_t entries() const { return entries_; }  // so far

 private:
  std::vector<NamePlace> pending_;      // directories, each with its next cookie
  std::unordered_set<InodeId> linked_;  // visited files with several names
  uint64_t entries_ = 0;
};

}  // namespace cairn
