#include "master/namespace/transaction.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/check.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/trash.h"

namespace cairn {

Transaction::Transaction(const KvStore& store, RecordCache& cache, const LogContext& context, const Tables& before)
    : RecordReader(before.trees),
      places(before.census.places),
      amounts(before.census.amounts),
      store_(store),
      cache_(cache),
      context_(context),
      before_(before),
      counters_(before.counters),
      counters_saved_(before.counters),
      sessions_(before.sessions) {}

std::optional<ClusterRecord> Transaction::cluster() const {
  return changes_.contains(keys::cluster()) ? find<ClusterRecord>(keys::cluster()) : before_.cluster;
}

std::optional<ServerRecord> Transaction::server(ServerId id) const {
  if (changes_.contains(keys::server(id))) return find<ServerRecord>(keys::server(id));
  auto found = before_.servers.find(id);
  if (found == before_.servers.end()) return std::nullopt;
  return found->second;
}

std::optional<SessionRecord> Transaction::session(SessionId id) const {
  const SessionRecord* found = sessions_.find(id);
  return found ? std::optional(*found) : std::nullopt;
}

bool Transaction::is_alive(SessionId id) const {
  const SessionRecord* found = sessions_.find(id);
  return found && !found->ended;
}

void Transaction::put_inode(const InodeRecord& inode) {
  follow_in_trash(*this, inode);
  const InodeId id = inode.attributes.inode;
  if (snapshots.empty() && accounts.empty()) return put(keys::inode(id), encode(inode));
  const std::optional<InodeRecord> stored = this->inode(id);
  InodeRecord stamped = inode;
  if (stored) keep_inode(*this, *stored);
  stamp_inode(*this, stored, stamped);
  count_change(*this, stored ? &*stored : nullptr, &stamped);
  put(keys::inode(id), encode(stamped));
}

void Transaction::erase_inode(InodeId id) {
  const std::optional<InodeRecord> stored = snapshots.empty() && accounts.empty() ? std::nullopt : inode(id);
  if (stored) {
    keep_inode(*this, *stored);
    count_change(*this, &*stored, nullptr);
  }
  erase(keys::inode(id));
}

void Transaction::put_ref(InodeId inode, uint64_t index, ChunkRef ref) {
  if (const std::optional<ChunkRef> stored = snapshots.empty() ? std::nullopt : this->ref(inode, index))
    keep_ref(*this, inode, index, *stored);
  ref.since = current_stamp(*this);
  put(keys::ref(inode, index), encode(ref));
}

InodeLocks Transaction::locks(InodeId inode) const {
  if (auto changed = changes_.find(keys::locks(inode)); changed != changes_.end()) {
    InodeLocks locks;
    if (changed->second) CHECK(decode(*changed->second, locks).has_value());  // encoded in this entry
    return locks;
  }
  auto found = before_.locks.find(inode);
  return found == before_.locks.end() ? InodeLocks() : found->second;
}

void Transaction::put_locks(InodeId inode, const InodeLocks& locks) {
  const InodeLocks before = this->locks(inode);
  if (before == locks) return;
  std::set<SessionId> had, has;
  for (const FileLock& lock : before.all())
    had.insert(lock.session);
  for (const FileLock& lock : locks.all())
    has.insert(lock.session);
  for (SessionId session : had) {
    if (!has.contains(session)) erase(keys::session_locks(session, inode));
  }
  for (SessionId session : has) {
    if (!had.contains(session)) put(keys::session_locks(session, inode), std::string());
  }
  if (!locks.empty()) {
    put(keys::locks(inode), encode(locks));
  } else {
    erase(keys::locks(inode));
  }
}

void Transaction::finish() {
  auto write = [this](const auto& table, auto key_of) {
    for (const auto& [key, record] : table.changes())
      set(key_of(key), record ? std::optional(encode(*record)) : std::nullopt);
  };
  write(sessions_, keys::session);
  write(trees, keys::tree);
  write(snapshots, keys::snapshot);
  write(accounts, keys::account);
  write(blocks, keys::block);
  write(change_lists, keys::change_list);
  write(places, keys::place);
  write(amounts, keys::amount);
  put(keys::counters(), encode(counters_));
}

bool Transaction::take_inline_removals(uint32_t count) {
  if (count > inline_removals_left_) return false;
  inline_removals_left_ -= count;
  return true;
}

void Transaction::set(std::string key, std::optional<std::string> value) {
  auto [it, fresh] = changes_.try_emplace(std::move(key));
  undo_.push_back(Undo{&*it, !fresh, fresh ? std::nullopt : std::move(it->second)});
  it->second = std::move(value);
}

void Transaction::savepoint() {
  undo_.clear();
  sessions_.savepoint();
  trees.savepoint();
  snapshots.savepoint();
  accounts.savepoint();
  blocks.savepoint();
  change_lists.savepoint();
  places.savepoint();
  amounts.savepoint();
  growth.clear();
  counters_saved_ = counters_;
  inline_removals_saved_ = inline_removals_left_;
}

void Transaction::rollback() {
  for (auto undo = undo_.rbegin(); undo != undo_.rend(); ++undo) {
    if (undo->was_changed) {
      undo->change->second = std::move(undo->value);
    } else {
      changes_.erase(changes_.find(undo->change->first));
    }
  }
  undo_.clear();
  sessions_.rollback();
  trees.rollback();
  snapshots.rollback();
  accounts.rollback();
  blocks.rollback();
  change_lists.rollback();
  places.rollback();
  amounts.rollback();
  growth.clear();
  known_spans.clear();
  known_trees.clear();
  counters_ = counters_saved_;
  inline_removals_left_ = inline_removals_saved_;
}

Result<std::optional<std::string>> Transaction::load(std::string_view key) const {
  if (auto changed = changes_.find(key); changed != changes_.end()) return changed->second;
  return load_stored(store_, cache_, key, false);
}

Result<void> Transaction::load_range(std::string_view prefix, std::string_view from, const Visit& visit) const {
  // The entry's own changes in the range, sorted. They are not kept sorted, because scans are rare (removals, ticks),
  // and changes are not.
  std::vector<const Changes::value_type*> changed;
  for (const Changes::value_type& change : changes_) {
    if (std::string_view key = change.first; key.starts_with(prefix) && key >= from) changed.push_back(&change);
  }
  std::sort(changed.begin(), changed.end(), [](const auto* a, const auto* b) { return a->first < b->first; });

  auto next = changed.begin();
  bool go_on = true;
  // Visits the changes up to `key`, or all if it is not set. True if one of them is `key` itself.
  auto visit_changes_to = [&](std::optional<std::string_view> key) {
    while (go_on && next != changed.end() && (!key || (*next)->first <= *key)) {
      const Changes::value_type& change = **next++;
      if (change.second) go_on = visit(change.first, *change.second);
      if (key && change.first == *key) return true;
    }
    return false;
  };
  Result<void> done = scan_store(store_, prefix, from, [&](std::string_view key, std::string_view value) {
    const bool replaced = visit_changes_to(key);
    if (go_on && !replaced) go_on = visit(key, value);
    return go_on;
  });
  if (!done) return done;
  visit_changes_to(std::nullopt);
  return {};
}

Result<std::optional<std::string>> load_stored(const KvStore& store, RecordCache& cache, std::string_view key,
                                               bool memory_only) {
  const bool is_cached = keys::is_looked_up(key);
  if (is_cached) {
    if (std::optional<RecordCache::Value> cached = cache.find(key)) return std::move(*cached);
  }
  Result<std::string> stored = memory_only ? store.get_cached(key) : store.get(key);
  if (!stored && !stored.failed_with(ErrorCode::kNotFound)) return stored.error();
  std::optional<std::string> value;
  if (stored) value = std::move(*stored);
  if (is_cached) cache.insert(key, value);
  return value;
}

Result<void> scan_store(const KvStore& store, std::string_view prefix, std::string_view from,
                        const RecordReader::Visit& visit) {
  std::unique_ptr<KvIterator> it = store.iterate();
  for (it->seek(std::max(prefix, from)); it->valid() && it->key().starts_with(prefix); it->next()) {
    if (!visit(it->key(), it->value())) return {};
  }
  return it->status();
}

}  // namespace cairn
