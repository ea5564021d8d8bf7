// Random operations with snapshots, clones, trash and quotas. After each log entry, every snapshot must equal the copy
// from its instant, the accounts must equal a full count and keep their limits, and `cairn fsck` must find nothing.
//
// CAIRN_SEEDS=FIRST:COUNT runs other seeds.
#include <cstdlib>

#include "common/base/random.h"
#include "common/namespace/quota_errors.h"
#include "master/namespace/trees/accounts.h"
#include "master/namespace/trees/history.h"
#include "master/namespace/trees/name_places.h"
#include "master/namespace/trees/tree_reads.h"
#include "tests/support/check_machine.h"
#include "tests/unit/master/namespace/tree_copy.h"

namespace cairn {
namespace {

constexpr ReadMode kMayBlock = ReadMode::kMayBlock;
constexpr size_t kInodesMax = 30, kSnapshotsMax = 4;
constexpr uint64_t kFarIndex = 2000;  // removing and truncating such a file leaves work for ticks
const std::vector<std::string> kNames{"a", "b", "c", "d", "e"};

template <class Key, class Record>
void load_table(const KvStore& store, keys::Kind kind, std::map<Key, Record>& table) {
  ASSERT_TRUE(scan_store(store, keys::prefix(kind), {}, [&](std::string_view key, std::string_view value) {
    if constexpr (std::is_same_v<Key, AccountId>) {
      return decode(value, table[keys::account_of(key)]).has_value();
    } else {
      return decode(value, table[Key{keys::first_id(key)}]).has_value();
    }
  }));
}

Transaction::Tables tables_of(Leader& leader) {
  Transaction::Tables tables{.counters = leader.machine().counters(), .cluster = leader.machine().cluster()};
  load_table(leader.store(), keys::Kind::kServer, tables.servers);
  load_table(leader.store(), keys::Kind::kTree, tables.trees.trees);
  load_table(leader.store(), keys::Kind::kSnapshot, tables.trees.snapshots);
  load_table(leader.store(), keys::Kind::kAccount, tables.trees.accounts);
  load_table(leader.store(), keys::Kind::kBlock, tables.trees.blocks);
  return tables;
}

template <class Op>
const Op* op_in(const Command& command) {
  const auto* mutation = std::get_if<SessionMutation>(&command);
  return mutation ? std::get_if<Op>(&mutation->op) : nullptr;
}

// The state in the middle of a log entry.
class Preview {
 public:
  Preview(const WriteBatch& before, LogEntry entry, size_t commands) {
    CHECK(store_->write(before, false));
    machine_ = Machine::open(*store_).value();
    entry.commands.resize(commands);
    CHECK(machine_->apply(entry));
  }
  TreeCopy read(InodeId top) const { return TreeReader(*machine_).read(top); }
  uint64_t last_epoch() const { return machine_->counters().trees.last_epoch; }

 private:
  std::unique_ptr<KvStore> store_ = MemoryStore::in_memory();
  std::unique_ptr<Machine> machine_;
};

class RandomTrees {
 public:
  explicit RandomTrees(uint64_t seed) : random_(make_seeded_random(seed)) {
    leader_.make_old_cluster();
    for (uint64_t server : {1, 2, 3})
      CHECK(leader_.tell(Leader::registration(server, "boot " + std::to_string(server))));
    if (seed % 4 != 0) CHECK(leader_.tell(UpgradeTrees{}));
    if (seed % 2 == 1) CHECK(leader_.tell(KeepRemovedLinks{}));
    open_sessions();
    look();
  }

  void run(int steps) {
    const int upgrade_at = one_in(3) ? steps / 5 : 0;
    for (int step = 0; step < steps && !::testing::Test::HasFailure(); ++step) {
      SCOPED_TRACE("step " + std::to_string(step));
      const bool indexed = counters().name_index == NameIndex::kComplete;
      if (!indexed && step >= upgrade_at) small_step([&](Transaction& tx) { index_names(tx, 1 + below(4)); });
      if (indexed && one_in(6)) rare_step();
      std::vector<Command> commands;
      for (uint32_t left = 1 + below(5); left > 0; --left) {
        if (std::optional<Command> command = indexed && one_in(3) ? tree_command() : file_command())
          commands.push_back(std::move(*command));
      }
      apply(std::move(commands));
      look();
      check();
    }
    if (!::testing::Test::HasFailure()) remove_everything();
  }

 private:
  struct Snapshot {
    InodeId root;
    std::string name;
    TreeCopy copy;
  };

  // ---- random arguments
  uint32_t below(uint64_t bound) { return static_cast<uint32_t>(random_->below(bound)); }
  bool one_in(uint64_t n) { return random_->chance(1, n); }
  auto any_of(const auto& list) { return *std::next(list.begin(), below(list.size())); }
  std::string any_name() { return any_of(kNames); }
  InodeId any_directory() { return any_of(directories_); }
  InodeId any_file() { return files_.empty() ? kRootInode : any_of(files_); }
  InodeId any_inode() { return one_in(3) ? any_directory() : any_file(); }
  std::pair<InodeId, std::string> any_entry() {
    return entries_.empty() ? std::pair(kRootInode, any_name()) : any_of(entries_);
  }
  std::vector<SessionId> any_holders() { return one_in(4) ? std::vector{any_of(sessions_)} : std::vector<SessionId>(); }
  uint64_t any_index() { return one_in(5) ? kFarIndex + below(2) : below(3); }
  // An inode of this type in a snapshot; 0 if none is found.
  InodeId any_in_snapshot(FileType type) {
    if (snapshots_.empty()) return {};
    const auto& [epoch, snapshot] = *std::next(snapshots_.begin(), below(snapshots_.size()));
    const CopiedInode inode = any_of(snapshot.copy).second;
    return inode.attributes.type == type ? in_slot(epoch, inode.live) : InodeId();
  }
  AccountId any_account() {
    if (one_in(3)) return {one_in(2) ? AccountKind::kUser : AccountKind::kGroup, below(2)};
    return {AccountKind::kTree, any_directory().value};
  }

  // ---- commands
  Command mutation(MetaOp op) { return leader_.mutation(session_, std::move(op)); }
  CreateOp any_create() {
    const FileType type = one_in(3) ? FileType::kDirectory : one_in(6) ? FileType::kSymlink : FileType::kRegular;
    return {.parent = any_directory(),
            .name = any_name(),
            .type = type,
            .mode = 0755,
            .uid = below(2),
            .gid = below(2),
            .symlink_target = type == FileType::kSymlink ? "target" : ""};
  }
  MetaOp any_removal() {
    auto [directory, name] = any_entry();
    const Result<EntryReply> entry = machine().lookup(directory, name, kMayBlock);
    if (entry && entry->attributes.type == FileType::kDirectory) return RmdirOp{directory, name};
    return UnlinkOp{directory, name, any_holders()};
  }
  MetaOp any_xattr_change() {
    if (one_in(3)) return RemoveXattrOp{any_inode(), "user." + any_name()};
    return SetXattrOp{.inode = any_inode(), .name = "user." + any_name(), .value = std::to_string(below(1000))};
  }
  RenameOp any_rename() {
    const auto [directory, name] = any_entry();
    const auto [new_directory, new_name] = one_in(2) ? any_entry() : std::pair(any_directory(), any_name());
    const bool exchange = one_in(4);
    return {.parent = directory,
            .name = name,
            .new_parent = new_directory,
            .new_name = new_name,
            .exchange = exchange,
            .holders = any_holders(),
            .whiteout = !exchange && one_in(12),
            .keeps_place = one_in(2)};
  }

  // As a mount does before it adds something without asking.
  bool get_escrow(Amount amount) {
    return std::ranges::all_of(tables_of(leader_).trees.accounts, [&](const auto& account) {
      return !account.second.limits.any() || leader_.tell(mutation(EscrowOp{account.first, amount})).has_value();
    });
  }
  std::optional<Command> any_write() {
    const InodeId file = any_file();
    const uint64_t index = any_index();
    const uint32_t length = 4096 * (1 + below(8));
    const uint64_t end = index * kChunkSizeBytes + length;
    const Result<std::vector<FileChunk>> old = machine().layout(file, index, 1, kMayBlock);
    if (!old || !get_escrow({.bytes = end})) return std::nullopt;
    ChunkId chunk;
    if (old->empty()) {
      const GrantChunksOp grant{.placements = {{ServerId{1}, ServerId{2}, ServerId{3}}}};
      chunk = leader_.ask<MutationReply>(mutation(grant))->grants.at(0).chunk;
    } else {
      chunk = old->front().id;  // refused if it is shared
    }
    return mutation(CommitOp{
        .inode = file, .size_at_least = end, .chunks = {{index, chunk, 1, length, one_in(2), length, !one_in(5)}}});
  }
  std::optional<Command> any_unshare() {
    const InodeId file = any_file();
    const Result<std::vector<FileChunk>> chunks = machine().layout(file, 0, UINT32_MAX, kMayBlock);
    if (!chunks || chunks->empty()) return std::nullopt;
    const FileChunk chunk = any_of(*chunks);
    const Result<MutationReply> begun = leader_.ask<MutationReply>(UnshareChunk{file, chunk.index, chunk.id});
    EXPECT_EQ(begun.has_value(), chunk.frozen || chunk.chunk.shared);
    if (!begun) return std::nullopt;
    return UnshareChunk{
        file, chunk.index, chunk.id, begun->grants.at(0).chunk, {{ServerId{1}}, {ServerId{2}}, {ServerId{3}}},
        4096, 4096};
  }
  std::optional<Command> any_journal() {
    constexpr uint32_t kEntries = 4;
    if (!get_escrow({.files = kEntries})) return std::nullopt;
    const InodeId first = leader_.ask<MutationReply>(mutation(GrantInodesOp{kEntries}))->first_inode;
    if (!first) return std::nullopt;
    JournalOp journal;
    for (uint32_t i = 0; i < kEntries; ++i) {
      CreateOp create = any_create();
      create.inode = InodeId{first.value + i};
      RenameOp rename = any_rename();
      rename.new_parent = rename.parent;
      const MetaOp ops[] = {create, create, any_removal(), any_xattr_change(), rename};
      journal.entries.push_back({++journal_time_, ops[below(std::size(ops))]});
    }
    return mutation(journal);
  }

  std::optional<Command> file_command() {
    session_ = sessions_[one_in(8)];
    switch (below(20)) {
      case 0:
      case 1:
      case 2:
      case 3:
        return mutation(live_.size() < kInodesMax ? any_create() : any_removal());
      case 4:
      case 5:
        return mutation(any_removal());
      case 6:
      case 7:
      case 8:
        return mutation(any_rename());
      case 9:
        return mutation(LinkOp{any_file(), any_directory(), any_name()});
      case 10:
      case 11:
      case 12:
        return any_write();
      case 13:
        return mutation(SetAttributesOp{.inode = any_file(), .size = any_index() * kChunkSizeBytes + below(3) * 5000});
      case 14:
        return mutation(any_xattr_change());
      case 15:
        return any_unshare();
      case 16: {
        const InodeId old = any_in_snapshot(FileType::kRegular);
        return mutation(CloneRangeOp{old ? old : any_file(), 0, any_file(), below(2) * kChunkSizeBytes,
                                     one_in(2) ? 4096 : kChunkSizeBytes});
      }
      case 17:
        return any_journal();
      case 18:
        return Tick{};
      default: {
        const MetaOp ops[] = {SetAttributesOp{.inode = any_inode(), .uid = below(2), .gid = below(2)},
                              SetGoalOp{.inode = any_inode(), .goal = static_cast<uint8_t>(1 + below(3))},
                              SetAccessTimesOp{{{any_inode(), INT64_MAX - below(1000)}}},
                              ReleaseOrphansOp{{any_file(), any_file(), any_file()}},
                              CreateOp{.parent = any_directory(), .open = true, .unnamed = true}};
        return mutation(ops[below(std::size(ops))]);
      }
    }
  }

  std::optional<Command> tree_command() {
    switch (below(14)) {
      case 0:
      case 1:
      case 2:
        if (snapshots_.size() < kSnapshotsMax)
          return mutation(SnapshotOp{.directory = any_directory(), .name = any_name(), .user = kAdmin});
        [[fallthrough]];
      case 3: {
        if (snapshots_.empty()) return std::nullopt;
        const auto [epoch, snapshot] = any_of(snapshots_);
        if (one_in(2)) return DeleteSnapshots{{epoch}};
        return mutation(SnapshotOp{.directory = snapshot.root, .name = snapshot.name, .remove = true, .user = kAdmin});
      }
      case 4:
      case 5: {
        const InodeId old = any_in_snapshot(FileType::kDirectory);
        if (live_.size() > kInodesMax) return std::nullopt;
        return mutation(CloneTreeOp{any_directory(), any_name(), old ? old : any_directory(), kAdmin});
      }
      case 6:
      case 7:
      case 8:
        return FillDirectory{one_in(5) ? InodeId() : any_directory(), to_recall_};
      case 9:
        return TendTrees{one_in(4) ? 20'000u : 0};
      case 10:
        return mutation(SetTreeOp{.directory = any_directory(), .trash_ms = below(4) * 2000, .user = kAdmin});
      default: {
        const ListTrashReply trash = list_trash();
        if (trash.entries.empty()) return std::nullopt;
        const TrashEntry entry = any_of(trash.entries);
        if (one_in(4)) return mutation(PurgeTrashOp{kRootInode, {entry.inode}, kAdmin});
        if (entry.directory) {  // in its old place, if that exists
          const std::string name = entry.path.substr(entry.path.rfind('/') + 1);
          if (one_in(2)) return mutation(RestoreTrashOp{kRootInode, entry.inode, entry.parent, name, kAdmin});
        }
        return mutation(RestoreTrashOp{kRootInode, entry.inode, any_directory(), any_name(), kAdmin, entry.file});
      }
    }
  }

  // What voids escrow, and what does not go through the log.
  void rare_step() {
    switch (below(12)) {
      case 0:
      case 1:
      case 2: {
        const AccountId id = any_account();
        const Amount hard{.bytes = below(3) * 3 * kFarIndex * kChunkSizeBytes, .files = below(3) * 12};
        const Limits limits{.hard = hard, .soft = {.files = below(2) * 10}, .grace_ms = 2000};
        (void)leader_.tell(mutation(SetQuotaOp{id.kind == AccountKind::kTree ? InodeId{id.number} : kRootInode, id,
                                               one_in(2) ? limits : Limits(), one_in(4), kAdmin}));
        return;
      }
      case 3:
        ASSERT_TRUE(leader_.tell(mutation(EscrowOp{.give_back = true})));
        return;
      case 4:
        ASSERT_TRUE(leader_.tell(EndSession{sessions_[1]}));
        session_ = sessions_[1] = leader_.open_session();
        return;
      case 5:
        if (!one_in(3)) return leader_.restart(2000);
        ASSERT_TRUE(
            leader_.tell(BeginRestore{.first = machine().counters().next_inode + (uint64_t{1} << 50) - below(20)}));
        ASSERT_TRUE(leader_.tell(FinishRestore{}) && leader_.tell(AcceptRestore{}));
        return open_sessions();
      default:
        small_step([&](Transaction& tx) {
          if (counters().counting > 0) count_accounts(tx, 1 + below(10));
          uint64_t deleting = 0;
          tx.snapshots.each([&](uint64_t slot, const SnapshotRecord& snapshot) {
            if (snapshot.deleting && (deleting == 0 || one_in(2))) deleting = slot;
          });
          if (deleting != 0) drop_versions(tx, deleting, 1 + below(6));
        });
    }
  }
  // TendTrees would finish each task of so small a tree in one step.
  void small_step(const std::function<void(Transaction&)>& work) {
    const Transaction::Tables tables = tables_of(leader_);
    RecordCache cache(1 << 20);
    const LogContext context;
    Transaction tx(leader_.store(), cache, context, tables);
    work(tx);
    ASSERT_FALSE(tx.failed());
    tx.finish();
    WriteBatch batch;
    for (const auto& [key, value] : tx.changes())
      value ? batch.put(key, *value) : batch.erase(key);
    ASSERT_TRUE(leader_.store().write(batch, false));
    leader_.restart(1 << 20);
  }

  // ---- applying an entry
  void apply(std::vector<Command> commands) {
    leader_.pass(below(200));
    commands.insert(commands.begin(), RenewSessions{sessions_});
    const bool copies = std::ranges::any_of(commands, [](const Command& command) {
      return op_in<SnapshotOp>(command) || op_in<CloneTreeOp>(command) ||
             std::holds_alternative<FillDirectory>(command);
    });
    WriteBatch before;
    const std::unique_ptr<KvIterator> records = copies ? machine().records() : nullptr;
    for (copies ? records->seek("") : void(); copies && records->valid(); records->next())
      before.put(records->key(), records->value());
    const std::map<AccountId, Amount> taken_before = taken();
    const std::vector<Reply> replies = leader_.entry(commands);
    bool ignores_limits = false;
    for (size_t i = 0; i < replies.size(); ++i) {
      if (replies[i]) note(before, i, *replies[i]);
      ignores_limits |=
          std::holds_alternative<FillDirectory>(commands[i]) || std::holds_alternative<TendTrees>(commands[i]);
    }
    const TreeTables tables = tables_of(leader_).trees;
    for (const auto& [id, amount] : ignores_limits ? std::map<AccountId, Amount>() : taken()) {
      const Amount hard = tables.accounts.at(id).limits.hard;
      if (hard.bytes != 0) EXPECT_LE(amount.bytes, std::max(hard.bytes, taken_before.at(id).bytes));
      if (hard.files != 0) EXPECT_LE(amount.files, std::max(hard.files, taken_before.at(id).files));
    }
    std::erase_if(snapshots_, [&](const auto& snapshot) {
      auto record = tables.snapshots.find(snapshot.first);
      return record == tables.snapshots.end() || record->second.deleting;
    });
  }
  // Command `i` of the last entry has succeeded.
  void note(const WriteBatch& state, size_t i, const ReplyBody& reply) {
    const LogEntry& entry = leader_.log().back();
    if (const auto* op = op_in<SnapshotOp>(entry.commands[i]); op && !op->remove) {
      const Preview before(state, entry, i);
      snapshots_[before.last_epoch() + 1] = {op->directory, op->name, before.read(op->directory)};
    }
    if (const auto* op = op_in<CloneTreeOp>(entry.commands[i])) {
      const Preview before(state, entry, i), after(state, entry, i + 1);
      TreeCopy source = before.read(op->source);
      if (after.last_epoch() > before.last_epoch()) snapshots_[after.last_epoch()] = {op->source, "", source};
      for (auto& [path, inode] : source) {
        inode.live = {};
        if (inode.attributes.type != FileType::kDirectory && inode.attributes.nlink > 1)
          linked_.insert(inode.attributes.btime);
      }
      const InodeId clone = std::get<MutationReply>(reply).attributes.inode;
      first_clone_ = std::min(first_clone_, clone);
      EXPECT_EQ(compare(source, after.read(clone)), "") << "a new clone";
    }
    if (std::holds_alternative<FillDirectory>(entry.commands[i])) {
      to_recall_ = std::get<MutationReply>(reply).attributes.inode;
      EXPECT_EQ(compare(Preview(state, entry, i).read(kRootInode), Preview(state, entry, i + 1).read(kRootInode)), "")
          << "filling has changed the tree";
    }
    const auto* create = op_in<CreateOp>(entry.commands[i]);
    if (create) created_.insert(std::get<MutationReply>(reply).attributes.inode);
    if (create && create->unnamed) unnamed_.push_back(std::get<MutationReply>(reply).attributes.inode);
  }

  // ---- checks
  // The copy of a file with hard links gets its names one by one, and each shows what was done through the earlier
  // ones. So of these copies only the type is compared. A copy has the birth time of its original.
  std::string compare(TreeCopy expected, const TreeCopy& found) const {
    for (auto& [path, inode] : expected) {
      const bool original = inode.live && (inode.live < first_clone_ || created_.contains(inode.live));
      if (original || !linked_.contains(inode.attributes.btime) || !found.contains(path)) continue;
      if (found.at(path).attributes.type == inode.attributes.type) inode = found.at(path);
    }
    return difference(expected, found);
  }

  void look() {
    live_ = TreeReader(machine()).read(kRootInode);
    directories_.clear();
    entries_.clear();
    std::erase_if(unnamed_, [&](InodeId id) { return machine().orphan_holders(id, kMayBlock)->empty(); });
    for (InodeId file : files_) {
      if (!machine().orphan_holders(file, kMayBlock)->empty() && !std::ranges::count(unnamed_, file))
        unnamed_.push_back(file);
    }
    files_ = unnamed_;
    for (const auto& [path, inode] : live_) {
      if (!inode.live) continue;
      const bool hidden = counters().upgraded && leader_.store().get(linked_copy_key(inode.live)).has_value();
      if (!hidden) (inode.attributes.type == FileType::kDirectory ? directories_ : files_).push_back(inode.live);
      const size_t slash = path.rfind('/');
      if (!path.empty()) entries_.emplace_back(live_.at(path.substr(0, slash)).live, path.substr(slash + 1));
    }
  }

  void check() {
    for (const auto& [epoch, snapshot] : snapshots_) {
      const InodeId top = in_slot(epoch, snapshot.root);
      EXPECT_EQ(compare(snapshot.copy, TreeReader(machine(), 1 + below(4), {any_name()}).read(top)), "")
          << "snapshot " << epoch;
      if (snapshot.name.empty()) continue;
      const InodeId list = machine().lookup(snapshot.root, kSnapshotsName, kMayBlock).value().attributes.inode;
      EXPECT_EQ(machine().lookup(list, snapshot.name, kMayBlock).value().attributes.inode, top);
    }
    const TreeTables tables = tables_of(leader_).trees;
    for (const auto& [id, account] : tables.accounts) {
      if (account.counted_below == kAllCounted) EXPECT_TRUE(account.usage == count(id)) << to_string(id);
    }
    for (const Finding& finding : testing::check_machine(machine()).findings)
      ADD_FAILURE() << finding.path << ": " << finding.what << ": " << finding.text;
  }

  Usage count(AccountId id) const {
    std::optional<std::string> top;
    std::set<InodeId> seen;
    Usage usage;
    for (const auto& [path, inode] : live_) {
      const Attributes& a = inode.attributes;
      if (inode.live.value == id.number) top = path + '/';
      const bool counts = id.kind == AccountKind::kTree   ? top && (path + '/').starts_with(*top)
                          : id.kind == AccountKind::kUser ? a.uid == id.number
                                                          : a.gid == id.number;
      if (!counts || !inode.live || !seen.insert(inode.live).second) continue;
      ++(a.type == FileType::kDirectory ? usage.directories : usage.files);
      if (a.type == FileType::kRegular) usage.bytes += a.size;
      usage.stored_bytes += a.allocated_bytes * a.goal.copies();
    }
    return usage;
  }
  // Usage and escrow together.
  std::map<AccountId, Amount> taken() {
    std::map<AccountId, Amount> sums;
    const TreeTables tables = tables_of(leader_).trees;
    for (const auto& [id, account] : tables.accounts) {
      Amount& sum = sums[id] = taken_of(account);
      for (const AccountRecord::Escrow& escrow : account.escrow) {
        if (machine().session(escrow.session)) sum = {sum.bytes + escrow.amount.bytes, sum.files + escrow.amount.files};
      }
    }
    return sums;
  }

  void remove_everything() {
    for (int i = 0; i < 1000 && counters().unfilled > 0; ++i)
      apply({FillDirectory{{}, to_recall_}});
    ASSERT_EQ(counters().unfilled, 0u);
    look();
    for (bool more = true; more && !::testing::Test::HasFailure();) {
      check();
      more = !snapshots_.empty();
      if (more) apply({DeleteSnapshots{{any_of(snapshots_).first}}});
      tend();
      look();
    }
    EXPECT_EQ(count_records(machine(), "KkSfj"), 0u);
    for (auto entry = entries_.rbegin(); entry != entries_.rend(); ++entry) {
      EXPECT_TRUE(leader_.tell(mutation(UnlinkOp{entry->first, entry->second})) ||
                  leader_.tell(mutation(RmdirOp{entry->first, entry->second})));
    }
    leader_.tick(kSessionMs);
    tend();
    leader_.finish_work();
    EXPECT_EQ(count_records(machine(), "bcderp"), 0u);
    EXPECT_EQ(count_records(machine(), "i"), 1u);
    EXPECT_EQ(testing::errors_of(testing::check_machine(machine())), "");
  }
  void tend() {
    for (int i = 0; i < 100 && needs_tending(counters(), leader_.log_time_ms()); ++i)
      ASSERT_TRUE(leader_.tell(TendTrees{}));
    EXPECT_FALSE(needs_tending(counters(), leader_.log_time_ms()));
  }

  // ---- reading
  Machine& machine() { return leader_.machine(); }
  TreeCounters counters() { return machine().counters().trees; }
  InodeId in_slot(uint64_t epoch, InodeId live) {
    return *machine().read(
        kMayBlock, [&](const RecordReader& records) -> Result<InodeId> { return inode_in_slot(records, epoch, live); });
  }
  ListTrashReply list_trash() {
    return *machine().read(kMayBlock, [&](const RecordReader& records) {
      return read_trash(records, {.directory = kRootInode, .user = kAdmin}, leader_.log_time_ms());
    });
  }
  void open_sessions() {
    sessions_ = {leader_.open_session(), leader_.open_session()};
    session_ = sessions_[0];
  }

  Leader leader_;
  std::unique_ptr<Random> random_;
  std::vector<SessionId> sessions_;
  SessionId session_;
  FileTime journal_time_ = 1;
  TreeCopy live_;
  std::vector<InodeId> directories_, files_, unnamed_;
  std::vector<std::pair<InodeId, std::string>> entries_;
  std::map<uint64_t, Snapshot> snapshots_;  // by epoch, which is also the slot
  std::set<FileTime> linked_;               // birth times of files that were cloned with several names
  std::set<InodeId> created_;               // some of the inodes that are not copies,
  InodeId first_clone_{UINT64_MAX};         // as are all below this one
  InodeId to_recall_;
};

TEST(RandomTrees, KeepSnapshotsAndAccountsExact) {
  uint64_t first = 1, count = 4;
  if (const char* seeds = std::getenv("CAIRN_SEEDS")) ASSERT_EQ(std::sscanf(seeds, "%lu:%lu", &first, &count), 2);
  for (uint64_t seed = first; seed < first + count && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomTrees(seed).run(120);
  }
}

}  // namespace
}  // namespace cairn
