// StoredReads reads copies and parts where they are stored: on this chunkserver or on another one. It verifies all
// checksums, and after a mismatch asks the server to check its disk. Servers never forward these reads, so requests
// cannot loop.
//
// Event-loop thread only. The constructor's arguments must outlive it, and it must outlive its calls.
#pragma once

#include <map>
#include <string>

#include "chunkserver/coding/blocks.h"
#include "chunkserver/replication/chunk_peers.h"
#include "common/rpc/transfer_window.h"

namespace cairn {

// One copy or part.
struct Stored {
  ReplicaAddress server;
  std::string capability;
  ChunkId id;
  uint64_t version = 0;
  uint32_t length = 0;    // what it must have; a server with another length has something else
  uint64_t sequence = 0;  // a copy must have the writes up to this one
};

class StoredReads {
 public:
  StoredReads(World& world, ChunkStore& store, ChunkPeers& peers, ServerId self)
      : world_(world), store_(store), peers_(peers), self_(self), window_(world) {}

  // Offset and size are whole blocks, at most kMaxPayloadBytes. A range past the end needs no server. kCorrupt: wrong
  // checksums. Errors name the server.
  Task<Result<Blocks>> read(Stored stored, uint32_t offset, uint32_t size);
  Task<Result<Ranges>> map(Stored stored);

  bool is_local(ServerId server) const { return server == self_; }
  // The server has recently failed to answer.
  bool avoids(ServerId server) const;
  // After this time, a read is late.
  Duration patience() const;

 private:
  Task<Result<Blocks>> read_once(Stored stored, uint32_t offset, uint32_t size, bool verify);
  Task<Result<ReadResult>> read_remote(ReplicaAddress server, ChunkReadRequest request, std::vector<uint32_t>* actual);
  Task<Result<ChunkMap>> map_remote(Stored stored);
  void note_error(ServerId server, const Error& error);

  World& world_;
  ChunkStore& store_;
  ChunkPeers& peers_;
  ServerId self_;
  std::map<ServerId, TimePoint> avoided_until_;
  TransferWindow window_;
};

}  // namespace cairn
