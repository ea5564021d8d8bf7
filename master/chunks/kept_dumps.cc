#include "master/chunks/kept_dumps.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "master/core/dump_maker.h"
#include "master/placement/choose.h"

namespace cairn {

namespace {
constexpr Duration kFirstDump = std::chrono::seconds(60);  // so that a new cluster soon has one
constexpr Duration kRetryDump = std::chrono::seconds(60);
constexpr size_t kDumpPieceBytes = 256 * kKiB;  // on a slow link, the leader's heartbeats wait behind a piece
constexpr Duration kPieceDeadline = std::chrono::seconds(20);
}  // namespace

struct KeptDumps::Chunk {
  InodeId inode;
  uint64_t index = 0;
  ChunkGrant grant;
  std::string capability;
  uint32_t length = 0;
  uint64_t sequence = 0;
};

Task<void> KeptDumps::run(uint64_t leadership) {
  const Duration interval = std::chrono::milliseconds(room_.options.dump_interval_ms);
  Duration wait = std::min(interval, kFirstDump);
  std::optional<uint64_t> kept;
  for (;;) {
    const TimePoint next = room_.now() + wait;
    while (!wanted_ && room_.now() < next) {
      (void)co_await due_.wait_until(room_.clock(), next);
      if (!room_.current(leadership)) co_return;
    }
    const bool wanted = std::exchange(wanted_, false);
    wait = interval;
    const uint64_t changed = room_.core.machine().files_changed_at();
    if (room_.restoring() || (!wanted && kept == changed)) continue;
    Result<uint64_t> bytes = co_await keep(leadership);
    if (!room_.current(leadership)) co_return;
    failure_ = bytes ? "" : bytes.error().message();
    if (bytes) {
      kept = changed;
      log_info("master.dump_kept", "bytes={}", *bytes);
    } else {
      wait = std::min(interval, kRetryDump);
      log_warning("master.dump_not_kept", "error={}", quoted(bytes.error().message()));
    }
  }
}

Task<Result<std::shared_ptr<KeptDumps::Chunk>>> KeptDumps::next_chunk(InodeId inode, uint64_t index) {
  // One copy is better than none.
  const ChooseRequest choose{.count = room_.core.machine().cluster().default_goal.servers_needed(), .count_min = 1};
  Result<std::vector<ServerId>> chosen =
      choose_servers(room_.servers.view(), choose, room_.core.world().random().next_u64());
  if (!chosen) co_return chosen.error();
  Result<MutationReply> granted =
      co_await room_.core.propose_for<MutationReply>(GrantKeptDumpChunk{.inode = inode, .servers = std::move(*chosen)});
  if (!granted) co_return granted.error();
  auto chunk =
      std::make_shared<Chunk>(Chunk{.inode = inode, .index = index, .grant = std::move(granted->grants.at(0))});
  chunk->capability = room_.sign(chunk->grant.chunk, chunk->grant.version, SessionId{}, CapabilityRights::kWrite);
  co_return chunk;
}

// With `last`, the chunk is complete, and on disk on every replica when this returns.
Task<Result<void>> KeptDumps::write_piece(std::shared_ptr<Chunk> chunk, Buffer data, bool last) {
  const std::vector<ReplicaAddress>& replicas = chunk->grant.replicas;
  ChunkWriteRequest request{.capability = chunk->capability,
                            .chunk = chunk->grant.chunk,
                            .version = chunk->grant.version,
                            .sequence = ++chunk->sequence,
                            .offset = chunk->length,
                            .length = static_cast<uint32_t>(data.size()),
                            .checksums = block_checksums(data.span()),
                            .sync = last,
                            .inode = chunk->inode,
                            .index = chunk->index,
                            .chain = std::vector(replicas.begin() + 1, replicas.end())};
  LiveServer* server = room_.servers.find(replicas.front().server);
  if (!server) co_return Error(ErrorCode::kUnavailable, "unknown chunkserver");
  chunk->length += request.length;
  Payload payload;
  payload.push_back(std::move(data));
  auto answer = co_await typed_call(*server->client, std::move(request), {.deadline = room_.now() + kPieceDeadline},
                                    std::move(payload));
  if (!answer) co_return answer.error();
  for (const ReplicaAck& ack : answer->reply.acks) {
    if (ack.error != 0) co_return Error(error_code_from_wire(ack.error), ack.context);
  }
  if (answer->reply.acks.size() != replicas.size())
    co_return Error(ErrorCode::kTooFewReplicas, "some replicas of the metadata backup did not respond");
  co_return Result<void>();
}

Task<Result<uint64_t>> KeptDumps::keep(uint64_t leadership) {
  Result<MutationReply> begun = co_await room_.core.propose_for<MutationReply>(BeginKeptDump{});
  if (!begun) co_return begun.error();
  const InodeId inode = begun->attributes.inode;
  std::unique_ptr<BlockingPool> pool = room_.core.world().make_pool("dump", 1);
  auto maker = std::make_unique<DumpMaker>(room_.core.machine().records(), "cairn-master", room_.clock().wall().ns);
  std::shared_ptr<Chunk> chunk;
  std::string waiting;
  uint64_t written = 0;
  uint32_t chunks = 0;
  while (!maker->ended() || !waiting.empty()) {
    while (!maker->ended() && waiting.size() < kDumpPieceBytes) {
      Result<std::string> part = co_await pool->run([made = maker.get()] { return made->next(); });
      if (!part) co_return part.error();
      waiting += *part;
    }
    if (!room_.current(leadership)) co_return Error(ErrorCode::kNotLeader);
    if (!chunk) {
      Result<std::shared_ptr<Chunk>> next = co_await next_chunk(inode, chunks++);
      if (!next) co_return next.error();
      chunk = std::move(*next);
    }
    // Pieces have the full size except for the last one, so they are aligned to blocks, and fill chunks exactly.
    const size_t piece = std::min<size_t>(waiting.size(), kDumpPieceBytes);
    const bool all = maker->ended() && piece == waiting.size();
    const bool full = chunk->length + piece == kChunkSizeBytes;
    Result<void> stored =
        co_await write_piece(chunk, Buffer::copy_of(std::string_view(waiting).substr(0, piece)), all || full);
    if (!stored) co_return stored.error();
    waiting.erase(0, piece);
    written += piece;
    if (full) chunk.reset();
  }
  Result<ReplyBody> finished = co_await room_.core.propose(FinishKeptDump{.inode = inode, .size = written});
  if (!finished) co_return finished.error();
  co_return written;
}

}  // namespace cairn
