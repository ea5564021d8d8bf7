#include "master/consensus/raft_log.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
// With less space in the log, commands are refused: this is a whole entry, and what may stay unused at the end of a
// segment.
constexpr uint64_t kRoomMinBytes = 2 * kMaxEntryBytes;
constexpr uint16_t kRoomMinKib = kRoomMinBytes / kKiB;
// The log's own entries (ticks, changes of the group) are smaller, and only refused with less space than this.
constexpr uint64_t kOwnRecordBytes = 4 * kKiB;
constexpr uint64_t kRecentBytes = 16 * kMiB;        // entries kept in memory for masters that are slightly behind
constexpr uint64_t kUnappliedMaxBytes = 64 * kMiB;  // a follower with more to apply accepts no entries
constexpr Duration kGoodbye = 1s;                   // for pending proposals, when this master stops
}  // namespace

// ---------------------------------------------------------------- starting and stopping

RaftLog::RaftLog(World& world, ReplicatedLogOptions options, StateMachine& machine, Peers* peers,
                 RecoveredMaster recovered)
    : world_(world),
      options_(std::move(options)),
      folder_(std::move(recovered.folder)),
      store_(std::move(recovered.log)),
      snapshots_(std::move(recovered.checkpoints)),
      changed_(world.executor()),
      time_(world.clock(), recovered.last_log_time_ms),
      stalls_(recovered.state_index),
      files_(world.make_pool("log-files", 1)),
      writer_(world, *store_,
              {.durable = [this](uint64_t number) { on_written(number); },
               .failed = [this](const Error& error) { fail(error); }}),
      applier_(world, machine, *store_, recovered.state_index, recovered.position,
               {.applied = [this](std::vector<AppliedEntry> entries) { on_applied(std::move(entries)); },
                .failed = [this](const Error& error) { fail(error); }}),
      steps_(world.clock(),
             {.self = folder_.identity(),
              .seed = static_cast<unsigned>(world.random().next_u64()),
              .election_timeout = options_.election_timeout,
              .heartbeat = options_.heartbeat,
              .room_min_kib = kRoomMinKib},
             {.carry_out = [this](const StepRequests& requests) { carry_out(requests); },
              .failed = [this](const Error& error) { fail(error); }}),
      entries_(writer_, applier_, store_->last_index(), recovered.state_index),
      batcher_(world.executor(), {.in_flight = [this] { return entries_.in_flight(); },
                                  .stamp = [this] { return stamp(); },
                                  .submit = [this](const std::shared_ptr<RaftEntry>& entry,
                                                   Waiters waiters) { submit(entry, std::move(waiters)); }}),
      recent_(kRecentBytes),
      outbox_(world.clock(), folder_.identity(), peers, steps_, writer_, *store_, *files_, recent_,
              [this](const Error& error) { fail(error); }),
      others_(world.clock(), folder_.identity(), steps_,
              [this](MasterId to, const std::string& address, RaftMessage message) {
                outbox_.send(to, address, std::move(message));
              }),
      reads_(world.executor(), world.clock(), steps_.self(),
             {.members = [this] { return steps_.members(); },
              .ask =
                  [this](const GroupMember& voter, uint64_t round) {
                    outbox_.send(voter.master, voter.address,
                                 {.core = {.type = kReadProbe, .term = term(), .index = round}});
                  }}),
      group_(world.executor(), world.clock(), steps_, others_,
             [this](const std::shared_ptr<RaftEntry>& entry) { submit(entry, {}); }),
      space_(world, options_, *store_, *files_,
             {.checked =
                  [this] {
                    if (space_.low()) group_.step_aside(space_.disk().free_bytes, [this] { return space_.low(); });
                  },
              .failed = [this](const Error& error) { fail(error); }}),
      checkpoints_(
          world, options_, machine, applier_, *snapshots_, *store_, *files_, steps_,
          [this] { return exchange_.pinned(); }, [this] { return slowest_match(); }),
      exchange_(world.clock(), folder_.identity(), peers, steps_, *snapshots_, *files_,
                [this](Checkpoint checkpoint) { return start_anew(std::move(checkpoint)); }),
      verifier_(world, *snapshots_, folder_, checkpoints_,
                [this](const Error& error) { options_.on_reopen ? options_.on_reopen() : fail(error); }),
      tasks_(world.executor(), world.clock()) {
  log_info("master.log_recovered", "term={} first={} last={} state={} checkpoint={} cut_bytes={} state_rebuilt={}",
           recovered.entries.term, store_->first_index(), store_->last_index(), recovered.state_index,
           checkpoints_.newest(), recovered.entries.cut_bytes, recovered.state_rebuilt);
  checkpoints_.on_applied(recovered.state_index, false);
  steps_.start(recovered.entries, std::move(recovered.changes), snapshots_->newest());
  tasks_.spawn(tick());
  space_.start();
  if (recovered.unverified) verifier_.start(std::move(*recovered.unverified));
  checkpoints_.start();
}

Task<Result<void>> RaftLog::wait_until_leading() {
  // Do not wait if there are other voters: another master may lead.
  while (!failed_ && steps_.is_sole_voter() && !reads_.is_open())
    co_await changed_.wait();
  if (failed_) co_return Error(ErrorCode::kIo, "the master's log failed while it was being opened");
  co_return Result<void>();
}

Task<void> RaftLog::stop() {
  stopping_ = true;
  group_.ask_to_stop();
  exchange_.ask_to_stop();
  batcher_.flush();
  // With several voters, pending entries may never be committed. Their outcome is then unknown.
  const TimePoint patience = steps_.is_sole_voter() ? kNever : world_.clock().now() + kGoodbye;
  while (!steps_.stopped() && ((leading_ && entries_.in_flight() > 0) || entries_.applying())) {
    Result<void> more = co_await changed_.wait_until(world_.clock(), entries_.applying() ? kNever : patience);
    if (!more) break;
  }
  batcher_.refuse(ErrorCode::kCancelled);
  entries_.give_up(Error(ErrorCode::kUnavailable, "this master is shutting down"));
  reads_.close(ErrorCode::kCancelled);
  co_await tasks_.stop();
  co_await space_.stop();
  co_await group_.stop();
  co_await reads_.stop();
  co_await outbox_.stop();
  // In this order: a checkpoint that waits for the verifier must not begin, and a fetched one waits for it, too.
  steps_.stop();  // ignore messages that still arrive
  co_await verifier_.stop();
  co_await exchange_.stop();
  co_await checkpoints_.stop();
  {
    // Wait for a running checkpoint.
    Semaphore::Permit permit = co_await checkpoints_.pause();
  }
  co_await applier_.close();
}

void RaftLog::fail(const Error& error) {
  if (std::exchange(failed_, true)) return;
  log_error("master.log_failed", "error={}", quoted(error.message()));
  steps_.stop();
  batcher_.stop();
  space_.ask_to_stop();
  changed_.notify_all();
  if (!options_.on_fatal) std::abort();
  options_.on_fatal(error);
}

Task<Result<std::unique_ptr<ReplicatedLog>>> ReplicatedLog::open(World& world, ReplicatedLogOptions options,
                                                                 StateMachine& machine, Peers* peers) {
  // The applier, whose thread will own the state machine, does not exist yet.
  std::unique_ptr<BlockingPool> pool = world.make_pool("recovery", 1);
  std::string boot_id = world.boot_id();
  Result<RecoveredMaster> recovered = co_await pool->run(
      [&disk = world.disk(), options, boot_id, &machine] { return recover_master(disk, options, boot_id, machine); });
  if (!recovered) co_return recovered.error();
  auto log = std::make_unique<RaftLog>(world, std::move(options), machine, peers, std::move(*recovered));
  Result<void> leads = co_await log->wait_until_leading();
  if (!leads) co_return leads.error();
  co_return std::unique_ptr<ReplicatedLog>(std::move(log));
}

// ---------------------------------------------------------------- proposals and reads

Task<Result<Committed>> RaftLog::propose(Proposal proposal) {
  if (stopping_ || failed_) co_return ErrorCode::kCancelled;
  if (!leading_) co_return steps_.not_leader();
  if (proposal.bytes.size() > kMaxCommandBytes)
    co_return Error(ErrorCode::kTooBig, "the command is too large for the master's log");
  if (space_.low() && !proposal.may_use_reserve) co_return no_space("the disk of the master's log is nearly full");
  if (batcher_.bytes() + entries_.awaited_bytes() + proposal.bytes.size() > kMaxQueuedProposalBytes)
    co_return Error(ErrorCode::kOverload, "too many changes are waiting for the master's log");
  Future<Committed> future = batcher_.add(std::move(proposal));
  Result<Committed> result = co_await std::move(future);
  co_return result;
}

Task<Result<void>> RaftLog::read_barrier() {
  if (stopping_ || steps_.stopped()) co_return ErrorCode::kCancelled;
  if (!leading_) co_return steps_.not_leader();
  // With one voter, no other master can lead.
  if (reads_.is_open() && steps_.is_sole_voter()) co_return Result<void>();
  Future<void> confirmed = reads_.confirm();
  Result<void> result = co_await std::move(confirmed);
  co_return result;
}

// The time and seed of a new entry.
LogEntryFields RaftLog::stamp() {
  return {.log_time_ms = time_.next_ms(), .wall_ns = world_.clock().wall().ns, .seed = world_.random().next_u64()};
}

// How much the log can take, beside the entries that are still being written.
uint64_t RaftLog::room_bytes() const {
  const uint64_t room = space_.bytes();
  return room > entries_.unwritten_bytes() ? room - entries_.unwritten_bytes() : 0;
}

uint16_t RaftLog::room_kib() const {
  return static_cast<uint16_t>(std::min<uint64_t>(room_bytes() / kKiB, UINT16_MAX));
}

// Entries without waiters are the log's own: ticks and changes of the group. They are small, so they need less space.
void RaftLog::submit(const std::shared_ptr<RaftEntry>& entry, Waiters waiters) {
  uint16_t room = room_kib();
  if (waiters.empty()) room = room_bytes() >= kOwnRecordBytes ? kRoomMinKib : 0;
  last_submit_ = world_.clock().now();
  const bool led = leading_;
  // The core checks that a majority has space. The leader itself needs some, too.
  Result<void> submitted = room >= kRoomMinKib ? steps_.submit(entry, room)
                                               : Result<void>(no_space("the disk of the leading master's log is full"));
  CHECK(waiters.empty() || leading_ == led);  // see on_leadership
  if (!submitted) {
    for (Promise<Committed>& waiter : waiters)
      waiter.set(submitted.error());
    return;
  }
  if (!failed_) entries_.answer(entry, std::move(waiters));
}

// Submits an entry without commands: the first of a leadership, or a tick.
void RaftLog::submit_empty() {
  auto entry = std::make_shared<RaftEntry>();
  entry->type = CAIRN_RAFT_COMMAND;
  entry->payload = LogEntryBuilder().finish(stamp());
  submit(entry, {});
}

void RaftLog::add_tick() {
  if (leading_ && !stopping_ && !steps_.stopped() && entries_.in_flight() == 0) submit_empty();
}

// While leadership is being transferred for lack of space, callers retry with the next leader.
Error RaftLog::no_space(std::string where) const {
  return group_.is_stepping_aside() ? Error(ErrorCode::kNotLeader) : Error(ErrorCode::kNoSpace, std::move(where));
}

// Advances log time while it must advance without proposals.
Task<void> RaftLog::tick() {
  while (true) {
    Result<void> slept = co_await tasks_.sleep_for(options_.tick_interval);
    if (!slept || failed_) co_return;
    co_await look_up_members();
    if (!leading_) continue;
    // Nothing can be read before this leadership's first entry is logged. Try again if there was no space for it.
    bool wanted = first_own_ == 0;
    // The followers get their heartbeats, so they would never elect another leader.
    const auto hangs = [this] {
      return entries_.applied() < steps_.committed() && stalls_.hangs(world_.clock().now());
    };
    if (hangs()) {
      group_.step_aside(space_.disk().free_bytes, hangs);
      continue;
    }
    // Every entry contains the time, so a tick is only needed if there was none.
    bool quiet = world_.clock().now() - last_submit_ >= options_.tick_interval && entries_.in_flight() == 0;
    if (quiet && options_.ticks_wanted && options_.ticks_wanted()) wanted = true;
    if (!wanted) continue;
    const LogIndex last = steps_.last_index();
    submit_empty();
    if (!failed_ && first_own_ == 0 && steps_.last_index() > last) first_own_ = last + 1;
  }
}

// Followers talk to each other only in an election, which must not wait for name servers. Does not wait.
Task<void> RaftLog::look_up_members() {
  for (const GroupMember& member : steps_.members()) {
    const Result<Address> address = parse_address(member.address);
    if (address && member.master != steps_.self())
      (void)co_await world_.transport().look_up(*address, world_.clock().now());
  }
}

// ---------------------------------------------------------------- what the core requests

void RaftLog::carry_out(const StepRequests& requests) {
  if (requests.vote_changed) outbox_.wait_for_vote(writer_.write_term(steps_.term(), steps_.voted_for()));
  for (const RaftEntryPtr& entry : requests.entries)
    append(entry);
  outbox_.add(requests.messages);  // after the entries that they contain
  // Both may make further steps.
  if (requests.role_changed) follow_role();
  if (requests.commit_changed) follow_commit();
}

void RaftLog::append(const RaftEntryPtr& entry) {
  if (entry->type == CAIRN_RAFT_COMMAND) {
    // If this master becomes the leader, log time continues from here.
    Result<LogEntryFields> fields = decode_log_entry_fields(entry->payload);
    if (fields) time_.follow(fields->log_time_ms);
  }
  if (steps_.leading()) stalls_.expect(entry->index, world_.clock().now());
  entries_.append(entry);
  recent_.add(entry);
}

void RaftLog::follow_role() {
  if (steps_.leading() == leading_) return;
  if (steps_.leading()) {
    begin_leading();
  } else {
    end_leading();
  }
}

void RaftLog::begin_leading() {
  time_.start();
  leading_ = true;
  log_info("master.leading", "term={} log_time_ms={}", term(), log_time_ms());
  if (options_.on_leadership) options_.on_leadership(true, term());
  submit_empty();
  if (!failed_ && entries_.in_flight() > 0) first_own_ = steps_.last_index();
}

void RaftLog::end_leading() {
  time_.stop();
  leading_ = false;
  first_own_ = 0;
  log_info("master.not_leading", "term={}", term());
  if (options_.on_leadership) options_.on_leadership(false, term());
  const Error error = steps_.not_leader();
  batcher_.refuse(error);
  entries_.give_up(Error(ErrorCode::kUnavailable, "leadership was lost: the outcome is unknown"));
  reads_.close(error);
  changed_.notify_all();
}

void RaftLog::follow_commit() {
  steps_.complete_changes();
  if (!failed_) entries_.apply_up_to(steps_.committed());
  changed_.notify_all();
}

// ---------------------------------------------------------------- events

void RaftLog::on_written(uint64_t number) {
  if (steps_.stopped()) return;
  const LogIndex durable = entries_.written(number);
  outbox_.send_ready();
  if (durable != 0) {
    steps_.persisted(durable);
    if (!failed_) entries_.apply_up_to(steps_.committed());
  }
  space_.after_write();
}

void RaftLog::on_applied(std::vector<AppliedEntry> entries) {
  if (failed_) return;
  const bool changed = std::ranges::any_of(entries, [](const AppliedEntry& entry) { return entry.commands > 0; });
  entries_.on_applied(std::move(entries));
  checkpoints_.on_applied(entries_.applied(), changed);
  stalls_.on_applied(entries_.applied(), world_.clock().now());
  // The state now includes everything that earlier leaders acknowledged. What this one acknowledges was applied before.
  if (first_own_ != 0 && entries_.applied() >= first_own_) reads_.open();
  batcher_.flush();
  changed_.notify_all();
}

void RaftLog::receive(std::string_view bytes) {
  if (steps_.stopped()) return;
  std::optional<RaftMessage> message = others_.take(bytes);
  if (!message) return;
  if (message->core.type == CAIRN_RAFT_MESSAGE_APPEND_ENTRIES && message->core.term >= term())
    stalls_.expect(message->core.commit, world_.clock().now());
  switch (message->core.type) {
    case kReadProbe:
      return on_probe(*message);
    case kReadEcho:
      if (leading_ && message->core.term == term()) reads_.agreed(message->from, message->core.index);
      return;
    case CAIRN_RAFT_MESSAGE_INSTALL_SNAPSHOT:
      return on_offer(*message);
    default:
      return steps_.receive(*message, can_take(*message), room_kib());
  }
}

// Whether the log has space for the message's entries, and the state is not too far behind.
bool RaftLog::can_take(const RaftMessage& message) const {
  uint64_t bytes = 0;
  for (const RaftMessage::Entry& entry : message.entries)
    bytes += record_size(entry.payload.size());
  return bytes + kMaxEntryBytes <= room_bytes() && entries_.unapplied_bytes() <= kUnappliedMaxBytes;
}

// A leader asks whether this master knows a later term.
void RaftLog::on_probe(const RaftMessage& message) {
  if (term() > message.core.term) return;
  RaftMessage echo{.core = {.type = kReadEcho, .term = message.core.term, .index = message.core.index}};
  outbox_.send(message.from, message.from_address, std::move(echo));
}

// The leader offers a checkpoint because it no longer has the entries that this log seems to lack. But it may not know
// how much of this log matches its own. If it still has the last matching entry, whose term it must send with the next
// ones, this master reports that entry instead of fetching the checkpoint.
void RaftLog::on_offer(const RaftMessage& message) {
  if (leading_ || message.core.term != term()) return;
  const LogIndex known = std::min(steps_.committed(), entries_.durable());
  const LogIndex leaders_first = message.core.commit;
  const bool needed = known < leaders_first;
  exchange_.on_offer(message.from, message.from_address, needed);
  if (needed) return stalls_.expect(leaders_first, world_.clock().now());
  RaftMessage result;
  result.core.type = CAIRN_RAFT_MESSAGE_APPEND_ENTRIES_RESULT;
  result.core.term = term();
  result.core.index = known;
  result.core.features = 1;  // capacity_kib is valid
  result.core.capacity_kib = room_kib();
  outbox_.send(message.from, message.from_address, std::move(result));
}

// See CheckpointMaker. A nearly full disk keeps no log for others.
LogIndex RaftLog::slowest_match() const {
  LogIndex slowest = UINT64_MAX;
  for (const GroupMember& member : members()) {
    if (leading_ && !space_.low() && member.master != steps_.self()) slowest = std::min(slowest, member.match);
  }
  return slowest;
}

// Starts this master again with a checkpoint that it has fetched, as after a crash. Until then it ignores all messages:
// term and vote on disk must stay as they are, and nothing may be acknowledged that recovery will discard.
Task<void> RaftLog::start_anew(Checkpoint checkpoint) {
  Semaphore::Permit permit = co_await checkpoints_.pause();
  if (failed_ || stopping_ || !exchange_.still_lacks(checkpoint.meta.index)) co_return;
  steps_.stop();
  // First write down what recovery must do. Without the checkpoint, it has no effect.
  MasterFolder::Replacement replacement{.index = checkpoint.meta.index, .term = checkpoint.meta.term};
  Result<void> done =
      co_await files_->run([&snapshots = *snapshots_, &folder = folder_, checkpoint, replacement]() -> Result<void> {
        Result<void> noted = folder.set_replacement(replacement);
        if (!noted) return noted;
        return snapshots.take_incoming(checkpoint);
      });
  if (!done) {
    fail(done.error());
    co_return;
  }
  log_info("master.starting_anew", "index={} term={}", replacement.index, replacement.term);
  changed_.notify_all();
  if (options_.on_reopen) options_.on_reopen();
}

// ---------------------------------------------------------------- status

Task<Result<LogPart>> RaftLog::read(LogIndex from, LogIndex last) {
  Result<std::vector<StoredEntry>> stored =
      co_await files_->run([&store = *store_, from] { return store.read(from, kMiB); });
  if (!stored) co_return stored.error();
  LogPart part{.next = from};
  for (StoredEntry& entry : *stored) {
    if (entry.index > last) break;
    part.next = entry.index + 1;
    if (entry.type == CAIRN_RAFT_COMMAND)
      part.entries.push_back({.index = entry.index, .term = entry.term, .payload = std::move(entry.payload)});
  }
  co_return part;
}

LogStatus RaftLog::status() const {
  RaftSteps::Leader leader = steps_.leader();
  const std::optional<OtherMasters::Removal>& removal = others_.removal();
  if (removal && !leader.master) leader = {.master = removal->by, .address = removal->address};
  return {.leading = leading_,
          .term = term(),
          .master = steps_.self(),
          .leader = leader.master,
          .leader_address = std::move(leader.address),
          .last = steps_.last_index(),
          .committed = steps_.committed(),
          .applied = entries_.applied(),
          .first = store_->first_index(),
          .checkpoint = checkpoints_.newest(),
          .log_bytes = store_->disk_bytes(),
          .disk_low = space_.low(),
          .disk_free_bytes = space_.disk().free_bytes,
          .disk_total_bytes = space_.disk().total_bytes,
          .member = steps_.is_member(steps_.self()),
          .removed = removal.has_value(),
          .stalled = steps_.stopped() || stalls_.is_stalled(world_.clock().now())};
}

}  // namespace cairn
