// A mount returns to its session after a silence in which another mount has changed files that it had cached.
#include <array>
#include <cerrno>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/two_kernels.h"
#include "tests/support/repetitions.h"

namespace cairn {
namespace {

enum class Absence { kCutOff, kAsleep, kWithoutProcess };

struct LongAbsence {
  Absence how;
  bool with_election;
};

// Mount 0 is the silent one.
class LongSilence : public Kernels, public testing::WithParamInterface<LongAbsence> {
 protected:
  using FilePtr = SimKernel::FilePtr;

  void SetUp() override {
    SimClusterOptions options{.mounts = 2, .client = {.names_local = true}, .kernels = true};
    options.before_mount = [this](size_t mount, ClientOptions& client) {
      if (mount == 0) watchdog_->prepare(client);
    };
    options.on_mount = [this](size_t mount, World& world, FileSystem& fs) {
      return std::make_unique<KernelMount>(world, fs, kernel(mount), mount == 0 ? &*watchdog_ : nullptr);
    };
    cluster_ = std::make_unique<SimCluster>(7, options);
    watchdog_.emplace(*cluster_, 0, [this] { return std::exchange(dies_for_, std::nullopt); });
    for (size_t mount = 0; mount < 2; ++mount)
      cluster_->kernel_node(mount).start([](World& world) { return std::make_shared<SimKernel>(world, settings()); });
    ASSERT_TRUE(cluster_->start());
    ASSERT_TRUE(simulator().run_until([this] { return kernel(0).connected() && kernel(1).connected(); }, 10s));
    session_ = cluster_->file_system(0)->session();
  }
  void TearDown() override {
    const FileSystem* fs = cluster_->file_system(0);
    EXPECT_TRUE(fs != nullptr && fs->session() == session_) << "the session has ended";
    cluster_.reset();  // before the watchdog
  }
  Simulator& simulator() { return cluster_->simulator(); }
  void put(size_t mount, const std::string& path, const std::string& content) {
    const FilePtr file = open(mount, path);
    write(mount, file, 0, content);
    EXPECT_EQ(0, run(mount, kernel(mount).fsync(file)));
    EXPECT_EQ(0, run(mount, kernel(mount).close(file)));
  }
  std::string content(size_t mount, const std::string& path) {
    const FilePtr file = open(mount, path, O_RDONLY);
    if (!file) return "not opened";
    std::string data = read(mount, file, 0, 3);  // within the size that the kernel knows, so it asks nothing more
    EXPECT_EQ(0, run(mount, kernel(mount).close(file)));
    return data;
  }

  // Returns when the session has lapsed.
  void fall_silent(Duration silence) {
    returns_at_ = simulator().now() + silence;
    SimNode& node = cluster_->mount_node(0);
    if (GetParam().how == Absence::kAsleep) node.pause();
    if (GetParam().how == Absence::kCutOff) cluster_->block_masters(node);
    if (GetParam().how == Absence::kWithoutProcess) {
      dies_for_ = silence + 1s;
      (void)begin(0, kernel(0).stat("/absent"));  // a process dies only at a message
    }
    simulator().run_for(15s);
  }
  // The mount returns when the simulation goes on.
  void end_silence() {
    if (GetParam().with_election) {
      simulator().run_for(2s);  // until the other mount has nothing to send, which could need the silent one's report
      cluster_->restart_leader(Crash::kProcess);
    }
    simulator().run_for(returns_at_ - simulator().now());
    simulator().unblock_all();
    if (cluster_->mount_node(0).paused()) cluster_->mount_node(0).resume();
  }

  std::optional<SimWatchdog> watchdog_;
  std::optional<Duration> dies_for_;
  SessionId session_;
  TimePoint returns_at_{};
};

// The long run outlasts the capabilities of open chunks, and the chunks that the mount has got in advance.
TEST_P(LongSilence, LosesNeitherLocksNorUnsyncedChanges) {
  ASSERT_EQ(0, run(0, kernel(0).mkdir("/own")));
  put(1, "/shared", "old");
  EXPECT_EQ("old", content(0, "/shared"));
  const FilePtr log = open(0, "/own/log");
  ASSERT_EQ(0, run(0, kernel(0).set_lock(log, {.type = F_WRLCK}, nullptr)));
  write(0, log, 0, "one");
  ASSERT_EQ(0, run(0, kernel(0).fsync(log)));
  const FilePtr made = open(0, "/own/made");
  write(0, made, 0, "new");
  write(0, log, 3, " two");
  fall_silent(repetitions<Duration>(150s, 58min));
  put(1, "/shared", "new");
  end_silence();
  write(0, log, 7, " three");
  EXPECT_EQ(0, run(0, kernel(0).fsync(log)));
  EXPECT_EQ(0, run(0, kernel(0).fsync(made)));
  EXPECT_EQ("new", content(0, "/shared"));
  EXPECT_EQ("new", content(1, "/own/made"));
  const FilePtr there = open(1, "/own/log");
  EXPECT_EQ("one two three", read(1, there));
  EXPECT_EQ(EAGAIN, run(1, kernel(1).set_lock(there, {.type = F_WRLCK}, nullptr)));
}

// Each file has its own job. Linux also reports the loss through the mapping's descriptor, but its model remembers no
// errors of earlier write-backs.
TEST_P(LongSilence, StoresIntoAChangedFileAreReportedAsLostAndOverwriteNothing) {
  std::vector<FilePtr> files;
  for (const char* path : {"/changed", "/unchanged"}) {
    put(1, path, "old");
    kernel(0).set_thread(run(0, kernel(0).stat(path)).value.inode, kernel(0).new_thread());
    files.push_back(open(0, path, O_RDWR));
    ASSERT_EQ(0, run(0, kernel(0).store(files.back(), 0, "S")));
  }
  fall_silent(20s);
  put(1, "/changed", "new");
  end_silence();
  EXPECT_EQ(EIO, run(0, kernel(0).fsync(open(0, "/changed", O_RDONLY))));
  EXPECT_EQ("new", content(0, "/changed"));
  EXPECT_EQ("new", content(1, "/changed"));
  const bool is_lost = GetParam().with_election;  // a new leader does not know which files have changed
  EXPECT_EQ(is_lost ? EIO : 0, run(0, kernel(0).fsync(open(0, "/unchanged", O_RDONLY))));
  EXPECT_EQ(is_lost ? "old" : "Sld", content(1, "/unchanged"));
  kernel(0).set_thread(run(0, kernel(0).stat("/changed")).value.inode, kernel(0).new_thread());
  const FilePtr again = open(0, "/changed", O_RDWR);
  ASSERT_EQ(0, run(0, kernel(0).store(again, 0, "f")));
  EXPECT_EQ(0, run(0, kernel(0).fsync(again)));
  EXPECT_EQ("few", content(1, "/changed"));
}

// The kernel keeps a page that was written as a whole, although no program has read the file.
TEST_P(LongSilence, AnOpenThatOvertakesTheRecallFindsNoOldPages) {
  put(0, "/written", std::string(kSimPageBytes, 'o'));
  const Sys<SimKernel::InodePtr> held = run(0, kernel(0).hold("/written"));
  EXPECT_EQ("ooo", content(1, "/written"));  // lowers the lease
  fall_silent(20s);
  put(1, "/written", "new");
  end_silence();
  for (size_t i = 0; i < cluster_->masters(); ++i)  // recalls follow a logged renewal
    cluster_->master(i).disks().at(0).hang_until(simulator().now() + 500ms);
  const Sys<FilePtr> file = run(0, kernel(0).open_held(held.value, O_RDONLY));
  ASSERT_EQ(0, file.error);
  EXPECT_EQ("new", read(0, file.value, 0, 3));
}

TEST_P(LongSilence, AWriteThatWaitedForItsLeaseSucceeds) {
  put(1, "/file", "old");
  const FilePtr file = open(0, "/file", O_RDWR);
  EXPECT_EQ("old", read(0, file));
  cluster_->block_masters(cluster_->mount_node(0));
  const auto written = begin(0, kernel(0).write(file, 0, "f"));
  simulator().run_for(10ms);
  fall_silent(20s);
  put(1, "/file", "new");
  end_silence();
  ASSERT_TRUE(simulator().run_until([&] { return written->has_value(); }, 20s));
  EXPECT_EQ(0, (*written)->error);
  EXPECT_EQ("few", content(1, "/file"));
}

INSTANTIATE_TEST_SUITE_P(All, LongSilence,
                         testing::Values(LongAbsence{Absence::kCutOff, false}, LongAbsence{Absence::kAsleep, false},
                                         LongAbsence{Absence::kAsleep, true},
                                         LongAbsence{Absence::kWithoutProcess, false},
                                         LongAbsence{Absence::kWithoutProcess, true}));

}  // namespace
}  // namespace cairn
