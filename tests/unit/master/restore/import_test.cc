// Creates a dump of a state, and the directory of a new master from the dump.
#include "master/restore/import.h"

#include <gtest/gtest.h>
#include <memory>
#include <string>

#include "common/base/part_id.h"
#include "common/sim/memory_disk.h"
#include "common/sim/memory_store.h"
#include "master/consensus/master_folder.h"
#include "master/consensus/recovery.h"
#include "master/core/machine_adapter.h"
#include "master/namespace/keys.h"
#include "master/namespace/trees/tree_reads.h"
#include "master/service/export_service.h"
#include "tests/support/check_machine.h"

namespace cairn {
namespace {

constexpr ClusterId kCluster{0xC1};
constexpr FileTime kWall = 1'700'000'000'000'000'000;

class ImportTest : public ::testing::Test {
 protected:
  ImportTest() : store_(MemoryStore::in_memory()), machine_(Machine::open(*store_).value()) {
    apply(MakeCluster{.cluster = kCluster});
    apply(RotateKeys{{.id = 1, .key = "the secret that no file holds"}});
    apply(RegisterServer{.server = ServerId{1}, .address = "s:1", .boot_id = "b", .incarnation = 1});
    session_ = std::get<OpenSessionReply>(apply(OpenSession{.host = "h"})).session;
    for (uint64_t i = 1; i <= 50; ++i) {
      apply(MutateRequest{.session = session_,
                          .sequence = i,
                          .first_unacknowledged = i,
                          .op = CreateOp{.parent = kRootInode, .name = "f" + std::to_string(i), .mode = 0644}});
    }
  }

  ReplyBody apply(Command command) {
    LogEntry entry;
    entry.context = {.index = ++index_, .term = 3, .log_time_ms = 5000 + index_, .wall_ns = kWall, .seed = 1};
    entry.commands.push_back(std::move(command));
    Result<std::vector<Reply>> replies = machine_->apply(entry);
    EXPECT_TRUE(replies && replies->front());
    return std::move(*replies->front());
  }
  std::string dump() {
    DumpMaker maker(machine_->records(), "test 1", kWall);
    std::string all;
    while (!maker.ended())
      all += maker.next().value();
    return all;
  }
  Result<ImportResult> import(const std::string& bytes) { return import(bytes, options()); }
  Result<ImportResult> import(const std::string& bytes, const ImportOptions& options) {
    EXPECT_TRUE(write_file(disk_, "/dump", bytes));
    return import_dump(disk_, options);
  }
  static ImportOptions options() {
    return {.dump = "/dump",
            .folder = "/restored",
            .address = "m:1",
            .master = MasterId{9},
            .wall_ns = kWall,
            .boot_id = "boot",
            .open_kv = open_memory_store};
  }

  MemoryDisk disk_;
  std::unique_ptr<MemoryStore> store_;
  std::unique_ptr<Machine> machine_;
  SessionId session_;
  uint64_t index_ = 0;
};

TEST_F(ImportTest, AnExportHoldsNoKeys) {
  const std::string bytes = dump();
  ASSERT_TRUE(write_file(disk_, "/dump", bytes));
  bool cluster_seen = false;
  Result<DumpSummary> read =
      read_dump(disk_, "/dump", [&](std::string_view key, std::string_view value) -> Result<void> {
        EXPECT_EQ(value.find("the secret"), std::string_view::npos) << key;
        cluster_seen |= key == "A";
        return {};
      });
  ASSERT_TRUE(read) << read.error().message();
  EXPECT_TRUE(cluster_seen);
  EXPECT_EQ(read->header.cluster, kCluster);
  EXPECT_EQ(read->header.applied_index, index_);
}

TEST_F(ImportTest, TheTopOfANewFilesystemCountsAsEmpty) {
  ASSERT_TRUE(disk_.make_folder("/restored") && disk_.make_folder("/restored/lost+found"));
  EXPECT_TRUE(import(dump()));
}

TEST_F(ImportTest, AMasterRecoversWhatWasExported) {
  Result<ImportResult> imported = import(dump());
  ASSERT_TRUE(imported) << imported.error().message();
  EXPECT_EQ(imported->inodes, 51u);
  MachineAdapter adapter(disk_, {.open_kv = open_memory_store});
  ReplicatedLogOptions log;
  log.folder = "/restored";
  log.cluster = kCluster;
  Result<RecoveredMaster> recovered = recover_master(disk_, log, "another boot", adapter);
  ASSERT_TRUE(recovered) << recovered.error().message();
  EXPECT_EQ(recovered->state_index, index_ + 1);
  EXPECT_GT(recovered->position.term, 1ull << 40) << "chunkservers obey the highest term that they have heard";
  EXPECT_GT(recovered->last_log_time_ms, 1ull << 40) << "log time never goes back";
  Machine& machine = adapter.machine();
  EXPECT_TRUE(machine.lookup(kRootInode, "f50", ReadMode::kMayBlock)->attributes.inode);
  EXPECT_EQ((machine.session(session_)).code(), ErrorCode::kSessionEnded);
  EXPECT_FALSE(machine.restore()->finished);
  EXPECT_EQ(recovered->folder.identity().master, MasterId{9});
}

TEST_F(ImportTest, TheLevelOfTheDumpIsKept) {
  for (const uint8_t level : {uint8_t{0}, kApplyLevel}) {
    if (level != 0) apply(RaiseLevel{level});
    ASSERT_TRUE(disk_.remove_tree("/restored"));
    ASSERT_TRUE(import(dump()));
    MachineAdapter adapter(disk_, {.open_kv = open_memory_store});
    ASSERT_TRUE(recover_master(disk_, {.folder = "/restored", .cluster = kCluster}, "another boot", adapter));
    EXPECT_EQ(adapter.machine().counters().level, level);
  }
}

// Its checkpoint is readable, and so must not replace the newer state.
TEST_F(ImportTest, AMasterLeavesTheStateOfANewerReleaseAlone) {
  ASSERT_TRUE(import(dump()));
  const ReplicatedLogOptions log{.folder = "/restored", .cluster = kCluster};
  MachineAdapter adapter(disk_, {.open_kv = open_memory_store});
  const std::string state = recover_master(disk_, log, "boot", adapter).value().folder.state_folder();
  adapter.close();
  for (const std::string& counters : {encode(CounterRecord{.level = kApplyLevel + 1}), std::string("\x09")}) {
    WriteBatch newer;
    newer.put(keys::counters(), counters);
    newer.put(keys::cluster(), "\x7f");
    ASSERT_TRUE(open_memory_store(disk_, state).value()->write(newer, true));
    const Result<RecoveredMaster> refused = recover_master(disk_, log, "boot", adapter);
    ASSERT_TRUE(refused.failed_with(ErrorCode::kNotSupported));
    EXPECT_TRUE(refused.error().context.contains("install the newer release"));
    EXPECT_FALSE(refused.error().context.contains("restore"));
  }
}

TEST_F(ImportTest, EventsOfTheDumpAreDropped) {
  const auto has_events = [](const Machine& machine) {
    const std::unique_ptr<KvIterator> records = machine.records();
    records->seek("E");
    return records->valid() && records->key().starts_with('E');
  };
  apply(NoteEvents{.records = {"event"}});
  ASSERT_TRUE(has_events(*machine_));
  ASSERT_TRUE(import(dump()));
  MachineAdapter adapter(disk_, {.open_kv = open_memory_store});
  ASSERT_TRUE(recover_master(disk_, {.folder = "/restored", .cluster = kCluster}, "boot", adapter));
  EXPECT_FALSE(has_events(adapter.machine()));
}

TEST_F(ImportTest, OnlyTheDeletionsOfPartsStayPending) {
  const GrantChunksOp grant{.goal = 1, .placements = {{ServerId{1}}}};
  const ChunkId chunk =
      std::get<MutationReply>(
          apply(MutateRequest{.session = session_, .sequence = 51, .first_unacknowledged = 51, .op = grant}))
          .grants.at(0)
          .chunk;
  const ServerId other{2};
  apply(RegisterServer{.server = other, .address = "t:1", .boot_id = "b", .incarnation = 1});
  apply(AddGarbage{other, {{chunk, 1}, {part_id(chunk, 0), 2}}});
  ASSERT_EQ(machine_->counters().garbage, 2U);
  ASSERT_TRUE(import(dump()));
  MachineAdapter adapter(disk_, {.open_kv = open_memory_store});
  ASSERT_TRUE(recover_master(disk_, {.folder = "/restored", .cluster = kCluster}, "boot", adapter));
  EXPECT_EQ(adapter.machine().counters().garbage, 1U);
  EXPECT_EQ(adapter.machine().due_garbage(other, UINT64_MAX, 10).value().chunks.at(0).chunk, part_id(chunk, 0));
}

TEST_F(ImportTest, SnapshotsTrashAndQuotasSurviveWithTheirTimes) {
  constexpr uint64_t kHourMs = 3'600'000;
  const User admin{.admin = true};
  apply(TendTrees{});
  const MetaOp ops[] = {SetQuotaOp{kRootInode, {}, Limits{.soft = {.files = 5}, .grace_ms = kHourMs}, false, admin},
                        SetTreeOp{.directory = kRootInode, .trash_ms = kHourMs, .user = admin},
                        SnapshotOp{kRootInode, "s", false, admin}, CloneTreeOp{kRootInode, "clone", kRootInode, admin},
                        UnlinkOp{kRootInode, "f1"}};
  for (uint64_t sequence = 100; const MetaOp& op : ops) {
    ++sequence;
    apply(MutateRequest{.session = session_, .sequence = sequence, .first_unacknowledged = sequence, .op = op});
  }
  apply(TendTrees{});
  ASSERT_TRUE(import(dump()));
  MachineAdapter adapter(disk_, {.open_kv = open_memory_store});
  ReplicatedLogOptions log;
  log.folder = "/restored";
  log.cluster = kCluster;
  ASSERT_TRUE(recover_master(disk_, log, "boot", adapter));
  const Machine& machine = adapter.machine();
  EXPECT_EQ(testing::errors_of(testing::check_machine(machine)), "");

  InodeId inode = kRootInode;
  for (const char* name : {".snapshots", "s", "f1"})
    inode = machine.lookup(inode, name, ReadMode::kMayBlock).value().attributes.inode;
  EXPECT_TRUE(inode);
  const uint64_t now_ms = machine.log_time_ms();
  EXPECT_FALSE(needs_tending(machine.counters().trees, now_ms));
  const Result<ListTrashReply> trash = machine.read(ReadMode::kMayBlock, [&](const RecordReader& records) {
    return read_trash(records, {.directory = kRootInode, .user = admin}, now_ms);
  });
  EXPECT_EQ(trash.value().entries.at(0).left_ms, kHourMs - 1);
  const Result<AccountsReply> accounts = machine.read(ReadMode::kMayBlock, [&](const RecordReader& records) {
    return read_accounts(records, {.directory = kRootInode, .user = admin}, now_ms);
  });
  EXPECT_GE(accounts.value().accounts.at(0).files_grace_ms, kHourMs);
}

// Mounts and chunkservers compare these numbers, but the dump contains nothing about the first recovery.
TEST_F(ImportTest, ASecondRecoveryFromADumpSharesNoNumberWithTheFirst) {
  const std::string bytes = dump();
  auto recover = [&](const std::string& folder, int64_t after_ns) {
    ImportOptions later = options();
    later.folder = folder;
    later.wall_ns += after_ns;
    const ImportResult imported = import(bytes, later).value();
    MachineAdapter adapter(disk_, {.open_kv = open_memory_store});
    ReplicatedLogOptions log;
    log.folder = folder;
    log.cluster = kCluster;
    EXPECT_TRUE(recover_master(disk_, log, "boot", adapter));
    CounterRecord counters = adapter.machine().counters();
    EXPECT_EQ(counters.applied_term, imported.term);
    adapter.close();
    return counters;
  };
  const CounterRecord first = recover("/first", 0);
  const CounterRecord second = recover("/second", 1'000'000'000);
  constexpr uint64_t kGivenOut = 1'000'000;  // assigned within a second
  EXPECT_GT(second.next_session, first.next_session + kGivenOut);
  EXPECT_GT(second.next_inode, first.next_inode + kGivenOut);
  EXPECT_GT(second.next_chunk, first.next_chunk + kGivenOut);
  constexpr uint64_t kElections = 1000, kMs = 1000;  // also within a second
  EXPECT_GT(second.applied_term, first.applied_term + kElections);
  EXPECT_GT(second.log_time_ms, first.log_time_ms + kMs) << "chunkservers would reject new capabilities as expired";
}

TEST(FirstNumber, IsAboveTheDumpWhateverTheClockSays) {
  const RecoveryTime now{.now_ns = kWall, .dumped_ns = kWall};
  EXPECT_GT(first_number(now, kTermsPerMs, 3ull << 40), 3ull << 40);
  EXPECT_GT(first_number({}, kIdsPerMs, 1ull << 43), 1ull << 43);
  EXPECT_GT(first_number(now, kIdsPerMs, 1ull << 60), 1ull << 60);
  EXPECT_LT(first_number(now, kIdsPerMs, 0), 1ull << 53);
  EXPECT_EQ(std::to_string(first_number(now, kTermsPerMs, 0)).size(), 13u);
}

TEST(FirstNumber, GrowsWithTheTimeAlsoAfterAClockWasAhead) {
  constexpr int64_t kHourNs = 3600 * 1'000'000'000ll;
  constexpr uint64_t kPerHour = 3'600'000 * kIdsPerMs;
  const uint64_t by_time = first_number({.now_ns = kWall, .dumped_ns = kWall}, kIdsPerMs, 0);
  // The numbers in the dump: of a clock that was right, or hours or many years ahead.
  for (uint64_t known : {uint64_t{1}, by_time + 5 * kPerHour, 2 * by_time}) {
    uint64_t last = known;
    for (int hours = 0; hours < 100; ++hours) {  // one recovery per hour, all from the same dump
      const uint64_t first = first_number({kWall + hours * kHourNs, kWall}, kIdsPerMs, known);
      EXPECT_GE(first, last + (hours > 0 ? kPerHour : 1)) << known << " " << hours;
      last = first;
    }
  }
}

TEST(FirstNumber, GrowsWithTheTimeWhicheverDumpIsRestored) {
  constexpr int64_t kMinuteNs = 60'000'000'000;
  const uint64_t first = first_number({kWall + kMinuteNs, kWall}, kTermsPerMs, 5);
  const uint64_t second = first_number({kWall + 3 * kMinuteNs, kWall + 2 * kMinuteNs}, kTermsPerMs, first + 1);
  EXPECT_GT(second, first + 1);
  EXPECT_GT(first_number({kWall + 4 * kMinuteNs, kWall}, kTermsPerMs, 5), second);
}

TEST_F(ImportTest, AClockThatIsDaysBehindTheDumpIsRefused) {
  ImportOptions wrong = options();
  wrong.wall_ns = 0;
  EXPECT_EQ(import(dump(), wrong).code(), ErrorCode::kInvalid);
  EXPECT_FALSE(disk_.exists("/restored").value());
}

TEST_F(ImportTest, ADamagedDumpMakesNothing) {
  const std::string bytes = dump();
  for (size_t size : {size_t{0}, size_t{10}, bytes.size() / 2, bytes.size() - 1}) {
    EXPECT_EQ((import(bytes.substr(0, size))).code(), ErrorCode::kCorrupt);
    EXPECT_FALSE(disk_.exists("/restored").value());
  }
}

TEST_F(ImportTest, AFolderThatIsNotFreeIsLeftAlone) {
  const std::string bytes = dump();
  ASSERT_TRUE(disk_.make_folder("/restored"));
  ASSERT_TRUE(write_file(disk_, "/restored/mine", "x"));
  EXPECT_EQ((import(bytes)).code(), ErrorCode::kNotEmpty);
  ASSERT_TRUE(disk_.remove("/restored/mine"));
  ASSERT_TRUE(import(bytes)) << "an empty directory may be used";
  EXPECT_EQ((import(bytes)).code(), ErrorCode::kNotEmpty) << "it belongs to a master now";
}

TEST_F(ImportTest, AnAttemptThatWasCutOffCanBeMadeAgain) {
  const std::string bytes = dump();
  ASSERT_TRUE(import(bytes));
  ASSERT_TRUE(disk_.remove("/restored/identity"));  // this file is written last
  EXPECT_TRUE(import(bytes));
}

}  // namespace
}  // namespace cairn
