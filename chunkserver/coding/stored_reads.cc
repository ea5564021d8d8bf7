#include "chunkserver/coding/stored_reads.h"

#include <algorithm>

#include "chunkserver/replication/version_rule.h"
#include "common/base/crc32c.h"
#include "common/rpc/rpc_typed.h"

namespace cairn {

namespace {

constexpr Duration kStoredDeadline = std::chrono::seconds(4);    // a mount waits 5 s for the decoded range
constexpr Duration kAvoidedFor = std::chrono::seconds(10);       // a server that did not answer is asked last
constexpr Duration kLateAfter = std::chrono::milliseconds(250);  // then decoding also asks the remaining parts
constexpr uint32_t kLaneFromBytes = 64 * kKiB;                   // smaller reads bypass the lanes and the window

std::string name_of(const Stored& stored) {
  return "chunk " + to_string(stored.id) + " on " + stored.server.address;
}

}  // namespace

bool StoredReads::avoids(ServerId server) const {
  const auto found = avoided_until_.find(server);
  return found != avoided_until_.end() && world_.clock().now() < found->second;
}

Duration StoredReads::patience() const {
  return kLateAfter + window_.delay();
}

void StoredReads::note_error(ServerId server, const Error& error) {
  if (error.code != ErrorCode::kUnavailable && error.code != ErrorCode::kTimeout) return;
  const TimePoint now = world_.clock().now();
  std::erase_if(avoided_until_, [now](const auto& entry) { return entry.second <= now; });
  avoided_until_[server] = now + kAvoidedFor;
}

Task<Result<Blocks>> StoredReads::read(Stored stored, uint32_t offset, uint32_t size) {
  if (offset >= stored.length) co_return pad_blocks({}, {}, size);
  if (!stored.server.server) co_return Error(ErrorCode::kNotFound, "part " + to_string(stored.id) + " is lost");
  Result<Blocks> blocks = co_await read_once(stored, offset, size, false);
  // The data may have been damaged on its way. Only its server can tell.
  if (blocks.failed_with(ErrorCode::kCorrupt)) blocks = co_await read_once(stored, offset, size, true);
  if (!blocks) co_return blocks.error().in(name_of(stored));
  co_return blocks;
}

Task<Result<Blocks>> StoredReads::read_once(Stored stored, uint32_t offset, uint32_t size, bool verify) {
  const uint32_t length = std::min(size, stored.length - offset);
  Result<ReadResult> read(ErrorCode::kIo);
  std::vector<uint32_t> actual;
  if (is_local(stored.server.server)) {
    Result<void> intact;
    if (stored.sequence > 0) {
      const Result<ReplicaStatus> status = co_await store_.status(stored.id);
      intact = check_has_writes(status, stored.version, stored.sequence);
    }
    if (intact && verify) intact = co_await store_.verify(stored.id, stored.version, offset, length);
    if (!intact) co_return intact.error();
    read = co_await store_.read(stored.id, stored.version, offset, length);
  } else {
    ChunkReadRequest request{stored.capability, stored.id, stored.version, offset, length, stored.sequence};
    request.verify = verify;
    read = co_await read_remote(stored.server, std::move(request), &actual);
  }
  if (!read) co_return read.error();
  Buffer bytes = flatten(read->data);
  if (read->offset != offset || bytes.size() != length)
    co_return Error(ErrorCode::kBadMessage, "the reply has a wrong range");
  if (actual.empty()) actual = block_checksums(bytes.span());
  if (actual != read->checksums) co_return Error(ErrorCode::kCorrupt, "wrong checksum");
  co_return pad_blocks(std::move(bytes), std::move(actual), size);
}

Task<Result<ReadResult>> StoredReads::read_remote(ReplicaAddress server, ChunkReadRequest request,
                                                  std::vector<uint32_t>* actual) {
  Result<ChunkPeers::Client> client = peers_.client(server.address);
  if (!client) co_return client.error();
  const bool large = request.length >= kLaneFromBytes;
  const bool was_avoided = avoids(server.server);
  TransferWindow::Ticket ticket;
  if (large) ticket = co_await window_.enter(request.length);
  // Many reads may be queued for a server that has failed meanwhile. They would keep all others out of the window.
  if (!was_avoided && avoids(server.server)) co_return Error(ErrorCode::kUnavailable, "an earlier read got no answer");
  auto overtime = peers_.while_busy(server.address);
  RpcClient::CallOptions options{.deadline = world_.clock().now() + kStoredDeadline, .overtime = &overtime};
  options.answer_bytes_hint = request.length;
  if (large) options.lane = request.chunk.value + request.offset / kMiB;
  options.in_order = false;
  auto answer = co_await typed_call(**client, std::move(request), options);
  ticket.end(answer.has_value());
  if (!answer) {
    note_error(server.server, answer.error());
    co_return answer.error();
  }
  avoided_until_.erase(server.server);
  *actual = std::move(answer->checksums);
  ChunkReadReply& reply = answer->reply;
  co_return ReadResult{reply.offset, reply.length, std::move(answer->payload), std::move(reply.checksums)};
}

Task<Result<ChunkMap>> StoredReads::map_remote(Stored stored) {
  Result<ChunkPeers::Client> client = peers_.client(stored.server.address);
  if (!client) co_return client.error();
  auto overtime = peers_.while_busy(stored.server.address);
  const RpcClient::CallOptions options{.deadline = world_.clock().now() + kStoredDeadline, .overtime = &overtime};
  auto answer = co_await typed_call(**client, ChunkMapRequest{stored.capability, stored.id, stored.version}, options);
  if (answer) co_return std::move(answer->reply);
  note_error(stored.server.server, answer.error());
  co_return answer.error();
}

Task<Result<Ranges>> StoredReads::map(Stored stored) {
  if (stored.length == 0) co_return Ranges();
  if (!stored.server.server) co_return Error(ErrorCode::kNotFound, "part " + to_string(stored.id) + " is lost");
  Task<Result<ChunkMap>> asking =
      is_local(stored.server.server) ? store_.map(stored.id, stored.version) : map_remote(stored);
  Result<ChunkMap> map = co_await std::move(asking);
  if (!map) co_return map.error().in(name_of(stored));
  if (Result<void> has = check_has_writes(map->status, stored.version, stored.sequence); !has)
    co_return has.error().in(name_of(stored));
  const auto is_whole = [](const ChunkMap::Range& range) { return range.offset % kBlockSizeBytes == 0; };
  if (map->status.length != stored.length || !map->status.complete || !std::ranges::all_of(map->data, is_whole))
    co_return Error(ErrorCode::kBadMessage, name_of(stored) + ": wrong length, or incomplete");
  co_return std::move(map->data);
}

}  // namespace cairn
