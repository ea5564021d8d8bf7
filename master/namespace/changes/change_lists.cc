#include "master/namespace/changes/change_lists.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

namespace cairn {
namespace {

// Records expire in groups, so that a busy list does not cause one log entry per record.
constexpr uint64_t kExpiryDelayMaxMs = 60'000;
constexpr uint64_t kExpiryDelayPart = 8;

// The directory makes the ids of one log entry differ.
uint64_t new_list_id(const Transaction& tx, InodeId directory, uint64_t unique) {
  constexpr uint64_t kOddMultiplier = 0x9e37'79b9'7f4a'7c15;
  uint64_t id = tx.context().seed;
  for (const uint64_t part : {static_cast<uint64_t>(tx.context().wall_ns), tx.context().index, unique, directory.value})
    id = (id ^ part) * kOddMultiplier;
  return std::max<uint64_t>(id, 1);
}

// A record that is missing counts as empty and expired.
struct Oldest {
  std::string key;
  uint64_t bytes = 0;
  ChangeRecord::Times times;
};

Oldest oldest_record(const Transaction& tx, InodeId directory, const ChangeList& list) {
  Oldest oldest{.key = keys::change(directory, list.first), .bytes = 0, .times = {}};
  if (const std::optional<std::string> value = tx.raw(oldest.key)) {
    oldest.bytes = oldest.key.size() + value->size();
    oldest.times = times_of_record(*value);
  }
  return oldest;
}

void drop_oldest(Transaction& tx, ChangeList& list, Oldest oldest) {
  const uint64_t due_ms = oldest.times.log_ms + list.rule.keep_ms;
  if (oldest.bytes != 0 && due_ms > tx.counters().log_time_ms) list.short_until_ms = due_ms;
  list.complete_since = std::max(list.complete_since, std::min(oldest.times.wall_ns, list.last_time) + 1);
  ++list.first;
  list.bytes = list.first == list.next ? 0 : list.bytes - std::min(list.bytes, oldest.bytes);
  tx.erase(std::move(oldest.key));
}

bool needs_expiry(const ChangeList& list, uint64_t log_time_ms) {
  if (list.first == list.next) return !list.on;
  const ChangeList::Rule rule = list.rule_in_force();
  const uint64_t delay_ms = std::min(rule.keep_ms / kExpiryDelayPart, kExpiryDelayMaxMs);
  return list.bytes > rule.max_bytes || list.first_ms + rule.keep_ms + delay_ms <= log_time_ms;
}

// Returns the number of records that it has read.
uint32_t expire_in(Transaction& tx, InodeId directory, uint32_t budget) {
  ChangeList& list = tx.change_lists.edit(directory);
  uint32_t read = 0;
  while (read < budget && list.first < list.next) {
    ++read;
    Oldest oldest = oldest_record(tx, directory, list);
    const ChangeList::Rule rule = list.rule_in_force();
    if (list.bytes <= rule.max_bytes && oldest.times.log_ms + rule.keep_ms > tx.counters().log_time_ms) {
      list.first_ms = oldest.times.log_ms;
      break;
    }
    drop_oldest(tx, list, std::move(oldest));
  }
  if (!list.on && list.first == list.next) tx.change_lists.erase(directory);
  return read;
}

template <class Predicate>
std::vector<InodeId> lists_where(const RecordReader& records, Predicate matches) {
  std::vector<InodeId> found;
  records.change_lists.each([&](InodeId directory, const ChangeList& list) {
    if (matches(list)) found.push_back(directory);
  });
  return found;
}

// Mounts report origins only while any list is on.
void count_list(Transaction& tx, bool on) {
  TreeCounters& counters = tx.counters().trees;
  const TreeRules before = counters.rules();
  counters.change_lists = on ? counters.change_lists + 1 : std::max<uint64_t>(counters.change_lists, 1) - 1;
  if (counters.rules() != before) ++counters.rules_version;
}

}  // namespace

void turn_list_on(Transaction& tx, InodeId directory, ChangeList::Rule rule) {
  const bool existed = tx.change_lists.find(directory) != nullptr;
  ChangeList& list = tx.change_lists.edit(directory);
  if (!existed) {
    list.id = new_list_id(tx, directory, 0);
    list.complete_since = list.last_time = tx.context().wall_ns;
  }
  if (rule.keep_ms < list.rule.keep_ms || rule.max_bytes < list.rule.max_bytes) {
    list.earlier = {list.rule_in_force().keep_ms, list.max_bytes_after(rule.max_bytes)};
    list.earlier_below = list.next;
  }
  if (rule.keep_ms < list.rule.keep_ms || rule.max_bytes > list.rule.max_bytes) list.short_until_ms = 0;
  list.rule = rule;
  if (std::exchange(list.on, true)) return;
  count_list(tx, true);
  if (existed) append_gap(tx, directory, "the list of changes was off until now");
}

void turn_list_off(Transaction& tx, InodeId directory) {
  const ChangeList* list = tx.change_lists.find(directory);
  if (list == nullptr || !list->on) return;
  tx.change_lists.edit(directory).on = false;
  count_list(tx, false);
}

// A lowered size may leave much more to delete than the record needs. expire_records() does that in steps.
void append_record(Transaction& tx, InodeId directory, ChangeRecord record) {
  ChangeList& list = tx.change_lists.edit(directory);
  list.last_time = std::max({list.last_time, list.complete_since, tx.context().wall_ns});
  record.times = {.log_ms = tx.counters().log_time_ms, .wall_ns = list.last_time};
  if (list.first == list.next) list.first_ms = record.times.log_ms;
  std::string key = keys::change(directory, list.next++);
  std::string value = encode(record);
  const uint64_t bytes_before = list.bytes;
  list.bytes += key.size() + value.size();
  tx.put(std::move(key), std::move(value));
  while (list.bytes > std::max(list.rule_in_force().max_bytes, bytes_before))
    drop_oldest(tx, list, oldest_record(tx, directory, list));
}

void append_gap(Transaction& tx, InodeId directory, std::string reason) {
  ChangeRecord record;
  record.authors.emplace_back();
  record.items.emplace_back().place.name = std::move(reason);
  append_record(tx, directory, std::move(record));
}

void append_gaps(Transaction& tx, const std::string& reason) {
  for (const InodeId directory : lists_where(tx, [](const ChangeList& list) { return list.on; }))
    append_gap(tx, directory, reason);
}

void restart_lists(Transaction& tx, uint64_t unique) {
  for (const InodeId directory : lists_where(tx, [](const ChangeList&) { return true; })) {
    ChangeList& list = tx.change_lists.edit(directory);
    list.id = new_list_id(tx, directory, unique);
    list.first = list.next;
    list.bytes = list.short_until_ms = 0;
    list.complete_since = list.last_time = tx.context().wall_ns;
  }
}

bool has_expired_records(const RecordReader& records, uint64_t log_time_ms) {
  return !lists_where(records, [=](const ChangeList& list) { return needs_expiry(list, log_time_ms); }).empty();
}

void expire_records(Transaction& tx, uint32_t budget) {
  const uint64_t now_ms = tx.counters().log_time_ms;
  for (const InodeId directory : lists_where(tx, [=](const ChangeList& list) { return needs_expiry(list, now_ms); })) {
    if (budget == 0) return;
    budget -= std::max(expire_in(tx, directory, budget), 1U);
  }
}

}  // namespace cairn
