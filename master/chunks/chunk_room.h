// ChunkRoom: what the classes of this directory share. It has the chunkservers as this leader sees them, sends orders
// to them, and locks chunks.
//
// Event-loop thread only.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/capability.h"
#include "common/base/units.h"
#include "common/proto/methods.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/chunks/chunk_log.h"
#include "master/chunks/retry_times.h"
#include "master/chunks/servers/allowed_stops.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/space/full_replicas.h"
#include "master/chunks/space/room_need.h"
#include "master/chunks/writing/writer_waits.h"
#include "master/core/command_limits.h"
#include "master/core/core.h"
#include "master/core/keyed_locks.h"

namespace cairn {

struct ChunkOptions {
  uint32_t heartbeat_ms = 1000;
  uint64_t server_dead_ms = 3000;           // after this silence new chunks go elsewhere, and readers try others first
  uint64_t server_gone_ms = 15'000;         // after this, chunks with a single other copy are copied elsewhere
  uint64_t repair_delay_ms = 600'000;       // after this, all its chunks are copied elsewhere
  uint32_t order_deadline_ms = 10'000;      // for one order to a chunkserver
  uint32_t repairs_at_once = 0;             // repair steps in the whole cluster; 0: as many as the servers tolerate
  uint32_t repair_list = 1024;              // chunks per page when searching for repairs
  uint32_t capability_life_ms = 3'600'000;  // log time
  uint32_t dump_interval_ms = 0;            // between metadata backups on the chunkservers; 0: none
  uint32_t dump_rate = 10'000;              // dumps cover this many inodes and chunks per second, on average
  uint64_t audit_period_ms = 21'600'000;    // each replica is compared with its record once in this time; 0: never
  uint32_t restore_wait_ms = 10'000;        // after a recovery, the time for unknown chunkservers to register
  uint64_t cold_after_ms = 604'800'000;     // a chunk is cold this long after it was sealed
  uint64_t conversion_bytes_per_second = 24 * kMiB;  // while there are clients; 0: no fixed limit
  bool codes_any_chunk = false;                      // also small and sparse ones, for which a code does not pay
};

inline constexpr uint32_t kListedAtOnce = 1024;  // records per page of a long list

inline bool is_current_on(const ChunkRecord& chunk, ServerId server) {
  const ReplicaRecord* replica = chunk.replica_on(server);
  return replica && replica->state == ReplicaState::kCurrent;
}

// Whether the chunk is only granted, and a mount may still put data into it that only drained servers would have.
inline bool is_grant_on_drained(const ChunkRecord& chunk, const ClusterView& view) {
  return chunk.refs == 0 && std::ranges::all_of(chunk.replicas, [&view](const ReplicaRecord& replica) {
           const ServerView* server = view.find(replica.server);
           return server != nullptr && server->has_grants;
         });
}

// Splits a list of chunks into parts that each fit into one command or order.
template <class Item>
std::vector<std::vector<Item>> in_batches(const std::vector<Item>& items) {
  std::vector<std::vector<Item>> batches;
  for (size_t begin = 0; begin < items.size(); begin += kChunksInCommandMax)
    batches.emplace_back(items.data() + begin, items.data() + std::min(items.size(), begin + kChunksInCommandMax));
  return batches;
}

struct RunningMove {
  ServerId from, to;
};

using ChunkLock = KeyedLocks<ChunkId>::Hold;

struct ChunkRoom {
  ChunkRoom(MasterCore& core_in, ServerConnections& connections, Nearness& nearness_in, ChunkOptions options_in);

  Clock& clock() const { return core.world().clock(); }
  TimePoint now() const { return clock().now(); }
  TaskGroup make_tasks() const { return TaskGroup(core.world().executor(), clock()); }
  // After a recovery of the metadata, true until all chunkservers have reported (RestoredChunks).
  bool restoring() const;

  // Reads long lists on a separate thread, so that clients' lookups do not wait for them. `ask` must own
  // everything that it uses.
  template <class F>
  auto look(F ask) {
    return core.pools().background->run(
        [machine = &core.machine(), ask = std::move(ask)]() mutable { return ask(*machine); });
  }
  Task<Result<ChunkRecord>> record(ChunkId chunk);
  Task<Result<InodeRecord>> inode(InodeId id);
  // A random place among the ids that are in use.
  ChunkId any_chunk() const;

  // ---- orders to one server each, with a deadline; a server that cannot be reached counts as down from then on
  TimePoint order_deadline() const { return now() + std::chrono::milliseconds(options.order_deadline_ms); }
  OrderHeader header(ServerId to) const { return {.term = core.term(), .cluster = core.cluster(), .server = to}; }
  template <class Request>
  Task<Result<typename Method<Request>::Reply>> order(ServerId server, Request request, TimePoint deadline);
  template <class Request>
  Task<Result<typename Method<Request>::Reply>> order(ServerId server, Request request) {
    return order(server, std::move(request), order_deadline());
  }
  std::string sign(ChunkId chunk, uint64_t version, SessionId session, CapabilityRights rights) const;
  ReplicaAddress address_of(ServerId server) const;
  // Lowers min_copies to the number of servers for which the cluster was created.
  uint8_t least_copies(uint8_t min_copies) const;

  // Whether mounts have used any chunkserver in the last seconds.
  bool has_clients() const { return now() < clients_until; }
  // Bytes per second that copies may use on each of these servers. 0: no limit.
  uint64_t copy_budget(std::span<const ServerId> on) const;
  // How long to wait for one answer to an order that copies a chunk at this pace.
  Duration copy_patience(uint64_t bytes_per_second) const;

  // ---- bad and missing replicas
  // Asks the server about these chunks, and returns those that it does not have, in the same order.
  Task<Result<std::vector<ChunkId>>> absent_on(ServerId server, std::vector<ChunkId> chunks);
  Task<Result<void>> mark(ServerId server, ReplicaState state, std::vector<MarkReplicas::Item> chunks);
  Task<void> mark_bad(ServerId server, std::vector<MarkReplicas::Item> chunks);

  // Repair checks the chunk immediately, not in its next pass.
  void look_again(ChunkId chunk);

  // ---- locks: one operation at a time on each chunk
  Task<ChunkLock> lock(ChunkId chunk) { return locks_.lock(chunk); }

  MasterCore& core;
  ChunkOptions options;
  Nearness& nearness;
  ServerTable servers;
  ChunkLog chunk_log;
  Condition work;  // there may be something to repair or recover
  Condition recovered;
  Condition repaired;                     // a repair step or version bump has ended, or new work was found
  std::set<ChunkId> running;              // chunks with a repair step or a recovery under way
  std::map<ChunkId, RunningMove> moving;  // those of them with a copy that is about to replace another one
  std::set<ChunkId> cloning;              // chunks that servers are making for Unsharing, and that no record names yet
  std::vector<ChunkId> marked;            // recently found bad or missing, or moved: repair checks them first
  Condition marked_some;
  RetryTimes<ChunkId> retry;  // of failed repairs and recoveries
  TimePoint clients_until{};  // see has_clients()
  AllowedStops allowed_stops;
  RoomNeed need;
  FullReplicas full;
  WriterWaits writer_waits{clock()};

 private:
  KeyedLocks<ChunkId> locks_{core.world().executor()};
};

template <class Request>
Task<Result<typename Method<Request>::Reply>> ChunkRoom::order(ServerId id, Request request, TimePoint deadline) {
  LiveServer* server = servers.find(id);
  if (!server) co_return Error(ErrorCode::kUnavailable, "chunkserver " + to_string(id) + " is not known");
  request.header = header(id);
  RpcClient::CallOptions call{.deadline = deadline};
  RpcClient& client = *server->client;
  auto answer = co_await typed_call(client, std::move(request), call);
  if (!answer) {
    // A server also answers with this error if it cannot reach the source of a copy.
    if (answer.error().code == ErrorCode::kUnavailable && !client.connected()) servers.suspect(id);
    co_return answer.error();
  }
  co_return std::move(answer->reply);
}

}  // namespace cairn
