#include "master/leases/lease_table.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace cairn {

namespace {
// When more than 15/16 of a limit is used, a session is asked to return an eighth of its leases.
constexpr size_t kFull = 16;
constexpr size_t kGiveBackPart = 8;

bool nearly_full(size_t count, size_t most) {
  return count > most - most / kFull;
}

// Returns the index of an unused item: the last one in `free`, or that of a new item.
template <class T>
uint32_t take_unused(std::vector<T>& items, std::vector<uint32_t>& free) {
  if (free.empty()) {
    items.emplace_back();
    return static_cast<uint32_t>(items.size() - 1);
  }
  const uint32_t index = free.back();
  free.pop_back();
  return index;
}
}  // namespace

LeaseTable::LeaseTable(LeaseTableOptions options) : options_(options), recent_(options.slots) {}

void LeaseTable::begin_term(uint64_t term) {
  CHECK(term_ == 0);
  term_ = term;
}

// ---------------------------------------------------------------- sessions and lists

LeaseTable::Session& LeaseTable::session_of(SessionId session) {
  if (Session* known = find_session(session)) return *known;
  const uint32_t number = take_unused(sessions_, free_numbers_);
  sessions_[number] = std::make_unique<Session>();
  sessions_[number]->id = session;
  sessions_[number]->number = number;
  numbers_[session] = number;
  return *sessions_[number];
}

LeaseTable::Session* LeaseTable::find_session(SessionId session) const {
  auto found = numbers_.find(session);
  return found == numbers_.end() ? nullptr : sessions_[found->second].get();
}

void LeaseTable::drop_if_unused(Session& session) {
  if (!session.unused()) return;
  uint32_t number = session.number;
  numbers_.erase(session.id);
  free_numbers_.push_back(number);
  sessions_[number].reset();
}

std::vector<SessionId> LeaseTable::sharers_of(InodeId inode) const {
  auto found = shared_.find(inode);
  if (found == shared_.end()) return {};
  if (!found->second.is_list) return {sessions_[found->second.number]->id};
  const std::vector<uint32_t>& list = lists_[found->second.number];
  std::vector<SessionId> all;
  all.reserve(list.size());
  for (uint32_t number : list)
    all.push_back(sessions_[number]->id);
  return all;
}

bool LeaseTable::others_share(SessionId session, InodeId inode) const {
  auto found = shared_.find(inode);
  if (found == shared_.end()) return false;
  return found->second.is_list || sessions_[found->second.number]->id != session;
}

void LeaseTable::add_shared(Session& session, InodeId inode) {
  if (!session.shared.insert(inode).second) return;
  if (added_) added_(session.id, inode, false);
  ++shared_count_;
  auto [entry, is_first] = shared_.try_emplace(inode, Sharers{.number = session.number});
  if (is_first) return;
  Sharers& sharers = entry->second;
  if (!sharers.is_list) {
    const uint32_t list = take_unused(lists_, free_lists_);
    lists_[list].push_back(sharers.number);
    sharers = {.number = list, .is_list = true};
  }
  lists_[sharers.number].push_back(session.number);
}

void LeaseTable::remove_shared(Session& session, InodeId inode) {
  if (session.shared.erase(inode) == 0) return;
  --shared_count_;
  auto found = shared_.find(inode);
  CHECK(found != shared_.end());
  Sharers& sharers = found->second;
  if (!sharers.is_list) {
    shared_.erase(found);
    return;
  }
  std::vector<uint32_t>& list = lists_[sharers.number];
  auto place = std::ranges::find(list, session.number);
  CHECK(place != list.end());
  *place = list.back();
  list.pop_back();
  if (list.size() > 1) return;
  uint32_t freed = sharers.number;
  sharers = {.number = list.front(), .is_list = false};
  list = std::vector<uint32_t>();
  free_lists_.push_back(freed);
}

// The holder may have changed the inode without asking, so what others have read before is outdated.
void LeaseTable::end_exclusive(Session& session, InodeId inode) {
  session.exclusive.erase(inode);
  exclusive_.erase(inode);
  touch(inode, session.id);
}

Lease LeaseTable::lease(bool given, bool exclusive) {
  // A refusal has a number, too, but not a new one.
  if (given) ++sequence_;
  return {.duration_ms = given ? 1u : 0u, .term = term_, .sequence = sequence_, .exclusive = given && exclusive};
}

// ---------------------------------------------------------------- reads

Lease LeaseTable::share(SessionId session, InodeId inode, Mark mark, bool may_hold) {
  if (!may_hold || mark.term != term_ || changing_.contains(inode) || recent_.any_since(inode, mark.at))
    return lease(false);
  return give_shared(session, inode);
}

// The checks that do not depend on changes: recalls, the exclusive lease, a lapse, and the limits.
Lease LeaseTable::give_shared(SessionId session, InodeId inode) {
  if (recalled(session, inode)) return lease(false);
  std::optional<SessionId> exclusive = exclusive_holder(inode);
  if (exclusive) return lease(*exclusive == session, true);
  if (const Session* known = find_session(session); known && (known->lapsed || known->shared.contains(inode)))
    return lease(!known->lapsed);
  if (shared_count_ >= options_.leases_max || shared_of(session) >= options_.session_max) return lease(false);
  add_shared(session_of(session), inode);
  return lease(true);
}

std::optional<SessionId> LeaseTable::exclusive_holder(InodeId inode) const {
  auto found = exclusive_.find(inode);
  if (found == exclusive_.end()) return std::nullopt;
  return found->second;
}

std::vector<std::pair<SessionId, InodeId>> LeaseTable::exclusive_of_others(SessionId session) const {
  std::vector<std::pair<SessionId, InodeId>> leases;
  for (const auto& [inode, holder] : exclusive_) {
    if (holder != session) leases.emplace_back(holder, inode);
  }
  std::ranges::sort(leases);
  return leases;
}

std::vector<InodeId> LeaseTable::exclusive_inodes_of(SessionId session) const {
  const Session* known = find_session(session);
  return known ? std::vector(known->exclusive.begin(), known->exclusive.end()) : std::vector<InodeId>();
}

bool LeaseTable::holds(SessionId session, InodeId inode) const {
  const Session* known = find_session(session);
  return known && (known->shared.contains(inode) || known->exclusive.contains(inode));
}

// ---------------------------------------------------------------- changes

ChangeId LeaseTable::begin_change(SessionId by, std::vector<Touched> touched) {
  ChangeId id = ++last_change_;
  Change& change = changes_[id];
  change.by = by;
  change.touched = std::move(touched);
  for (const Touched& object : change.touched) {
    touch(object.inode, by);
    std::vector<ChangeId>& changes = changing_[object.inode];
    if (changes.empty() || changes.back() != id) changes.push_back(id);
  }
  change.began = sequence_;
  return id;
}

Recall& LeaseTable::add_pending(Session& session, ChangeId change, RecallKind kind, InodeId inode) {
  Pending pending{.recall = {.sequence = ++sequence_, .kind = kind, .inode = inode}, .change = change};
  return session.pending.emplace(sequence_, std::move(pending)).first->second.recall;
}

void LeaseTable::ask_sharer(Change& change, ChangeId id, size_t index, SessionId holder, std::vector<Asked>& out) {
  const Touched& object = change.touched[index];
  if (holder == change.by || !change.told.insert({holder, 2 * index}).second) return;
  RecallKind kind = object.kind == RecallKind::kExclusive ? RecallKind::kContent : object.kind;
  Session& session = *find_session(holder);
  if (session.lapsed) return defer(session, object.inode, kind, object.owner_changes);
  Recall& recall = add_pending(session, id, kind, object.inode);
  recall.name = object.name;
  recall.owner_changes = object.owner_changes;
  ++change.pending;
  out.push_back({.session = holder, .recall = recall});
}

void LeaseTable::ask_exclusive_holder(Change& change, ChangeId id, size_t index, SessionId holder,
                                      std::vector<Asked>& out) {
  const Touched& object = change.touched[index];
  if (holder == change.by || !change.told.insert({holder, 2 * index + 1}).second) return;
  bool all = object.kind == RecallKind::kContent || object.kind == RecallKind::kExclusive;
  RecallKind kind = all ? RecallKind::kExclusive : RecallKind::kReader;
  ++change.pending;
  out.push_back({.session = holder, .recall = add_pending(*find_session(holder), id, kind, object.inode)});
}

std::vector<LeaseTable::Asked> LeaseTable::recalls_for(ChangeId change) {
  std::vector<Asked> asked;
  auto found = changes_.find(change);
  if (found == changes_.end()) return asked;
  for (size_t i = 0; i < found->second.touched.size(); ++i) {
    InodeId inode = found->second.touched[i].inode;
    if (std::optional<SessionId> exclusive = exclusive_holder(inode))
      ask_exclusive_holder(found->second, change, i, *exclusive, asked);
    for (SessionId holder : sharers_of(inode))
      ask_sharer(found->second, change, i, holder, asked);
  }
  return asked;
}

// Returns the change if it has no more unanswered recalls.
ChangeId LeaseTable::one_less_pending(ChangeId change) {
  auto found = changes_.find(change);
  if (found == changes_.end()) return 0;
  return --found->second.pending == 0 ? change : 0;
}

LeaseTable::Answered LeaseTable::answered(SessionId session, const RecallAnswer& answer) {
  Session* known = find_session(session);
  if (!known) return {};
  auto found = known->pending.find(answer.sequence);
  if (found == known->pending.end()) return {};
  Recall recall = std::move(found->second.recall);
  ChangeId change = found->second.change;
  if (found->second.was_deferred) known->deferred.answered();
  known->pending.erase(found);
  if (recall.kind == RecallKind::kLocksBroken) {
    drop_if_unused(*known);
    return {.known = true, .complete = 0};
  }
  bool exclusive = known->exclusive.contains(recall.inode);
  bool goes = answer.returned || recall.kind == RecallKind::kContent || recall.kind == RecallKind::kExclusive;
  // The session may write pages during its other recall, whose change may have given up. Later changes must wait.
  const bool is_gone = goes && !asked_for_all(session, recall.inode);
  if (recall.kind == RecallKind::kGiveBack) {
    known->asked_to_give = false;
  } else if (exclusive && (goes || recall.kind == RecallKind::kReader)) {
    end_exclusive(*known, recall.inode);
    if (!is_gone) add_shared(*known, recall.inode);
  } else if (is_gone) {
    remove_shared(*known, recall.inode);
  }
  drop_if_unused(*known);
  return {.known = true, .complete = one_less_pending(change)};
}

bool LeaseTable::asked_for_all(SessionId session, InodeId inode) const {
  const Session* known = find_session(session);
  return known && std::ranges::any_of(known->pending, [&](const auto& entry) {
           const Recall& recall = entry.second.recall;
           return recall.inode == inode &&
                  (recall.kind == RecallKind::kContent || recall.kind == RecallKind::kExclusive);
         });
}

bool LeaseTable::may_be_written(InodeId inode) const {
  return exclusive_.contains(inode) ||
         std::ranges::any_of(sharers_of(inode), [&](SessionId holder) { return asked_for_all(holder, inode); });
}

size_t LeaseTable::pending(ChangeId change) const {
  auto found = changes_.find(change);
  return found == changes_.end() ? 0 : found->second.pending;
}

bool LeaseTable::no_others(ChangeId change, InodeId inode) const {
  auto found = changing_.find(inode);
  return found == changing_.end() ||
         std::ranges::all_of(found->second, [&](ChangeId other) { return other == change; });
}

Lease LeaseTable::share_changed(ChangeId change, InodeId inode, bool may_hold) {
  auto found = changes_.find(change);
  if (found == changes_.end()) return lease(false);
  const Change& own = found->second;
  auto changing = changing_.find(inode);
  bool touches = changing != changing_.end() && std::ranges::find(changing->second, change) != changing->second.end();
  if (!touches) return share(own.by, inode, {.term = term_, .at = own.began}, may_hold);
  bool only_own = std::ranges::all_of(changing->second, [&](ChangeId id) { return changes_.at(id).by == own.by; });
  if (!may_hold || !only_own || recent_.by_others_since(inode, own.by, own.began)) return lease(false);
  return give_shared(own.by, inode);
}

void LeaseTable::end_change(ChangeId change) {
  auto found = changes_.find(change);
  if (found == changes_.end()) return;
  for (const Touched& object : found->second.touched) {
    touch(object.inode, found->second.by);
    auto changing = changing_.find(object.inode);
    if (changing == changing_.end()) continue;
    std::erase(changing->second, change);
    if (changing->second.empty()) changing_.erase(changing);
  }
  changes_.erase(found);
}

// ---------------------------------------------------------------- exclusive

Lease LeaseTable::give_exclusive(Session& session, InodeId inode) {
  remove_shared(session, inode);
  session.exclusive.insert(inode);
  exclusive_[inode] = session.id;
  if (added_) added_(session.id, inode, true);
  return lease(true, true);
}

Lease LeaseTable::make_exclusive(ChangeId change, SessionId session, InodeId inode) {
  if (recalled(session, inode)) return lease(false);
  std::optional<SessionId> exclusive = exclusive_holder(inode);
  if (exclusive) return lease(*exclusive == session, true);
  bool known = changes_.contains(change);
  if (!known || !no_others(change, inode) || others_share(session, inode) || withheld(session) ||
      exclusive_of(session) >= options_.session_max)
    return lease(false);
  return give_exclusive(session_of(session), inode);
}

Lease LeaseTable::make_exclusive_new(SessionId session, InodeId inode, bool used) {
  std::optional<SessionId> exclusive = exclusive_holder(inode);
  if (exclusive) return lease(*exclusive == session, true);
  if (!used && withheld(session)) return lease(false);
  if (changing_.contains(inode) || others_share(session, inode) || exclusive_of(session) >= options_.session_max)
    return lease(false);
  return give_exclusive(session_of(session), inode);
}

LeaseTable::Withholding LeaseTable::withhold(SessionId session) {
  std::erase_if(withheld_, [](const auto& one) { return one.second.expired(); });
  Withholding withholding = withheld_[session].lock();
  if (!withholding) withheld_[session] = withholding = std::make_shared<const SessionId>(session);
  return withholding;
}

bool LeaseTable::withheld(SessionId session) const {
  const auto found = withheld_.find(session);
  return has_lapsed(session) || (found != withheld_.end() && !found->second.expired());
}

Lease LeaseTable::exclusive_of(SessionId session, InodeId inode) {
  return lease(exclusive_holder(inode) == session && !recalled(session, inode), true);
}

std::optional<LeaseTable::Asked> LeaseTable::recall_for_reader(InodeId inode, SessionId reader) {
  std::optional<SessionId> exclusive = exclusive_holder(inode);
  if (!exclusive || *exclusive == reader || reader_pending(inode)) return std::nullopt;
  return Asked{.session = *exclusive, .recall = add_pending(*find_session(*exclusive), 0, RecallKind::kReader, inode)};
}

std::optional<LeaseTable::Asked> LeaseTable::take_back(SessionId session, InodeId inode) {
  if (!holds(session, inode) || asked_for_all(session, inode)) return std::nullopt;
  Session& known = *find_session(session);
  const RecallKind kind = known.exclusive.contains(inode) ? RecallKind::kExclusive : RecallKind::kContent;
  if (known.lapsed && kind == RecallKind::kContent) {
    defer(known, inode, kind);
    return std::nullopt;
  }
  return Asked{.session = session, .recall = add_pending(known, 0, kind, inode)};
}

std::optional<LeaseTable::Asked> LeaseTable::take_back_ignored(SessionId session, InodeId inode) {
  if (holds(session, inode) || asked_for_all(session, inode)) return std::nullopt;
  Session& known = session_of(session);
  if (!known.lapsed) return Asked{.session = session, .recall = add_pending(known, 0, RecallKind::kExclusive, inode)};
  defer(known, inode, RecallKind::kContent);
  return std::nullopt;
}

bool LeaseTable::reader_pending(InodeId inode) const {
  std::optional<SessionId> exclusive = exclusive_holder(inode);
  if (!exclusive) return false;
  return std::ranges::any_of(find_session(*exclusive)->pending, [&](const auto& entry) {
    const Recall& recall = entry.second.recall;
    return recall.inode == inode && (recall.kind == RecallKind::kReader || recall.kind == RecallKind::kExclusive);
  });
}

bool LeaseTable::lower(SessionId session, InodeId inode, bool keep_shared) {
  Session* known = find_session(session);
  if (!known || !known->exclusive.contains(inode)) return false;
  end_exclusive(*known, inode);
  if (keep_shared) add_shared(*known, inode);
  drop_if_unused(*known);
  return true;
}

// ---------------------------------------------------------------- sessions

Result<void> LeaseTable::reclaim(SessionId session, const std::vector<HeldLease>& leases) {
  const bool lapsed = has_lapsed(session);
  for (const HeldLease& held : leases) {
    if (shared_of(session) + exclusive_of(session) + deferred_of(session) >= 2 * options_.session_max)
      return Error(ErrorCode::kConflict, "the session has too many leases");
    if (lapsed && held.writing)
      return Error(ErrorCode::kConflict, "it has lapsed while it wrote pages of inode " + to_string(held.inode));
    if (lapsed && !held.exclusive) {
      defer(session_of(session), held.inode, RecallKind::kContent);
      continue;
    }
    std::optional<SessionId> exclusive = exclusive_holder(held.inode);
    bool conflict = exclusive ? *exclusive != session : held.exclusive && others_share(session, held.inode);
    if (conflict || changing_.contains(held.inode))
      return Error(ErrorCode::kConflict,
                   "inode " + to_string(held.inode) + " is held by another session, or is being changed");
    if (exclusive) continue;
    if (held.exclusive) {
      give_exclusive(session_of(session), held.inode);
    } else {
      add_shared(session_of(session), held.inode);
    }
  }
  return {};
}

LeaseTable::Asked LeaseTable::locks_broken(SessionId session, InodeId inode) {
  return {.session = session, .recall = add_pending(session_of(session), 0, RecallKind::kLocksBroken, inode)};
}

void LeaseTable::give_back(SessionId session, const std::vector<InodeId>& inodes) {
  Session* known = find_session(session);
  if (!known) return;
  for (InodeId inode : inodes)
    remove_shared(*known, inode);
  drop_if_unused(*known);
}

std::vector<ChangeId> LeaseTable::end_session(SessionId session) {
  std::vector<ChangeId> complete;
  Session* known = find_session(session);
  if (!known) return complete;
  for (const auto& [sequence, pending] : std::exchange(known->pending, {})) {
    if (ChangeId change = one_less_pending(pending.change)) complete.push_back(change);
  }
  std::vector<InodeId> shared(known->shared.begin(), known->shared.end());
  for (InodeId inode : shared)
    remove_shared(*known, inode);
  std::vector<InodeId> exclusive(known->exclusive.begin(), known->exclusive.end());
  for (InodeId inode : exclusive)
    end_exclusive(*known, inode);
  known->lapsed = false;
  drop_if_unused(*known);
  return complete;
}

std::vector<Recall> LeaseTable::pending_of(SessionId session, uint64_t after, size_t count) const {
  std::vector<Recall> recalls;
  const Session* known = find_session(session);
  if (!known) return recalls;
  auto next = known->pending.upper_bound(after);
  for (; next != known->pending.end() && recalls.size() < count; ++next)
    recalls.push_back(next->second.recall);
  return recalls;
}

std::optional<LeaseTable::Asked> LeaseTable::greediest() {
  bool all_full = nearly_full(shared_count_, options_.leases_max);
  Session* most = nullptr;
  for (const std::unique_ptr<Session>& session : sessions_) {
    if (!session || session->asked_to_give || session->lapsed || session->shared.empty()) continue;
    if (!all_full && !nearly_full(session->shared.size(), options_.session_max)) continue;
    if (!most || session->shared.size() > most->shared.size()) most = session.get();
  }
  if (!most) return std::nullopt;
  most->asked_to_give = true;
  Recall& recall = add_pending(*most, 0, RecallKind::kGiveBack, InodeId{});
  recall.count = static_cast<uint32_t>(most->shared.size() / kGiveBackPart + 1);
  return Asked{.session = most->id, .recall = recall};
}

// ---------------------------------------------------------------- lapses

// A lease whose attributes have changed stays in the table, so that a later change of its content is noticed.
void LeaseTable::defer(Session& session, InodeId inode, RecallKind kind, bool owner_changes) {
  if (DeferredRecalls::ends_lease(kind)) remove_shared(session, inode);
  session.deferred.add(inode, kind, owner_changes);
}

bool LeaseTable::is_awaited(const Session& session, const Pending& pending) {
  return pending.recall.kind == RecallKind::kLocksBroken || session.exclusive.contains(pending.recall.inode);
}

LeaseTable::Lapsed LeaseTable::lapse(SessionId session, const std::set<InodeId>& writing) {
  Session& known = session_of(session);
  Lapsed result;
  if (std::exchange(known.lapsed, true)) return result;
  known.asked_to_give = false;
  std::erase_if(known.pending, [&](const auto& entry) {
    const auto& [sequence, pending] = entry;
    const Recall& recall = pending.recall;
    if (is_awaited(known, pending) || writing.contains(recall.inode)) return false;
    if (recall.kind != RecallKind::kGiveBack) defer(known, recall.inode, recall.kind, recall.owner_changes);
    result.deferred.push_back(sequence);
    if (const ChangeId change = one_less_pending(pending.change)) result.complete.push_back(change);
    return true;
  });
  return result;
}

bool LeaseTable::has_lapsed(SessionId session) const {
  const Session* known = find_session(session);
  return known && known->lapsed;
}

InodeId LeaseTable::awaited_from(SessionId session) const {
  const Session* known = find_session(session);
  if (!known) return {};
  const auto found =
      std::ranges::find_if(known->pending, [&](const auto& entry) { return is_awaited(*known, entry.second); });
  return found == known->pending.end() ? InodeId() : found->second.recall.inode;
}

std::vector<LeaseTable::Asked> LeaseTable::ask_deferred(SessionId session, size_t count) {
  std::vector<Asked> asked;
  Session* known = find_session(session);
  if (!known) return asked;
  while (const std::optional<Recall> next = known->deferred.send_next(count)) {
    Recall& recall = add_pending(*known, 0, next->kind, next->inode);
    recall.owner_changes = next->owner_changes;
    known->pending.at(recall.sequence).was_deferred = true;
    asked.push_back({.session = session, .recall = recall});
  }
  return asked;
}

size_t LeaseTable::deferred_of(SessionId session) const {
  const Session* known = find_session(session);
  return known ? known->deferred.size() : 0;
}

void LeaseTable::resume(SessionId session) {
  CHECK(deferred_of(session) == 0);
  Session* known = find_session(session);
  if (!known) return;
  known->lapsed = false;
  drop_if_unused(*known);
}

// ---------------------------------------------------------------- diagnosis and metrics

std::vector<LeaseTable::Holder> LeaseTable::holders(InodeId inode) const {
  std::vector<Holder> all;
  if (std::optional<SessionId> exclusive = exclusive_holder(inode))
    all.push_back({.session = *exclusive, .exclusive = true});
  for (SessionId session : sharers_of(inode))
    all.push_back({.session = session});
  for (Holder& holder : all)
    holder.recalled = recalled(holder.session, inode);
  std::ranges::sort(all, {}, &Holder::session);
  return all;
}

uint64_t LeaseTable::oldest_pending(SessionId session, InodeId inode) const {
  const Session* known = find_session(session);
  if (!known) return 0;
  auto found =
      std::ranges::find_if(known->pending, [&](const auto& entry) { return entry.second.recall.inode == inode; });
  return found == known->pending.end() ? 0 : found->first;
}

std::vector<LeaseTable::Changing> LeaseTable::changing(InodeId inode) const {
  std::vector<Changing> all;
  auto found = changing_.find(inode);
  if (found == changing_.end()) return all;
  for (ChangeId id : found->second) {
    const Change& change = changes_.at(id);
    for (const Touched& touched : change.touched) {
      Changing one{.by = change.by, .touched = touched, .pending = change.pending};
      if (touched.inode == inode && std::ranges::find(all, one) == all.end()) all.push_back(one);
    }
  }
  return all;
}

size_t LeaseTable::shared_of(SessionId session) const {
  const Session* known = find_session(session);
  return known ? known->shared.size() : 0;
}

size_t LeaseTable::exclusive_of(SessionId session) const {
  const Session* known = find_session(session);
  return known ? known->exclusive.size() : 0;
}

std::vector<InodeId> LeaseTable::inodes_of(SessionId session) const {
  const Session* known = find_session(session);
  if (!known) return {};
  std::vector<InodeId> all(known->exclusive.begin(), known->exclusive.end());
  all.insert(all.end(), known->shared.begin(), known->shared.end());
  return all;
}

size_t LeaseTable::pending_of(SessionId session) const {
  const Session* known = find_session(session);
  return known ? known->pending.size() : 0;
}

}  // namespace cairn
