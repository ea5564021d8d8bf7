#include "fs/client/recall.h"

#include <gtest/gtest.h>
#include <memory>

#include "tests/unit/fs/client/write/file_cluster.h"

namespace cairn {
namespace {

Task<bool> handled(Client& client, Recall recall) {
  co_await client.recalls.handle(std::move(recall));
  co_return true;
}

// The kernel has locked the pages of a held READ, and could not drop them for the second recall.
TEST(Recall, ReleasesTheReadsThatThePreviousOneHeld) {
  FileCluster cluster;
  Client& client = cluster.client();
  Inode& inode = cluster.inode();
  TaskGroup tasks(cluster.world().executor(), cluster.world().clock());
  const FileSystem::HandleId handle = client.handles.add(inode, {.read = true}, kNoJob);
  inode.recalls = std::make_unique<PendingRecalls>();
  inode.file->hold_reads = true;
  auto read = FileCluster::begin(tasks, client.read(handle, 0, 1, 0));
  cluster.simulator.run_for(1s);
  ASSERT_FALSE(read->has_value());

  Recall second;
  second.inode = inode.id();
  second.kind = RecallKind::kAttributes;
  EXPECT_TRUE(cluster.run(tasks, handled(client, second)));
  EXPECT_TRUE(cluster.simulator.run_until([&] { return read->has_value(); }, 1s));
}

}  // namespace
}  // namespace cairn
