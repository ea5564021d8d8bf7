#include "fs/admin/mirror/unit_options.h"

#include <gtest/gtest.h>
#include <sstream>

namespace cairn {
namespace {

UnitOptions unit_with(const std::string& text) {
  std::istringstream lines(text);
  return read_unit_options(lines);
}

TEST(UnitOptions, QuotesAndContinuedLinesGiveTheSameWords) {
  const std::vector<std::string> words{"--from", "ssh -T a1"};
  for (const char* value : {R"("--from 'ssh -T a1'")", R"('--from "ssh -T a1"')", R"("--from \"ssh -T a1\"")",
                            "--from 'ssh -T a1'\r", "\"--from \\\n  'ssh -T a1'\"", "\"--from\n'ssh -T a1'\"\nOTHER=1"})
    EXPECT_EQ(unit_with(std::string("CAIRN_MIRROR_OPTIONS=") + value).words, words) << value;
}

TEST(UnitOptions, TheLastAssignmentOutsideCommentsCounts) {
  EXPECT_EQ(
      unit_with("CAIRN_MIRROR_DIRECTORY=/a\n CAIRN_MIRROR_DIRECTORY = \"/b c\"\n#CAIRN_MIRROR_DIRECTORY=/d").directory,
      "/b c");
  EXPECT_EQ(unit_with("=\nCAIRN_MIRROR_DIRECTORY=\"").directory, "");
}

}  // namespace
}  // namespace cairn
