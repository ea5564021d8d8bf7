#include "common/base/shell_word.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

TEST(ShellWord, QuotesOnlyAsMuchAsAShellNeeds) {
  EXPECT_EQ(shell_word("/mnt/cairn/db-1"), "/mnt/cairn/db-1");
  EXPECT_EQ(shell_word(""), "\"\"");
  EXPECT_EQ(shell_word("R&D (old)"), "\"R&D (old)\"");
  EXPECT_EQ(shell_word("c$"), "$'c$'");
  EXPECT_EQ(shell_word("it's\\\n"), R"($'it\'s\\\n')");
}

}  // namespace
}  // namespace cairn
