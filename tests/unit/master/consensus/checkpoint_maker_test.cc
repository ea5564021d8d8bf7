#include "master/consensus/checkpoint_maker.h"

#include <gtest/gtest.h>
#include <optional>
#include <string>

#include "master/proto/log_entry.h"
#include "tests/unit/common/runtime/manual_loop.h"
#include "tests/unit/master/consensus/test_files.h"
#include "tests/unit/master/consensus/test_steps.h"

namespace cairn {
namespace {

class CheckpointMakerTest : public testing::Test {
 protected:
  CheckpointMakerTest() {
    node.start();
    applier.replay(1, 1);  // the group
  }

  // Logs and applies commands up to entry `last`.
  void apply(LogIndex last) {
    std::vector<RaftEntryPtr> entries;
    while (test.steps.last_index() < last) {
      LogEntryBuilder commands;
      commands.add(std::string(100 * kKiB, 'x'));
      ASSERT_TRUE(test.steps.submit(TestSteps::command(commands.finish({})), 1000));
      test.loop.drain();
      const RaftEntryPtr& entry = test.entries.back();
      const LogRecord record{
          .entry_type = entry->type, .index = entry->index, .term = entry->term, .payload = entry->payload};
      ASSERT_TRUE(files.log.append(std::span(&record, 1)));
      entries.push_back(entry);
    }
    applier.apply(std::move(entries));
    ASSERT_TRUE(simulator.run_until([&] { return applied == last; }, 10s));
  }
  Result<LogIndex> make() {
    std::optional<Result<LogIndex>> made;
    node.spawn(keep(maker.make(), &made));
    EXPECT_TRUE(simulator.run_until([&] { return made.has_value(); }, 10s));
    return *made;
  }

  Simulator simulator{1};
  SimNode& node = simulator.add_node("m");
  TestFiles files{node, "/master", MasterId(1)};
  TestSteps test{1};
  LogIndex applied = 0;
  LogIndex pinned = 0;
  LogIndex slowest = UINT64_MAX;
  Applier applier{node,
                  files.machine,
                  files.log,
                  files.recovered.state_index,
                  files.recovered.position,
                  {.applied =
                       [this](const std::vector<AppliedEntry>& entries) {
                         applied = entries.back().index;
                         maker.on_applied(applied, true);
                       },
                   .failed = [](const Error& error) { ADD_FAILURE() << error.message(); }}};
  CheckpointMaker maker{node,
                        files.options,
                        files.machine,
                        applier,
                        files.checkpoints,
                        files.log,
                        *files.threads,
                        test.steps,
                        [this] { return pinned; },
                        [this] { return slowest; }};
};

TEST_F(CheckpointMakerTest, OneIsMadeSomeTimeAfterAChange) {
  maker.start();
  apply(3);
  simulator.run_for(files.options.checkpoint_interval - 5s);
  EXPECT_EQ(maker.newest(), 0u);
  simulator.run_for(10s);
  EXPECT_EQ(maker.newest(), 3u);
  simulator.run_for(3 * files.options.checkpoint_interval);
  EXPECT_EQ(files.checkpoints.all().size(), 1u) << "nothing has changed since";
}

TEST_F(CheckpointMakerTest, LogIsPurgedExceptForWhatAnotherMasterIsFetching) {
  apply(40);
  ASSERT_EQ(*make(), 40u);
  pinned = 40;
  apply(80);
  ASSERT_EQ(*make(), 80u);
  apply(120);
  ASSERT_EQ(*make(), 120u);
  EXPECT_EQ(files.checkpoints.all().size(), 3u);
  EXPECT_GT(files.log.first_index(), 1u);
  EXPECT_LE(files.log.first_index(), 41u);
  pinned = 0;
  apply(121);
  ASSERT_EQ(*make(), 121u);
  EXPECT_EQ(files.checkpoints.all().size(), 2u);
  EXPECT_GT(files.log.first_index(), 41u);
}

TEST_F(CheckpointMakerTest, LogIsKeptForAMasterThatIsAwayUpToAQuarterOfTheState) {
  files.machine.table_bytes = 32 * kMiB;  // a quarter is 80 entries
  slowest = 15;
  for (const LogIndex last : {LogIndex{40}, LogIndex{60}, LogIndex{80}}) {
    apply(last);
    ASSERT_EQ(*make(), last);
  }
  EXPECT_LE(files.log.first_index(), 15U);
  apply(120);
  ASSERT_EQ(*make(), 120U);
  EXPECT_GT(files.log.first_index(), 16U);
}

}  // namespace
}  // namespace cairn
