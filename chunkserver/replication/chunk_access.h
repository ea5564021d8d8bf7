// ChunkAccess decides which masters and capabilities this chunkserver accepts. It stores the cluster, the highest term
// received, the keys that sign capabilities, and log time (docs/internals/protocol.md, "Versions" 12 and "Time").
// ServerAgent updates it, and the services ask it before they do anything.
//
// Until a master has answered since the start, orders and requests with capabilities are refused: log time may have
// advanced while the process was down.
//
// Event-loop thread only. The World must outlive it, and it must outlive its waiting callers (stop() ends the waiting).
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "common/base/capability.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/proto/messages.h"
#include "common/runtime/sync.h"
#include "common/runtime/world.h"

namespace cairn {

// What is saved about the masters (ServerState).
struct MastersState {
  uint64_t term = 0;         // highest received
  uint64_t log_time_ms = 0;  // latest received

  bool operator==(const MastersState&) const = default;
};

class ChunkAccess {
 public:
  // `kept`: saved before this start.
  ChunkAccess(World& world, ClusterId cluster, ServerId self, MastersState kept);

  // ---- updates from the masters (ServerAgent)

  // kNotLeader below the highest term: a master that was replaced must not set the state back.
  Result<void> check_term(uint64_t term) const;
  // Call it after check_term(), when the term is durable.
  void learn(uint64_t term, uint64_t log_time_ms, std::map<uint32_t, std::string> keys);
  // As HeartbeatReply::write_fence_ms. A new leader may report a lower one.
  void raise_write_fence(uint64_t ms) { write_fence_ms_ = std::max(write_fence_ms_, ms); }
  void set_cluster(ClusterId cluster) { cluster_ = cluster; }
  // `keeper` makes a new term durable. Needed for orders, which may arrive before any answer with their term.
  void set_keeper(std::function<Task<Result<void>>(uint64_t term)> keeper) { keeper_ = std::move(keeper); }
  ClusterId cluster() const { return cluster_; }
  const MastersState& heard() const { return heard_; }

  // ---- checks for the services

  bool ready() const { return ready_; }
  // Waits at most kStartWait for the first answer of a master since the start, then returns kOverload.
  Task<Result<void>> wait_ready(TimePoint deadline);
  // The latest log time received, plus the time since then by the local clock. It may be ahead of the masters, because
  // time without a leader does not count; the next answer corrects it.
  uint64_t log_time_ms() const;
  // No master has answered for kMastersSilentAfter. The start counts as an answer.
  bool masters_silent() const;
  // kUnauthorized; kOverload before ready().
  Result<Capability> verify(std::string_view capability, ChunkId chunk, uint64_t version, CapabilityRights rights);
  // The same for reading, which needs kRead (a client) or kCopy (another chunkserver).
  Result<Capability> verify_reader(std::string_view capability, ChunkId chunk, uint64_t version);
  // kUnauthorized if a mount's capability is from before a snapshot was locked. Write 1 passes, because it only creates
  // a chunk; so the chunks that mounts have in stock stay usable for small files.
  Result<void> check_fence(const Capability& capability, uint64_t last_sequence) const;
  // Makes a term above the highest one durable. Await it before obeying an order with this term.
  Task<Result<void>> keep_term(uint64_t term);
  // kWrongCluster; kUnavailable if the order is for another server; kNotLeader if a newer leader is known; kOverload
  // before ready(). After an order with a newer term, older terms are refused.
  Result<void> check_order(const OrderHeader& header);
  // wait_ready(), keep_term() and check_order() together. The RPC server has already checked that the sender's
  // certificate is a master's (common/proto/methods.h).
  Task<Result<void>> admit_order(OrderHeader header, TimePoint deadline);

  // Waiting callers get kCancelled.
  void stop();

 private:
  World& world_;
  ClusterId cluster_;
  const ServerId self_;
  MastersState heard_;
  TimePoint heard_at_{};
  uint64_t write_fence_ms_ = 0;
  bool ready_ = false;
  bool stopping_ = false;
  CapabilityVerifier verifier_;
  std::function<Task<Result<void>>(uint64_t term)> keeper_;
  Condition changed_;
};

inline constexpr Duration kMastersSilentAfter = std::chrono::seconds(10);  // longer than several elections
inline constexpr Duration kStartWait = std::chrono::seconds(1);  // a registration takes one round trip

}  // namespace cairn
