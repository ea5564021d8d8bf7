// Goals as people write them.
#include "fs/admin/files/goal_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fs/admin/cluster/survival_text.h"

namespace cairn {
namespace {

TEST(GoalText, ACodeSetsOnlyTheColdGoal) {
  const FileGoal coded = parse_goal("4+2@disk").value();
  EXPECT_EQ(coded.copies, 0);
  EXPECT_EQ(to_string(coded.cold.value()), "4+2@disk");
  const FileGoal copies = parse_goal("3@flash").value();
  EXPECT_EQ(describe_goal(copies), "goal 3@flash, at least 0");
  EXPECT_FALSE(copies.cold);
}

TEST(GoalText, AMovedFileGetsTheCommandForTheColdGoalOfItsDirectory) {
  const FileGoal cold = parse_goal("4+2@disk").value(), plain = parse_goal("3").value();
  EXPECT_THAT(describe_missing_cold_goal(plain, cold, "old/f"),
              testing::HasSubstr("'cairn goal set -r old/f --cold 4+2@disk'"));
  EXPECT_EQ(describe_missing_cold_goal(cold, cold, "old/f"), "");
  EXPECT_EQ(describe_missing_cold_goal(plain, plain, "old/f"), "");
}

TEST(GoalText, ColdGoalsAreShownAsTheyWereTyped) {
  for (const char* text : {"none", "1", "9@disk", "4+2"})
    EXPECT_EQ(to_string(parse_cold_goal(text).value()), text);
}

TEST(GoalText, OtherWordsAreRefusedWithTheValidForms) {
  for (const char* text : {"", "0", "10", "6+3", "4+", "4+2@", "@disk", "-1", "none@disk", "4 + 2"}) {
    EXPECT_THAT(parse_goal(text).error().context, ::testing::HasSubstr("4+2")) << text;
    EXPECT_THAT(parse_cold_goal(text).error().context, ::testing::HasSubstr("or none")) << text;
  }
}

TEST(GoalText, SaysWhatTheClusterSurvives) {
  using ::testing::HasSubstr;
  const Losses losses{.readable = true, .disks = 2, .chunkservers = 1, .machines = 1, .domains = {{1, 0, "a"}}};
  EXPECT_THAT(describe_coding({.survives = losses, .warning = "mind"}, true),
              HasSubstr("survives: any 2 disks, any 1 machine, no domain like \"a\"\nwarning: mind"));
  EXPECT_THAT(describe_coding({}, true), HasSubstr("is not known"));
  EXPECT_THAT(describe_coding({.obstacle = "it rains"}, true), HasSubstr("stay in copies for now, because it rains"));
}

}  // namespace
}  // namespace cairn
