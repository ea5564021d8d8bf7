// The conversions between copies and parts: when they happen, and that no death of a process loses data.
#include <gmock/gmock.h>

#include "tests/sim/coded_fixture.h"
#include "tests/sim/repair_fixture.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class Conversion : public CodedTest {
 protected:
  bool is_begun() {
    const ChunkRecord chunk = chunk_of("f").chunk;
    return chunk.parts && !chunk.is_coded();
  }
  // Conversions then take a few seconds.
  void slow_down() {
    for (size_t i = 0; i < cluster().servers(); ++i)
      cluster().server(i).downlink().bytes_per_second = 400 * kKiB;
  }
};

TEST_F(Conversion, HalvesTheSpace) {
  for (const size_t servers : {3U, 4U, 6U, 9U}) {
    start(quickly(servers));
    make("f", 4 * kMiB);
    EXPECT_EQ(stored_bytes(), 12 * kMiB);
    ASSERT_NO_FATAL_FAILURE(code_all());
    EXPECT_LT(stored_bytes(), 6 * kMiB + 32 * kKiB);
    for (size_t i = 0; i < servers; ++i)
      EXPECT_LE(stored_on(i).size(), servers < 6 ? 2U : 1U);
    EXPECT_EQ(status().cold.value().coded_bytes, 4 * kMiB);
    expect_intact();
  }
}

TEST_F(Conversion, WaitsUntilTheChunkIsColdAndLeavesOtherFilesAlone) {
  SimClusterOptions options{.chunkservers = 3};
  options.master.chunks.cold_after_ms = 120'000;
  start(options);
  make("f");
  make("small", 100 * kKiB);
  make("other");
  set_cold_goal("f");
  set_cold_goal("small");
  pass(100s);
  EXPECT_EQ(cold_form(chunk_of("f").chunk), ColdForm::kWarm);
  ASSERT_TRUE(write("f", 0, "again"));
  pass(100s);
  EXPECT_EQ(cold_form(chunk_of("f").chunk), ColdForm::kWarm);
  EXPECT_TRUE(soon([&] { return chunk_of("f").chunk.is_coded(); }));
  EXPECT_EQ(cold_form(chunk_of("small").chunk), ColdForm::kSmall);
  EXPECT_EQ(cold_form(chunk_of("other").chunk), std::nullopt);

  ASSERT_TRUE(user().set_cold_goal(files_["other"].inode, kFourPlusTwo.number, /*now=*/true));
  pass(10s);
  EXPECT_TRUE(chunk_of("other").chunk.is_coded());
}

TEST_F(Conversion, FollowsEachChangeOfTheColdGoal) {
  start(quickly(4));
  make("f");
  const auto has = [&](size_t copies, size_t parts) {
    return soon([&] {
      const ChunkRecord chunk = chunk_of("f").chunk;
      return chunk.replicas.size() == copies && chunk.pieces().size() == copies + parts && is_tidy();
    });
  };
  set_cold_goal("f", 2);
  EXPECT_TRUE(has(2, 0));
  ASSERT_TRUE(write("f", 10, "warm"));
  set_cold_goal("f");
  EXPECT_TRUE(has(0, 6));
  set_cold_goal("f", 1);
  EXPECT_TRUE(has(1, 0));
  set_cold_goal("f");
  EXPECT_TRUE(has(0, 6));
  set_cold_goal("f", {});
  EXPECT_TRUE(has(3, 0));
  EXPECT_EQ(machine().counters().cold, ColdCounters());
  expect_intact();
}

TEST_F(Conversion, KeepsItsRateOnlyBesideClients) {
  SimClusterOptions options = quickly(3);
  options.master.chunks.conversion_bytes_per_second = 400 * kKiB;
  for (const bool busy : {true, false}) {
    start(options);
    make("f", 8 * kMiB);  // the first MiB of a part does not wait
    make("g", 100);
    pass(20s);
    const auto work_for = [&](int seconds) {
      for (int i = 0; i < seconds; ++i) {
        if (busy) ASSERT_TRUE(write("g", 0, "busy"));
        pass(1s);
      }
    };
    work_for(3);
    set_cold_goal("f");
    work_for(15);
    EXPECT_NE(chunk_of("f").chunk.is_coded(), busy);
    EXPECT_TRUE(soon([&] { return chunk_of("f").chunk.is_coded(); }));
  }
}

TEST_F(Conversion, SlowsDownWhenClientsArrive) {
  SimClusterOptions options = quickly(3);
  options.master.chunks.conversion_bytes_per_second = 400 * kKiB;
  start(options);
  make("f", 24 * kMiB);
  make("g", 100);
  pass(20s);
  set_cold_goal("f");
  ASSERT_TRUE(cluster().simulator().run_until([&] { return chunk_of("f").chunk.parts.has_value(); }, kLongEnough));
  for (int second = 0; second < 15; ++second) {  // at its first speed, the conversion takes 5 s
    ASSERT_TRUE(write("g", 0, "busy"));
    pass(1s);
  }
  EXPECT_FALSE(chunk_of("f").chunk.is_coded());
  EXPECT_TRUE(soon([&] { return chunk_of("f").chunk.is_coded(); }));
}

TEST_F(Conversion, NeedsThreeMachines) {
  start(quickly(2));
  make("f");
  set_cold_goal("f");
  pass(30s);
  EXPECT_EQ(chunk_of("f").chunk.replicas.size(), 2U);
  EXPECT_THAT(warnings(), HasSubstr("4+2 needs 3 machines"));
}

TEST_F(Conversion, GivesWayToAWriter) {
  start(quickly(6));
  make("f");
  slow_down();
  set_cold_goal("f");
  ASSERT_TRUE(cluster().simulator().run_until([&] { return is_begun(); }, 1min));
  const TimePoint began = cluster().simulator().now();
  ASSERT_TRUE(write("f", kOddBytes - 10, "written during the conversion"));
  EXPECT_LT(cluster().simulator().now() - began, 3s);
  ASSERT_NO_FATAL_FAILURE(code_all());
  expect_intact();
  EXPECT_EQ(user().check_parts(false).value(), 1U);
}

TEST_F(Conversion, KeepsTheCopiesWhileADiskIsFull) {
  start(quickly(3));
  make("f");
  set_cold_goal("f");
  ASSERT_TRUE(cluster().simulator().run_until([&] { return is_begun(); }, 1min));
  MemoryDisk& disk = cluster().server(0).memory_disk();
  const DiskSpace space = disk.space("/").value();
  disk.set_capacity(space.total_bytes - space.free_bytes + 100 * kKiB);
  // Delays the orders until the server has measured its disk. Before that, the parts would fit into its open segment.
  const auto usual = std::exchange(cluster().server(0).downlink().bytes_per_second, 200);
  pass(1500ms);
  cluster().server(0).downlink().bytes_per_second = usual;
  pass(1min);
  EXPECT_TRUE(all_are(ColdForm::kWaiting) && is_tidy());
  EXPECT_THAT(warnings(), HasSubstr("cold data stays in copies"));
  expect_intact();
  disk.set_capacity(space.total_bytes);
  ASSERT_NO_FATAL_FAILURE(code_all());
  expect_intact();
}

// ---- deaths

enum class Change : uint8_t { kCoding, kDecoding, kWriting, kRebuilding };

// The parameters: what happens, and whether the master dies or a chunkserver.
class ConversionDeath : public CodedTest, public testing::WithParamInterface<std::tuple<Change, bool>> {
 protected:
  static Change change() { return std::get<0>(GetParam()); }
  static constexpr const char* kNew = "new";

  void prepare() {
    SimClusterOptions options = quickly(change() == Change::kRebuilding ? 4 : 3);
    // As with copies, only the audit finds a rebuilt part that a dying leader has not logged.
    if (change() == Change::kRebuilding) options.master.chunks.audit_period_ms = 60'000;
    start(options);
    make("f", 50'001);
    if (change() != Change::kCoding) code_all();
    written_ = std::make_shared<std::optional<Result<void>>>();
    lost_.reset();
    if (change() == Change::kCoding) set_cold_goal("f");
    if (change() == Change::kDecoding) set_cold_goal("f", {});
    if (change() == Change::kWriting)
      cluster().mount_node(0).spawn(
          keep_result(write_durably(*cluster().file_system(0), files_["f"].inode, 0, kNew), written_));
    if (change() != Change::kRebuilding) return;
    lost_ = holder("f", 0);
    kill(*lost_);
  }
  bool has_ended() {
    if (change() == Change::kWriting) return written_->has_value();
    const ChunkRecord chunk = chunk_of("f").chunk;
    if (lost_) return holder("f", 0) != *lost_;
    return chunk.is_coded() == (change() == Change::kCoding);
  }
  // Counts the victim's points from `from` on. False if the change has ended before the point `last`.
  bool dies_at(TimePoint from, int last) {
    const size_t server = (lost_.value_or(0) + 1) % cluster().servers();
    SimNode& victim = std::get<1>(GetParam()) ? cluster().master() : cluster().server(server);
    int points = 0;
    victim.may_die([&] { return cluster().simulator().now() >= from && points++ == last; });
    cluster().simulator().run_until([&] { return points > last || has_ended(); }, 1min);
    victim.may_die({});
    if (points <= last) return false;
    pass(last % 3 * 1s);
    victim.crash(last % 2 == 0 ? Crash::kPower : Crash::kProcess);
    victim.start();
    return true;
  }
  void expect_recovery() {
    ASSERT_TRUE(soon([&] { return cluster().leading_master() && has_ended() && is_tidy(); }));
    if (*written_) {
      ASSERT_TRUE(written_->value()) << written_->value().error().message();
      files_["f"].content.replace(0, std::string_view(kNew).size(), kNew);
    }
    for (size_t i = 0; i < cluster().servers(); ++i) {
      if (i == lost_) continue;
      cluster().server(i).crash(Crash::kPower);
      cluster().start_server(i);
    }
    ASSERT_TRUE(soon([&] { return is_tidy(); }));
    expect_intact();
    const Result<uint64_t> checked = user().check_parts(false);
    EXPECT_TRUE(checked) << checked.error().message();
  }

  std::shared_ptr<std::optional<Result<void>>> written_;
  std::optional<size_t> lost_;
};

TEST_P(ConversionDeath, BeforeAndAfterEachMessageLosesNothing) {
  ASSERT_NO_FATAL_FAILURE(prepare());
  ASSERT_FALSE(dies_at(kNever, 0));
  ASSERT_TRUE(has_ended());
  const TimePoint from = cluster().simulator().now() - 200ms;  // each run is the same up to the death
  int last = 0;
  for (;; last += sampled(5, 1)) {
    SCOPED_TRACE(last);
    ASSERT_NO_FATAL_FAILURE(prepare());
    if (!dies_at(from, last)) break;
    ASSERT_NO_FATAL_FAILURE(expect_recovery());
  }
  EXPECT_GE(last, 2);
}

INSTANTIATE_TEST_SUITE_P(All, ConversionDeath,
                         testing::Combine(testing::Values(Change::kCoding, Change::kDecoding, Change::kWriting,
                                                          Change::kRebuilding),
                                          testing::Bool()));

}  // namespace
}  // namespace cairn
