#include "fs/client/data/chunk_writer.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/units.h"
#include "common/proto/methods.h"
#include "common/rpc/room_hint.h"
#include "common/rpc/rpc_typed.h"
#include "common/runtime/backoff.h"
#include "fs/client/data/piece_checksums.h"
#include "fs/client/data/temporary_errors.h"

namespace cairn {

namespace {
constexpr Duration kCapabilityAge = std::chrono::minutes(20);  // they are valid for an hour
constexpr Duration kRepairPause = std::chrono::milliseconds(200);
constexpr Duration kFullPause = std::chrono::milliseconds(500);
// The leader has made the truncation already. Another change may wait for a recall, which waits for this chunk.
constexpr Duration kTruncationWait = std::chrono::seconds(3);
constexpr Duration kTruncationPause = std::chrono::milliseconds(1);
constexpr Duration kCheckLossEvery = std::chrono::seconds(5);
constexpr Duration kAnotherWithin = std::chrono::seconds(1);
constexpr Backoff kAnotherPauses(10ms, 2s);
constexpr uint32_t kAnothersWithoutPause = 100;  // all chunks that GrantPool has in advance may be on a lost server
}  // namespace

ChunkWriter::ChunkWriter(World& world, ChunkMaster& master, ServerPool& servers, Owner owner, ChunkGrant grant,
                         uint64_t sequence, uint64_t length, uint32_t limit, Spares spares)
    : world_(world),
      master_(master),
      servers_(servers),
      owner_(std::move(owner)),
      spares_(std::move(spares)),
      grant_(std::move(grant)),
      writes_(sequence),
      length_(static_cast<uint32_t>(length)),
      granted_at_(world.clock().now()),
      changed_(world.executor()),
      tasks_(world.executor(), world.clock()) {
  if (limit != UINT32_MAX) {
    cut(limit);
    trimmed_ = true;
  }
}

void ChunkWriter::report_to(ChunkNews* news) {
  news_ = news;
  report_change();
}

void ChunkWriter::report_change() {
  if (!news_) return;
  news_->changed.insert(owner_.index);
  news_->broken = news_->broken || broken_;
}

void ChunkWriter::take(Write write) {
  report_change();
  allocated_.reset();  // unknown until the write is on disk on all replicas
  writes_.add(std::move(write));
}

void ChunkWriter::take_data(WriteRange range, Delivery delivery) {
  Write write;
  write.offset = static_cast<uint32_t>(range.offset % kChunkSizeBytes);
  write.length = static_cast<uint32_t>(range.size);
  write.checksums = range.checksums.empty() ? piece_checksums(write.offset, range.data) : std::move(range.checksums);
  write.data = std::move(range.data);
  write.memory = std::move(range.memory);
  write.delivery = delivery;
  length_ = std::max(length_, write.offset + write.length);
  take(std::move(write));
}

// Long ranges are cut at multiples of 64 KiB, so that a page of a database stays in one message.
void ChunkWriter::write(std::vector<WriteRange> ranges, Delivery delivery) {
  const uint64_t message_bytes = servers_.message_bytes();
  for (auto range = ranges.begin(); range != ranges.end() && !broken_;) {
    const uint64_t first = writes_.last() + 1;
    for (uint64_t bytes = 0;
         range != ranges.end() && bytes < message_bytes && writes_.last() + 1 - first < kWriteRangesMax;) {
      const uint64_t end = range->offset + message_bytes - bytes + kSmallTransferBytes - 1;
      const uint64_t room = end - end % kSmallTransferBytes - range->offset;
      WriteRange part = range->size > room ? range->take_front(room) : std::move(*range++);
      bytes += part.size;
      take_data(std::move(part), range == ranges.end() ? delivery : Delivery::kAccepted);
    }
    send({.first = first, .last = writes_.last()});
  }
}

void ChunkWriter::cut(uint32_t offset) {
  if (broken_) return;
  length_ = std::min(length_, offset);
  take(Write{.kind = WriteKind::kTruncate, .offset = offset});
  send({.first = writes_.last(), .last = writes_.last()});
}

void ChunkWriter::zero(uint32_t offset, uint32_t length) {
  if (broken_) return;
  take(Write{.kind = WriteKind::kZero, .offset = offset, .length = length});
  send({.first = writes_.last(), .last = writes_.last()});
}

ChunkWriteRequest ChunkWriter::request_for(uint64_t sequence, const Write& write) const {
  ChunkWriteRequest request;
  request.capability = grant_.capability;
  request.chunk = grant_.chunk;
  request.version = grant_.version;
  request.sequence = sequence;
  request.kind = write.kind;
  request.offset = write.offset;
  request.length = write.length;
  request.checksums = write.checksums;
  request.sync = write.delivery == Delivery::kSynced;
  request.inode = owner_.inode;
  request.index = owner_.index;
  request.file_size_bytes = owner_.index * kChunkSizeBytes + length_;
  return request;
}

ChunkWriter::Message ChunkWriter::message_for(RetainedWrites::Range writes) const {
  auto kept = writes_.among(writes);
  CHECK(!kept.empty());
  const auto& [sequence, head] = kept.front();
  Message message{.common = request_for(sequence, head), .ranges = {}, .data = head.data};
  kept.advance(1);
  if (kept.empty()) {
    message.with_others = head.delivery == Delivery::kWithOthers && payload_size(message.data) <= kSmallTransferBytes;
    return message;
  }
  ChunkWriteRequest& common = message.common;
  message.ranges.push_back({.offset = std::exchange(common.offset, 0), .length = std::exchange(common.length, 0)});
  for (const auto& [number, write] : kept) {
    message.ranges.push_back({.offset = write.offset, .length = write.length});
    common.checksums.insert(common.checksums.end(), write.checksums.begin(), write.checksums.end());
    common.sync = common.sync || write.delivery == Delivery::kSynced;
    message.data.insert(message.data.end(), write.data.begin(), write.data.end());
  }
  return message;
}

void ChunkWriter::send(RetainedWrites::Range writes) {
  queued_.emplace(writes.first, writes);
  if (!std::exchange(dequeuing_, true)) tasks_.spawn(send_queued());
}

// A small synced write bypasses the window: its program waits for it, and so cannot fill the link.
Task<void> ChunkWriter::send_queued() {
  while (!queued_.empty() && !tasks_.stop_requested()) {
    co_await renew_capability();
    while (repairing_ && !tasks_.stop_requested())
      co_await changed_.wait();
    const RetainedWrites::Range writes = queued_.begin()->second;
    const uint64_t bytes = writes_.bytes_of(writes);
    TransferWindow::Ticket ticket;
    if (bytes > kSmallTransferBytes || (bytes > 0 && writes_.find(writes.last)->delivery != Delivery::kSynced)) {
      auto for_trial = [this, bytes] { return route_for(bytes) == Route::kTrial; };
      const uint64_t copies = route_for(bytes) == Route::kChain ? 1 : grant_.replicas.size();
      ticket = co_await servers_.writes().enter(bytes * copies, for_trial);
    }
    if (repairing_ || queued_.begin()->second != writes) continue;  // an earlier message has failed meanwhile
    queued_.erase(queued_.begin());
    if (writes_.must_send(writes)) {
      tasks_.spawn(attempt(writes, std::move(ticket)));
    } else {
      changed_.notify_all();
    }
  }
  dequeuing_ = false;
}

// A large message goes down the chain, so that it crosses this machine's link only once. A small one goes directly to
// each replica, which takes one network latency, unless it would overtake large ones.
ChunkWriter::Route ChunkWriter::route_for(uint64_t bytes) const {
  if (grant_.replicas.size() == 1 || calls_.leaves_any_out()) return Route::kDirect;
  if (servers_.wants_trial(bytes)) return Route::kTrial;
  return (bytes > kSmallTransferBytes || chained_ > 0) && !servers_.in_doubt() ? Route::kChain : Route::kDirect;
}

Task<void> ChunkWriter::attempt(RetainedWrites::Range writes, TransferWindow::Ticket ticket) {
  const Chain chain = this->chain();
  const uint64_t bytes = writes_.bytes_of(writes);
  Route route = route_for(bytes);
  const uint64_t large = bytes > kSmallTransferBytes ? 1 : 0;
  Message message = message_for(writes);
  const bool synced_alone = route == Route::kChain && large > 0 && message.common.sync && ticket.began_alone();
  if (large > 0 && (message.common.sync || large_ > 0)) servers_.open_lanes(grant_.replicas);
  if (synced_alone && servers_.synced_route().choose_direct()) route = Route::kDirect;
  const uint64_t chained = route == Route::kChain ? large : 0;
  if (route == Route::kTrial && !ticket.began_alone()) servers_.cancel_trial();
  ++sending_;
  large_ += large;
  chained_ += chained;
  message.in_lane = large_ > 0;  // a small message must not overtake large ones
  const TimePoint began = world_.clock().now();
  Answers answers = co_await calls_.deliver(std::move(message), route);
  if (synced_alone) servers_.synced_route().note(route == Route::kDirect, world_.clock().now() - began, bytes);
  large_ -= large;
  chained_ -= chained;
  const auto hops = static_cast<int>(route == Route::kChain ? answers.acks.size() : 1);
  ticket.end(!answers.acks.empty(), hops * servers_.latency(grant_.replicas.front().address));
  const bool hangs = route == Route::kChain && answers.acks.empty() && answers.failed.empty() && servers_.in_doubt();
  if (chain == this->chain() && !hangs) {
    note_acks(answers.acks);
    if (all_accepted(chain, answers)) {
      lacks_room_ = false;
      space_.reset();
      writes_.accepted(writes);
      --sending_;
      changed_.notify_all();
      co_return;
    }
    const bool needs_repair = co_await catch_up_all(chain, &answers);
    if (needs_repair) tasks_.spawn(repair(chain, std::move(answers.failed), std::move(answers.last_error)));
  }
  --sending_;
  send(writes);
}

void ChunkWriter::note_acks(const std::vector<ReplicaAck>& acks) {
  for (const ReplicaAck& ack : acks) {
    if (ack.error != 0) continue;
    uint64_t& incarnation = incarnations_[ack.server];
    if (incarnation != ack.incarnation) synced_by_[ack.server] = 0;
    incarnation = ack.incarnation;
    uint64_t& synced = synced_by_[ack.server];
    synced = std::max(synced, ack.synced_sequence);
    bool of_all = ack.synced_sequence >= writes_.last();  // otherwise it is from before the latest writes
    if (of_all && ack.allocated_bytes != UINT32_MAX) allocated_ = ack.allocated_bytes;
  }
  uint64_t everywhere = UINT64_MAX;
  for (const ReplicaAddress& replica : grant_.replicas) {
    auto found = synced_by_.find(replica.server);
    everywhere = std::min(everywhere, found == synced_by_.end() ? 0 : found->second);
  }
  if (everywhere != UINT64_MAX) note_synced(std::min(everywhere, writes_.last()));
}

uint32_t ChunkWriter::allocated_bytes() const {
  uint64_t most = (length_ + kBlockSizeBytes - 1) / kBlockSizeBytes * kBlockSizeBytes;
  return static_cast<uint32_t>(std::min<uint64_t>(most, allocated_.value_or(UINT32_MAX)));
}

bool ChunkWriter::all_accepted(Chain chain, Answers& answers) const {
  CHECK(chain == this->chain());
  auto& [acks, failed, behind, last_error] = answers;
  for (const ReplicaAddress& replica : grant_.replicas) {
    auto ack = std::ranges::find(acks, replica.server, &ReplicaAck::server);
    if (ack == acks.end()) continue;  // it was not asked, because a server before it in the chain has failed
    ErrorCode code = error_code_from_wire(ack->error);
    if (ack->error == 0) continue;
    if (code == ErrorCode::kMissingWrites) {
      behind.push_back(*ack);
    } else {
      if (code != ErrorCode::kOldVersion && code != ErrorCode::kUnauthorized) failed.push_back(ack->server);
      last_error = Error(code, ack->context);
    }
  }
  return failed.empty() && behind.empty() && !last_error && acks.size() == grant_.replicas.size();
}

Task<bool> ChunkWriter::catch_up_all(Chain chain, Answers* answers) {
  for (const ReplicaAck& ack : answers->behind) {
    Result<void> caught_up = co_await catch_up(ack.server, ack.sequence, chain);
    if (caught_up.failed_with(ErrorCode::kUnauthorized)) {  // the capability is void, and the replica is healthy
      if (!answers->last_error) answers->last_error = caught_up.error();
      co_return chain == this->chain();
    }
    if (!caught_up) answers->add_failure(ack.server, caught_up.error());
  }
  const bool all_caught_up = answers->failed.empty() && !answers->behind.empty();
  co_return chain == this->chain() && !all_caught_up;
}

Task<Result<void>> ChunkWriter::catch_up(ServerId server, uint64_t from, Chain chain) {
  auto replica = std::ranges::find(grant_.replicas, server, &ReplicaAddress::server);
  if (replica == grant_.replicas.end()) co_return Error(ErrorCode::kInvalid, "not in the chain");
  if (from < writes_.synced()) co_return Error(ErrorCode::kMissingWrites, "the replica lost what it had on disk");
  std::string address = replica->address;
  const uint64_t last = queued_.empty() ? writes_.last() : queued_.begin()->first - 1;
  for (uint64_t sequence = from + 1; sequence <= last; ++sequence) {
    const Write* write = writes_.find(sequence);
    if (broken_ || chain != this->chain()) co_return Result<void>();
    if (!write) continue;  // durable everywhere meanwhile
    ChunkWriteRequest request = request_for(sequence, *write);
    Payload data = write->data;
    auto overtime = servers_.while_busy(address);
    RpcClient::CallOptions options{.deadline = world_.clock().now() + kChunkWriteDeadline, .overtime = &overtime};
    auto answer = co_await typed_call(servers_.client(address), std::move(request), options, std::move(data));
    if (!answer) co_return answer.error();
    if (chain != this->chain()) co_return Result<void>();
    note_acks(answer->reply.acks);
    const std::vector<ReplicaAck>& acks = answer->reply.acks;
    if (!acks.empty() && acks.front().error == static_cast<uint16_t>(ErrorCode::kUnauthorized))
      co_return Error(ErrorCode::kUnauthorized, acks.front().context);
    if (acks.empty() || acks.front().error != 0) {
      co_return Error(ErrorCode::kMissingWrites, "the replica refuses the data that it missed");
    }
  }
  co_return Result<void>();
}

// The master bumps the version first, so that a replica that was only disconnected can no longer be written or read.
Task<void> ChunkWriter::repair(Chain chain, std::vector<ServerId> failed, std::optional<Error> error) {
  if (repairing_ || broken_ || chain != this->chain()) co_return;
  repairing_ = true;
  const std::string reason = error ? error->message() : "";  // for the logs
  // If one server is full, a slow one may be the only one left with free space.
  lacks_room_ = error && error->code == ErrorCode::kNoSpace;
  for (const ReplicaAddress& replica : grant_.replicas) {
    if (lacks_room_ && servers_.slow(replica.address) && failed.size() > 1) std::erase(failed, replica.server);
  }
  if (lacks_room_ && space_.note_full()) end_patient_waits();
  const bool is_fenced = failed.empty() && error && error->code == ErrorCode::kUnauthorized;
  const bool news = !is_fenced && servers_.is_news(failed.empty() ? ServerId() : failed.front());
  log_at(news ? LogLevel::kWarning : LogLevel::kDebug, "client.replica_failed",
         "chunk={} version={} failed={} reason={}", chain.chunk, chain.version,
         failed.empty() ? std::string("none") : to_string(failed.front()), quoted(reason));
  while (!tasks_.stop_requested()) {
    ReplicaFailedRequest request{.chunk = chain.chunk,
                                 .version = chain.version,
                                 .failed = failed,
                                 .reason = reason,
                                 .synced_sequence = writes_.synced(),
                                 .error = error ? static_cast<uint16_t>(error->code) : uint16_t{0},
                                 .keeps_data = keeps_ && !retired_};
    auto reply = co_await master_.replica_failed(std::move(request));
    is_refused_ = reply && reply->lacks_space;
    if (is_refused_) {
      lacks_room_ = true;
      changed_.notify_all();
      (void)co_await tasks_.sleep_for(kFullPause);
      continue;
    }
    if (!reply && !is_temporary(reply.code())) {
      co_await break_with(reply.error());
      break;
    }
    if (!reply) {
      // Too few replicas would be left. The failed ones may have returned, and the master knows which servers are up.
      if (reply.failed_with(ErrorCode::kTooFewReplicas)) {
        failed.clear();
        // Another chunk does not help on full servers. The masters would also count this one as space that is being
        // freed, and let the writer wait again.
        if (!waits_for_room(reply.error())) {
          const bool replaced = co_await take_another();
          if (replaced) break;
        }
      }
      if (master_.patience().is_hard()) co_await judge_refusal(reply.error());
      Result<void> slept = co_await tasks_.sleep_for(kRepairPause);
      if (!slept) break;
      continue;
    }
    const bool same = reply->grant.version == chain.version;
    begin_chain(std::move(reply->grant));
    if (same) {  // the master sees no failure: the replica may have returned
      Result<void> slept = co_await tasks_.sleep_for(kRepairPause);
      if (!slept) break;
    }
    note_synced(std::min(reply->sequence, writes_.last()));
    break;
  }
  if (!broken_ && !tasks_.stop_requested()) {
    for (RetainedWrites::Range again : writes_.take_accepted(servers_.message_bytes()))
      send(again);  // waits for the end of the repair
  }
  repairing_ = false;
  changed_.notify_all();
}

Task<void> ChunkWriter::judge_refusal(Error refusal) {
  if (waits_for_room(refusal)) {
    lacks_room_ = true;
    if (space_.note_full()) end_patient_waits();
    co_return;
  }
  space_.reset();
  master_.patience().note_outage("chunkservers", refusal);
  const bool is_replaceable = spares_.take && writes_.synced() == 0;
  if (is_replaceable || world_.clock().now() < check_loss_at_) co_return;
  check_loss_at_ = world_.clock().now() + kCheckLossEvery;
  const bool is_lost = co_await master_.has_lost(owner_.inode, owner_.index, grant_.chunk);
  if (is_lost) end_patient_waits();
}

void ChunkWriter::end_patient_waits() {
  if (!master_.patience().is_hard()) return;
  ++patient_waits_ended_;
  changed_.notify_all();
}

void ChunkWriter::begin_chain(ChunkGrant grant) {
  grant_ = std::move(grant);
  granted_at_ = world_.clock().now();
  incarnations_.clear();
  synced_by_.clear();
  report_change();
}

// Replaces a new chunk whose servers are all down. This is safe before the first sync: no other client knows the chunk,
// and this writer still has all of its data. The pauses grow, because this mount may be unable to reach any server.
Task<bool> ChunkWriter::take_another() {
  if (anothers_ >= kAnothersWithoutPause && writes_.synced() == 0)
    (void)co_await tasks_.sleep_for(kAnotherPauses.after(anothers_ - kAnothersWithoutPause));
  const auto may_replace = [this] { return writes_.synced() == 0 && !broken_ && !tasks_.stop_requested(); };
  if (!spares_.take || !may_replace()) co_return false;
  Result<ChunkGrant> grant = co_await spares_.take(granted_at_, world_.clock().now() + kAnotherWithin);
  if (!grant) co_return false;
  if (!may_replace()) {  // a late answer may have made data durable, which this writer no longer has
    spares_.give_back(grant->chunk);
    co_return false;
  }
  spares_.give_back(grant_.chunk);
  log_info("client.chunk_replaced", "chunk={} by={}", grant_.chunk, grant->chunk);
  begin_chain(std::move(*grant));
  ++anothers_;
  co_return true;
}

Task<void> ChunkWriter::refused_as_old(uint64_t version, Deadline deadline) {
  // A repair that is already running may have asked before the version changed.
  for (bool asked = false; grant_.version == version && (repairing_ || !asked);) {
    if (repairing_) {
      Result<void> waited = co_await wait_until(deadline);
      if (!waited) co_return;
    } else {
      tasks_.spawn(repair(chain(), {}, Error(ErrorCode::kOldVersion, "a read used an old version")));
      asked = true;
    }
  }
}

void ChunkWriter::note_synced(uint64_t sequence) {
  if (sequence <= writes_.synced()) return;
  writes_.synced(sequence);
  changed_.notify_all();
}

// An open with O_TRUNC may have removed the chunk. The answer to that open retires this writer, and nothing is lost.
Task<void> ChunkWriter::break_with(Error refusal) {
  const bool is_gone = refusal.code == ErrorCode::kStale || refusal.code == ErrorCode::kNotFound;
  const TimePoint until = world_.clock().now() + kTruncationWait;
  while (is_gone && !retired_ && owner_.is_changing && owner_.is_changing() && world_.clock().now() < until) {
    const Result<void> slept = co_await tasks_.sleep_for(kTruncationPause);
    if (!slept) break;
  }
  if (retired_) refusal.code = ErrorCode::kCancelled;
  broken_ = refusal.in("chunk " + to_string(grant_.chunk) + ", " + std::to_string(writes_.bytes()) +
                       " bytes of which were not on disk");
  report_change();
  writes_.lose_all();
  changed_.notify_all();
}

Task<void> ChunkWriter::renew_capability() {
  if (granted_at_ + kCapabilityAge > world_.clock().now() || repairing_ || broken_) co_return;
  granted_at_ = world_.clock().now();
  const Chain chain = this->chain();
  RenewGrantRequest request{.chunk = grant_.chunk};
  auto reply = co_await master_.renew_grant(request);
  if (reply && chain == this->chain() && reply->version == chain.version)
    grant_.capability = std::move(reply->capability);
}

Task<void> ChunkWriter::stop() {
  changed_.notify_all();
  co_await tasks_.stop();
  changed_.notify_all();
}

Error ChunkWriter::too_late() const {
  const std::string chunk = "chunk " + to_string(grant_.chunk);
  if (lacks_room_) return Error(ErrorCode::kNoSpace, chunk + ": its chunkservers are full");
  return Error(ErrorCode::kIo, chunk + ": its replicas did not answer in time");
}

Task<Result<void>> ChunkWriter::wait_until(Deadline deadline) {
  if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled);
  if (is_refused_) co_return too_late();
  const uint64_t ended = patient_waits_ended_;
  Result<void> changed = co_await master_.patience().wait(changed_, deadline);
  if (!changed || (deadline.is_patient() && ended != patient_waits_ended_)) co_return too_late();
  co_return changed;
}

Task<Result<void>> ChunkWriter::wait_for_room(Deadline deadline) {
  while (!broken_ &&
         (sending_ + queued_.size() >= kMessagesInFlightMax || writes_.unaccepted() >= kWritesInFlightMax)) {
    Result<void> waited = co_await wait_until(deadline);
    if (!waited) co_return waited;
  }
  if (broken_) co_return *broken_;
  co_return Result<void>();
}

Task<Result<void>> ChunkWriter::wait_accepted(Deadline deadline) {
  return wait_accepted_up_to(writes_.last(), deadline);
}

Task<Result<void>> ChunkWriter::wait_accepted_up_to(uint64_t sequence, Deadline deadline) {
  while (!broken_ && !writes_.accepted_up_to(sequence)) {
    Result<void> waited = co_await wait_until(deadline);
    if (!waited) co_return waited;
  }
  if (broken_) co_return *broken_;
  co_return Result<void>();
}

// A repair makes writes durable, but does not report their space. So the replicas are asked again after it.
Task<Result<void>> ChunkWriter::sync(Deadline deadline) {
  uint64_t target = writes_.last();
  bool ask = !allocated_;  // also if nothing was written since it was opened
  while (writes_.synced() < target || ask) {
    if (tasks_.stop_requested()) co_return Error(ErrorCode::kCancelled);  // nothing repairs the chain any more
    Result<void> all = co_await wait_accepted_up_to(target, deadline);
    if (!all) co_return all;
    ask = ask && !allocated_;  // an answer to a write may have included it
    if (writes_.synced() >= target && !ask) break;
    const Chain chain = this->chain();
    const uint64_t asked = writes_.unaccepted() == 0 ? writes_.last() : target;
    Answers answers = co_await calls_.sync(asked, incarnations_);
    if (broken_) co_return *broken_;
    if (chain != this->chain()) continue;
    note_acks(answers.acks);
    if (writes_.synced() >= target) break;
    if (all_accepted(chain, answers)) continue;
    const bool needs_repair = co_await catch_up_all(chain, &answers);
    if (!needs_repair) continue;
    // The repair continues for as long as necessary, but this call waits only until the deadline.
    tasks_.spawn(repair(chain, std::move(answers.failed), std::move(answers.last_error)));
    while (repairing_ && !broken_) {
      Result<void> waited = co_await wait_until(deadline);
      if (!waited) co_return waited;
    }
    if (master_.patience().is_over(deadline)) co_return too_late();
  }
  co_return Result<void>();
}

}  // namespace cairn
