#include "fs/client/view.h"

#include <gtest/gtest.h>

#include "tests/unit/fs/client/idle_client.h"

namespace cairn {
namespace {

// A program calls chmod while a commit is on its way, and then lists the directory.
TEST(View, AnAnswerThatCountsACommitDoesNotHideAChangeInTheJournal) {
  IdleClient client;
  Attributes masters{.inode = InodeId(3), .mode = 0600, .nlink = 1, .change = 4};
  Attributes here = masters;
  here.mode = 0640;
  ++here.change;
  client->inodes.changed_locally(here);
  client->inodes.get(here.inode).in_journal = true;
  ++masters.change;
  EXPECT_EQ(client->view.seen(masters).mode, 0640u);
}

}  // namespace
}  // namespace cairn
