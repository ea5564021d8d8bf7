#include "fs/client/read/file_reader.h"

#include <algorithm>
#include <utility>

#include "common/base/crc32c.h"
#include "common/base/log.h"
#include "common/base/units.h"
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

// Hides an error from ChunkFinder::ask_replicas(), which would ask other replicas.
Task<Result<void>> without_retry(Task<Result<void>> read) {
  (void)co_await std::move(read);
  co_return Result<void>();
}
}  // namespace

bool FileReader::is_unchanged(uint64_t data_change) const {
  return shared_.leases.usable(inode_) && !inode_.writer() && inode_.attributes.data_change == data_change;
}

Task<void> FileReader::fetch(uint32_t size) {
  const uint64_t change = inode_.attributes.data_change;
  const uint64_t drops = drops_;
  Payload data;
  auto ask = [this, size, &data](ReplicaAddress replica, ChunkFinder::Place place) {
    return without_retry(read_replica(std::move(replica), std::move(place), 0, size, &data));
  };
  (void)co_await chunks_.ask_replicas(0, 0, std::move(ask));
  if (data.empty() || drops != drops_ || !is_unchanged(change)) co_return;
  fetched_ = flatten(data);
  fetched_change_ = change;
}

Task<Result<Payload>> FileReader::read(uint64_t offset, uint32_t size) {
  Payload out;
  if (size > 0 && offset + size <= fetched_.size() && is_unchanged(fetched_change_)) {
    out.push_back(fetched_.slice(static_cast<size_t>(offset), size));
    if (offset + size == fetched_.size()) drop_fetched();
    co_return out;
  }
  while (size > 0) {
    uint64_t index = offset / kChunkSizeBytes;
    uint32_t in_chunk = static_cast<uint32_t>(offset % kChunkSizeBytes);
    uint32_t part = static_cast<uint32_t>(std::min<uint64_t>(size, kChunkSizeBytes - in_chunk));
    Result<Payload> piece = co_await read_piece(index, in_chunk, part);
    if (!piece) co_return piece;
    for (Buffer& buffer : *piece)
      out.push_back(std::move(buffer));
    offset += part;
    size -= part;
  }
  co_return out;
}

Task<Result<Payload>> FileReader::read_piece(uint64_t index, uint32_t offset, uint32_t size) {
  Payload data;
  auto ask = [this, offset, size, &data](ReplicaAddress replica, ChunkFinder::Place place) {
    return read_replica(std::move(replica), std::move(place), offset, size, &data);
  };
  Result<void> asked = co_await chunks_.ask_replicas(index, offset, std::move(ask));
  if (!asked) co_return asked.error();
  if (data.empty()) data.push_back(Buffer::zeros(size));
  co_return data;
}

Task<Result<void>> FileReader::read_replica(ReplicaAddress replica, ChunkFinder::Place place, uint32_t offset,
                                            uint32_t size, Payload* out) {
  ChunkReadRequest request;
  request.capability = place.capability;
  request.chunk = place.chunk;
  request.version = place.version;
  request.offset = offset;
  request.length = size;
  request.sequence = place.sequence;
  ServerPool& servers = shared_.servers;
  TransferWindow::Ticket ticket;
  if (size > kSmallTransferBytes) ticket = co_await servers.reads().enter(size);
  TimePoint asked = shared_.world.clock().now();
  // If there are other replicas, do not wait long for this one. But if it was slow before, all of them may be: then it
  // gets the full time.
  const bool hurries = place.replicas.size() > 1 && !servers.avoid(replica.address);
  RpcClient::CallOptions options{.deadline = asked + (hurries ? servers.patience(size) : kChunkReadDeadline)};
  auto answer = co_await typed_call(servers.client(replica.address), std::move(request), options);
  ticket.end(answer.has_value());
  if (!answer) {
    ErrorCode code = answer.code();
    if (hurries && code == ErrorCode::kTimeout) {
      servers.note_late_read(replica);
    } else if (code == ErrorCode::kUnavailable || code == ErrorCode::kTimeout) {
      servers.note_failure(replica, asked);
    }
    if (code == ErrorCode::kCorrupt) co_await report_bad(place.chunk, place.version, replica.server);
    co_return answer.error().in("reading " + to_string(place.chunk) + " from " + replica.address);
  }
  servers.note_success(replica);
  servers.note_read(replica.address, asked, size);
  const ChunkReadReply& reply = answer->reply;
  Buffer data = flatten(answer->payload);
  bool shape = reply.length == data.size() && reply.offset <= offset && offset - reply.offset < kBlockSizeBytes;
  if (!shape) co_return Error(ErrorCode::kBadMessage, replica.address + ": the reply is for a different range");
  if (block_checksums(data.span()) != reply.checksums) {
    co_await report_bad(place.chunk, place.version, replica.server);
    co_return Error(ErrorCode::kCorrupt,
                    "chunk " + to_string(place.chunk) + " from " + replica.address + ": wrong checksum");
  }
  *out = cut(data, reply.offset, offset, size, place.limit);
  co_return Result<void>();
}

Task<void> FileReader::report_bad(ChunkId chunk, uint64_t version, ServerId server) {
  const ErrorCode error = ErrorCode::kCorrupt;
  log_warning("client.bad_replica", "chunk={} version={} server={} error={}", chunk, version, server, to_string(error));
  ReportBadReplicaRequest request{
      .chunk = chunk, .version = version, .server = server, .error = static_cast<uint16_t>(error)};
  auto told = co_await shared_.master.ask_until(request, shared_.world.clock().now() + kChunkReadDeadline);
  if (!told) log_warning("client.report_failed", "chunk={} error={}", chunk, quoted(told.error().message()));
}

}  // namespace cairn
