#include "fs/client/data/replica_reader.h"

#include <algorithm>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "common/proto/methods.h"
#include "common/rpc/rpc_typed.h"

namespace cairn {

namespace {
// Returns [from, from + size) of a replica's data, which begins at `begin`. Bytes past its end, or from `limit` on, are
// zeros.
Payload cut(const Buffer& data, uint32_t begin, uint32_t from, uint32_t size, uint32_t limit) {
  Payload out;
  uint64_t end = std::min<uint64_t>({uint64_t{from} + size, begin + data.size(), limit});
  uint64_t have = end > from ? end - from : 0;
  if (have > 0) out.push_back(data.slice(from - begin, static_cast<size_t>(have)));
  if (have < size) out.push_back(Buffer::zeros(static_cast<size_t>(size - have)));
  return out;
}
ChunkSource source_of(const ChunkPlace& place) {
  return {.capability = place.capability, .chunk = place.chunk, .version = place.version, .parts = *place.parts};
}

Counter& read_bytes(World& world, const char* from) {
  return world.metrics().counter("cairn_client_read_bytes_total", "bytes read from chunkservers, by their nearness",
                                 {{"from", from}});
}

}  // namespace

ReplicaReader::ReplicaReader(World& world, ChunkMaster& master, ServerPool& servers, bool prefers_near)
    : world_(world),
      master_(master),
      servers_(servers),
      prefers_near_(prefers_near),
      from_machine_(read_bytes(world, "machine")),
      from_domain_(read_bytes(world, "domain")),
      from_elsewhere_(read_bytes(world, "elsewhere")) {}

void ReplicaReader::count_read(const ReplicaAddress& server, uint64_t bytes) {
  Counter& other_machine = server.nearness > 0 ? from_domain_ : from_elsewhere_;
  (server.own_machine ? from_machine_ : other_machine).add(static_cast<double>(bytes));
}

Result<Payload> ReplicaReader::take_answer(Answer<ChunkReadReply>& answer, uint32_t offset, uint32_t size,
                                           uint32_t limit) {
  const ChunkReadReply& reply = answer.reply;
  const Buffer data = flatten(answer.payload);
  const bool shape = reply.length == data.size() && reply.offset <= offset && offset - reply.offset < kBlockSizeBytes;
  if (!shape) return Error(ErrorCode::kBadMessage, "the reply is for a different range");
  if (answer.checksums.empty()) answer.checksums = block_checksums(data.span());
  if (answer.checksums != reply.checksums) return Error(ErrorCode::kCorrupt, "wrong checksum");
  return cut(data, reply.offset, offset, size, limit);
}

Task<Result<void>> ReplicaReader::read(ReplicaAddress replica, ChunkPlace place, uint32_t offset, uint32_t size,
                                       Payload* out, ReadKind kind) {
  ChunkReadRequest request;
  request.capability = place.capability;
  request.chunk = place.chunk;
  request.version = place.version;
  request.offset = offset;
  request.length = size;
  request.sequence = place.sequence;
  TransferWindow::Ticket ticket;
  if (size >= kMiB) servers_.open_lanes(place.replicas);  // a stream will use all of them
  const bool was_avoided = servers_.avoid(replica.address);
  if (size > kSmallTransferBytes || kind == ReadKind::kAhead) ticket = co_await servers_.reads().enter(size);
  // Many reads may be queued for a server that has failed meanwhile. They would keep all others out of the window.
  if (!was_avoided && place.replicas.size() > 1 && servers_.avoid(replica.address))
    co_return Error(ErrorCode::kUnavailable, replica.address + " has not answered an earlier read in time");
  TimePoint asked = world_.clock().now();
  // If there are other replicas, do not wait long for this one. But if it was slow before, all of them may be: then it
  // gets the full time.
  const bool hurries = place.replicas.size() > 1 && !was_avoided;
  RpcClient::CallOptions options{.deadline = asked + (hurries ? servers_.patience(size) : kChunkReadDeadline)};
  if (size > kSmallTransferBytes) options.lane = place.chunk.value + offset / kMiB;
  options.in_order = false;
  OvertimeWhile overtime([&] {
    return hurries ? servers_.is_worth_waiting_for(replica.address, asked) : servers_.is_busy(replica.address);
  });
  options.overtime = &overtime;
  const uint64_t in_flight_bytes = in_flight_bytes_ += size;
  auto answer = co_await typed_call(servers_.client(replica.address), std::move(request), options);
  in_flight_bytes_ -= size;
  ticket.end(answer.has_value(), servers_.latency(replica.address));
  if (!answer) {
    ErrorCode code = answer.code();
    if (hurries && code == ErrorCode::kTimeout) {
      servers_.note_late_read(replica);
    } else if (code == ErrorCode::kUnavailable || code == ErrorCode::kTimeout) {
      servers_.note_failure(replica, asked);
    }
    const bool outdated = code == ErrorCode::kMissingWrites && place.sequence > 0 && !place.own;
    if (code == ErrorCode::kCorrupt || outdated) co_await report_bad(place.chunk, place.version, replica.server, code);
    co_return answer.error().in("reading " + to_string(place.chunk) + " from " + replica.address);
  }
  servers_.note_success(replica);
  servers_.note_read(replica.address, asked, size);
  const TimePoint now = world_.clock().now();
  // A short answer is fast on any server.
  if (!place.parts && answer->reply.length >= size)
    near_.answered(place.replicas, replica, {.bytes = size, .in_flight_bytes = in_flight_bytes, .took = now - asked},
                   now);
  count_read(replica, answer->reply.length);
  Result<Payload> data = take_answer(*answer, offset, size, place.limit);
  if (data.failed_with(ErrorCode::kCorrupt)) co_await report_bad(place.chunk, place.version, replica.server);
  if (!data) co_return data.error().in("chunk " + to_string(place.chunk) + " from " + replica.address);
  *out = std::move(*data);
  co_return Result<void>();
}

uint16_t ReplicaReader::avoided_parts(const ChunkParts& parts) const {
  uint16_t bits = parts.doubtful;
  for (size_t number = 0; number < parts.servers.size(); ++number) {
    const ReplicaAddress& server = parts.servers[number];
    if (!server.server || avoids(server)) bits |= static_cast<uint16_t>(1 << number);
  }
  return bits;
}

// The decoding server waits for other servers, so it gets the full deadline, and its latency is not recorded.
Task<Result<void>> ReplicaReader::read_decoded(ReplicaAddress decoder, ChunkPlace place, uint32_t offset, uint32_t size,
                                               Payload* out, ReadKind kind) {
  TransferWindow::Ticket ticket;
  if (size > kSmallTransferBytes || kind == ReadKind::kAhead) ticket = co_await servers_.reads().enter(size);
  const TimePoint asked = world_.clock().now();
  RpcClient::CallOptions options{.deadline = asked + kChunkReadDeadline};
  if (size > kSmallTransferBytes) options.lane = place.chunk.value + offset / kMiB;
  options.in_order = false;
  auto overtime = servers_.while_busy(decoder.address);
  options.overtime = &overtime;
  CodedReadRequest request{.source = source_of(place), .offset = offset, .length = size};
  auto answer = co_await typed_call(servers_.client(decoder.address), std::move(request), options);
  ticket.end(answer.has_value(), servers_.latency(decoder.address));
  if (answer.failed_with(ErrorCode::kUnavailable) || answer.failed_with(ErrorCode::kTimeout))
    servers_.note_failure(decoder, asked);
  Result<Payload> data = answer ? take_answer(*answer, offset, size, place.limit) : answer.error();
  if (!data) co_return data.error().in("decoding " + to_string(place.chunk) + " on " + decoder.address);
  count_read(decoder, answer->reply.length);
  *out = std::move(*data);
  co_return Result<void>();
}

Task<Result<Answer<ChunkMapReply>>> ReplicaReader::ask_map(const ReplicaAddress& replica, const ChunkPlace& place,
                                                           RpcClient::CallOptions options) {
  RpcClient& client = servers_.client(replica.address);
  if (!place.parts) return typed_call(client, ChunkMapRequest{place.capability, place.chunk, place.version}, options);
  CodedMapRequest request{source_of(place)};
  request.source.parts.doubtful = avoided_parts(*place.parts);
  return typed_call(client, std::move(request), options);
}

Task<DataRanges> ReplicaReader::read_shared(ChunkLocation one, ChunkLocation other) {
  for (const ReplicaAddress& replica : one.replicas) {
    const bool has_both = std::ranges::count(other.replicas, replica.server, &ReplicaAddress::server) > 0;
    if (!has_both || one.open || other.open || replica.address.empty() || avoids(replica)) continue;
    SharedBlocksRequest request{.capability = one.capability,
                                .chunk = one.chunk,
                                .version = one.version,
                                .relatives = {other.chunk},
                                .relative_capability = other.capability,
                                .relative_version = other.version,
                                .sequence = one.sequence,
                                .relative_sequence = other.sequence};
    const RpcClient::CallOptions options{.deadline = world_.clock().now() + kChunkReadDeadline};
    auto answer = co_await typed_call(servers_.client(replica.address), std::move(request), options);
    if (!answer || answer->reply.shared.empty()) continue;
    SharedBlocks& shared = answer->reply.shared.front();
    if (shared.relative == other.chunk && shared.version == other.version) co_return std::move(shared.ranges);
  }
  co_return DataRanges();
}

Task<Result<void>> ReplicaReader::read_map(ReplicaAddress replica, ChunkPlace place, DataRanges* out) {
  TimePoint asked = world_.clock().now();
  auto overtime = servers_.while_busy(replica.address);
  const RpcClient::CallOptions options{.deadline = asked + kChunkReadDeadline, .overtime = &overtime};
  auto answer = co_await ask_map(replica, place, options);
  if (!answer) {
    ErrorCode code = answer.error().code;
    if (code == ErrorCode::kUnavailable || code == ErrorCode::kTimeout) servers_.note_failure(replica, asked);
    co_return answer.error().in("the map of a chunk from " + replica.address);
  }
  servers_.note_success(replica);
  const ReplicaStatus& status = answer->reply.status;
  if (std::max(status.sequence, status.synced_sequence) < place.sequence)
    co_return Error(ErrorCode::kMissingWrites, replica.address + " lacks some writes");
  DataRanges map;
  uint64_t behind = 0;
  for (ChunkMapReply::Range range : answer->reply.data) {
    if (range.offset < behind || range.length == 0 || uint64_t{range.offset} + range.length > kChunkSizeBytes)
      co_return Error(ErrorCode::kBadMessage, replica.address + ": invalid chunk map");
    behind = uint64_t{range.offset} + range.length;
    if (range.offset >= place.limit) break;
    uint64_t end = std::min(behind, uint64_t{place.limit});
    // As on a local filesystem, a block that contains any data is data to its end.
    end = (end + kBlockSizeBytes - 1) / kBlockSizeBytes * kBlockSizeBytes;
    range.length = static_cast<uint32_t>(end - range.offset);
    map.push_back(range);
  }
  *out = std::move(map);
  co_return Result<void>();
}

Task<void> ReplicaReader::report_bad(ChunkId chunk, uint64_t version, ServerId server, ErrorCode error) {
  log_warning("client.bad_replica", "chunk={} version={} server={} error={}", chunk, version, server, to_string(error));
  ReportBadReplicaRequest request{
      .chunk = chunk, .version = version, .server = server, .error = static_cast<uint16_t>(error)};
  auto told = co_await master_.report_bad_replica(request, world_.clock().now() + kChunkReadDeadline);
  if (!told) log_warning("client.report_failed", "chunk={} error={}", chunk, quoted(told.error().message()));
}

}  // namespace cairn
