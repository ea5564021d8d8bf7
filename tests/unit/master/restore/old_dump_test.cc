// A leader upgrades the state of an earlier release before it serves.
#include <gtest/gtest.h>

#include "master/core/dump_maker.h"
#include "master/restore/import.h"
#include "tests/unit/master/namespace/machine_fixture.h"
#include "tests/unit/master/service/sim_master.h"

namespace cairn {
namespace {

TEST(OldDump, GetsAllUpgrades) {
  Leader old;
  old.make_old_cluster();
  testing::SimMaster master(1, {});
  SimNode& node = master.node();
  ASSERT_TRUE(DumpMaker(old.machine().records(), "test", 0).write_to(node.disk(), "/dump"));
  const ImportOptions options{.dump = "/dump",
                              .folder = "/restored",
                              .address = "master:9400",
                              .master = MasterId{9},
                              .boot_id = node.boot_id(),
                              .open_kv = open_memory_store};
  ASSERT_TRUE(import_dump(node.disk(), options));
  master.restart_on("/restored");
  testing::SimClient admin(master, "desk", "");
  const CounterRecord counters = master.server()->machine().counters();
  EXPECT_EQ(counters.level, kFirstStoredLevel);
  EXPECT_EQ(counters.trees.name_index, NameIndex::kComplete);
  EXPECT_TRUE(counters.trees.upgraded && counters.trees.keeps_links && counters.needs_level_12);
}

}  // namespace
}  // namespace cairn
