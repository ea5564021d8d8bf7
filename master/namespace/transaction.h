// Transaction: the changes of one log entry before they are written. The later commands of the entry see them.
// rollback() undoes a command that fails halfway. Owned by Machine::apply; not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "common/kv/kv_store.h"
#include "common/locks/inode_locks.h"
#include "master/namespace/census/census_records.h"
#include "master/namespace/record_cache.h"
#include "master/namespace/record_reader.h"

namespace cairn {

// The limit for chunk references that all commands of one entry may remove together. The rest goes to the work queue. A
// commit that removes 1,024 chunks changes about 11,000 records, which takes tens of milliseconds.
inline constexpr uint32_t kInlineRemovalsPerEntry = 1024;

// Changes of an account's sums, modulo 2^64.
struct AccountChange {
  Usage usage;
  uint64_t held_bytes = 0;
};

class Transaction final : public RecordReader {
 public:
  // What Machine keeps decoded, as it was before the entry. Outlives the transaction.
  struct Tables {
    CounterRecord counters;
    std::optional<ClusterRecord> cluster;
    std::map<SessionId, SessionRecord> sessions;
    std::set<SessionId> ended;     // those that have ended
    uint64_t promised_inodes = 0;  // numbers that live sessions may still use
    std::map<SessionId, std::string> footprints;
    std::map<ServerId, ServerRecord> servers;
    std::map<InodeId, InodeLocks> locks;
    TreeTables trees;
    CensusTables census;
    uint64_t files_changed_at = 0;  // Machine::files_changed_at()
    uint64_t removals = 0;          // Machine::removals()
  };

  Transaction(const KvStore& store, RecordCache& cache, const LogContext& context, const Tables& before);

  const LogContext& context() const { return context_; }
  const std::map<SessionId, SessionRecord>& sessions_before() const { return before_.sessions; }
  CounterRecord& counters() { return counters_; }
  const CounterRecord& counters() const override { return counters_; }
  // Takes `count` of the removals that are left (kInlineRemovalsPerEntry). False if there are not enough.
  bool take_inline_removals(uint32_t count);

  void put(std::string key, std::string value) { set(std::move(key), std::move(value)); }
  void erase(std::string key) { set(std::move(key), std::nullopt); }
  // For the entries of indexes: writes an empty record, or erases it.
  void set_present(std::string key, bool present) {
    set(std::move(key), present ? std::optional(std::string()) : std::nullopt);
  }
  // These keep the old record for snapshots, and update the accounts and the trash. Stamps come from the stored record,
  // except for `xattrs_since`.
  void put_inode(const InodeRecord& inode);
  void erase_inode(InodeId id);
  void put_ref(InodeId inode, uint64_t index, ChunkRef ref);

  // These use the tables, and what this entry has changed.
  std::optional<ClusterRecord> cluster() const;
  std::optional<ServerRecord> server(ServerId id) const;
  // Without the changes of this transaction.
  const std::map<ServerId, ServerRecord>& servers_before() const { return before_.servers; }
  std::optional<SessionRecord> session(SessionId id) const;
  bool is_alive(SessionId id) const;
  InodeLocks locks(InodeId inode) const;                   // empty if there are none
  void put_locks(InodeId inode, const InodeLocks& locks);  // also updates the index by session
  void put_session(SessionId id, SessionRecord session) { sessions_.put(id, std::move(session)); }
  void erase_session(SessionId id) { sessions_.erase(id); }

  // Call this after the last command. Adds what is only decoded so far to the changes.
  void finish();

  // rollback() undoes everything since the last savepoint(), including the counters.
  void savepoint();
  void rollback();

  struct KeyHash {
    using is_transparent = void;
    size_t operator()(std::string_view key) const { return std::hash<std::string_view>()(key); }
  };
  // Unordered: each key occurs once, so the order does not affect the state.
  using Changes = std::unordered_map<std::string, std::optional<std::string>, KeyHash, std::equal_to<>>;
  Changes& changes() { return changes_; }

  // What was added to accounts with limits since the last savepoint(), modulo 2^64 (pay() in accounts.h).
  std::map<AccountId, AccountChange> growth;
  // Only for census/census.h.
  Table<ServerId, ServerPlace> places;
  Table<uint64_t, ChunkAmount> amounts;
  std::vector<ServerId> weakened;  // see CensusTables::weakened_at; rollback() keeps them, which does no harm

 protected:
  Result<std::optional<std::string>> load(std::string_view key) const override;
  Result<void> load_range(std::string_view prefix, std::string_view from, const Visit& visit) const override;

 private:
  struct Undo {
    Changes::value_type* change = nullptr;
    bool was_changed = false;          // already changed in this entry
    std::optional<std::string> value;  // the previous change
  };
  void set(std::string key, std::optional<std::string> value);

  const KvStore& store_;
  RecordCache& cache_;
  const LogContext& context_;
  const Tables& before_;
  CounterRecord counters_, counters_saved_;
  uint32_t inline_removals_left_ = kInlineRemovalsPerEntry, inline_removals_saved_ = kInlineRemovalsPerEntry;
  Changes changes_;
  std::vector<Undo> undo_;
  Table<SessionId, SessionRecord> sessions_;  // each mutation changes its session, which finish() encodes only once
};

// Transaction and the reads share these.
// Reads a record from the cache, or else from the store into the cache. With `memory_only`, kAgain instead of waiting
// for the store's disk.
Result<std::optional<std::string>> load_stored(const KvStore& store, RecordCache& cache, std::string_view key,
                                               bool memory_only);
// Visits the store's records with this prefix.
Result<void> scan_store(const KvStore& store, std::string_view prefix, std::string_view from, const RecordReader::Visit& visit);

}  // namespace cairn
