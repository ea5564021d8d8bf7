// ChainCalls sends one write message or one sync to the replicas of an open chunk, and collects their answers. It tells
// the ServerPool which servers have answered. It repeats nothing: ChunkWriter decides what follows a failure.
//
// Event-loop thread only. The constructor's arguments must outlive it. Each call uses the grant as it is at that time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "common/base/buffer.h"
#include "common/proto/messages.h"
#include "common/runtime/task_group.h"
#include "fs/client/data/server_pool.h"

namespace cairn {

class ChainCalls {
 public:
  enum class Route : uint8_t {
    kDirect,  // to each replica
    kChain,
    kTrial,  // to each replica, to compare their times (ChainTrial)
  };
  // One message: a single write of any kind, or several of data.
  struct Message {
    ChunkWriteRequest common;
    std::vector<ChunkWriteManyRequest::Range> ranges;  // empty: a single write
    Payload data;
    bool with_others = false;
    bool in_lane = false;                                // RpcClient::CallOptions::lane
    std::shared_ptr<ChainTrial::Times> times = nullptr;  // for a trial; shared by the requests to all replicas
  };
  // The replicas' answers to one message or sync.
  struct Answers {
    std::vector<ReplicaAck> acks;
    std::vector<ServerId> failed;
    std::vector<ReplicaAck> behind;  // of replicas that lack earlier writes
    std::optional<Error> last_error;

    void add_failure(ServerId server, const Error& error) {
      failed.push_back(server);
      last_error = error;
    }
  };

  ChainCalls(World& world, ServerPool& servers, const ChunkGrant& grant, TaskGroup& tasks)
      : world_(world), servers_(servers), grant_(grant), tasks_(tasks) {}

  // Servers that did not answer count as failed. A chain that hangs gives no answers at all.
  Task<Answers> deliver(Message message, Route route);
  // Asks for the writes up to `sequence`. `incarnations`: of the servers when they accepted these.
  Task<Answers> sync(uint64_t sequence, std::map<ServerId, uint64_t> incarnations);
  // Whether a replica fails without a call: it does not respond, or it is slow while enough others are not.
  bool leaves_any_out() const;

 private:
  bool leaves_out(const ReplicaAddress& replica) const;
  Task<void> ask_to_write(ReplicaAddress replica, Message message, Promise<ChunkWriteReply> done);

  World& world_;
  ServerPool& servers_;
  const ChunkGrant& grant_;
  TaskGroup& tasks_;
};

}  // namespace cairn
