// Forms a new group from the directory of the only master that is left of three.
#include "master/restore/surviving_master.h"

#include <cstdlib>
#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "common/sim/memory_disk.h"
#include "common/sim/memory_store.h"
#include "master/consensus/log_store.h"
#include "master/consensus/raft_core.h"
#include "master/core/command_codec.h"
#include "master/proto/log_entry.h"
#include "tests/support/repetitions.h"
#include "tests/unit/master/consensus/quiet_logs.h"

namespace cairn {
namespace {

constexpr ClusterId kLostCluster{0xC2};
constexpr MasterId kLeft{0xA1}, kNew{0xB1};
constexpr int64_t kNewest = 1'700'000'000'000'000'000;
constexpr MachineAdapterOptions kInMemory{.open_kv = open_memory_store};

std::string group_of(std::vector<CairnRaftMember> members) {
  void* encoded = nullptr;
  size_t size = 0;
  EXPECT_EQ(cairn_raft_encode_configuration(members.data(), static_cast<unsigned>(members.size()), &encoded, &size), 0);
  std::string bytes(static_cast<const char*>(encoded), size);
  std::free(encoded);
  return bytes;
}

std::string entry_of(const Command& command) {
  LogEntryBuilder entry;
  entry.add(encode_command(command));
  return entry.finish({.log_time_ms = 1000, .wall_ns = kNewest, .seed = 1});
}

// Creates the directory of the master that is left. Its log ends with a change of the group and the creation of a file.
void make_survivor(Disk& disk) {
  ASSERT_TRUE(initialise_master_folder(disk, "/master", kLostCluster, kLeft, "m1:1"));
  RecoveredLog found;
  std::unique_ptr<LogStore> log =
      LogStore::open(
          disk, {.folder = "/master/log", .cluster = kLostCluster, .master = kLeft, .segment_size_bytes = kMiB}, found)
          .value();
  const std::string group = group_of({{.id = kLeft.value, .address = "m1:1", .role = CAIRN_RAFT_VOTER},
                                      {.id = 0xA2, .address = "m2:1", .role = CAIRN_RAFT_VOTER},
                                      {.id = 0xA3, .address = "m3:1", .role = CAIRN_RAFT_VOTER}});
  const std::string cluster = entry_of(MakeCluster{.cluster = kLostCluster});
  const std::string session = entry_of(OpenSession{.host = "h"});
  const std::string file = entry_of(MutateRequest{.session = SessionId{1},
                                                  .sequence = 1,
                                                  .first_unacknowledged = 1,
                                                  .op = CreateOp{.parent = kRootInode, .name = "file", .mode = 0644}});
  auto record = [](int type, uint64_t index, std::string_view payload) {
    return LogRecord{.type = RecordType::kEntry,
                     .entry_type = static_cast<uint8_t>(type),
                     .index = index,
                     .term = 2,
                     .payload = payload};
  };
  const LogRecord records[] = {{.type = RecordType::kTermAndVote, .index = 0, .term = 2},
                               record(CAIRN_RAFT_COMMAND, 2, cluster),
                               record(CAIRN_RAFT_CHANGE, 3, group),
                               record(CAIRN_RAFT_COMMAND, 4, session),
                               record(CAIRN_RAFT_COMMAND, 5, file)};
  ASSERT_TRUE(log->append(records));
}

Result<SurvivingMaster::Formed> form(Disk& disk) {
  Result<std::unique_ptr<SurvivingMaster>> left = SurvivingMaster::open(disk, "/master", "boot", kInMemory);
  if (!left) return left.error();
  return (*left)->form_group(kNew, "m1:1", kNewest);
}

// Starts a master in the directory as after a reboot, and checks its state.
void expect_sound(Disk& disk, MasterId master) {
  MachineAdapter machine(disk, kInMemory);
  ReplicatedLogOptions log;
  log.folder = "/master";
  log.cluster = kLostCluster;
  Result<RecoveredMaster> recovered = recover_master(disk, log, "later boot", machine);
  ASSERT_TRUE(recovered) << recovered.error().message();
  EXPECT_EQ(recovered->folder.identity().master, master);
  if (master == kLeft) return;
  EXPECT_TRUE(machine.machine().lookup(kRootInode, "file", ReadMode::kMayBlock)->attributes.inode);
  EXPECT_TRUE(machine.machine().session(SessionId{1}).failed_with(ErrorCode::kSessionEnded));
  EXPECT_EQ(machine.machine().restore()->source, RestoreSource::kMaster);
  unsigned voters = 0;
  bool votes = false;
  const std::string& group = recovered->position.configuration;
  ASSERT_EQ(cairn_raft_inspect_configuration(group.data(), group.size(), kNew.value, &voters, &votes), 0);
  EXPECT_TRUE(voters == 1 && votes);
}

TEST(SurvivingMaster, FormsANewGroupWithItsState) {
  MemoryDisk disk;
  make_survivor(disk);
  {
    std::unique_ptr<SurvivingMaster> left = SurvivingMaster::open(disk, "/master", "boot", kInMemory).value();
    EXPECT_EQ(left->group().size(), 3u);
    EXPECT_EQ(left->newest_ns(), kNewest);
    EXPECT_TRUE(SurvivingMaster::open(disk, "/master", "boot", kInMemory).failed_with(ErrorCode::kBusy));
  }
  expect_sound(disk, kLeft);  // open() changes nothing
  Result<SurvivingMaster::Formed> formed = form(disk);
  ASSERT_TRUE(formed) << formed.error().message();
  EXPECT_EQ(formed->imported.inodes, 2u);
  EXPECT_EQ(read_master_identity(disk, formed->former)->master, kLeft);
  EXPECT_FALSE(disk.exists("/master/forming").value());
  expect_sound(disk, kNew);
  EXPECT_TRUE(form(disk).failed_with(ErrorCode::kConflict)) << "it is already the only member";
}

TEST(SurvivingMaster, ACrashLeavesTheOldMasterOrTheNewOne) {
  uint64_t operations = 0;
  {
    MemoryDisk disk;
    make_survivor(disk);
    const uint64_t before = disk.operations();
    ASSERT_TRUE(form(disk));
    operations = disk.operations() - before;
  }
  // form_group() replaces the content of the directory with its last disk operations.
  constexpr uint64_t kExchange = 60;
  ASSERT_GT(operations, kExchange);
  size_t old = 0, fresh = 0;
  for (uint64_t stop = 0; stop < operations; stop += stop + kExchange < operations ? 20 : sampled(5, 1)) {
    SCOPED_TRACE(stop);
    MemoryDisk disk;
    make_survivor(disk);
    disk.fail_after(stop);
    EXPECT_FALSE(form(disk));
    disk.crash();
    Result<bool> finished = finish_forming(disk, "/master");
    ASSERT_TRUE(finished) << finished.error().message();
    const MasterId there = read_master_identity(disk, "/master").value().master;
    ++(there == kNew ? fresh : old);
    expect_sound(disk, there);
    if (there == kLeft) EXPECT_TRUE(form(disk));
    if (::testing::Test::HasFailure()) return;
  }
  EXPECT_GT(old, sampled(1u, 10u));
  EXPECT_GT(fresh, sampled(1u, 10u));
}

}  // namespace
}  // namespace cairn
