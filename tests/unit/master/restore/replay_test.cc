// Backups of the log are applied to a dump.
#include "master/restore/replay.h"

#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "common/sim/memory_disk.h"
#include "master/core/command_codec.h"
#include "master/core/dump_maker.h"
#include "master/core/log_backup.h"
#include "master/namespace/keys.h"
#include "master/proto/log_entry.h"
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

// A dump of an empty cluster of the first release. Each later entry registers a server, and has the time of its index.
class ReplayTest : public ::testing::Test {
 protected:
  ReplayTest() {
    Leader leader;
    leader.make_old_cluster();
    const Machine& machine = leader.machine();
    dumped_ = machine.applied_index();
    term_ = machine.applied_term();
    EXPECT_TRUE(disk_.make_folder(replay_.scratch));
    EXPECT_TRUE(DumpMaker(machine.records(), "test", 0).write_to(disk_, replay_.dump));
  }

  // `first` and `last` count from the dump's entry. Returns the values in the file.
  std::string add_log(uint64_t first, uint64_t last, uint64_t term, const std::string& extra_command = {}) {
    LogPart part;
    for (uint64_t number = first; number <= last; ++number) {
      LogEntryBuilder entry;
      entry.add(encode_command(RegisterServer{.server = ServerId{number + 1}, .address = "a:1", .incarnation = 1}));
      if (number == last && !extra_command.empty()) entry.add(extra_command);
      part.entries.push_back({dumped_ + number, term, entry.finish({.wall_ns = static_cast<int64_t>(number)})});
    }
    LogBackupWriter writer;
    std::string bytes = writer.header(ClusterId{1}, static_cast<int64_t>(last));
    bytes += writer.add(part).value();
    bytes += writer.end().value();
    replay_.logs.push_back("/log" + std::to_string(replay_.logs.size()));
    EXPECT_TRUE(write_file(disk_, replay_.logs.back(), bytes));
    std::string values;
    EXPECT_TRUE(read_dump(disk_, replay_.logs.back(), [&](std::string_view, std::string_view value) {
      values += value;
      return Result<void>();
    }));
    return values;
  }

  void expect_replayed(uint32_t logs, uint64_t entries, int64_t missed_ns) {
    const Replayed replayed = replay_logs(disk_, replay_).value();
    EXPECT_EQ(replayed.logs, logs);
    EXPECT_EQ(replayed.missed_ns, missed_ns);
    DumpSummary dump = read_dump(disk_, replay_.dump).value();
    EXPECT_EQ(dump.header.applied_index, dumped_ + entries);
    EXPECT_EQ(dump.records_of_kind['v'], entries);
  }

  MemoryDisk disk_;
  Replay replay_{.dump = "/dump", .scratch = "/scratch"};
  uint64_t dumped_ = 0, term_ = 0;
};

TEST_F(ReplayTest, LogsThatOverlapAreApplied) {
  add_log(0, 3, term_);
  add_log(2, 5, term_);
  expect_replayed(2, 5, 0);
}

TEST_F(ReplayTest, NothingAfterAGapIsApplied) {
  add_log(0, 3, term_);
  add_log(4, 6, term_);
  expect_replayed(1, 3, 6);
}

TEST_F(ReplayTest, ALogOfOtherMastersIsLeftOut) {
  add_log(0, 2, term_ + 1);
  add_log(0, 4, term_);
  expect_replayed(1, 4, 0);
}

TEST_F(ReplayTest, TheEntriesBeforeAnUnknownCommandAreKept) {
  add_log(0, 3, term_, "\x01\xff");
  add_log(3, 5, term_);
  expect_replayed(1, 2, 5);
}

TEST_F(ReplayTest, ALevelThatWasRaisedAfterTheDumpIsKept) {
  add_log(0, 2, term_, encode_command(RaiseLevel{kApplyLevel}));
  expect_replayed(1, 2, 0);
  CounterRecord counters;
  ASSERT_TRUE(read_dump(disk_, replay_.dump, [&counters](std::string_view key, std::string_view value) {
    return key == keys::counters() ? decode(value, counters) : Result<void>();
  }));
  EXPECT_EQ(counters.level, kApplyLevel);
}

TEST_F(ReplayTest, ALogHasNoKeys) {
  const std::string values = add_log(0, 1, term_, encode_command(RotateKeys{{.id = 9, .key = "top secret"}}));
  EXPECT_TRUE(values.contains("a:1"));
  EXPECT_FALSE(values.contains("top secret"));
}

}  // namespace
}  // namespace cairn
