#include "master/chunks/servers/reported_replicas.h"

#include <vector>

namespace cairn {

void ReportedReplicas::report(ServerId server, ChunkId chunk, uint64_t version) {
  if (waiting_.size() < kWaitingMax && waiting_.emplace(server, chunk).second)
    tasks_.spawn(verify(server, chunk, version));
}

// A server that finishes after the deadline reports the damage with its heartbeat.
Task<void> ReportedReplicas::verify(ServerId server, ChunkId chunk, uint64_t version) {
  const Semaphore::Permit turn = co_await turns_.acquire(1);
  const VerifyChunkRequest request{.chunk = chunk, .version = version};
  const Result<EmptyReply> intact = co_await room_.order(server, request);
  if (intact.failed_with(ErrorCode::kCorrupt)) {
    std::vector<MarkReplicas::Item> damaged{{.chunk = chunk, .version = version}};
    co_await room_.mark_bad(server, std::move(damaged));
  }
  waiting_.erase({server, chunk});
}

}  // namespace cairn
