// RefusedServers: chunkservers with chunks or versions that these masters never created. The masters began empty, or
// with old metadata, while the chunkservers still have the cluster's files. If such a chunkserver were accepted, its
// files would be deleted, or mixed with new ones.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

// Whether the masters have never begun this version of the chunk. Read the record after the server has answered.
bool is_newer_than_record(const Machine& machine, const ReplicaStatus& status, const ChunkRecord& chunk);
// Describes such a server and the remedy, for people.
std::string outdated_metadata_text(const std::string& server);
// A reader has found no replica with the recorded version. If this one is too new, its server is compared again.
Task<void> check_newer_replica(ChunkRoom* room, ServerId server, ChunkId chunk);

class RefusedServers {
 public:
  explicit RefusedServers(ChunkRoom& room) : room_(room) {}

  // An error if the chunkserver was refused since it started. One that has restarted may try again.
  Result<void> check(ServerId server, uint64_t incarnation);
  bool contains(ServerId server) const { return servers_.contains(server); }
  // Looks at the chunks that a registered chunkserver reports, in ascending order. Forgets and refuses the chunkserver
  // if it has one that was never created.
  Result<void> check_chunks(ServerId server, const std::vector<ReplicaStatus>& chunks);
  // The server has a chunk, part or version that the masters have never made. After a recovery of the metadata this
  // does nothing, because RestoredChunks decides.
  Result<void> refuse(ServerId server, ChunkId unknown);
  void add_warnings(std::vector<Warning>& warnings) const;

 private:
  struct Refused {
    uint64_t incarnation = 0;
    std::string address;
  };

  ChunkRoom& room_;
  std::map<ServerId, Refused> servers_;
};

}  // namespace cairn
