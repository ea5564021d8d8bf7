#include "fs/client/data/chain_calls.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/units.h"
#include "common/busy/busy_servers.h"
#include "common/proto/methods.h"
#include "common/rpc/rpc_typed.h"
#include "common/rpc/transfer_window.h"

namespace cairn {

Task<ChainCalls::Answers> ChainCalls::deliver(Message message, Route route) {
  std::vector<ReplicaAddress> heads = grant_.replicas;
  if (route == Route::kTrial) message.times = std::make_shared<ChainTrial::Times>();
  if (route == Route::kChain) {
    heads.resize(1);
    message.with_others = false;
    message.common.chain.assign(grant_.replicas.begin() + 1, grant_.replicas.end());
  }
  std::vector<Future<ChunkWriteReply>> waiting;
  waiting.reserve(heads.size());
  for (const ReplicaAddress& head : heads) {
    Promise<ChunkWriteReply> promise(world_.executor());
    waiting.push_back(promise.future());
    tasks_.spawn(ask_to_write(head, message, std::move(promise)));
  }
  Answers answers;
  for (size_t i = 0; i < heads.size(); ++i) {
    Result<ChunkWriteReply> reply = co_await std::move(waiting[i]);
    // After a move, the address may belong to another server. Its copy must not count twice.
    if (const ReplicaAck* ack = reply && !reply->acks.empty() ? &reply->acks.front() : nullptr;
        ack && ack->error == 0 && ack->server != heads[i].server)
      reply = Error(ErrorCode::kUnavailable, "chunkserver " + to_string(ack->server) + " now uses " + heads[i].address);
    if (reply) {
      std::ranges::move(reply->acks, std::back_inserter(answers.acks));
    } else {
      answers.add_failure(heads[i].server, reply.error());
    }
  }
  if (message.times) servers_.note_trial(*message.times);
  co_return answers;
}

Task<ChainCalls::Answers> ChainCalls::sync(uint64_t sequence, std::map<ServerId, uint64_t> incarnations) {
  const std::vector<ReplicaAddress> replicas = grant_.replicas;
  std::vector<Future<ReplicaAck>> waiting;
  waiting.reserve(replicas.size());
  for (const ReplicaAddress& replica : replicas) {
    ChunkSyncRequest::Item item{.capability = grant_.capability,
                                .chunk = grant_.chunk,
                                .version = grant_.version,
                                .sequence = sequence,
                                .incarnation = incarnations[replica.server]};
    if (leaves_out(replica)) {
      Promise<ReplicaAck> refused(world_.executor());
      waiting.push_back(refused.future());
      refused.set(ServerPool::silence(replica.address));
    } else {
      waiting.push_back(servers_.sync(replica, std::move(item)));
    }
  }
  Answers answers;
  for (size_t i = 0; i < replicas.size(); ++i) {
    Result<ReplicaAck> ack = co_await std::move(waiting[i]);
    if (ack) {
      ack->server = replicas[i].server;
      answers.acks.push_back(std::move(*ack));
    } else {
      answers.add_failure(replicas[i].server, ack.error());
    }
  }
  co_return answers;
}

bool ChainCalls::leaves_any_out() const {
  return std::ranges::any_of(grant_.replicas, [this](const ReplicaAddress& replica) { return leaves_out(replica); });
}

bool ChainCalls::leaves_out(const ReplicaAddress& replica) const {
  if (servers_.silent(replica.address)) return true;
  if (!servers_.slow(replica.address)) return false;
  auto quick = std::ranges::count_if(grant_.replicas, [this](const ReplicaAddress& other) {
    return !servers_.silent(other.address) && !servers_.slow(other.address);
  });
  return quick >= grant_.min_copies;
}

Task<void> ChainCalls::ask_to_write(ReplicaAddress replica, Message message, Promise<ChunkWriteReply> done) {
  if (leaves_out(replica)) {  // fail immediately, so that it is removed from the chain
    done.set(ServerPool::silence(replica.address));
    co_return;
  }
  if (message.with_others) {
    Result<ReplicaAck> ack = co_await servers_.write(replica, std::move(message.common), std::move(message.data));
    if (ack) {
      done.set(ChunkWriteReply{.acks = {std::move(*ack)}});
    } else {
      done.set(ack.error());
    }
    co_return;
  }
  std::vector<ReplicaAddress> behind = message.common.chain;
  auto answered = std::make_shared<Promise<ChunkWriteReply>>(std::move(done));
  TimePoint asked = behind.empty() ? servers_.asks(replica) : servers_.asks_row(replica, behind, answered);
  RpcClient::CallOptions options{.deadline = asked + kChunkWriteDeadline};
  if (message.in_lane) options.lane = message.common.chunk.value;
  // The link may just have become slow. A chain that really hangs is given up much earlier, and then gets no overtime.
  if (!behind.empty())
    options.deadline += time_on_slowest_link(std::min(servers_.writes().in_flight_bytes(), kChunkSizeBytes));
  OvertimeWhile overtime([&] { return behind.empty() ? servers_.is_busy(replica.address) : !answered->is_set(); });
  options.overtime = &overtime;
  RpcClient& server = servers_.client(replica.address);
  Result<Answer<ChunkWriteReply>> answer = Error(ErrorCode::kUnavailable);
  if (message.ranges.empty()) {
    answer = co_await typed_call(server, std::move(message.common), options, std::move(message.data));
  } else {
    ChunkWriteManyRequest request{.common = std::move(message.common), .ranges = std::move(message.ranges)};
    answer = co_await typed_call(server, std::move(request), options, std::move(message.data));
  }
  // The first server of a chain may still be waiting for another one.
  if (answer.failed_with(ErrorCode::kTimeout) && answered->is_set()) co_return;
  servers_.note_answer(replica, asked, answer.has_value(), behind.empty());
  if (!answer) {
    answered->set(answer.error());
    co_return;
  }
  if (message.times) (*message.times)[replica.address] = world_.clock().now() - asked;
  const bool given_up = answered->is_set();
  if (given_up && std::ranges::none_of(answer->reply.acks, &ReplicaAck::error)) servers_.end_doubt();
  for (const ReplicaAck& ack : answer->reply.acks) {  // servers that the one before them in the chain could not reach
    ErrorCode code = error_code_from_wire(ack.error);
    if (ack.error == 0 || (code != ErrorCode::kUnavailable && code != ErrorCode::kTimeout)) continue;
    auto found = std::ranges::find(behind, ack.server, &ReplicaAddress::server);
    if (found != behind.end()) servers_.note_failure(*found, asked);
  }
  answered->set(std::move(answer->reply));
}

}  // namespace cairn
