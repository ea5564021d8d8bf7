#include "master/chunks/backup/backup_file.h"

#include <utility>
#include <vector>

#include "common/base/crc32c.h"
#include "common/base/units.h"
#include "master/placement/choose.h"

namespace cairn {

namespace {
constexpr size_t kPieceBytes = 256 * kKiB;  // on a slow link, the leader's heartbeats wait behind a piece
constexpr Duration kPieceDeadline = std::chrono::seconds(20);
}  // namespace

Task<Result<void>> BackupFile::begin() {
  Result<MutationReply> begun = co_await room_.core.propose_for<MutationReply>(BeginKeptDump{});
  if (!begun) co_return begun.error();
  inode_ = begun->attributes.inode;
  co_return Result<void>();
}

// Pieces have the full size except for the last one, so they are aligned to blocks, and fill chunks exactly.
Task<Result<void>> BackupFile::append(std::string bytes) {
  waiting_ += bytes;
  while (waiting_.size() > kPieceBytes) {
    Result<void> written = co_await write_piece(kPieceBytes, false);
    if (!written) co_return written;
  }
  co_return Result<void>();
}

Task<Result<uint64_t>> BackupFile::close() {
  Result<void> written = co_await write_piece(waiting_.size(), true);
  if (!written) co_return written.error();
  co_return written_;
}

Task<Result<void>> BackupFile::next_chunk() {
  // One copy is better than none.
  const ChooseRequest choose{.count = room_.core.machine().cluster().default_goal.servers_needed(), .count_min = 1};
  Result<std::vector<ServerId>> chosen =
      choose_servers(room_.servers.view(), choose, room_.core.world().random().next_u64());
  if (!chosen) co_return chosen.error();
  Result<MutationReply> granted = co_await room_.core.propose_for<MutationReply>(
      GrantKeptDumpChunk{.inode = inode_, .servers = std::move(*chosen)});
  if (!granted) co_return granted.error();
  grant_ = std::move(granted->grants.at(0));
  grant_.capability = room_.sign(grant_.chunk, grant_.version, SessionId{}, CapabilityRights::kWrite);
  sequence_ = 0;
  co_return Result<void>();
}

// Writes the first bytes of those that wait. The last piece of a chunk is synced.
Task<Result<void>> BackupFile::write_piece(size_t bytes, bool last) {
  const auto offset = static_cast<uint32_t>(written_ % kChunkSizeBytes);
  if (offset == 0) {
    Result<void> granted = co_await next_chunk();
    if (!granted) co_return granted;
  }
  const std::vector<ReplicaAddress>& replicas = grant_.replicas;
  Buffer data = Buffer::copy_of(std::string_view(waiting_).substr(0, bytes));
  ChunkWriteRequest request{.capability = grant_.capability,
                            .chunk = grant_.chunk,
                            .version = grant_.version,
                            .sequence = ++sequence_,
                            .offset = offset,
                            .length = static_cast<uint32_t>(bytes),
                            .checksums = block_checksums(data.span()),
                            .sync = last || offset + bytes == kChunkSizeBytes,
                            .inode = inode_,
                            .index = written_ / kChunkSizeBytes,
                            .chain = std::vector(replicas.begin() + 1, replicas.end())};
  LiveServer* server = room_.servers.find(replicas.front().server);
  if (!server) co_return Error(ErrorCode::kUnavailable, "unknown chunkserver");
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
  waiting_.erase(0, bytes);
  written_ += bytes;
  co_return Result<void>();
}

}  // namespace cairn
