// RestoredChunks compares the chunks on the chunkservers with the records after a recovery of the metadata, because the
// records may be older. First every server must report, and the records get the newest versions (ops/restore.cc). Until
// then no chunk is read, written, repaired or deleted. After that everything works, but chunks that only servers know
// are kept until an administrator accepts that they are deleted.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/proto/messages.h"
#include "common/runtime/task_group.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

class RestoredChunks {
 public:
  explicit RestoredChunks(ChunkRoom& room) : room_(room), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start();

  // Waits a few seconds until the chunks may be used, then fails with kOverload.
  Task<Result<void>> wait_restored();
  Task<Result<void>> adopt(ServerId server, uint64_t incarnation, std::vector<AdoptReplicas::Item> items);
  Task<Result<void>> adopt_parts(ServerId server, std::vector<AdoptParts::Item> items);
  // Chunks on a server that belong to no file. `stale`: replicas of other chunks that their records do not name.
  struct Unknown {
    std::vector<ReplicaStatus> chunks;  // at most kUnknownKeptMax; a part stands for its chunk
    uint64_t more = 0;                  // not in `chunks`
    uint64_t stale = 0;
    InodeId newer;           // a file of which the server has newer data than the copies in use
    bool has_spare = false;  // has a replica that counts only after the wait for all servers, and only as a last copy
    void add(std::vector<ReplicaStatus>& found, uint64_t stale_too);
  };
  void note_unknown(ServerId server, Unknown found);
  // Snapshots of this file may show data that was written after them.
  void note_changed_snapshot(InodeId file);

  void add_warnings(std::vector<Warning>& warnings) const;
  Task<Result<RestoreStatusReply>> status(RestoreStatusRequest request);
  Task<Result<EmptyReply>> accept();

 private:
  struct UnknownTotals {
    uint64_t chunks = 0, bytes = 0, stale = 0;
  };
  Task<void> run();
  void ask_for_spares();
  std::vector<ServerId> not_reported() const;
  UnknownTotals unknown_totals() const;
  // Empty unless a running server has newer data than the copies in use.
  std::string newer_data_text() const;

  ChunkRoom& room_;
  std::map<ServerId, Unknown> unknown_;     // from the latest reports, until the recovery is accepted
  std::set<InodeId> changed_in_snapshots_;  // at most kChangedLoggedMax
  mutable std::optional<UnknownTotals> totals_;
  TaskGroup tasks_;
};

}  // namespace cairn
