// With `names=sync`, a close that succeeds has made the file durable.
#include <array>
#include <cerrno>

#include "tests/sim/two_kernels.h"

namespace cairn {
namespace {

class DurableClose : public Kernels {
 protected:
  void SetUp() override {
    SimKernelSettings one_thread = settings();
    one_thread.thread = 7;
    silence_ends_sessions_ = true;
    start(one_thread, {.names_local = false});
    pass(2s);
  }
  void pass(Duration time) { cluster_->simulator().run_for(time); }
  int close(const SimKernel::FilePtr& file) { return run(0, kernel(0).close(file)); }
  SimKernel::FilePtr written(const std::string& path, const std::string& data) {
    SimKernel::FilePtr file = open(0, path);
    write(0, file, 0, data);
    return file;
  }
  // The writing mount dies, and all chunkservers lose power.
  void lose_power() {
    cluster_->mount_node(0).crash(Crash::kPower);
    for (size_t i = 0; i < 3; ++i) {
      cluster_->server(i).crash(Crash::kPower);
      cluster_->start_server(i);
    }
    pass(20s);
  }
  std::string content_elsewhere(const std::string& path) {
    const SimKernel::FilePtr file = open(1, path, O_RDONLY);
    return file ? read(1, file) : "";
  }
  void pause_servers() {
    for (size_t i = 0; i < 3; ++i)
      cluster_->server(i).pause();
  }
  void resume_servers() {
    for (size_t i = 0; i < 3; ++i)
      cluster_->server(i).resume();
  }
};

TEST_F(DurableClose, ANewFileSurvivesItsMount) {
  ASSERT_EQ(0, close(written("/f", "data")));
  lose_power();
  EXPECT_EQ("data", content_elsewhere("/f"));
}

TEST_F(DurableClose, EachCloseIsDurableWhileAnotherHandleIsOpen) {
  const SimKernel::FilePtr other = written("/f", "one");
  ASSERT_EQ(0, close(open(0, "/f")));
  const SimKernel::FilePtr file = open(0, "/f");
  write(0, file, 3, "two");
  ASSERT_EQ(0, close(file));
  lose_power();
  EXPECT_EQ("onetwo", content_elsewhere("/f"));
}

TEST_F(DurableClose, StoresBeforeTheCloseSurvive) {
  ASSERT_EQ(0, close(written("/f", "old")));
  const SimKernel::FilePtr file = open(0, "/f");
  ASSERT_EQ(0, run(0, kernel(0).store(file, 0, "new")));
  ASSERT_EQ(0, close(file));
  lose_power();
  EXPECT_EQ("new", content_elsewhere("/f"));
}

// `cp -a` sets the time before the close, and rsync after it. A recovery would advance it.
TEST_F(DurableClose, TimesThatProgramsHaveSetStay) {
  const SimKernel::FilePtr before = written("/before", "data"), after = written("/after", "data");
  const SimKernel::FilePtr path = open(0, "/after", O_RDONLY);
  ASSERT_EQ(0, run(0, kernel(0).set_mtime(before, 1000s)));
  ASSERT_EQ(0, close(before));
  ASSERT_EQ(0, run(0, kernel(0).fsync(after)));
  ASSERT_EQ(0, close(after));
  ASSERT_EQ(0, run(0, kernel(0).set_mtime(path, 2000s)));
  lose_power();
  EXPECT_EQ(1000s, run(1, kernel(1).stat("/before")).value.mtime);
  EXPECT_EQ(2000s, run(1, kernel(1).stat("/after")).value.mtime);
}

TEST_F(DurableClose, ItFailsIfTheMastersDoNotAnswer) {
  ASSERT_EQ(0, close(written("/first", "gets chunks in advance")));
  const SimKernel::FilePtr file = written("/f", "data");
  cluster_->pause_masters();
  EXPECT_EQ(EIO, close(file));
}

TEST_F(DurableClose, ReadersDoNotWaitForTheFilesWriter) {
  const SimKernel::FilePtr writer = written("/f", "data"), reader = open(0, "/f", O_RDONLY);
  pause_servers();
  const auto closed = begin(0, kernel(0).close(reader));
  pass(10ms);
  EXPECT_EQ(0, *closed);
}

// One entry creates the file, and one commits and seals it. Each grant of chunks serves 64 files.
TEST_F(DurableClose, ASmallFileTakesTwoEntriesOfTheLog) {
  constexpr uint64_t kFiles = 100, kOthersMax = 15;
  const uint64_t before = cluster_->machine().applied_index();
  for (uint64_t i = 0; i < kFiles; ++i) {
    ASSERT_EQ(0, close(written("/" + std::to_string(i), "data")));
    pass(50ms);  // so that a later seal would need an entry of its own
  }
  const uint64_t entries = cluster_->machine().applied_index() - before;
  pass(5s);
  const uint64_t when_idle = cluster_->machine().applied_index() - before - entries;
  EXPECT_LE(entries, 2 * kFiles + when_idle + kOthersMax);
}

TEST_F(DurableClose, AProgramThatExitsWaitsForIt) {
  const SimKernel::FilePtr file = written("/f", "data");
  pause_servers();
  kernel(0).begin_exit();
  const auto closed = begin(0, kernel(0).close(file));
  pass(1s);
  EXPECT_EQ(std::nullopt, *closed);
  resume_servers();
  pass(5s);
  EXPECT_EQ(0, *closed);
}

TEST_F(DurableClose, AnExitWaitsOnlyOnceForAllItsFiles) {
  const std::array files{written("/a", "data"), written("/b", "data"), written("/c", "data"), written("/d", "data")};
  pause_servers();
  kernel(0).begin_exit();
  const TimePoint began = cluster_->simulator().now();
  for (const SimKernel::FilePtr& file : files) {
    const auto closed = begin(0, kernel(0).close(file));
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return closed->has_value(); }, 5min));
  }
  EXPECT_LE((cluster_->simulator().now() - began) / 1s, ClientOptions().request_timeout / 1s + 1);
}

TEST_F(DurableClose, AnExitWaitsForAllClosesThatTheServersAnswer) {
  std::vector<SimKernel::FilePtr> files;
  for (int i = 0; i < 80; ++i)
    files.push_back(written("/" + std::to_string(i), "data"));
  kernel(0).begin_exit();
  for (const SimKernel::FilePtr& file : files) {
    pause_servers();
    write(0, file, 0, "more");
    const auto closed = begin(0, kernel(0).close(file));
    pass(900ms);
    resume_servers();
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return closed->has_value(); }, 1min));
    ASSERT_EQ(0, *closed);
  }
}

TEST_F(DurableClose, AKilledProgramDoesNotWaitAndItsDataIsKept) {
  const SimKernel::FilePtr file = written("/f", "data");
  pause_servers();
  kernel(0).begin_exit();
  const auto closed = begin(0, kernel(0).close(file));
  pass(200ms);
  kernel(0).kill_waiting();
  pass(200ms);
  EXPECT_EQ(EINTR, *closed);
  resume_servers();
  pass(5s);
  lose_power();
  EXPECT_EQ("data", content_elsewhere("/f"));
}

}  // namespace
}  // namespace cairn
