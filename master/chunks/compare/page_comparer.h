// PageComparer asks a chunkserver for a page of its chunks, and compares it with the same range of the records. The
// records are authoritative: differences are marked, repaired or, after the grace time, deleted. The exception is a
// replica whose disk has moved to another server, or back: its record follows it.
//
// Event-loop thread only. The constructor's arguments must outlive it.
#pragma once

#include <cstdint>
#include <vector>

#include "master/chunks/chunk_room.h"
#include "master/chunks/servers/refused_servers.h"
#include "master/chunks/servers/restored_chunks.h"
#include "master/chunks/writing/raises.h"

namespace cairn {

// A pass over the chunks of one server, and what it has found so far.
struct ChunkPass {
  ServerId server;
  uint64_t incarnation = 0;
  // The server has not lost a disk, and has been running: replicas that are being written are left alone.
  bool routine = false;
  ChunkId after;  // the chunks up to this one are done
  bool ended = false;
  bool needs_another = false;  // it has changed records, so that the next pass can do more
  uint64_t chunks = 0, missing = 0, garbage = 0, moved = 0;
  RestoredChunks::Unknown unknown;
};

class PageComparer {
 public:
  static constexpr size_t kThreads = MasterPools::kCompareThreads;

  PageComparer(ChunkRoom& room, Raises& raises, RestoredChunks& restored, RefusedServers& refused)
      : room_(room), raises_(raises), restored_(restored), refused_(refused) {}

  // Refuses the server if it has chunks that these masters never created: kWrongCluster.
  Task<Result<void>> check_newest(ServerId server);
  // Compares the next page, and advances the pass. After an error, the same page can be tried again.
  Task<Result<void>> compare_next(ChunkPass* pass);

 private:
  struct Differences;
  Task<Result<ListChunksReply>> list(ServerId server, ChunkId after, uint32_t count_max = 0);
  // Those of the chunks that the server lacks now, or has in a lower version.
  Task<Result<std::vector<MarkReplicas::Item>>> lacking(ServerId server, std::vector<MarkReplicas::Item> chunks);
  Task<Result<void>> follow_moves(ChunkPass* pass, Differences* found);
  Task<Result<void>> find_outdated(ChunkPass* pass, std::vector<ChunkEntry> chunks);
  // Bumps the version of an open chunk, and fills the replicas that lack the writes up to `uneven.sequence`.
  Task<void> even_out(NoteSequences::Item uneven);
  Task<bool> drop_too_new(ServerId server, MarkReplicas::Item item);
  Task<Result<void>> resolve(ChunkPass* pass, Differences* found);

  ChunkRoom& room_;
  Raises& raises_;
  RestoredChunks& restored_;
  RefusedServers& refused_;
};

}  // namespace cairn
