// Leader: applies log entries to a Machine, with increasing indexes and a log time that the test advances. MachineTest
// is a fixture with a small cluster.
//
// Every mutation is applied twice. The second time, it must return the same reply, and change only the counters. What
// it changes the first time must be in its description.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/kv/leveldb_store.h"
#include "common/namespace/operations.h"
#include "common/sim/memory_disk.h"
#include "common/sim/memory_store.h"
#include "master/namespace/keys.h"
#include "master/namespace/machine.h"
#include "master/namespace/record_cache.h"

namespace cairn {

// Forwards all calls. Records which keys the last batch changed, and how often the store was read.
class SpyStore final : public KvStore {
 public:
  explicit SpyStore(std::unique_ptr<KvStore> store) : store_(std::move(store)) {}
  Result<std::string> get(std::string_view key) const override {
    ++gets;
    return store_->get(key);
  }
  Result<std::string> get_cached(std::string_view key) const override {
    if (!cached) return ErrorCode::kAgain;
    return store_->get(key);
  }
  std::unique_ptr<KvIterator> iterate() const override { return store_->iterate(); }
  Result<void> write(const WriteBatch& batch, bool sync) override {
    changed.clear();
    for (const WriteBatch::Change& change : batch.changes())
      changed.emplace_back(change.key);
    if (fail_writes) return ErrorCode::kIo;
    return store_->write(batch, sync);
  }
  Result<void> checkpoint(const std::string& target, const std::function<void()>& freeze) override {
    return store_->checkpoint(target, freeze);
  }
  uint64_t disk_bytes() const override { return store_->disk_bytes(); }

  std::vector<std::string> changed;
  mutable uint64_t gets = 0;
  bool fail_writes = false;
  bool cached = false;  // get_cached() finds everything in memory

 private:
  std::unique_ptr<KvStore> store_;
};

// Compares the inodes that an operation changes with its description (common/namespace/operations.h). The leader
// recalls only the leases on those.
class DescribedChanges {
 public:
  // Before the operation is applied.
  DescribedChanges(const Machine& machine, const MetaOp& op)
      : machine_(machine), next_inode_(machine.counters().next_inode) {
    JournalOp journal;
    if (const auto* entries = std::get_if<JournalOp>(&op)) {
      journal = *entries;
    } else {
      journal.entries.push_back({.op = op});
    }
    const auto find = [&machine](InodeId directory, std::string_view name) -> Result<NamedInode> {
      Result<EntryReply> entry = machine.lookup(directory, name, ReadMode::kMayBlock);
      return entry ? NamedInode{entry->attributes.inode, entry->attributes.type} : NamedInode{};
    };
    const std::vector<Affected> all = affected_by(journal, find).value();
    std::set<InodeId> recalled;
    for (const Affected& affected : all) {
      for (const ChangedInode& changed : affected.inodes) {
        described_.insert(changed.inode);
        if (changed.recall || describe(op).commits) recalled.insert(changed.inode);
      }
    }
    // No mount can reach a file in the trash.
    if (const auto* purge = std::get_if<PurgeTrashOp>(&op))
      described_.insert(purge->inodes.begin(), purge->inodes.end());
    for (InodeId inode : described_) {
      if (!recalled.contains(inode)) unrecalled_[inode] = change_of(inode);
    }
  }
  // Afterwards. `keys`: the records that it has changed.
  void check(const std::vector<std::string>& keys) const {
    for (const std::string& key : keys) {
      if (!key.starts_with(keys::prefix(keys::Kind::kInode))) continue;
      const InodeId inode{keys::first_id(key)};
      const bool is_new = inode.value >= next_inode_;
      EXPECT_TRUE(is_new || described_.contains(inode)) << "not in the description: inode " << to_string(inode);
    }
    for (const auto& [inode, before] : unrecalled_) {
      const uint64_t after = change_of(inode);
      EXPECT_TRUE(before == 0 || after == 0 || before == after)
          << "mounts still have the old attributes of inode " << to_string(inode);
    }
  }

 private:
  uint64_t change_of(InodeId inode) const {
    Result<Attributes> attributes = machine_.get_attributes(inode, ReadMode::kMayBlock);
    return attributes ? attributes->change : 0;
  }

  const Machine& machine_;
  const uint64_t next_inode_;
  std::set<InodeId> described_;
  std::map<InodeId, uint64_t> unrecalled_;
};

inline constexpr uint32_t kSessionMs = 10'000;
inline constexpr uint32_t kGraceMs = 60'000;
inline const User kAdmin{.admin = true};

class Leader {
 public:
  explicit Leader(std::unique_ptr<KvStore> store = MemoryStore::in_memory(), MachineOptions options = {})
      : store_(std::move(store)), options_(options) {
    open();
  }

  // Restarts the process: only the store is kept.
  void restart(size_t cache_bytes = 256 << 20) {
    machine_.reset();
    options_.cache_bytes = cache_bytes;
    open();
  }

  Machine& machine() { return *machine_; }
  SpyStore& store() { return store_; }
  uint64_t log_time_ms() const { return log_time_ms_; }
  void pass(uint64_t ms) { log_time_ms_ += ms; }
  void next_term() { ++term_; }

  std::vector<Reply> entry(std::vector<Command> commands) {
    LogEntry entry{.context = context(), .commands = std::move(commands)};
    log_.push_back(entry);
    Result<std::vector<Reply>> replies = machine_->apply(entry);
    EXPECT_TRUE(replies) << replies.error().message();
    return replies ? std::move(*replies) : std::vector<Reply>();
  }
  Reply command(Command command) { return entry({std::move(command)}).at(0); }

  // Applies a command whose reply must contain a T.
  template <class T>
  Result<T> ask(Command c) {
    Reply reply = command(std::move(c));
    if (!reply) return reply.error();
    return std::get<T>(std::move(*reply));
  }
  Result<void> tell(Command c) {
    Reply reply = command(std::move(c));
    if (!reply) return reply.error();
    return {};
  }

  void make_cluster(MakeCluster make = {}) {
    make_old_cluster(make);
    ASSERT_TRUE(tell(TendTrees{}));
  }
  // As released versions do: the cluster has no index of names.
  void make_old_cluster(MakeCluster make = {}) {
    make.cluster = ClusterId{7};
    make.session_ms = kSessionMs;
    make.delete_grace_ms = kGraceMs;
    ASSERT_TRUE(tell(make));
  }
  SessionId open_session() { return ask<OpenSessionReply>(OpenSession{.host = "h", .mountpoint = "/m"})->session; }
  void add_servers(std::initializer_list<uint64_t> ids) {
    for (uint64_t id : ids)
      ASSERT_TRUE(tell(registration(id)));
  }
  static RegisterServer registration(uint64_t id, const std::string& boot = "boot", uint64_t incarnation = 1) {
    return {.server = ServerId{id},
            .address = "host" + std::to_string(id) + ":1",
            .domain = "d" + std::to_string(id),
            .boot_id = boot,
            .incarnation = incarnation};
  }

  SessionMutation mutation(SessionId session, MetaOp op) {
    uint64_t& sequence = sequences_[session];
    // Like a client that has no other requests in flight.
    const uint64_t number = ++sequence;
    return {.session = session,
            .sequence = number,
            .first_unacknowledged = number,
            .now = now_ns_ += 1000,
            .op = std::move(op)};
  }
  Result<MutationReply> mutate(SessionId session, MetaOp op) {
    const SessionMutation m = mutation(session, std::move(op));
    const DescribedChanges described(*machine_, m.op);
    Result<MutationReply> reply = ask<MutationReply>(m);
    described.check(store_.changed);
    if (reply.failed_with(ErrorCode::kSessionEnded)) return reply;
    Result<MutationReply> again = ask<MutationReply>(m);
    if (again) EXPECT_TRUE(std::exchange(again->repeated, false)) << "a repeated reply must be marked";
    Result<MutationReply> kept = reply;
    if (kept) kept = as_kept(*reply);
    EXPECT_TRUE(same(kept, again)) << "a repeated mutation must return the same reply";
    EXPECT_EQ(store_.changed, std::vector<std::string>{keys::counters()}) << "a repeated mutation changed something";
    return reply;
  }
  // Stored replies omit that an inode has no extended attributes, and that a writer may be ahead. This information only
  // saves requests and commits.
  static MutationReply as_kept(MutationReply reply) {
    for (Attributes* a : {&reply.attributes, &reply.parent, &reply.new_parent, &reply.replaced})
      a->no_xattrs = a->writer_ahead = false;
    return reply;
  }
  static bool same(const Result<MutationReply>& a, const Result<MutationReply>& b) {
    if (a.has_value() != b.has_value()) return false;
    if (a) return *a == *b;
    return a.error().code == b.error().code && a.error().context == b.error().context;
  }

  void tick(uint64_t ms = 1000) {
    pass(ms);
    EXPECT_TRUE(command(Tick{}));
  }
  // Ticks until no work is pending.
  void finish_work() {
    for (int i = 0; i < 10'000 && machine_->work_pending(); ++i)
      tick(0);
    EXPECT_FALSE(machine_->work_pending());
  }

  uint64_t hash() const { return *machine_->state_hash(); }
  const std::vector<LogEntry>& log() const { return log_; }

 private:
  LogContext context() {
    return {
        .index = ++index_, .term = term_, .log_time_ms = log_time_ms_, .wall_ns = now_ns_ += 1000, .seed = index_ * 77};
  }
  void open() {
    Result<std::unique_ptr<Machine>> opened = Machine::open(store_, options_);
    ASSERT_TRUE(opened) << opened.error().message();
    machine_ = std::move(*opened);
  }

  SpyStore store_;
  MachineOptions options_;
  std::unique_ptr<Machine> machine_;
  std::vector<LogEntry> log_;
  uint64_t index_ = 0, term_ = 1, log_time_ms_ = 1000;
  FileTime now_ns_ = 1'700'000'000'000'000'000;
  std::map<SessionId, uint64_t> sequences_;
};

// The fixture: a cluster with three chunkservers and one session, and short forms of the operations.
class MachineTest : public ::testing::Test {
 protected:
  void SetUp() override {
    leader.make_cluster();
    leader.add_servers({1, 2, 3});
    session = leader.open_session();
  }
  Machine& machine() { return leader.machine(); }

  Result<MutationReply> mutate(MetaOp op) { return leader.mutate(session, std::move(op)); }
  Result<MutationReply> create(InodeId parent, std::string name, FileType type = FileType::kRegular,
                               uint32_t mode = 0644) {
    return mutate(
        CreateOp{.parent = parent, .name = std::move(name), .type = type, .mode = mode, .uid = 10, .gid = 20});
  }
  InodeId file(InodeId parent, std::string name) { return create(parent, std::move(name))->attributes.inode; }
  InodeId directory(InodeId parent, std::string name) {
    return create(parent, std::move(name), FileType::kDirectory, 0755)->attributes.inode;
  }
  Result<MutationReply> link(InodeId inode, InodeId parent, std::string name) {
    return mutate(LinkOp{inode, parent, std::move(name)});
  }
  Result<MutationReply> unlink(InodeId parent, std::string name, std::vector<SessionId> holders = {}) {
    return mutate(UnlinkOp{parent, std::move(name), std::move(holders)});
  }
  Result<MutationReply> rmdir(InodeId parent, std::string name) { return mutate(RmdirOp{parent, std::move(name)}); }
  Result<MutationReply> rename(InodeId parent, std::string name, InodeId new_parent, std::string new_name) {
    return mutate(
        RenameOp{.parent = parent, .name = std::move(name), .new_parent = new_parent, .new_name = std::move(new_name)});
  }
  Result<MutationReply> resize(InodeId inode, uint64_t size) {
    return mutate(SetAttributesOp{.inode = inode, .size = size});
  }

  ChunkGrant grant(std::vector<uint64_t> servers = {1, 2, 3}, uint8_t goal = 0) {
    std::vector<ServerId> chain;
    for (uint64_t id : servers)
      chain.push_back(ServerId{id});
    Result<MutationReply> reply = mutate(GrantChunksOp{.goal = goal, .placements = {chain}});
    EXPECT_TRUE(reply) << reply.error().message();
    return reply->grants.at(0);
  }
  Result<MutationReply> commit(InodeId inode, uint64_t index, const ChunkGrant& grant, uint32_t allocated = 4096,
                               bool trimmed = false) {
    return mutate(CommitOp{.inode = inode,
                           .size_at_least = index * kChunkSizeBytes + allocated,
                           .chunks = {{.index = index,
                                       .chunk = grant.chunk,
                                       .version = grant.version,
                                       .allocated_bytes = allocated,
                                       .trimmed = trimmed}}});
  }
  // Creates a file with chunks at the indexes 0 to count - 1.
  InodeId file_with_chunks(std::string name, uint32_t count) {
    const InodeId inode = file(kRootInode, std::move(name));
    for (uint64_t index = 0; index < count; ++index)
      EXPECT_TRUE(commit(inode, index, grant()));
    return inode;
  }
  ChunkRecord chunk(ChunkId id) { return *machine().chunk(id, ReadMode::kMayBlock); }

  Attributes attributes(InodeId inode) { return machine().get_attributes(inode, ReadMode::kMayBlock).value(); }
  InodeId find(InodeId parent, std::string_view name) {
    return machine().lookup(parent, name, ReadMode::kMayBlock)->attributes.inode;
  }
  std::vector<std::string> names(InodeId directory) {
    std::vector<std::string> found;
    for (const DirectoryEntry& entry :
         machine().read_directory(directory, 0, 4000, false, ReadMode::kMayBlock)->entries) {
      found.push_back(entry.name);
    }
    return found;
  }

  Leader leader;
  SessionId session;
};

// EXPECT_ERROR(result, ErrorCode::kExists)
#define EXPECT_ERROR(expression, expected)                           \
  do {                                                               \
    const auto& result_ = (expression);                              \
    ASSERT_FALSE(result_.has_value());                               \
    EXPECT_EQ(to_string(result_.error().code), to_string(expected)); \
  } while (false)

}  // namespace cairn
