#include "master/chunks/chunk_room.h"

#include <algorithm>

#include "common/base/part_id.h"

namespace cairn {

namespace {
constexpr size_t kMarkedMax = 100'000;

// A server must not be dead before it is gone, so a short repair_delay also limits `gone_after`.
SilenceLimits patience_of(const ChunkOptions& options) {
  return {.silent_after = std::chrono::milliseconds(options.server_dead_ms),
          .gone_after = std::chrono::milliseconds(std::min(options.server_gone_ms, options.repair_delay_ms)),
          .dead_after = std::chrono::milliseconds(options.repair_delay_ms)};
}
}  // namespace

ChunkRoom::ChunkRoom(MasterCore& core_in, ServerConnections& connections, Nearness& nearness_in,
                     ChunkOptions options_in)
    : core(core_in),
      options(options_in),
      nearness(nearness_in),
      servers(core_in.world(), connections, nearness_in, patience_of(options_in)),
      chunk_log(core_in.world().clock()),
      work(core_in.world().executor()),
      recovered(core_in.world().executor()),
      repaired(core_in.world().executor()),
      marked_some(core_in.world().executor()) {}

bool ChunkRoom::restoring() const {
  std::optional<RestoreRecord> restore = core.machine().restore();
  return restore && !restore->finished;
}

std::string ChunkRoom::sign(ChunkId chunk, uint64_t version, SessionId session, CapabilityRights rights) const {
  ClusterRecord cluster = core.machine().cluster();
  if (cluster.keys.empty()) return {};  // until the first key is logged; clients ask again
  const Capability capability{.chunk = chunk,
                              .version = version,
                              .session = session,
                              .rights = rights,
                              .expires_ms = core.log_time_ms() + options.capability_life_ms};
  return sign_capability(capability, cluster.keys.front().id, cluster.keys.front().key);
}

uint8_t ChunkRoom::least_copies(uint8_t min_copies) const {
  const uint32_t expected = core.machine().cluster().expected_servers;
  return expected == 0 ? min_copies : static_cast<uint8_t>(std::min<uint32_t>(min_copies, expected));
}

ReplicaAddress ChunkRoom::address_of(ServerId server) const {
  const LiveServer* live = servers.find(server);
  return {.server = server, .address = live ? live->address : std::string()};
}

Duration ChunkRoom::copy_patience(uint64_t bytes_per_second) const {
  constexpr int kOrdersPerCopy = 3;  // a copy reads, writes and syncs a whole chunk
  const std::chrono::seconds paced(bytes_per_second > 0 ? kChunkSizeBytes / bytes_per_second : 0);
  return std::chrono::milliseconds(options.order_deadline_ms) * kOrdersPerCopy + paced;
}

uint64_t ChunkRoom::copy_budget(std::span<const ServerId> on) const {
  uint64_t least = 0;
  for (const ServerId server : on) {
    const LiveServer* live = servers.find(server);
    const uint64_t pace = live != nullptr ? live->copy_bytes_per_second : 0;
    if (pace > 0 && (least == 0 || pace < least)) least = pace;
  }
  return least;
}

Task<Result<ChunkRecord>> ChunkRoom::record(ChunkId chunk) {
  return core.read([chunk](Machine& machine, ReadMode mode) { return machine.chunk(chunk, mode); });
}

Task<Result<InodeRecord>> ChunkRoom::inode(InodeId id) {
  return core.read([id](Machine& machine, ReadMode mode) { return machine.inode(id, mode); });
}

// A recovery of the metadata leaves a huge gap below version_floor.
ChunkId ChunkRoom::any_chunk() const {
  Random& random = core.world().random();
  const CounterRecord counters = core.machine().counters();
  const uint64_t first = std::min(core.machine().cluster().version_floor, counters.next_chunk - 1);
  const uint64_t newer = counters.next_chunk - first;
  const uint64_t drawn = random.below(newer + (first == 0 ? 0 : counters.chunks));
  return ChunkId{drawn < newer ? first + drawn : drawn - newer};
}

Task<Result<std::vector<ChunkId>>> ChunkRoom::absent_on(ServerId server, std::vector<ChunkId> chunks) {
  std::vector<ChunkId> absent;
  for (const std::vector<ChunkId>& batch : in_batches(chunks)) {
    Result<StatChunksReply> there = co_await order(server, StatChunksRequest{.chunks = batch});
    if (!there) co_return there.error();
    for (ChunkId chunk : batch) {
      if (std::ranges::find(there->chunks, chunk, &ReplicaStatus::chunk) == there->chunks.end())
        absent.push_back(chunk);
    }
  }
  co_return absent;
}

Task<Result<void>> ChunkRoom::mark(ServerId server, ReplicaState state, std::vector<MarkReplicas::Item> chunks) {
  for (std::vector<MarkReplicas::Item>& batch : in_batches(chunks)) {
    MarkReplicas command{.server = server, .state = state, .chunks = std::move(batch)};
    Result<ReplyBody> done = co_await core.propose(std::move(command));
    if (!done) {
      chunk_log.failed("master.mark_failed", done.error(), "server={}", server);
      co_return done.error();
    }
  }
  for (const MarkReplicas::Item& item : chunks)
    look_again(item.chunk);
  work.notify_all();
  co_return Result<void>();
}

void ChunkRoom::look_again(ChunkId chunk) {
  if (marked.size() < kMarkedMax) marked.push_back(whole_of(chunk));
  marked_some.notify_all();
}

Task<void> ChunkRoom::mark_bad(ServerId server, std::vector<MarkReplicas::Item> chunks) {
  // If this cannot be logged, the next reader or scrub finds it again.
  (void)co_await mark(server, ReplicaState::kBad, std::move(chunks));
}

}  // namespace cairn
