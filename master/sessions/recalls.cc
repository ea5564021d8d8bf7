#include "master/sessions/recalls.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr Duration kTakeWait = std::chrono::seconds(20);          // then the client gets an answer, and asks again
constexpr Duration kTakeMargin = std::chrono::milliseconds(500);  // before the request's own deadline
constexpr size_t kRecallsMax = 1024;                              // in one answer
constexpr size_t kTakenBackAtOnce = 1024;                         // a kernel drops so many inodes in about 0.1 s
constexpr Duration kShortenPeriod = std::chrono::milliseconds(500);
constexpr Duration kLookPeriod = std::chrono::seconds(1);
// If this process did not run for so long, it could not receive answers, and missing ones do not count.
constexpr Duration kStoodStill = std::chrono::seconds(1);
// Enough to write back a mount's whole buffer at 10 Mbit/s. A faulty mount must not block a file forever.
constexpr Duration kMoreTimeMax = std::chrono::minutes(10);

// These are labels of a metric, so they must not change.
constexpr std::pair<RecallKind, const char*> kRecallLabels[] = {
    {RecallKind::kName, "name"},
    {RecallKind::kAttributes, "attributes"},
    {RecallKind::kContent, "content"},
    {RecallKind::kReader, "reader"},
    {RecallKind::kExclusive, "writer"},
    {RecallKind::kGiveBack, "give_back"},
    {RecallKind::kLocksBroken, "locks_broken"},
};
}  // namespace

std::string mount_name(const Machine& machine, SessionId session) {
  const Result<SessionRecord> record = machine.session(session);
  return record ? record->host + ":" + record->mountpoint : "session " + to_string(session);
}

Recalls::Recalls(MasterCore& core, LeaseTable& table)
    : core_(core),
      table_(table),
      ended_(core.world().executor()),
      lowered_(core.world().executor()),
      answered_(core.world().metrics().counter("cairn_master_recalls_answered_total", "Recalls that were answered.")),
      latency_(core.world().metrics().histogram("cairn_master_recall_seconds", "From the recall to its answer.",
                                                latency_bounds_seconds())),
      fenced_(core.world().metrics().counter("cairn_master_sessions_fenced_total",
                                             "Sessions that were ended because they did not answer a recall.")),
      shared_(core.world().metrics().gauge("cairn_master_leases", "Leases that sessions hold.", {{"kind", "shared"}})),
      exclusive_(
          core.world().metrics().gauge("cairn_master_leases", "Leases that sessions hold.", {{"kind", "exclusive"}})),
      tasks_(core.world().executor(), core.world().clock()) {
  for (const auto& [kind, label] : kRecallLabels) {
    recalls_[kind] =
        &core.world().metrics().counter("cairn_master_recalls_total", "Recalls that were sent.", {{"kind", label}});
  }
}

void Recalls::start(Hooks hooks) {
  hooks_ = std::move(hooks);
  const TimePoint until = core_.world().clock().now() + session_time();
  for (const SessionEntry& entry : core_.machine().sessions()) {
    if (!entry.session.ended && !entry.session.lapsed) told_of(entry.id)->valid_until = until;
  }
  tasks_.spawn(run());
}

Duration Recalls::session_time() const {
  return std::chrono::milliseconds(core_.machine().cluster().session_ms);
}

std::shared_ptr<Recalls::Told> Recalls::told_of(SessionId session) {
  std::shared_ptr<Told>& told = told_[session];
  if (!told) told = std::make_shared<Told>(core_.world().executor());
  return told;
}

Causes::Name Recalls::name_of(SessionId session) const {
  return std::make_shared<std::string>(mount_name(core_.machine(), session));
}

Causes::Id Recalls::recall_ended(Causes::Name mount, TimePoint asked) const {
  return core_.world().executor().causes().add(
      {.begin = asked, .end = core_.world().clock().now(), .kind = WaitKind::kRecall, .name = std::move(mount)});
}

void Recalls::blame(SessionId session) const {
  core_.world().executor().causes().follow(recall_ended(name_of(session), TimePoint()));
}

// ---------------------------------------------------------------- requests from clients

Task<Result<TakeRecallsReply>> Recalls::take(TakeRecallsRequest request, TimePoint deadline) {
  std::shared_ptr<Told> told = told_of(request.session);
  TimePoint until = std::min(core_.world().clock().now() + kTakeWait, deadline - kTakeMargin);
  for (;;) {
    TakeRecallsReply reply;
    reply.term = table_.term();
    uint64_t after = request.term == reply.term ? request.after : 0;
    reply.recalls = table_.pending_of(request.session, after, kRecallsMax);
    if (!reply.recalls.empty() || request.at_once) co_return reply;
    Result<void> woken = co_await told->wake.wait_until(core_.world().clock(), until);
    if (told->ended) co_return Error(ErrorCode::kSessionEnded, "session " + to_string(request.session));
    if (!woken) co_return reply;
  }
}

Result<EmptyReply> Recalls::answer(const AnswerRecallsRequest& request) {
  if (request.term != table_.term()) return EmptyReply{};  // recalls of other terms no longer matter
  std::shared_ptr<Told> told = told_of(request.session);
  TimePoint now = core_.world().clock().now();
  const TimePoint oldest = told->asked.empty() ? now : told->asked.begin()->second;
  const Causes::Scope cause(core_.world().executor().causes(), recall_ended(told->name, oldest));
  const std::set<InodeId> slots = page_slots_of(request.session);
  lowered_.notify_all();  // first, so that waiting readers go on before the next writer gets the lease
  for (const RecallAnswer& answer : request.answers) {
    LeaseTable::Answered answered = table_.answered(request.session, answer);
    if (!answered.known) continue;
    if (released_ && !answer.released.empty()) released_(request.session, answer.released);
    answered_.add();
    if (auto asked = told->asked.find(answer.sequence); asked != told->asked.end()) {
      latency_.observe(std::chrono::duration<double>(now - asked->second).count());
      told->asked.erase(asked);
    }
    if (answered.complete) complete(answered.complete);
  }
  // Otherwise the session would seem to write pages during its next recall, which would end it if it is silent.
  for (const InodeId inode : slots) {
    if (!table_.asked_for_all(request.session, inode)) page_slots_.erase(inode);
  }
  if (told->asked.empty()) unanswered_.erase(request.session);
  return EmptyReply{};
}

Result<LeaseNumberReply> Recalls::give_back(const ReturnLeasesRequest& request) {
  if (request.term != table_.term()) return number();
  table_.give_back(request.session, request.inodes);
  bool any = false;
  for (InodeId inode : request.lowered)
    any = table_.lower(request.session, inode, true) || any;
  if (any) lowered();
  return number();
}

// ---------------------------------------------------------------- changes

Recalls::Change Recalls::begin(SessionId by, std::vector<Touched> touched) {
  return {this, table_.begin_change(by, std::move(touched))};
}

void Recalls::end_change(ChangeId change) {
  table_.end_change(change);
  changes_.erase(change);
  ended_.notify_all();
}

void Recalls::complete(ChangeId change) {
  auto found = changes_.find(change);
  if (found != changes_.end()) found->second->notify_all();
}

void Recalls::tell(const std::vector<LeaseTable::Asked>& asked) {
  TimePoint now = core_.world().clock().now();
  for (const LeaseTable::Asked& one : asked) {
    recalls_.at(one.recall.kind)->add();
    if (lingering_.contains(one.session)) continue;  // the session has ended: its leases end with its time
    std::shared_ptr<Told> told = told_of(one.session);
    if (!told->name) told->name = name_of(one.session);
    told->asked.emplace(one.recall.sequence, now);
    told->wake.notify_all();
    unanswered_.insert(one.session);
    if (table_.has_lapsed(one.session)) hooks_.need(one.session, one.recall.inode);
  }
}

Task<Result<void>> Recalls::ask_all(ChangeId change, TimePoint deadline, std::function<TimePoint()> shorten) {
  for (;;) {
    std::vector<LeaseTable::Asked> asked = table_.recalls_for(change);
    if (asked.empty()) co_return Result<void>();
    tell(asked);
    while (table_.pending(change) > 0) {
      std::unique_ptr<Condition>& complete = changes_[change];
      if (!complete) complete = std::make_unique<Condition>(core_.world().executor());
      if (shorten) deadline = shorten();
      const TimePoint until = shorten ? std::min(deadline, core_.world().clock().now() + kShortenPeriod) : deadline;
      const Result<void> waited = co_await complete->wait_until(core_.world().clock(), until);
      if (waited || until < deadline) continue;
      const auto silent = std::ranges::find_if(
          asked, [this](const LeaseTable::Asked& one) { return table_.recalled(one.session, one.recall.inode); });
      if (silent != asked.end()) blame(silent->session);
      co_return Error(ErrorCode::kOverload, "other mounts have not returned their leases yet");
    }
  }
}

Task<Result<void>> Recalls::wait_no_others(ChangeId change, InodeId inode, TimePoint deadline) {
  while (!table_.no_others(change, inode)) {
    Result<void> waited = co_await ended_.wait_until(core_.world().clock(), deadline);
    if (!waited) co_return Error(ErrorCode::kOverload, "inode " + to_string(inode) + " is being changed");
  }
  co_return Result<void>();
}

Task<Result<void>> Recalls::wait_written(InodeId inode, SessionId reader, TimePoint deadline) {
  for (;;) {
    std::optional<SessionId> holder = table_.exclusive_holder(inode);
    if (!holder || *holder == reader) co_return Result<void>();
    if (std::optional<LeaseTable::Asked> asked = table_.recall_for_reader(inode, reader)) tell({*asked});
    Result<void> waited = co_await lowered_.wait_until(core_.world().clock(), deadline);
    if (waited) continue;
    blame(*holder);
    co_return Error(ErrorCode::kOverload, "inode " + to_string(inode) + " is being written");
  }
}

Task<void> Recalls::wait_written_back(std::vector<Holding> holdings, TimePoint deadline) {
  std::vector<InodeId> written;
  for (const Holding& holding : holdings) {
    for (InodeId inode : holding.inodes) {
      if (table_.exclusive_holder(inode) != holding.session) continue;
      written.push_back(inode);
      if (std::optional<LeaseTable::Asked> asked = table_.recall_for_reader(inode, SessionId())) tell({*asked});
    }
  }
  for (InodeId inode : written) {
    Result<void> done = co_await wait_written(inode, SessionId(), deadline);
    if (!done && core_.world().clock().now() >= deadline) co_return;
  }
}

Task<void> Recalls::take_back(std::vector<Holding> holdings, TimePoint deadline) {
  auto left = std::make_shared<size_t>(holdings.size());  // shared with the tasks, which may take longer than this
  for (Holding& holding : holdings)
    tasks_.spawn(take_all_back(std::move(holding), left));
  while (*left > 0) {
    Result<void> waited = co_await lowered_.wait_until(core_.world().clock(), deadline);
    if (!waited) co_return;
  }
}

void Recalls::take_back_ignored(Holding holding) {
  tasks_.spawn(take_all_back(std::move(holding), std::make_shared<size_t>(1), true));
}

// Recalls a limited number at a time, because the session must answer each recall within its time.
Task<void> Recalls::take_all_back(Holding holding, std::shared_ptr<size_t> left, bool are_ignored) {
  const auto& [session, inodes] = holding;
  for (size_t begin = 0; begin < inodes.size(); begin += kTakenBackAtOnce) {
    if (are_ignored && !core_.machine().session(session)) break;
    const size_t end = std::min(begin + kTakenBackAtOnce, inodes.size());
    for (size_t i = begin; i < end; ++i) {
      const std::optional<LeaseTable::Asked> asked =
          are_ignored ? table_.take_back_ignored(session, inodes[i]) : table_.take_back(session, inodes[i]);
      if (asked) tell({*asked});
    }
    // By then, a session that does not answer has been ended.
    const TimePoint until = core_.world().clock().now() + 2 * session_time();
    for (size_t i = begin; i < end; ++i)
      (void)co_await wait_own(session, inodes[i], until);
  }
  --*left;
  lowered_.notify_all();
}

Task<Result<void>> Recalls::wait_own(SessionId session, InodeId inode, TimePoint deadline) {
  while (table_.recalled(session, inode)) {
    Result<void> waited = co_await lowered_.wait_until(core_.world().clock(), deadline);
    if (!waited)
      co_return Error(ErrorCode::kOverload, "the recall of inode " + to_string(inode) + " has not been answered yet");
  }
  co_return Result<void>();
}

Task<Result<void>> Recalls::wait_page_slot(SessionId session, InodeId inode, TimePoint deadline) {
  for (;;) {
    if (table_.has_lapsed(session) && table_.exclusive_holder(inode) != session)
      co_return Error(ErrorCode::kIo, "another mount changed inode " + to_string(inode) + " while this one was silent");
    if (!table_.asked_for_all(session, inode))
      co_return Error(ErrorCode::kWait, "inode " + to_string(inode) + " is not being recalled from this session");
    std::erase_if(page_slots_, [this](const auto& slot) { return !table_.asked_for_all(slot.second, slot.first); });
    if (page_slots_.try_emplace(inode, session).first->second == session) co_return Result<void>();
    auto waits = waiting_for_slot_.emplace(session, inode);
    Result<void> waited = co_await lowered_.wait_until(core_.world().clock(), deadline);
    waiting_for_slot_.erase(waits);
    if (!waited) co_return Error(ErrorCode::kOverload, "inode " + to_string(inode) + " is being written");
  }
}

std::map<InodeId, SessionId> Recalls::page_slots() const {
  std::map<InodeId, SessionId> slots;
  for (const auto& [inode, session] : page_slots_) {
    if (table_.recalled(session, inode)) slots.emplace(inode, session);
  }
  return slots;
}

void Recalls::keep_page_slot(SessionId session, InodeId inode) {
  page_slots_.try_emplace(inode, session);
  if (const std::optional<LeaseTable::Asked> asked = table_.take_back(session, inode)) tell({*asked});
}

Task<void> Recalls::ask_again(InodeId inode) {
  Change change = begin({}, {{.inode = inode, .kind = RecallKind::kExclusive, .name = {}}});
  // By then, a session that does not answer has been ended.
  Result<void> asked = co_await ask_all(change.id(), core_.world().clock().now() + 2 * session_time());
  if (!asked) log_debug("master.turn_not_answered", "inode={} error={}", inode, quoted(asked.error().message()));
}

void Recalls::invalidate(SessionId by, std::vector<InodeId> inodes) {
  if (!inodes.empty()) tasks_.spawn(invalidate_when_known(by, std::move(inodes)));
}

Task<void> Recalls::invalidate_when_known(SessionId by, std::vector<InodeId> inodes) {
  while (!hooks_.all_known())
    (void)co_await tasks_.sleep_for(kLookPeriod);
  std::vector<Touched> touched;
  for (InodeId inode : inodes)
    touched.push_back({.inode = inode, .kind = RecallKind::kAttributes, .name = {}});
  const Change change = begin(by, std::move(touched));
  tell(table_.recalls_for(change.id()));
}

Duration Recalls::unanswered_for(SessionId session, InodeId inode) const {
  auto told = told_.find(session);
  if (told == told_.end()) return Duration::zero();
  auto asked = told->second->asked.find(table_.oldest_pending(session, inode));
  if (asked == told->second->asked.end()) return Duration::zero();
  return core_.world().clock().now() - asked->second;
}

// ---------------------------------------------------------------- sessions

void Recalls::allow_more_time(SessionId session) {
  Told& told = *told_of(session);
  if (told.asked.empty() || told.fencing) return;
  const TimePoint now = core_.world().clock().now();
  const uint64_t oldest = told.asked.begin()->first;
  if (std::exchange(told.extended, oldest) != oldest) told.extended_since = now;
  if (in_outage_ && in_outage_(session)) told.extended_since = now;
  if (now < told.extended_since + kMoreTimeMax) excuse(session, now);
}

uint32_t Recalls::grant_time(SessionId session) {
  std::shared_ptr<Told> told = told_of(session);
  TimePoint now = core_.world().clock().now();
  TimePoint until = now + session_time();
  if (!told->asked.empty()) until = std::min(until, told->asked.begin()->second + session_time());
  told->valid_until = std::max(told->valid_until, until);
  // Never return 0, whose meaning is undefined. The client's safety margin is larger than one millisecond.
  auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - now).count();
  return static_cast<uint32_t>(std::max<int64_t>(left, 1));
}

void Recalls::session_ended(SessionId session, bool by_itself) {
  if (!by_itself && lingering_.contains(session)) return;  // two requests have ended it
  auto known = told_.find(session);
  TimePoint until{};
  Causes::Name name = known != told_.end() && known->second->name ? known->second->name : name_of(session);
  if (known != told_.end()) {
    until = known->second->valid_until;
    known->second->ended = true;
    known->second->wake.notify_all();
    told_.erase(known);
  }
  unanswered_.erase(session);
  if (by_itself || until <= core_.world().clock().now()) {
    end_leases(session, std::move(name));
  } else {
    lingering_[session] = {.until = until, .name = std::move(name)};
  }
}

void Recalls::end_leases(SessionId session, Causes::Name name) {
  const Causes::Scope cause(core_.world().executor().causes(), recall_ended(std::move(name), TimePoint()));
  lowered_.notify_all();  // first, as in answer()
  for (ChangeId change : table_.end_session(session))
    complete(change);
  hooks_.leases_ended(session);
}

// ---------------------------------------------------------------- lapses

bool Recalls::time_is_over(SessionId session) const {
  const auto told = told_.find(session);
  return told == told_.end() || told->second->valid_until <= core_.world().clock().now();
}

std::set<InodeId> Recalls::page_slots_of(SessionId session) const {
  std::set<InodeId> inodes;
  for (const auto& [inode, holder] : page_slots_) {
    if (holder == session && table_.asked_for_all(session, inode)) inodes.insert(inode);
  }
  return inodes;
}

// A session with a page slot may have written to the chunks, like one with an exclusive lease.
InodeId Recalls::awaited_from(SessionId session) const {
  if (!unanswered_.contains(session)) return {};
  const std::set<InodeId> writing = page_slots_of(session);
  return writing.empty() ? table_.awaited_from(session) : *writing.begin();
}

void Recalls::lapse(SessionId session) {
  const std::shared_ptr<Told> told = told_of(session);
  const Causes::Scope cause(core_.world().executor().causes(), recall_ended(name_of(session), TimePoint()));
  const std::set<InodeId> writing = page_slots_of(session);
  std::erase_if(page_slots_, [&](const auto& slot) { return slot.second == session && !writing.contains(slot.first); });
  const LeaseTable::Lapsed lapsed = table_.lapse(session, writing);
  for (const uint64_t sequence : lapsed.deferred)
    told->asked.erase(sequence);
  if (told->asked.empty()) unanswered_.erase(session);
  for (const ChangeId change : lapsed.complete)
    complete(change);
  lowered_.notify_all();
}

// These recalls have no time limit here, because no other session waits for them.
Task<void> Recalls::ask_deferred(SessionId session, TimePoint deadline) {
  while (table_.deferred_of(session) > 0) {
    const std::vector<LeaseTable::Asked> asked = table_.ask_deferred(session, kTakenBackAtOnce);
    for (const LeaseTable::Asked& one : asked)
      recalls_.at(one.recall.kind)->add();
    if (!asked.empty()) told_of(session)->wake.notify_all();
    const Result<void> waited = co_await lowered_.wait_until(core_.world().clock(), deadline);
    if (!waited) co_return;
  }
}

// ---------------------------------------------------------------- time limits

Task<void> Recalls::run() {
  TimePoint planned = core_.world().clock().now() + kLookPeriod;
  for (;;) {
    (void)co_await tasks_.sleep_until(planned);
    TimePoint now = core_.world().clock().now();
    for (SessionId session : unanswered_) {
      // Give the session its full time again if this process was stopped, if the session waits for another one to free
      // the page slot (which is limited, too), or if some sessions have not reported yet.
      if (now - planned > kStoodStill || waits_for_slot(session) || !hooks_.all_known()) excuse(session, now);
      if (hooks_.waits_for_log(session) || (kept_waiting_ && kept_waiting_(session))) allow_more_time(session);
    }
    planned = look_after(now);
    if (std::optional<LeaseTable::Asked> greedy = table_.greediest()) tell({*greedy});
    shared_.set(static_cast<double>(table_.shared_count()));
    exclusive_.set(static_cast<double>(table_.exclusive_count()));
  }
}

bool Recalls::waits_for_slot(SessionId session) const {
  auto [begin, end] = waiting_for_slot_.equal_range(session);
  return std::any_of(begin, end, [this](const auto& wait) {
    auto slot = page_slots_.find(wait.second);
    return slot != page_slots_.end() && !waiting_for_slot_.contains(slot->second);
  });
}

void Recalls::excuse(SessionId session, TimePoint now) {
  for (auto& [sequence, when] : told_of(session)->asked)
    when = now;
}

// Ends sessions and leases whose time is over. Returns when to check again.
TimePoint Recalls::look_after(TimePoint now) {
  TimePoint next = now + kLookPeriod;
  for (SessionId session : unanswered_) {
    std::shared_ptr<Told> told = told_of(session);
    TimePoint due = std::max(told->asked.begin()->second + session_time(), no_fence_before_);
    if (due > now) {
      next = std::min(next, due);
    } else if (!told->fencing) {
      told->fencing = true;
      tasks_.spawn(fence(session));
    }
  }
  for (auto it = lingering_.begin(); it != lingering_.end();) {
    if (it->second.until > now) {
      next = std::min(next, it->second.until);
      ++it;
      continue;
    }
    SessionId session = it->first;
    Causes::Name name = std::move(it->second.name);
    it = lingering_.erase(it);
    end_leases(session, std::move(name));
  }
  return next;
}

Task<void> Recalls::fence(SessionId session) {
  bool lapses = false;
  if (!awaited_from(session)) lapses = co_await hooks_.lapse(session);
  if (!lapses) {
    log_warning("master.session_fenced", "session={} unanswered={}", session, table_.pending_of(session));
    fenced_.add();
    co_await hooks_.fence(session);
  }
  auto known = told_.find(session);
  if (known != told_.end()) known->second->fencing = false;  // if a recall is still overdue, try again
}

}  // namespace cairn
