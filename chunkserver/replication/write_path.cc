#include "chunkserver/replication/write_path.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "common/rpc/rpc_typed.h"

namespace cairn {

namespace {

size_t pieces_of(uint32_t offset, uint32_t length) {
  if (length == 0) return 0;
  uint64_t first = offset / kBlockSizeBytes;
  uint64_t last = (uint64_t{offset} + length - 1) / kBlockSizeBytes;
  return static_cast<size_t>(last - first + 1);
}

Error invalid(const ChunkWriteRequest& request, std::string what) {
  return Error(ErrorCode::kInvalid, "write of chunk " + to_string(request.chunk) + ": " + std::move(what));
}

// For single writes and for those with several ranges.
Result<void> check_place(const ChunkWriteRequest& request) {
  if (!request.chunk || request.version == 0 || request.sequence == 0)
    return invalid(request, "chunk id, version or sequence is missing");
  if (request.chain.size() >= kMaxGoal) return invalid(request, "the chain is too long");
  return {};
}

ReplicaAck unreachable(const ReplicaAddress& replica, const Error& error) {
  return {.server = replica.server,
          .error = static_cast<uint16_t>(error.code),
          .context = error.in("forwarding to " + replica.address).context};
}

}  // namespace

WritePath::WritePath(World& world, ChunkStore& store, OpenChunks& chunks, ChunkAccess& access, ChunkPeers& peers,
                     ReplicaIdentity self)
    : world_(world),
      store_(store),
      chunks_(chunks),
      access_(access),
      peers_(peers),
      self_(self),
      written_bytes_(world.metrics().counter("cairn_chunkserver_written_bytes_total", "Bytes of accepted writes")),
      forwarded_bytes_(world.metrics().counter("cairn_chunkserver_forwarded_bytes_total",
                                               "Bytes of writes forwarded to other replicas")),
      refused_writes_(
          world.metrics().counter("cairn_chunkserver_refused_writes_total", "Writes refused by this replica")),
      forward_failures_(world.metrics().counter("cairn_chunkserver_forward_failures_total",
                                                "Forwarded writes that the next replica did not acknowledge")),
      tasks_(world.executor(), world.clock()) {}

Result<void> WritePath::check(const ChunkWriteRequest& request, size_t payload_bytes) {
  Result<void> placed = check_place(request);
  if (!placed) return placed;
  uint64_t end = request.kind == WriteKind::kTruncate ? request.offset : uint64_t{request.offset} + request.length;
  if (end > kChunkSizeBytes) return invalid(request, "it ends after the end of the chunk");
  bool data = request.kind == WriteKind::kData;
  if (payload_bytes != (data ? request.length : 0)) return invalid(request, "the length does not match the payload");
  if (data && request.length == 0) return invalid(request, "no data");
  if (request.checksums.size() != (data ? pieces_of(request.offset, request.length) : 0)) {
    return invalid(request, "each piece needs one checksum");
  }
  return {};
}

Result<void> WritePath::check_many(const ChunkWriteManyRequest& request, const Buffer& payload) {
  const ChunkWriteRequest& common = request.common;
  Result<void> placed = check_place(common);
  if (!placed) return placed;
  if (common.kind != WriteKind::kData) return invalid(common, "only data writes can have several ranges");
  if (request.ranges.empty()) return invalid(common, "no ranges");
  uint64_t bytes = 0;
  size_t sums = 0;
  for (const ChunkWriteManyRequest::Range& range : request.ranges) {
    if (range.length == 0) return invalid(common, "no data");
    if (uint64_t{range.offset} + range.length > kChunkSizeBytes)
      return invalid(common, "it ends after the end of the chunk");
    bytes += range.length;
    sums += pieces_of(range.offset, range.length);
  }
  if (payload.size() != bytes) return invalid(common, "the length does not match the payload");
  if (common.checksums.size() != sums) return invalid(common, "each piece needs one checksum");
  return {};
}

Result<void> WritePath::check_files(const WriteFilesRequest& request, const Buffer& payload) {
  uint64_t bytes = 0;
  for (const ChunkWriteRequest& write : request.writes) {
    if (write.kind != WriteKind::kData || !write.chain.empty())
      return invalid(write, "a batch can only contain data for this replica");
    Result<void> sound = check(write, write.length);
    if (!sound) return sound;
    bytes += write.length;
  }
  if (bytes == 0 || payload.size() != bytes) return Error(ErrorCode::kInvalid, "the length does not match the payload");
  return {};
}

Task<Result<ChunkWriteReply>> WritePath::write(ChunkWriteRequest request, Buffer payload, TimePoint deadline,
                                               uint64_t trace_id, bool verified) {
  Result<void> ready = co_await access_.wait_ready(deadline);
  if (!ready) co_return ready.error();
  Result<Capability> allowed =
      access_.verify(request.capability, request.chunk, request.version, CapabilityRights::kWrite);
  if (!allowed) co_return allowed.error();
  Result<void> sound = check(request, payload.size());
  if (!sound) co_return sound.error();
  if (const Result<void> current = access_.check_fence(*allowed, request.sequence); !current)
    co_return ChunkWriteReply{.acks = {acknowledge(self_.server, self_.incarnation, ReplicaView{}, current.error())}};
  ChunkWriteManyRequest one{.common = std::move(request), .ranges = {}};
  ChunkWriteReply reply = co_await pass_on_and_store(std::move(one), std::move(payload), deadline, trace_id, verified);
  co_return reply;
}

Task<Result<ChunkWriteReply>> WritePath::write_many(ChunkWriteManyRequest request, Buffer payload, TimePoint deadline,
                                                    uint64_t trace_id) {
  Result<void> ready = co_await access_.wait_ready(deadline);
  if (!ready) co_return ready.error();
  const ChunkWriteRequest& common = request.common;
  Result<Capability> allowed =
      access_.verify(common.capability, common.chunk, common.version, CapabilityRights::kWrite);
  if (!allowed) co_return allowed.error();
  Result<void> sound = check_many(request, payload);
  if (!sound) co_return sound.error();
  if (const Result<void> current = access_.check_fence(*allowed, std::max<uint64_t>(common.sequence, 2)); !current)
    co_return ChunkWriteReply{.acks = {acknowledge(self_.server, self_.incarnation, ReplicaView{}, current.error())}};
  ChunkWriteReply reply = co_await pass_on_and_store(std::move(request), std::move(payload), deadline, trace_id);
  co_return reply;
}

Task<Result<WriteFilesReply>> WritePath::write_files(WriteFilesRequest request, Buffer payload, TimePoint deadline) {
  Result<void> ready = co_await access_.wait_ready(deadline);
  if (!ready) co_return ready.error();
  Result<void> sound = check_files(request, payload);
  if (!sound) co_return sound.error();
  TimePoint now = world_.clock().now();
  TimePoint store_deadline = now + (deadline - now) * kStorePercent / 100;
  // In parallel: a write that waits for earlier ones does not delay the others.
  std::vector<Future<ReplicaAck>> stored;
  std::vector<ChunkSyncRequest::Item> items;
  size_t at = 0;
  for (const ChunkWriteRequest& write : request.writes) {
    // In its own buffer, which is aligned for the disk.
    Buffer data = Buffer::copy_of(payload.span().subspan(at, write.length));
    at += write.length;
    items.push_back({write.capability, write.chunk, write.version, write.sequence, self_.incarnation});
    Promise<ReplicaAck> done(world_.executor());
    stored.push_back(done.future());
    Result<Capability> allowed = access_.verify(write.capability, write.chunk, write.version, CapabilityRights::kWrite);
    if (const Result<void> current = allowed ? access_.check_fence(*allowed, write.sequence) : allowed.error();
        !current) {
      done.set(acknowledge(self_.server, self_.incarnation, ReplicaView{}, current.error()));
      continue;
    }
    tasks_.spawn(
        store_file(writes_of({.common = write, .ranges = {}}, std::move(data)), store_deadline, std::move(done)));
  }
  WriteFilesReply reply;
  std::vector<SyncItem> wanted;
  std::vector<size_t> synced_acks;  // the acknowledgements of `wanted`
  for (size_t i = 0; i < stored.size(); ++i) {
    Result<ReplicaAck> ack = co_await std::move(stored[i]);
    if (!ack) co_return ack.error();
    const ChunkWriteRequest& write = request.writes[i];
    if (write.sync && ack->error == 0 && ack->synced_sequence < write.sequence) {
      wanted.push_back({.chunk = write.chunk, .version = write.version, .sequence = write.sequence});
      synced_acks.push_back(i);
    }
    reply.acks.push_back(std::move(*ack));
  }
  if (wanted.empty()) co_return reply;
  std::vector<Result<WriteResult>> synced = co_await store_.sync(std::move(wanted));
  for (size_t i = 0; i < synced.size(); ++i) {
    ReplicaAck ack = co_await answer_sync(std::move(items[synced_acks[i]]), std::move(synced[i]));
    reply.acks[synced_acks[i]] = std::move(ack);
  }
  co_return reply;
}

Task<void> WritePath::store_file(std::vector<ChunkWrite> write, TimePoint deadline, Promise<ReplicaAck> done) {
  ReplicaAck ack = co_await store(std::move(write), false, deadline);
  done.set(std::move(ack));
}

Task<ChunkWriteReply> WritePath::pass_on_and_store(ChunkWriteManyRequest request, Buffer payload, TimePoint deadline,
                                                   uint64_t trace_id, bool verified) {
  // Forward before anything is awaited, so that writes keep their order.
  Promise<Acks> forwarded(world_.executor());
  Future<Acks> behind = forwarded.future();
  const std::vector<ReplicaAddress>& chain = request.common.chain;
  bool last = chain.empty();
  ReplicaAddress next = last ? ReplicaAddress{} : chain.front();
  if (!last) tasks_.spawn(forward(request, payload, deadline, trace_id, std::move(forwarded)));
  TimePoint now = world_.clock().now();
  TimePoint store_deadline = now + (deadline - now) * kStorePercent / 100;
  bool sync = request.common.sync;
  std::vector<ChunkWrite> writes = writes_of(std::move(request), std::move(payload));
  writes.front().verified = verified;
  ReplicaAck own = co_await store(std::move(writes), sync, store_deadline);
  bool corrupt = own.error == static_cast<uint16_t>(ErrorCode::kCorrupt);
  ChunkWriteReply reply;
  reply.acks.push_back(std::move(own));
  if (last) co_return reply;
  Result<Acks> others = co_await std::move(behind);
  if (!others) {
    reply.acks.push_back(unreachable(next, others.error()));
    co_return reply;
  }
  for (ReplicaAck& ack : *others) {
    // The others received the damaged data from this replica: report the error only for this one.
    if (corrupt && ack.error == static_cast<uint16_t>(ErrorCode::kCorrupt)) continue;
    reply.acks.push_back(std::move(ack));
  }
  co_return reply;
}

Task<void> WritePath::forward(ChunkWriteManyRequest request, Buffer payload, TimePoint deadline, uint64_t trace_id,
                              Promise<Acks> done) {
  std::vector<ReplicaAddress>& rest = request.common.chain;
  ReplicaAddress next = rest.front();
  rest.erase(rest.begin());
  uint64_t chain = rest.size();
  ChunkId chunk = request.common.chunk;
  uint64_t version = request.common.version;
  auto give_up = [&](const Error& error) {
    forward_failures_.add();
    log_warning("write.forward_failed", "chunk={} version={} server={} address={} error={}", chunk, version,
                next.server, next.address, quoted(error.message()));
    done.set(Acks{unreachable(next, error)});
  };
  Result<ChunkPeers::Client> client = peers_.client(next.address);
  if (!client) {
    give_up(client.error());
    co_return;
  }
  (*client)->open_lanes();  // for the next chunks
  TimePoint now = world_.clock().now();
  RpcClient::CallOptions options{
      .deadline = now + (deadline - now) * kForwardPercent / 100, .trace_id = trace_id, .lane = chunk.value};
  forwarded_bytes_.add(static_cast<double>(payload.size()));
  Payload bytes;
  if (!payload.empty()) bytes.push_back(std::move(payload));
  Result<Answer<ChunkWriteReply>> answer = Error(ErrorCode::kUnavailable);
  if (request.ranges.empty()) {
    answer = co_await typed_call(**client, std::move(request.common), options, std::move(bytes));
  } else {
    answer = co_await typed_call(**client, std::move(request), options, std::move(bytes));
  }
  if (!answer) {
    give_up(answer.error());
    co_return;
  }
  Acks& acks = answer->reply.acks;
  if (acks.empty() || acks.size() > chain + 1) {
    give_up(Error(ErrorCode::kBadMessage, "it returned " + std::to_string(acks.size()) + " acknowledgements"));
    co_return;
  }
  if (acks.front().server != next.server) {
    give_up(Error(ErrorCode::kUnavailable, "chunkserver " + to_string(acks.front().server) + " now uses this address"));
    co_return;
  }
  done.set(std::move(acks));
}

Task<Result<WritePath::Admission>> WritePath::admit(ChunkId chunk, uint64_t version, uint64_t sequence,
                                                    TimePoint deadline) {
  TimePoint now = world_.clock().now();
  TimePoint wait_until = std::min(now + kPredecessorWait, now + (deadline - now) / 2);
  for (;;) {
    Result<OpenChunks::EntryPtr> entry = co_await chunks_.find(chunk);
    if (!entry) co_return entry.error();
    Admission admission{judge_write((*entry)->view, version, sequence), *entry};
    // Also wait for a version that is not here yet: the master's order that brings it may be on its way.
    bool wait = admission.verdict == WriteVerdict::kWait || admission.verdict == WriteVerdict::kNewVersion;
    if (!wait) co_return admission;
    Result<void> changed = co_await chunks_.wait_changed(*entry, wait_until);
    if (changed.failed_with(ErrorCode::kTimeout)) co_return admission;
    if (!changed) co_return changed.error();
  }
}

std::vector<ChunkWrite> WritePath::writes_of(ChunkWriteManyRequest request, Buffer payload) {
  ChunkWriteRequest& common = request.common;
  ChunkWrite one{.chunk = common.chunk, .version = common.version, .sequence = common.sequence, .kind = common.kind};
  one.owner = {.inode = common.inode, .index = common.index, .file_size_bytes = common.file_size_bytes};
  std::vector<ChunkWrite> writes;
  if (request.ranges.empty()) {
    one.offset = common.offset;
    one.length = common.length;
    one.checksums = std::move(common.checksums);
    one.data = std::move(payload);
    writes.push_back(std::move(one));
    return writes;
  }
  writes.reserve(request.ranges.size());
  size_t at = 0;
  auto sums = common.checksums.begin();
  for (const ChunkWriteManyRequest::Range& range : request.ranges) {
    one.offset = range.offset;
    one.length = range.length;
    auto sums_end = sums + static_cast<std::ptrdiff_t>(pieces_of(range.offset, range.length));
    one.checksums.assign(sums, sums_end);
    sums = sums_end;
    one.data = payload.slice(at, range.length);
    at += range.length;
    writes.push_back(one);
    ++one.sequence;
  }
  return writes;
}

Task<WritePath::Taken> WritePath::take(ChunkWrite write, uint64_t last, TimePoint deadline) {
  ChunkId chunk = write.chunk;
  uint64_t version = write.version;
  uint64_t sequence = write.sequence;
  Result<Admission> admission = co_await admit(chunk, version, sequence, deadline);
  if (!admission) {
    co_return Taken{nullptr, acknowledge(self_.server, self_.incarnation, ReplicaView{}, admission.error())};
  }
  OpenChunks::EntryPtr entry = std::move(admission->entry);
  WriteVerdict verdict = admission->verdict;
  if (verdict == WriteVerdict::kDone) co_return Taken{std::move(entry), std::nullopt};
  if (verdict != WriteVerdict::kTake) {
    refused_writes_.add();
    Error error = refusal(verdict, entry->view, version, sequence);
    co_return Taken{entry, acknowledge(self_.server, self_.incarnation, entry->view, error)};
  }
  // Writes that wait for this one may follow it: the store keeps the order.
  chunks_.handed(*entry, version, last);
  double bytes = static_cast<double>(write.data.size());
  Result<WriteResult> written = co_await store_.write(std::move(write), deadline);
  if (!written) {
    refused_writes_.add();
    ReplicaAck refused = co_await refuse(chunk, written.error());
    co_return Taken{std::move(entry), std::move(refused)};
  }
  written_bytes_.add(bytes);
  chunks_.taken(*entry, written->sequence, written->synced_sequence);
  co_return Taken{std::move(entry), std::nullopt};
}

Task<ReplicaAck> WritePath::store(std::vector<ChunkWrite> writes, bool sync, TimePoint deadline) {
  ChunkId chunk = writes.back().chunk;
  uint64_t version = writes.back().version;
  uint64_t sequence = writes.back().sequence;
  OpenChunks::EntryPtr entry;
  for (ChunkWrite& write : writes) {
    Taken taken = co_await take(std::move(write), sequence, deadline);
    if (taken.refused) co_return *taken.refused;
    entry = std::move(taken.entry);
  }
  uint32_t allocated = UINT32_MAX;
  if (sync && entry->view.synced < sequence) {
    std::vector<SyncItem> items{{.chunk = chunk, .version = version, .sequence = sequence}};
    std::vector<Result<WriteResult>> synced = co_await store_.sync(std::move(items));
    if (!synced.front()) {
      ReplicaAck refused = co_await refuse(chunk, synced.front().error());
      co_return refused;
    }
    chunks_.taken(*entry, synced.front()->sequence, synced.front()->synced_sequence);
    allocated = synced.front()->allocated_bytes;
  }
  ReplicaAck ack = acknowledge(self_.server, self_.incarnation, entry->view);
  ack.allocated_bytes = allocated;
  co_return ack;
}

Task<ReplicaAck> WritePath::refuse(ChunkId chunk, Error error) {
  // The cached view was wrong, or a write is now missing: load it from the store again.
  chunks_.forget(chunk);
  Result<OpenChunks::EntryPtr> entry = co_await chunks_.find(chunk);
  ReplicaView view = entry ? (*entry)->view : ReplicaView{};
  co_return acknowledge(self_.server, self_.incarnation, view, error);
}

Task<Result<void>> WritePath::admit_sync(ChunkSyncRequest::Item item, TimePoint deadline) {
  for (;;) {
    Result<OpenChunks::EntryPtr> entry = co_await chunks_.find(item.chunk);
    if (!entry) co_return entry.error();
    const ReplicaView& view = (*entry)->view;
    SyncVerdict verdict = judge_sync(view, item.version, item.sequence);
    // A copy counts only when it is complete, so wait for that instead of asking the store repeatedly.
    bool wait = verdict == SyncVerdict::kWait || (verdict == SyncVerdict::kSync && (*entry)->copying);
    if (!wait && verdict == SyncVerdict::kSync) co_return Result<void>();
    Error error = refusal(verdict, view, item.version, item.sequence);
    if (!wait) co_return error;
    Result<void> changed = co_await chunks_.wait_changed(*entry, deadline);
    if (changed.failed_with(ErrorCode::kTimeout)) co_return error;
    if (!changed) co_return changed;
  }
}

Task<Result<ChunkSyncReply>> WritePath::sync(ChunkSyncRequest request, TimePoint deadline) {
  Result<void> ready = co_await access_.wait_ready(deadline);
  if (!ready) co_return ready.error();
  TimePoint now = world_.clock().now();
  TimePoint wait_until = now + std::min((deadline - now) / 2, kMissingWriteWait);
  std::vector<Result<void>> admitted(request.items.size());
  std::vector<SyncItem> wanted;
  for (size_t i = 0; i < request.items.size(); ++i) {
    const ChunkSyncRequest::Item& item = request.items[i];
    Result<Capability> allowed = access_.verify(item.capability, item.chunk, item.version, CapabilityRights::kWrite);
    if (allowed) {
      admitted[i] = co_await admit_sync(item, wait_until);
    } else {
      admitted[i] = allowed.error();
    }
    if (admitted[i]) wanted.push_back({.chunk = item.chunk, .version = item.version, .sequence = item.sequence});
  }
  std::vector<Result<WriteResult>> synced;
  if (!wanted.empty()) synced = co_await store_.sync(wanted);
  CHECK(synced.size() == wanted.size());

  ChunkSyncReply reply;
  size_t next = 0;
  for (size_t i = 0; i < request.items.size(); ++i) {
    Result<WriteResult> result = admitted[i] ? synced[next++] : Result<WriteResult>(admitted[i].error());
    ReplicaAck ack = co_await answer_sync(std::move(request.items[i]), std::move(result));
    reply.acks.push_back(std::move(ack));
  }
  co_return reply;
}

Task<ReplicaAck> WritePath::answer_sync(ChunkSyncRequest::Item item, Result<WriteResult> result) {
  if (result && result->synced_sequence >= item.sequence) {
    chunks_.synced(item.chunk, item.version, result->sequence, result->synced_sequence);
    ReplicaView view{.present = true, .version = item.version, .synced = result->synced_sequence};
    view.taken = std::max(result->sequence, result->synced_sequence);
    ReplicaAck ack = acknowledge(self_.server, self_.incarnation, view);
    ack.allocated_bytes = result->allocated_bytes;
    co_return ack;
  }
  Error error(ErrorCode::kMissingWrites,
              "not all writes up to sequence " + std::to_string(item.sequence) + " are on disk");
  if (!result) error = result.error();
  if (error.code == ErrorCode::kUnauthorized) {  // the client must not learn the chunk's state
    co_return acknowledge(self_.server, self_.incarnation, ReplicaView{}, error);
  }
  ReplicaAck ack = co_await refuse(item.chunk, std::move(error));
  co_return ack;
}

}  // namespace cairn
