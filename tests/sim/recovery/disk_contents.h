// DiskContents is the ground truth of `cairn_sim --recovery`: the copies and parts on each disk, with their cells. It
// reads the stores, and never asks the masters. It remembers the disks that are away.
//
// One thread.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/recovery/content.h"
#include "tests/support/sim_cluster.h"

namespace cairn::recovery {

using DiskSet = std::set<uint64_t>;  // the ids of their stores

class DiskContents {
 public:
  // A complete copy or part. Backups of the metadata are left out.
  struct Piece {
    uint64_t disk = 0;
    size_t server = 0;
    ChunkId id;
    uint64_t version = 0, sequence = 0;
    Content content;
  };

  explicit DiskContents(SimCluster& cluster) : cluster_(cluster) {}

  // Reads the disks of all running chunkservers, which must have opened their stores. Runs the simulation.
  void look();
  const DiskSet& present() const { return present_; }
  const DiskSet& all() const { return all_; }
  std::vector<Piece> pieces_of(ChunkId chunk) const;
  std::set<ChunkId> chunks_on(const DiskSet& disks) const;

  // Whether these disks have a copy with the data, or enough parts.
  bool hold(const DiskSet& disks, Data data, uint64_t version_min = 0) const;
  // The same, in the highest version that all disks together could serve.
  bool serve(const DiskSet& disks, Data data) const;
  bool serve_version(const DiskSet& disks, Data data, uint64_t version) const;
  // Whether some disk has a copy with the data, in the chunk's highest version.
  bool has_copy(Data data) const;
  // The highest one that any disk has ever had.
  uint64_t highest_version(ChunkId chunk) const;
  std::string describe(ChunkId chunk) const;

 private:
  Task<void> read_disk(size_t server, ChunkStore* store);
  Task<void> read_server(size_t server, size_t* left);
  // The versions of a chunk that these disks can serve, with their cells.
  std::multimap<uint64_t, Content> versions_on(const DiskSet& disks, ChunkId chunk) const;

  SimCluster& cluster_;
  std::map<uint64_t, std::map<ChunkId, Piece>> pieces_;  // by disk
  DiskSet present_, all_;
  std::map<std::pair<ChunkId, uint64_t>, std::set<Stamp>> coded_;  // the cells of all parts of a version
  std::map<ChunkId, uint64_t> highest_;
};

}  // namespace cairn::recovery
