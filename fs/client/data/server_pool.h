// ServerPool: the connections to each chunkserver that this mount uses, and what is known about the servers' health.
//
// Event-loop thread only. Must outlive the readers and writers that use it; stop() closes all connections.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/busy/busy_servers.h"
#include "common/proto/messages.h"
#include "common/rpc/rpc.h"
#include "common/rpc/transfer_window.h"
#include "common/runtime/future.h"
#include "common/runtime/task_group.h"
#include "fs/client/data/chain_trial.h"
#include "fs/client/data/slow_servers.h"
#include "fs/client/data/synced_route.h"

namespace cairn {

// These limits are for slow disks; a busy one gets more time (BusyServers). Keepalives (rpc.h) detect a server that is
// down or disconnected within 2 s.
inline constexpr Duration kChunkWriteDeadline = std::chrono::seconds(10);
inline constexpr Duration kChunkSyncDeadline = std::chrono::seconds(20);
inline constexpr Duration kChunkReadDeadline = std::chrono::seconds(5);

// Up to this size, the delay of a read or write matters more than its share of the link.
inline constexpr uint64_t kSmallTransferBytes = 64 * kKiB;

class ServerPool {
 public:
  ServerPool(World& world, Hello hello, uint32_t lanes = RpcClientOptions().lanes);
  ~ServerPool();

  RpcClient& client(const std::string& address);
  // Connects now, in parallel, so that later requests need not wait for it one after another.
  void open_lanes(const std::vector<ReplicaAddress>& replicas);
  // The shortest round trip to this server or any earlier one; zero: unknown. The server's own time can be far too
  // long: its connection may have begun behind the data for other servers.
  Duration latency(const std::string& address);

  // As in BusyServers, for a late call, and a read that was sent at `asked`. Both also ask the server again.
  bool is_busy(const std::string& address);
  bool is_worth_waiting_for(const std::string& address, TimePoint asked);
  // Lets a call continue while its server is busy. `address` must outlive the result.
  auto while_busy(const std::string& address) {
    return OvertimeWhile([this, &address] { return is_busy(address); });
  }
  // Whether a write or sync waits for a busy server.
  bool waits_for_busy_server() const;

  // The two directions of this machine's link.
  TransferWindow& writes() { return writes_; }
  TransferWindow& reads() { return reads_; }
  SyncedRoute& synced_route() { return synced_route_; }
  // The size for messages of large writes, so that several fit into the window: 128 KiB to 1 MiB.
  uint64_t message_bytes() const;
  // Whether the link has room for `bytes` of a closed file, which are sent a moment later. If so, it counts them.
  bool reserve_for_closed(uint64_t bytes);

  // Makes a chunk durable on one replica. Concurrent requests to the same server are combined, so that a burst of small
  // files needs few requests and few disk syncs. An error of the result is one of the RPC; a refusal by the replica is
  // in ReplicaAck::error.
  Future<ReplicaAck> sync(const ReplicaAddress& replica, ChunkSyncRequest::Item item);

  // Sends a small write for which no program waits. It is durable when it is answered. Also combined with others to the
  // same server.
  Future<ReplicaAck> write(const ReplicaAddress& replica, ChunkWriteRequest request, Payload data);

  // Records the start of a request that every replica must answer. Pass the result to note_answer() when it ends.
  TimePoint asks(const ReplicaAddress& replica);
  // Likewise, for a request to the first server of a chain, in which each one waits for the next. If the chain hangs,
  // it is unknown which server is responsible. `done` then soon gets a reply without acknowledgements, and the caller
  // must ask each server directly.
  TimePoint asks_row(const ReplicaAddress& first, const std::vector<ReplicaAddress>& behind,
                     std::shared_ptr<Promise<ChunkWriteReply>> done);
  // `well`: it succeeded. `alone`: the server did not have to wait for others in a chain.
  void note_answer(const ReplicaAddress& replica, TimePoint asked, bool well, bool alone = true);
  // How long to wait for a read before asking another replica.
  Duration patience(uint64_t bytes) const { return slow_.patience(bytes) + own_delay(); }
  void note_read(const std::string& address, TimePoint asked, uint64_t bytes);
  // A read has stopped waiting for this server. Reads ask it last for a while.
  void note_late_read(const ReplicaAddress& replica);
  // Whether the server answers writes much more slowly than the others.
  bool slow(const std::string& address) const;
  // A server in a chain hangs, and it is unknown which one. For a while, large writes go directly to each replica.
  bool in_doubt() const;
  // A chain that was given up has accepted its write after all.
  void end_doubt() { doubt_until_ = {}; }
  // Whether a message of this size should serve for a ChainTrial. If so, pass its times to note_trial().
  bool wants_trial(uint64_t bytes) const;
  void note_trial(const ChainTrial::Times& times);
  void cancel_trial() { trial_.cancel(); }

  // The result of a request that was sent at `asked`. After a failure the server is asked last for a while. If the
  // failure took long, the server counts as silent: it gets no more requests until it answers a ping in the background.
  void note_failure(const ReplicaAddress& replica, TimePoint asked);
  void note_success(const ReplicaAddress& replica);
  // Whether reads should ask the server last.
  bool avoid(const std::string& address) const;
  // Whether to log a failure of the server as a warning: once in a while, not for each chunk that was being written.
  bool is_news(ServerId server);
  bool silent(const std::string& address) const;
  // The error of requests to a silent server, which are not sent.
  static Error silence(const std::string& address);
  // Servers that were silent or slow recently. The master should not place new chunks on them.
  std::vector<ServerId> silent_servers() const;
  // The addresses of all servers that are silent or slow.
  std::set<std::string> in_trouble() const;

  Task<void> stop();

 private:
  struct Server;
  Server& server(const std::string& address);
  struct PendingWrite;
  Task<void> run_syncs(Server& server);
  Task<void> run_writes(Server& server);
  void begin_to_watch();
  Task<void> probe(Server& server);
  Task<void> watch();
  Task<void> drop_laggard(std::string address);
  // Also asks another server, for comparison.
  void ask_why_late(const std::string& address);
  Duration own_delay() const { return writes_.delay() + reads_.delay(); }

  World& world_;
  RpcClientOptions options_;
  std::map<std::string, std::unique_ptr<Server>> servers_;
  SlowServers slow_;
  BusyServers busy_;
  std::array<const Server*, 2> answered_last_{};  // two different servers, or null
  ChainTrial trial_;
  SyncedRoute synced_route_;
  Duration latency_{};
  TransferWindow writes_;
  TransferWindow reads_;
  uint64_t closed_bytes_ = 0;  // reserved since `closed_since_`
  TimePoint closed_since_{};
  struct Row {
    std::vector<const Server*> servers;
    TimePoint asked;
    TimePoint moved;  // when an earlier one was last answered: until then, this one may have been queued
    std::shared_ptr<Promise<ChunkWriteReply>> done;
  };
  void give_up_rows(TimePoint now);
  bool is_only_busy(const Row& row) const;

  std::vector<Row> rows_;  // chains without an answer, and some that have answered
  bool watching_ = false;
  TimePoint doubt_until_{};
  std::map<ServerId, TimePoint> said_;  // when its last failure was logged
  TaskGroup tasks_;
};

}  // namespace cairn
