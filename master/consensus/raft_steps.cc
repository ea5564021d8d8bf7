#include "master/consensus/raft_steps.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "common/base/check.h"
#include "common/base/error_detail.h"
#include "common/base/log.h"

namespace cairn {

namespace {
unsigned in_ms(Duration duration) {
  return static_cast<unsigned>(duration / 1ms);
}

CairnRaftSnapshot snapshot_of(const CheckpointMeta& meta) {
  return {.index = meta.index,
          .term = meta.term,
          .configuration = meta.configuration.data(),
          .configuration_size = meta.configuration.size(),
          .configuration_index = meta.configuration_index};
}

GroupRole role_of(const CairnRaftMember& member) {
  if (member.role == CAIRN_RAFT_VOTER) return GroupRole::kVoter;
  return member.role == CAIRN_RAFT_STANDBY ? GroupRole::kStandby : GroupRole::kSpare;
}

int core_role(GroupRole role) {
  if (role == GroupRole::kVoter) return CAIRN_RAFT_VOTER;
  return role == GroupRole::kStandby ? CAIRN_RAFT_STANDBY : CAIRN_RAFT_SPARE;
}
}  // namespace

RaftSteps::RaftSteps(Clock& clock, Options options, Callbacks callbacks)
    : clock_(clock),
      options_(std::move(options)),
      callbacks_(std::move(callbacks)),
      core_(cairn_raft_new(options_.self.master.value, options_.self.address.c_str(), options_.seed,
                           in_ms(options_.election_timeout), in_ms(options_.heartbeat), options_.room_min_kib)) {
  CHECK(core_ != nullptr);
}

RaftSteps::~RaftSteps() {
  stop();
  cairn_raft_free(core_);
}

void RaftSteps::start(const RecoveredLog& log, std::vector<StoredEntry> changes,
                      const std::optional<Checkpoint>& newest) {
  std::vector<CairnRaftEntry> entries;
  entries.reserve(log.entries.size());
  for (const RecoveredLog::Entry& entry : log.entries)
    entries.push_back({entry.term, entry.type, nullptr, 0});
  for (StoredEntry& change : changes)
    changes_.push_back(std::move(change));
  for (const StoredEntry& change : changes_) {
    CairnRaftEntry& entry = entries[change.index - log.first_index];
    entry.data = change.payload.data();
    entry.size = change.payload.size();
  }
  CairnRaftSnapshot snapshot{};
  if (newest) snapshot = snapshot_of(newest->meta);
  CairnRaftUpdate update;
  int status = cairn_raft_start(core_, now_ms(), log.term, log.voted_for, newest ? &snapshot : nullptr, log.first_index,
                                entries.data(), static_cast<unsigned>(entries.size()), &update);
  finish(status, update);
}

void RaftSteps::stop() {
  stopped_ = true;
  if (timer_ != 0) clock_.cancel(std::exchange(timer_, 0));
}

uint64_t RaftSteps::now_ms() const {
  return static_cast<uint64_t>(clock_.now().time_since_epoch() / 1ms);
}

// `given`: the entries that were submitted or received in this step; the first has the index `given_from`, or 0 if it
// has none yet.
void RaftSteps::finish(int status, const CairnRaftUpdate& update, std::span<const std::shared_ptr<RaftEntry>> given,
                       LogIndex given_from) {
  if (status != 0) {
    callbacks_.failed(Error(ErrorCode::kIo, std::string("libraft: ") + cairn_raft_error(core_, status)));
    return;
  }
  StepRequests requests{.vote_changed = update.term_or_vote_changed,
                        .entries = {},
                        .messages = {update.messages, update.n_messages},
                        .role_changed = update.state_changed,
                        .commit_changed = update.commit_changed};
  if (update.n_entries > 0) {
    while (!changes_.empty() && changes_.back().index >= update.entries_index)
      changes_.pop_back();
  }
  for (unsigned i = 0; i < update.n_entries; ++i) {
    const CairnRaftEntry& core_entry = update.entries[i];
    std::shared_ptr<RaftEntry> entry;
    if (!given.empty()) {
      entry = given[given_from == 0 ? i : update.entries_index + i - given_from];
    } else {
      // The core's own, with which a new leader commits entries of earlier terms.
      entry = std::make_shared<RaftEntry>();
      entry->type = static_cast<uint8_t>(core_entry.type);
      entry->payload.assign(static_cast<const char*>(core_entry.data), core_entry.size);
    }
    entry->index = update.entries_index + i;
    entry->term = core_entry.term;
    if (entry->type == CAIRN_RAFT_CHANGE) changes_.push_back({entry->index, entry->term, entry->type, entry->payload});
    requests.entries.push_back(std::move(entry));
  }
  callbacks_.carry_out(requests);
  arm_timer();
}

Result<void> RaftSteps::submit(const std::shared_ptr<RaftEntry>& entry, uint16_t room_kib) {
  cairn_raft_set_capacity(core_, room_kib);
  entry->term = term();
  CairnRaftEntry core_entry{
      .term = entry->term, .type = entry->type, .data = entry->payload.data(), .size = entry->payload.size()};
  CairnRaftUpdate update;
  int status = cairn_raft_submit(core_, now_ms(), &core_entry, &update);
  if (status == CAIRN_RAFT_NOT_LEADER) return not_leader();
  if (status == CAIRN_RAFT_CANNOT_CHANGE)
    return Error(ErrorCode::kBusy, "the group of masters is already being changed");
  if (status == CAIRN_RAFT_NO_SPACE)
    return Error(ErrorCode::kNoSpace, "most masters have no space left for their logs");
  finish(status, update, std::span(&entry, 1));
  return {};
}

void RaftSteps::persisted(LogIndex index) {
  CairnRaftUpdate update;
  int status = cairn_raft_persisted(core_, now_ms(), index, &update);
  finish(status, update);
}

void RaftSteps::receive(const RaftMessage& message, bool take_entries, uint16_t room_kib) {
  if (!votes_.admits(message.core, last_index())) return;
  CairnRaftMessage core = message.core;
  core.peer = message.from.value;
  core.peer_address = message.from_address.c_str();
  std::vector<CairnRaftEntry> entries;
  std::vector<std::shared_ptr<RaftEntry>> received;
  if (core.type == CAIRN_RAFT_MESSAGE_APPEND_ENTRIES && take_entries) {
    for (const RaftMessage::Entry& entry : message.entries) {
      received.push_back(std::make_shared<RaftEntry>(
          RaftEntry{.term = entry.term, .type = entry.type, .payload = std::string(entry.payload)}));
      const std::string& payload = received.back()->payload;
      entries.push_back({entry.term, entry.type, payload.data(), payload.size()});
    }
  }
  core.n_entries = static_cast<uint32_t>(entries.size());
  cairn_raft_set_capacity(core_, room_kib);
  CairnRaftUpdate update;
  int status = cairn_raft_receive(core_, now_ms(), &core, entries.data(), &update);
  if (status == 0 && update.forgotten_match != 0) {
    log_warning("master.follower_lost_entries", "address={} confirmed={} has={} cause={}", message.from_address,
                update.forgotten_match, core.index,
                quoted("its disk was probably restored to an earlier state; it gets the entries again"));
  }
  finish(status, update, received, core.index + 1);
}

void RaftSteps::complete_changes() {
  while (!stopped_ && !changes_.empty() && changes_.front().index <= committed()) {
    StoredEntry change = std::move(changes_.front());
    changes_.pop_front();
    CairnRaftUpdate update;
    int status =
        cairn_raft_configured(core_, now_ms(), change.index, change.payload.data(), change.payload.size(), &update);
    finish(status, update);
  }
}

void RaftSteps::snapshot_taken(const CheckpointMeta& meta, uint64_t trailing) {
  CairnRaftSnapshot snapshot = snapshot_of(meta);
  CairnRaftUpdate update;
  int status = cairn_raft_snapshot_taken(core_, now_ms(), &snapshot, static_cast<unsigned>(trailing), &update);
  finish(status, update);
}

void RaftSteps::catch_up(MasterId member) {
  CairnRaftUpdate update;
  int status = cairn_raft_catch_up(core_, now_ms(), member.value, &update);
  finish(status, update);
}

Result<void> RaftSteps::transfer(MasterId to) {
  CairnRaftUpdate update;
  int status = cairn_raft_transfer(core_, now_ms(), to.value, &update);
  if (status != 0)
    return Error(ErrorCode::kNotFound, to ? "no voter " + to_string(to) : "the group has no other voter");
  finish(status, update);
  return {};
}

void RaftSteps::arm_timer() {
  if (stopped_) return;
  // After a failed promotion of a spare, the core's next timeout stays in the past (design.md 3.5, M7).
  uint64_t pause_ms = std::max<uint64_t>(1, static_cast<uint64_t>(options_.heartbeat / 1ms) / 2);
  uint64_t next_ms = std::max(cairn_raft_next_timeout_ms(core_), last_timeout_ms_ + pause_ms);
  if (timer_ != 0) {
    // A timer that fires early is set again. Most steps only postpone the timeout.
    if (next_ms >= timer_ms_) return;
    clock_.cancel(timer_);
  }
  timer_ms_ = next_ms;
  timer_ = clock_.call_at(TimePoint(std::chrono::milliseconds(next_ms)), [this] { on_timer(); });
}

void RaftSteps::on_timer() {
  timer_ = 0;
  if (now_ms() >= cairn_raft_next_timeout_ms(core_)) {
    last_timeout_ms_ = now_ms();
    CairnRaftUpdate update;
    int status = cairn_raft_timeout(core_, now_ms(), &update);
    finish(status, update);
  }
  arm_timer();
}

RaftSteps::Leader RaftSteps::leader() const {
  const char* address = "";
  MasterId master(cairn_raft_leader(core_, &address));
  return {master, address};
}

Error RaftSteps::not_leader() const {
  Leader known = leader();
  if (!known.master || known.master == self()) return ErrorCode::kNotLeader;
  return other_master_leads(known.master, known.address, term());
}

std::vector<GroupMember> RaftSteps::members() const {
  std::vector<GroupMember> members;
  for (unsigned i = 0; i < cairn_raft_member_count(core_); ++i) {
    CairnRaftMember core = cairn_raft_member(core_, i);
    GroupMember member{.master = MasterId(core.id), .address = core.address, .role = role_of(core)};
    if (leading()) member.match = cairn_raft_match_index(core_, i);
    members.push_back(std::move(member));
  }
  return members;
}

std::vector<MasterId> RaftSteps::member_ids() const {
  std::vector<MasterId> ids(cairn_raft_member_count(core_));
  for (unsigned i = 0; i < ids.size(); ++i)
    ids[i] = MasterId(cairn_raft_member(core_, i).id);
  return ids;
}

bool RaftSteps::is_member(MasterId master) const {
  for (unsigned i = 0; i < cairn_raft_member_count(core_); ++i) {
    if (cairn_raft_member(core_, i).id == master.value) return true;
  }
  return false;
}

Result<std::string> encode_group(const std::vector<GroupMember>& members) {
  std::vector<CairnRaftMember> core;
  core.reserve(members.size());
  for (const GroupMember& member : members)
    core.push_back({.id = member.master.value, .address = member.address.c_str(), .role = core_role(member.role)});
  void* encoded = nullptr;
  size_t size = 0;
  if (cairn_raft_encode_configuration(core.data(), static_cast<unsigned>(core.size()), &encoded, &size) != 0)
    return Error(ErrorCode::kInvalid, "two masters of the group would have the same id or address");
  std::string payload(static_cast<const char*>(encoded), size);
  std::free(encoded);
  return payload;
}

}  // namespace cairn
