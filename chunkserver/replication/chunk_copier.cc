#include "chunkserver/replication/chunk_copier.h"

#include <algorithm>
#include <utility>

#include "chunkserver/replication/equal_blocks.h"
#include "chunkserver/store/family_copy.h"
#include "common/base/log.h"
#include "common/rpc/retry.h"
#include "common/rpc/rpc_typed.h"

namespace cairn {

namespace {

// Errors that the next attempt may not have. A damaged piece may have been damaged on the network.
bool worth_another_attempt(ErrorCode code) {
  return worth_retrying(code) || code == ErrorCode::kCorrupt;
}

uint64_t bytes_of(const std::vector<ChunkMapReply::Range>& ranges) {
  uint64_t bytes = 0;
  for (const ChunkMapReply::Range& range : ranges)
    bytes += range.length;
  return bytes;
}

std::vector<ChunkMapReply::Range> split_into_pieces(const std::vector<ChunkMapReply::Range>& data) {
  std::vector<ChunkMapReply::Range> pieces;
  for (const ChunkMapReply::Range& range : data) {
    for (uint32_t done = 0; done < range.length; done += kCopyPieceBytes) {
      pieces.push_back({range.offset + done, std::min(kCopyPieceBytes, range.length - done)});
    }
  }
  return pieces;
}

}  // namespace

ChunkCopier::ChunkCopier(World& world, ChunkStore& store, OpenChunks& chunks, ChunkPeers& peers, CopyBudget& budget)
    : world_(world),
      store_(store),
      chunks_(chunks),
      peers_(peers),
      budget_(budget),
      copied_bytes_(
          world.metrics().counter("cairn_chunkserver_copied_bytes_total", "Bytes fetched from other replicas")),
      shared_bytes_(world.metrics().counter("cairn_chunkserver_copy_shared_bytes_total",
                                            "Bytes that copies shared with local chunks instead of fetching them")),
      copies_(world.metrics().counter("cairn_chunkserver_copies_total", "Chunks copied from another replica")),
      failures_(world.metrics().counter("cairn_chunkserver_copy_failures_total", "Copies of chunks that failed")),
      memory_(world.executor(), kCopyMemoryBytes),
      window_(world),
      brake_(world, budget),
      tasks_(world.executor(), world.clock()) {}

Task<Result<ReplicaStatus>> ChunkCopier::copy(CopyChunkRequest order, TimePoint deadline, uint64_t trace_id,
                                              std::unique_ptr<CopySource> computed, uint64_t pace_with_clients) {
  deadline -= (deadline - world_.clock().now()) / 10;  // so that the answer arrives in time
  for (;;) {
    if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled, "the chunkserver is shutting down");
    auto found = runs_.find(order.chunk);
    RunPtr running = found == runs_.end() ? nullptr : found->second;
    bool ours = !running || running->same_as(order);
    if (!running) {
      running = std::make_shared<Run>(world_.executor(), order);
      running->trace_id = trace_id;
      running->computed.swap(computed);
      running->pace_with_clients = pace_with_clients;
      runs_.emplace(order.chunk, running);
      tasks_.spawn(run(running));
    } else if (order.version > running->order.version && !running->error) {
      running->error = Error(ErrorCode::kOldVersion, "replaced by the copy of a newer version");
    }
    const uint64_t read_before = pieces_read_;
    while (!running->result) {
      Result<void> waited = co_await running->changed.wait_until(world_.clock(), deadline);
      if (waited) continue;
      co_return Error(pieces_read_ > read_before ? ErrorCode::kWait : ErrorCode::kTimeout,
                      "the copy of chunk " + to_string(order.chunk) + " is still in progress");
    }
    if (ours) co_return *running->result;
  }
}

Task<void> ChunkCopier::run(RunPtr run) {
  ChunkId chunk = run->order.chunk;
  uint64_t version = run->order.version;
  Task<Result<ReplicaStatus>> work = run->computed ? store_computed(run) : do_copy(run);
  Result<ReplicaStatus> result = co_await std::move(work);
  if (!result && run->began) {
    Result<void> abandoned = co_await store_.abandon_install(chunk, version);
    if (!abandoned && abandoned.code() != ErrorCode::kNotFound) {
      log_warning("copy.abandon_failed", "chunk={} error={}", chunk, quoted(abandoned.error().message()));
    }
  }
  chunks_.copy_ended(chunk);
  if (result) {
    copies_.add();
    log_debug("copy.done", "chunk={} version={} source={} bytes={} sealed={}", chunk, version,
              run->order.source.address, run->copied_bytes, run->order.seal);
  } else {
    failures_.add();
    log_warning("copy.failed", "chunk={} version={} source={} error={}", chunk, version, run->order.source.address,
                quoted(result.error().message()));
  }
  run->result.emplace(std::move(result));
  runs_.erase(chunk);
  run->changed.notify_all();
}

// From here on, writes of this version go to the copy. Their numbers continue the source's, and writes that the source
// accepts while it is read also arrive here.
Task<Result<void>> ChunkCopier::begin(RunPtr run, ReplicaStatus source, ChunkId nearest) {
  const CopyChunkRequest& order = run->order;
  const uint64_t taken = view_of(source).taken;
  const OwnerHint owner{.inode = source.inode, .index = source.index};
  Result<void> began = co_await store_.begin_install(order.chunk, order.version, taken, owner, nearest);
  if (!began) co_return began;
  run->began = true;
  chunks_.copy_began(order.chunk, order.version, taken);
  co_return began;
}

Task<Result<ReplicaStatus>> ChunkCopier::finish(RunPtr run, uint32_t length_bytes) {
  const CopyChunkRequest& order = run->order;
  return store_.finish_install(order.chunk, order.version, length_bytes,
                               order.seal ? Installed::kSealed : Installed::kOpen);
}

Task<Result<ReplicaStatus>> ChunkCopier::do_copy(RunPtr run) {
  Result<ChunkMapReply> map = co_await fetch_map(run);
  if (!map) co_return map.error();
  const Result<void> current = check_has_writes(map->status, run->order.version, run->order.sequence);
  if (!current)
    co_return current.error().in("chunk " + to_string(run->order.chunk) + " on " + run->order.source.address);
  // Each read asks for this, because the source may restart with an earlier state of its disk.
  run->order.sequence = map->status.synced_sequence;
  std::vector<ChunkId> relatives;
  if (bytes_of(map->data) > kCopiedWholeBytes) relatives = co_await common_relatives(run);
  const ChunkId nearest = relatives.empty() ? ChunkId{} : relatives.front();
  Result<void> began = co_await begin(run, map->status, nearest);
  if (!began) co_return began.error();

  if (nearest) map->data = co_await share(run, std::move(relatives), std::move(map->data));
  if (run->order.seal) map->data = co_await keep_equal_blocks(run, std::move(map->data));
  run->pieces = split_into_pieces(map->data);
  Result<void> fetched = co_await fetch_pieces(run);
  if (!fetched) co_return fetched.error();
  Result<ReplicaStatus> finished = co_await finish(run, map->status.length);
  co_return finished;
}

Task<Result<ReplicaStatus>> ChunkCopier::store_computed(RunPtr run) {
  const Result<ChunkMap> map = co_await run->computed->map();
  if (!map) co_return map.error();
  run->pieces = split_into_pieces(map->data);
  // The parts of a chunk are ordered together, at the same pace. A random delay keeps their reads from hitting the
  // source in bursts.
  if (const uint64_t pace = pace_of(*run); pace > 0 && run->pieces.size() > 1) {
    const uint64_t piece_us = uint64_t{kCopyPieceBytes} * 1'000'000 / pace;
    run->next_at = world_.clock().now() + std::chrono::microseconds(world_.random().below(piece_us + 1));
  }
  Result<void> done = co_await begin(run, map->status, ChunkId{});
  if (done) done = co_await fetch_pieces(run);
  if (!done) co_return done.error();
  ReadResult trailer = run->computed->trailer();
  if (trailer.length > 0) {
    done = co_await store_.fill(run->order.chunk, run->order.version, trailer.offset, std::move(trailer.data),
                                std::move(trailer.checksums));
  }
  if (!done) co_return done.error();
  Result<ReplicaStatus> finished = co_await finish(run, map->status.length);
  co_return finished;
}

Task<bool> ChunkCopier::again(RunPtr run, int attempt, ErrorCode code) {
  if (run->error || attempt >= kCopyAttempts || !worth_another_attempt(code)) co_return false;
  Result<void> slept = co_await tasks_.sleep_for(kCopyRetryPause * attempt);
  co_return slept.has_value();
}

template <class Reply, class Request>
Task<Result<Reply>> ChunkCopier::ask_source(RunPtr run, Request request) {
  for (int attempt = 1;; ++attempt) {
    Result<ChunkPeers::Client> client = peers_.client(run->order.source.address);
    if (!client) co_return client.error();
    RpcClient::CallOptions options{.deadline = world_.clock().now() + kCopyCallDeadline, .trace_id = run->trace_id};
    auto overtime = peers_.while_busy(run->order.source.address);
    options.overtime = &overtime;
    auto answer = co_await typed_call(**client, request, options);
    if (answer) co_return std::move(answer->reply);
    bool once_more = co_await again(run, attempt, answer.code());
    if (!once_more) co_return answer.error();
  }
}

Task<Result<ChunkMapReply>> ChunkCopier::fetch_map(RunPtr run) {
  std::string at = "the map of chunk " + to_string(run->order.chunk) + " from " + run->order.source.address;
  ChunkMapRequest request{run->order.capability, run->order.chunk, run->order.version};
  Result<ChunkMapReply> reply = co_await ask_source<ChunkMapReply>(run, std::move(request));
  if (!reply) co_return reply.error().in(at);
  ChunkMapReply& map = *reply;
  uint64_t end = 0;
  bool sound = map.status.chunk == run->order.chunk && map.status.version == run->order.version &&
               map.status.length <= kChunkSizeBytes;
  for (const ChunkMapReply::Range& range : map.data) {
    sound = sound && range.offset >= end && range.offset % kBlockSizeBytes == 0;
    end = uint64_t{range.offset} + range.length;
  }
  if (!sound || end > kChunkSizeBytes) co_return Error(ErrorCode::kBadMessage, at);
  co_return std::move(map);
}

Task<std::vector<ChunkId>> ChunkCopier::common_relatives(RunPtr run) {
  ChunkRelativesRequest request{run->order.capability, run->order.chunk, run->order.version};
  Result<ChunkRelativesReply> reply = co_await ask_source<ChunkRelativesReply>(run, std::move(request));
  if (!reply) co_return std::vector<ChunkId>();
  std::vector<ChunkId> present = co_await present_relatives(store_, std::move(reply->relatives));
  co_return present;
}

Task<std::vector<ChunkMapReply::Range>> ChunkCopier::share(RunPtr run, std::vector<ChunkId> relatives,
                                                           std::vector<ChunkMapReply::Range> data) {
  const CopyChunkRequest& order = run->order;
  SharedBlocksRequest request{order.capability, order.chunk, order.version, std::move(relatives)};
  Result<SharedBlocksReply> reply = co_await ask_source<SharedBlocksReply>(run, std::move(request));
  if (!reply) co_return data;
  const uint64_t all_bytes = bytes_of(data);
  data = co_await share_blocks(store_, order.chunk, order.version, std::move(reply->shared), std::move(data));
  shared_bytes_.add(static_cast<double>(all_bytes - bytes_of(data)));
  co_return data;
}

Task<std::vector<ChunkMapReply::Range>> ChunkCopier::keep_equal_blocks(RunPtr run,
                                                                       std::vector<ChunkMapReply::Range> data) {
  const CopyChunkRequest& order = run->order;
  if (bytes_of(data) <= kCopiedWholeBytes) co_return data;
  std::optional<EqualBlocks> equal = co_await EqualBlocks::begin(store_, order.chunk, order.version);
  if (!equal) co_return data;
  for (Piece piece : split_into_pieces(data)) {
    Semaphore::Permit room = co_await memory_.acquire(piece.length);
    Result<ReadResult> theirs = co_await read_source(run, piece);
    if (!theirs || run->error) break;  // fetch() tries the rest again
    co_await equal->compare(piece.offset, flatten(theirs->data));
  }
  std::vector<SharedBlocks> kept = {equal->found()};
  data = co_await share_blocks(store_, order.chunk, order.version, std::move(kept), std::move(data));
  co_return data;
}

Task<Result<void>> ChunkCopier::fetch_pieces(RunPtr run) {
  // No worker would start, so none would end the wait below.
  if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled, "the chunkserver is shutting down");
  run->workers = std::min(kCopyPiecesInFlight, run->pieces.size());
  for (size_t i = run->workers; i > 0; --i)
    tasks_.spawn(work(run));
  while (run->workers > 0)
    co_await run->changed.wait();
  if (run->error) co_return *run->error;
  co_return Result<void>();
}

Task<void> ChunkCopier::work(RunPtr run) {
  while (!run->error && run->next_piece < run->pieces.size()) {
    Piece piece = run->pieces[run->next_piece++];
    Result<void> fetched = co_await keep_pace(run, piece.length);
    if (fetched) fetched = co_await fetch(run, piece);
    if (!fetched && !run->error) run->error = fetched.error();
  }
  --run->workers;
  run->changed.notify_all();
}

uint64_t ChunkCopier::pace_of(const Run& run) const {
  const uint64_t pace = run.order.bytes_per_second;
  if (run.pace_with_clients == 0 || !budget_.cluster_has_clients()) return pace;
  return pace == 0 ? run.pace_with_clients : std::min(pace, run.pace_with_clients);
}

Task<Result<void>> ChunkCopier::keep_pace(RunPtr run, uint32_t bytes) {
  const uint64_t pace = pace_of(*run);
  if (pace == 0) co_return Result<void>();
  const TimePoint begin = std::max(run->next_at, world_.clock().now());
  run->next_at = begin + std::chrono::microseconds(uint64_t{bytes} * 1'000'000 / pace);
  Result<void> slept = co_await tasks_.sleep_until(begin);
  co_return slept;
}

// A writer's copy may replace this one, and must not wait for the end of a pause.
Task<Result<TransferWindow::Ticket>> ChunkCopier::pass_brake(RunPtr run, uint64_t bytes) {
  while (!run->error) {
    std::optional<TransferWindow::Ticket> ticket = co_await brake_.enter(bytes);
    if (ticket) co_return std::move(*ticket);
    const TimePoint until = std::min(brake_.paused_until(), world_.clock().now() + kCopyRetryPause);
    const Result<void> slept = co_await tasks_.sleep_until(until);
    if (!slept) co_return slept.error();
  }
  co_return *run->error;
}

Task<Result<void>> ChunkCopier::fetch(RunPtr run, Piece piece) {
  for (int attempt = 1;; ++attempt) {
    Result<void> fetched = co_await fetch_once(run, piece);
    if (fetched) co_return fetched;
    bool once_more = co_await again(run, attempt, fetched.code());
    if (!once_more) co_return fetched;
  }
}

Task<Result<ReadResult>> ChunkCopier::read_source(RunPtr run, Piece piece) {
  const CopyChunkRequest& order = run->order;
  Result<ChunkPeers::Client> client = peers_.client(order.source.address);
  if (!client) co_return client.error();
  ChunkReadRequest request{order.capability, order.chunk, order.version, piece.offset, piece.length, order.sequence};
  TransferWindow::Ticket ticket = co_await window_.enter(piece.length);
  RpcClient::CallOptions options{.deadline = world_.clock().now() + kCopyCallDeadline, .trace_id = run->trace_id};
  auto overtime = peers_.while_busy(run->order.source.address);
  options.overtime = &overtime;
  options.answer_bytes_hint = piece.length;
  options.lane = order.chunk.value;
  auto answer = co_await typed_call(**client, std::move(request), options);
  ticket.end(answer.has_value());
  if (!answer) co_return answer.error();
  ++pieces_read_;
  ChunkReadReply& reply = answer->reply;
  bool sound =
      reply.offset == piece.offset && reply.length <= piece.length && reply.length == payload_size(answer->payload);
  if (!sound) co_return Error(ErrorCode::kBadMessage, "the reply is for a different range");
  if (order.bytes_per_second > 0 && reply.copy_pace > 0) {
    const uint64_t own_pace = budget_.share_for(order.chunk, world_.clock().now());
    run->order.bytes_per_second = std::min(own_pace, std::max<uint64_t>(reply.copy_pace, kCopyPieceBytes));
  }
  co_return ReadResult{reply.offset, reply.length, std::move(answer->payload), std::move(reply.checksums)};
}

Task<Result<void>> ChunkCopier::fetch_once(RunPtr run, Piece piece) {
  const CopyChunkRequest& order = run->order;
  const bool yields = order.bytes_per_second > 0;
  const uint64_t moved_bytes = uint64_t{piece.length} * (run->computed ? run->computed->read_factor() : 1);
  Result<TransferWindow::Ticket> ticket = TransferWindow::Ticket();
  if (yields) ticket = co_await pass_brake(run, moved_bytes);
  if (!ticket) co_return ticket.error();
  Semaphore::Permit room = co_await memory_.acquire(piece.length);
  std::string at = "chunk " + to_string(order.chunk) + " at " + std::to_string(piece.offset);
  if (!run->computed) at += " from " + order.source.address;
  Task<Result<ReadResult>> reading = run->computed ? run->computed->read(piece) : read_source(run, piece);
  Result<ReadResult> read = co_await std::move(reading);
  if (yields) brake_.leave(std::move(*ticket), moved_bytes, read.has_value());
  if (!read) co_return read.error().in(at);
  if (run->computed) ++pieces_read_;
  // The chunk was truncated after the map was made. The copy receives the truncation as a write.
  if (read->length == 0) co_return Result<void>();
  // The store verifies the checksums before it accepts any data.
  Result<void> filled =
      co_await store_.fill(order.chunk, order.version, piece.offset, std::move(read->data), std::move(read->checksums));
  if (!filled) co_return filled.error().in(at);
  run->copied_bytes += read->length;
  copied_bytes_.add(static_cast<double>(read->length));
  co_return Result<void>();
}

}  // namespace cairn
