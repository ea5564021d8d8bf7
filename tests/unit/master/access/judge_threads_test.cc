// Rights are checked on one thread, while another one applies entries.
#include <atomic>
#include <thread>

#include "master/access/judge.h"
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

using JudgeThreads = MachineTest;

TEST_F(JudgeThreads, AFileThatMovesWithinAnExportIsNeverOutsideOfIt) {
  constexpr int kMoves = 300;
  const InodeId top = directory(kRootInode, "top");
  const ExportRule rule{.directory = top, .path = "/top", .client = "guest", .groups = {}};
  ASSERT_TRUE(leader.tell(SetExport{.rule = rule}));
  const ClientAccess access({rule}, {.certificate = "guest", .host = ""});
  InodeId from = directory(top, "0");
  const InodeId moved = file(from, "f");
  std::atomic<int> checks = 0, outside = 0;
  std::jthread checker([&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); ++checks) {
      const Result<Found> found = find_wanted(machine(), ReadMode::kMayBlock, access, session, {.inode = moved});
      if (!found || found->begins != top) ++outside;
    }
  });
  for (int i = 0; i < kMoves; ++i) {
    const InodeId to = directory(top, std::to_string(i + 1));
    for (const int before = checks; checks == before;)
      std::this_thread::yield();
    const std::vector<Reply> replies = leader.entry(
        {leader.mutation(session, RenameOp{.parent = from, .name = "f", .new_parent = to, .new_name = "f"}),
         leader.mutation(session, RmdirOp{top, std::to_string(i)})});
    ASSERT_TRUE(replies.at(0) && replies.at(1));
    from = to;
  }
  EXPECT_EQ(outside, 0);
}

}  // namespace
}  // namespace cairn
