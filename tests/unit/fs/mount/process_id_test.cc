#include "fs/mount/process_id.h"

#include <gtest/gtest.h>
#include <unistd.h>

namespace cairn {
namespace {

TEST(ProcessId, AnIdThatWasUsedAgainIsAnotherProcess) {
  std::optional<ProcessId> self = find_process(::getpid());
  ASSERT_TRUE(self);
  EXPECT_TRUE(is_alive(*self));
  EXPECT_FALSE(is_alive({.pid = self->pid, .start_time = self->start_time + 1}));
  EXPECT_FALSE(is_alive({}));
  EXPECT_FALSE(find_process(1 << 30));
  EXPECT_FALSE(is_zombie(::getpid()));
}

}  // namespace
}  // namespace cairn
