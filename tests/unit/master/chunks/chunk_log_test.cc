#include "master/chunks/chunk_log.h"

#include <chrono>
#include <filesystem>
#include <fstream>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <string>
#include <unistd.h>
#include <vector>

namespace cairn {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class HandClock final : public Clock {
 public:
  TimePoint now() const override { return at; }
  WallTime wall() const override { return {}; }
  TimerId call_at(TimePoint, std::move_only_function<void()>) override { return 1; }
  void cancel(TimerId) override {}
  TimePoint at = TimePoint{} + std::chrono::hours(1);
};

class ChunkLogTest : public ::testing::Test {
 protected:
  void SetUp() override { start_logging("test", LogLevel::kInfo, path_); }
  void TearDown() override {
    start_logging("test", LogLevel::kWarning);
    std::filesystem::remove(path_);
  }
  // The lines that were logged since the last call.
  std::vector<std::string> lines() {
    std::ifstream in(path_);
    std::vector<std::string> all;
    for (std::string line; std::getline(in, line);)
      all.push_back(line.substr(line.find(" test ") + 6));
    std::vector<std::string> fresh(all.begin() + static_cast<ptrdiff_t>(seen_), all.end());
    seen_ = all.size();
    return fresh;
  }
  void minute() {
    clock_.at += std::chrono::minutes(1);
    log_.tell();
  }

  const std::string path_ = std::filesystem::temp_directory_path() / ("cairn_chunk_log_" + std::to_string(::getpid()));
  size_t seen_ = 0;
  HandClock clock_;
  ChunkLog log_{clock_};
};

TEST_F(ChunkLogTest, WhatWorksIsOneLineAMinute) {
  for (int i = 0; i < 1204; ++i)
    log_.done(ChunkLog::Done::kRepaired, 1, "master.repaired", "chunk={}", i);
  log_.done(ChunkLog::Done::kDeleted, 7, "master.deleted", "{}", "");
  EXPECT_THAT(lines(), IsEmpty());
  minute();
  EXPECT_THAT(lines(), ElementsAre("master.chunks repaired=1204 deleted=7 seconds=60"));
  minute();
  EXPECT_THAT(lines(), IsEmpty());
}

TEST_F(ChunkLogTest, EachReasonOfAFailureIsToldAtOnceAndThenCounted) {
  const Error silent(ErrorCode::kTooFewReplicas, "no server answers");
  for (int i = 0; i < 50; ++i)
    log_.failed("master.recovery_failed", silent, "chunk={}", i);
  log_.failed("master.recovery_failed", Error(ErrorCode::kNoSpace), "chunk={}", 50);
  EXPECT_THAT(lines(), ElementsAre(HasSubstr("chunk=0 error="), HasSubstr("chunk=50 error=")));
  minute();
  EXPECT_THAT(lines(),
              ElementsAre(HasSubstr("chunk=49 error=\"too_few_replicas: no server answers\" again=49 seconds=60")));
  minute();
  EXPECT_THAT(lines(), IsEmpty());
  log_.failed("master.recovery_failed", silent, "chunk={}", 1);
  EXPECT_THAT(lines(), ElementsAre(HasSubstr("chunk=1 error=")));
}

}  // namespace
}  // namespace cairn
