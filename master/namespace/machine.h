// Machine: the state machine of the metadata. It applies log entries, and returns a reply for each of their commands.
// The state (inodes, names, chunks, sessions, servers) is in the KvStore. Each entry is one batch there, which includes
// the entry's index. Pure: no clock, no randomness, and no I/O except the KvStore. Equal logs give byte-equal states,
// whatever is in the cache, and however often the process was restarted.
//
// Threads: apply() is called by one thread at a time. Reads and prefetch() may run at the same time on any thread, and
// see the state between two entries. A read with kMemoryOnly never waits for the KvStore's disk, nor for an apply()
// that does: it returns kNotCached instead.
//
// Lifetime: the KvStore outlives the machine, and nothing else writes to it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/kv/kv_store.h"
#include "common/locks/inode_locks.h"
#include "common/proto/messages.h"
#include "master/namespace/census/census_records.h"
#include "master/namespace/command.h"
#include "master/namespace/record_reader.h"
#include "master/namespace/records.h"

namespace cairn {

enum class ReadMode : uint8_t {
  kMemoryOnly,  // for the event loop: kNotCached instead of waiting for the KvStore's disk
  kMayBlock,    // for pool threads
};

struct MachineOptions {
  size_t cache_bytes = 256 << 20;  // for raw records of the KvStore
};

// A chunk of a file.
struct FileChunk {
  uint64_t index = 0;
  ChunkId id;
  uint32_t limit = UINT32_MAX;
  ChunkRecord chunk;
  bool frozen = false;  // a snapshot shows it, so it must not be written
};
struct ChunkEntry { ChunkId id; ChunkRecord chunk; };
struct SessionEntry { SessionId id; SessionRecord session; };
struct ServerEntry { ServerId id; ServerRecord server; };
struct GarbageEntry { ChunkId chunk; uint64_t version = 0; uint64_t due_ms = 0; };
struct GarbagePlace {
  uint64_t due_ms = 0;
  ChunkId chunk;
};  // a position in a server's list by due time
struct GarbagePage {
  std::vector<GarbageEntry> chunks;
  GarbagePlace next;  // where the next page begins
  bool end = false;   // nothing else is due
};

// Whether TendTrees has something to do.
bool needs_tending(const TreeCounters& trees, uint64_t log_time_ms);

// The index of the last entry in a store; 0 if there is none, or it cannot be read.
uint64_t stored_index(const KvStore& store);

class Machine {
 public:
  // Opens an empty store, or one that an earlier Machine has left.
  static Result<std::unique_ptr<Machine>> open(KvStore& store, MachineOptions options = {});
  ~Machine();
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;

  // Applies the entry's commands in order, and writes one batch, unsynced. The index must be above applied_index().
  // Errors of single commands (ENOENT, a conflict) are in their Reply. If this function fails, the store has failed:
  // the state is unchanged or unknown, and the process must end.
  Result<std::vector<Reply>> apply(const LogContext& context, std::span<const Command* const> commands);
  Result<std::vector<Reply>> apply(const LogEntry& entry);

  // Loads the records that the command will need. With kMemoryOnly, loads nothing, and returns kNotCached if one is
  // missing.
  Result<void> prefetch(const Command& command, ReadMode mode) const;

  // ------------------------------------------------------------ always in memory
  uint64_t applied_index() const;
  // No later entry has changed files, names, servers or the cluster's settings. A metadata backup from after this
  // entry is up to date.
  uint64_t files_changed_at() const;
  // Grows with each command that frees space of files. It is not stored.
  uint64_t removals() const;
  uint64_t applied_term() const;
  uint64_t log_time_ms() const;
  bool work_pending() const;  // true if the next Tick has something to do
  // True if log time must advance: for sessions, for pending work, or for garbage in its grace time.
  bool wants_ticks() const;
  CounterRecord counters() const;
  bool has_cluster() const;
  ClusterRecord cluster() const;                       // all zero before MakeCluster
  std::shared_ptr<const ExportRules> exports() const;  // null: none was ever set (ClusterRecord::exports)
  std::optional<RestoreRecord> restore() const;        // set until a recovery of the metadata is accepted

  // ------------------------------------------------------------ the tree
  // The caller adds leases, capabilities and terms to the answers.
  //
  // If there is no such name, attributes.inode is 0 and `parent` is set. kStale if the parent no longer exists,
  // kNotDirectory if it is not a directory.
  Result<EntryReply> lookup(InodeId parent, std::string_view name, ReadMode mode) const;
  Result<Attributes> get_attributes(InodeId inode, ReadMode mode) const;  // kStale if it does not exist
  Result<InodeRecord> inode(InodeId inode, ReadMode mode) const;          // kStale if it does not exist
  // Up to count_max entries with cookies above `cookie`, ascending. Large directories cannot be read with kMemoryOnly
  // (kNotCached).
  Result<ReadDirectoryReply> read_directory(InodeId directory, uint64_t cookie, uint32_t count_max, bool plus, ReadMode mode) const;
  Result<std::string> read_link(InodeId inode, ReadMode mode) const;  // kInvalid if it is not a symlink
  Result<std::string> get_xattr(InodeId inode, std::string_view name, ReadMode mode) const;  // kNoData
  Result<std::vector<std::string>> list_xattr(InodeId inode, ReadMode mode) const;
  Result<std::vector<SessionId>> orphan_holders(InodeId inode, ReadMode mode) const;  // empty: not an orphan
  // Returns ask(records), a Result, unless a record could not be read. `ask` must not call the machine.
  template <class Ask>
  auto read(ReadMode mode, Ask ask) const {
    std::invoke_result_t<Ask&, const RecordReader&> answer(ErrorCode::kIo);
    Result<void> done = with_records(mode, [&](const RecordReader& records) { answer = ask(records); });
    return done ? answer : done.error();
  }

  // ------------------------------------------------------------ chunks
  // The chunks of the file in [first, first + count), by index; if there are many, only the first `max`.
  Result<std::vector<FileChunk>> layout(InodeId inode, uint64_t first, uint32_t count, ReadMode mode, size_t max = SIZE_MAX) const;
  Result<ChunkRecord> chunk(ChunkId chunk, ReadMode mode) const;                  // kNotFound
  // Likewise for a record that is read only once: it does not enter the cache. Blocks.
  Result<ChunkRecord> chunk_uncached(ChunkId chunk) const;
  // Likewise for what servers store under this id, which may be that of a part (cold/part_records.h).
  Result<ChunkRecord> stored(ChunkId id) const;
  // These lists block. They return up to `max` items with ids above `after`, ascending. Entries may be applied between
  // two items.
  Result<std::vector<ChunkEntry>> chunks(ChunkId after, uint32_t max) const;
  Result<std::vector<ChunkEntry>> chunks_on(ServerId server, ChunkId after, uint32_t max,
                                            ChunkId up_to = ChunkId{UINT64_MAX}) const;
  // The server's copies, and then its parts as stored() has them: what its own list should contain.
  Result<std::vector<ChunkEntry>> stored_on(ServerId server, ChunkId after, uint32_t max, ChunkId up_to) const;
  // Chunks whose record needs attention: the number of copies differs from the goal, a replica is not current, or a
  // version bump is pending.
  Result<std::vector<ChunkEntry>> chunks_to_repair(ChunkId after, uint32_t max) const;
  Result<std::vector<ChunkEntry>> open_chunks(SessionId session, ChunkId after, uint32_t max) const;  // granted ones too
  Result<std::vector<SessionId>> sessions_with_open_chunks() const;  // ascending; blocks
  // What `server` may delete at log time `now_ms`, oldest first. Looks at up to `max` entries, beginning with `from`.
  // Leaves out chunks that a record names for this server, and chunks with fewer than min_copies copies on the servers
  // for which `is_up` is true (null: on all).
  Result<GarbagePage> due_garbage(ServerId server, uint64_t now_ms, uint32_t max, GarbagePlace from = {},
                                  const std::function<bool(ServerId)>& is_up = nullptr) const;
  // The server's garbage, due or not, listed like chunks().
  Result<std::vector<GarbageEntry>> garbage_on(ServerId server, ChunkId after, uint32_t max) const;
  Result<GarbageEntry> garbage(ServerId server, ChunkId chunk) const;  // due or not; kNotFound

  // ------------------------------------------------------------ sessions and servers
  // Always in memory.
  Result<SessionRecord> session(SessionId session) const;  // kSessionEnded if it does not exist or has ended
  std::optional<std::string> footprint(SessionId session) const;  // SetFootprint::record; no value if there is none
  // The regular files that these mutations of the session have created, if the replies to them are still stored.
  Result<std::vector<InodeId>> created(SessionId session, std::span<const uint64_t> sequences, ReadMode mode) const;
  std::vector<SessionEntry> sessions() const;  // including ended ones that wait for recovery
  std::vector<SessionId> ended_sessions()
      const;  // only the ended ones, ascending: their open_chunks() must be recovered (rule 7)
  // The number of inode numbers that sessions have been granted and have not used.
  uint64_t promised_inodes() const;
  SessionId session_with_number(InodeId unused) const;  // 0: no live session has it
  Result<ServerRecord> server(ServerId server) const;   // kNotFound
  std::vector<ServerEntry> servers() const;
  Census census() const;

  // ------------------------------------------------------------ file locks
  // Always in memory. Excludes locks of ended sessions.
  InodeLocks locks(InodeId inode) const;
  // Inodes with locks, above `after`, ascending; at most `max`.
  std::vector<InodeId> locked_inodes(InodeId after, size_t max) const;

  // A consistent view of all records between two entries, for a metadata dump. Must not outlive the machine. While it
  // exists, the store cannot be opened again.
  std::unique_ptr<KvIterator> records() const;

  // A hash of all records, in order: equal states have equal hashes. Reads everything; for tests.
  Result<uint64_t> state_hash() const;

 private:
  Result<void> with_records(ReadMode mode, const std::function<void(const RecordReader&)>& use) const;

  class Impl;
  explicit Machine(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// True if the replica can be read, or be the source of a copy: it is current, and not unverified. It is unverified if
// the chunk is open, and the server's machine has restarted since.
bool replica_verified(const ChunkRecord& chunk, const ReplicaRecord& replica, const ServerRecord& server);

}  // namespace cairn
