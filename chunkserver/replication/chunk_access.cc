#include "chunkserver/replication/chunk_access.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace cairn {

ChunkAccess::ChunkAccess(World& world, ClusterId cluster, ServerId self, MastersState kept)
    : world_(world),
      cluster_(cluster),
      self_(self),
      heard_(kept),
      heard_at_(world.clock().now()),
      changed_(world.executor()) {}

Result<void> ChunkAccess::check_term(uint64_t term) const {
  if (term >= heard_.term) return {};
  return Error(ErrorCode::kNotLeader,
               "term " + std::to_string(term) + " has ended: term " + std::to_string(heard_.term) + " has begun");
}

void ChunkAccess::learn(uint64_t term, uint64_t log_time_ms, std::map<uint32_t, std::string> keys) {
  if (!check_term(term)) return;
  heard_.term = term;
  heard_.log_time_ms = std::max(heard_.log_time_ms, log_time_ms);
  heard_at_ = world_.clock().now();
  verifier_.set_keys(std::move(keys));
  ready_ = true;
  changed_.notify_all();
}

Task<Result<void>> ChunkAccess::wait_ready(TimePoint deadline) {
  deadline = std::min(deadline, world_.clock().now() + kStartWait);
  while (!ready_) {
    if (stopping_) co_return Error(ErrorCode::kCancelled, "the chunkserver is shutting down");
    Result<void> waited = co_await changed_.wait_until(world_.clock(), deadline);
    if (!waited) co_return Error(ErrorCode::kOverload, "starting: no master has answered yet");
  }
  co_return Result<void>();
}

uint64_t ChunkAccess::log_time_ms() const {
  if (!ready_) return heard_.log_time_ms;
  auto since = std::chrono::duration_cast<std::chrono::milliseconds>(world_.clock().now() - heard_at_).count();
  return heard_.log_time_ms + static_cast<uint64_t>(std::max<int64_t>(since, 0));
}

bool ChunkAccess::masters_silent() const {
  return world_.clock().now() >= heard_at_ + kMastersSilentAfter;
}

Result<Capability> ChunkAccess::verify(std::string_view capability, ChunkId chunk, uint64_t version,
                                       CapabilityRights rights) {
  if (!ready_) return Error(ErrorCode::kOverload, "starting: no master has answered yet");
  return verifier_.verify(capability, log_time_ms(), chunk, version, rights);
}

Result<Capability> ChunkAccess::verify_reader(std::string_view capability, ChunkId chunk, uint64_t version) {
  Result<Capability> verified = verify(capability, chunk, version, CapabilityRights::kNone);
  if (!verified) return verified;
  bool allowed =
      includes(verified->rights, CapabilityRights::kRead) || includes(verified->rights, CapabilityRights::kCopy);
  if (!allowed) return Error(ErrorCode::kUnauthorized, "the capability does not allow this");
  return verified;
}

Result<void> ChunkAccess::check_fence(const Capability& capability, uint64_t last_sequence) const {
  if (capability.expires_ms >= write_fence_ms_ || !capability.session || last_sequence <= 1) return {};
  return Error(ErrorCode::kUnauthorized, "the capability is older than a locked snapshot");
}

Task<Result<void>> ChunkAccess::keep_term(uint64_t term) {
  if (term <= heard_.term || !keeper_) co_return Result<void>();
  Result<void> kept = co_await keeper_(term);
  co_return kept;
}

Result<void> ChunkAccess::check_order(const OrderHeader& header) {
  if (!cluster_ || header.cluster != cluster_) {
    return Error(ErrorCode::kWrongCluster, "the request comes from cluster " + to_string(header.cluster) +
                                               ", but this chunkserver belongs to " + to_string(cluster_));
  }
  if (header.server && header.server != self_) {
    return Error(ErrorCode::kUnavailable,
                 "chunkserver " + to_string(self_) + " has the address of chunkserver " + to_string(header.server));
  }
  if (!ready_) return Error(ErrorCode::kOverload, "starting: no master has answered yet");
  Result<void> term = check_term(header.term);
  if (!term) return term;
  heard_.term = header.term;
  return {};
}

Task<Result<void>> ChunkAccess::admit_order(OrderHeader header, TimePoint deadline) {
  Result<void> ready = co_await wait_ready(deadline);
  if (!ready) co_return ready;
  Result<void> kept;
  if (header.cluster == cluster_) kept = co_await keep_term(header.term);
  if (!kept) co_return kept;
  co_return check_order(header);
}

void ChunkAccess::stop() {
  stopping_ = true;
  changed_.notify_all();
}

}  // namespace cairn
