#include "chunkserver/servers_by_label.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

ChunkServerSettings settings() {
  ChunkServerSettings settings;
  settings.folders = {"/ssd1/cairn", "/disk1", "/ssd2/cairn", "/disk2", "/old"};
  settings.labels = {"here"};
  settings.listen = "0.0.0.0:9410";
  settings.advertise = "10.0.0.1:9410";
  return settings;
}

TEST(SplitByLabels, WithoutAnyThereIsOneServer) {
  const std::vector<ChunkServerSettings> all = split_by_labels(settings(), {}).value();
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].folders, settings().folders);
  EXPECT_EQ(all[0].listen, "0.0.0.0:9410");
  EXPECT_FALSE(all[0].others_here);
}

TEST(SplitByLabels, DirectoriesWithTheSameLabelsAreAServer) {
  const std::vector<std::string> labels = {"/ssd1/cairn=flash", "/ssd2/cairn=flash", "/old=slow", "/old=here"};
  const std::vector<ChunkServerSettings> all = split_by_labels(settings(), labels).value();
  ASSERT_EQ(all.size(), 3u);
  EXPECT_THAT(all[0].folders, ElementsAre("/disk1", "/disk2"));
  EXPECT_THAT(all[0].labels, ElementsAre("here"));
  EXPECT_THAT(all[1].folders, ElementsAre("/ssd1/cairn", "/ssd2/cairn"));
  EXPECT_THAT(all[1].labels, ElementsAre("here", "flash"));
  EXPECT_THAT(all[1].advertise, HasSubstr("10.0.0.1:9420"));
  EXPECT_THAT(all[2].labels, ElementsAre("here", "slow"));
  EXPECT_THAT(all[2].listen, HasSubstr("0.0.0.0:9430"));
  EXPECT_THAT(all[2].others_here, testing::Optional(IsEmpty()));
}

TEST(DiskProbation, PausesGrowUntilTheDiskHasWorkedForLong) {
  DiskProbation probation;
  TimePoint now(1s);
  const auto time_out_of_use = [&] {
    const TimePoint began = now;
    probation.begin({.folder = "/a", .why = "hangs", .normal_probe = 1s}, now);
    while (!probation.release_passed(now).empty())
      probation.probed("/a", 1ms, now += 10s);
    return now - began;
  };
  for (const Duration expected : {10s, 30s, 60s, 120s})
    EXPECT_EQ(time_out_of_use(), expected);
  now += std::chrono::minutes(59);  // as with hourly backups
  EXPECT_EQ(time_out_of_use(), 10s);
  EXPECT_EQ(time_out_of_use(), 30s);
}

TEST(CheckKinds, NamesWhatIsWrong) {
  ChunkServerSettings server = settings();
  server.kinds = {"/disk1=hdd", "//old/=flash"};
  EXPECT_TRUE(check_kinds(server));
  const std::vector<std::pair<std::string, std::string>> cases = {{"hdd", "is not DIRECTORY=hdd"},
                                                                  {"/disk2=ssd", "is not DIRECTORY=hdd"},
                                                                  {"/disk9=hdd", "/disk9 is not among"},
                                                                  {"/disk1=flash", "/disk1 has two entries"}};
  for (const auto& [wrong, message] : cases) {
    server.kinds = {"/disk1=hdd", wrong};
    const Result<void> checked = check_kinds(server);
    ASSERT_TRUE(checked.failed_with(ErrorCode::kInvalid)) << wrong;
    EXPECT_THAT(checked.error().message(), HasSubstr(message));
  }
}

TEST(CheckKinds, TheIndexIsOutsideOfTheDataDirectories) {
  ChunkServerSettings server = settings();
  for (const char* index : {"ssd", "/disk1", "/disk1/index", "/ssd\n"}) {
    server.index = index;
    EXPECT_TRUE(check_kinds(server).failed_with(ErrorCode::kInvalid)) << index;
  }
  server.index = "/disk10";
  EXPECT_TRUE(check_kinds(server));
}

TEST(SplitByLabels, WhatIsWrongIsNamed) {
  for (const char* wrong : {"flash", "/disk1=", "/disk9=flash"}) {
    Result<std::vector<ChunkServerSettings>> all = split_by_labels(settings(), {wrong});
    ASSERT_TRUE(all.failed_with(ErrorCode::kInvalid)) << wrong;
    EXPECT_THAT(all.error().message(), HasSubstr("store.labels"));
  }
  ChunkServerSettings high = settings();
  high.listen = "0.0.0.0:65530";
  EXPECT_TRUE(split_by_labels(high, {}));
  EXPECT_TRUE(split_by_labels(high, {"/disk1=flash"}).failed_with(ErrorCode::kInvalid));
}

}  // namespace
}  // namespace cairn
