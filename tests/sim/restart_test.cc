// A program works on a mount whose process dies before or after one message, for each of its messages in turn. The
// program must not notice, and another mount must see exactly its work.
#include <cerrno>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/fuse.h>
#include <memory>
#include <string>
#include <vector>

#include "common/base/log.h"
#include "tests/sim/keep_result.h"
#include "tests/support/repetitions.h"
#include "tests/support/sim_kernel_mount.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;
using FilePtr = SimKernel::FilePtr;

Task<FilePtr> opened(SimKernel* kernel, std::string path, int flags) {
  const Sys<FilePtr> file = co_await kernel->open(path, flags);
  CHECK(file.error == 0);
  co_return file.value;
}

// Returns the content, or the error as text.
Task<std::string> content(SimKernel* kernel, std::string path) {
  const Sys<FilePtr> file = co_await kernel->open(path, O_RDONLY);
  if (!file) co_return "error " + std::to_string(file.error);
  const Sys<std::string> data = co_await kernel->read(file.value, 0, kSimPageBytes);
  const int closed = co_await kernel->close(file.value);
  co_return data&& closed == 0 ? data.value : "unreadable";
}

Task<int> written(SimKernel* kernel, FilePtr file, uint64_t offset, std::string data) {
  const Sys<uint64_t> done = co_await kernel->write(std::move(file), offset, std::move(data));
  co_return done.error;
}

Task<void> succeeds(Task<int> call) {
  const int error = co_await std::move(call);
  EXPECT_EQ(0, error);
}

Task<void> equals(std::string expected, Task<std::string> call) {
  const std::string found = co_await std::move(call);
  EXPECT_EQ(expected, found);
}

// Most of these calls fail, or give another result, if they take effect twice. `other` belongs to the second mount.
// Both kernels run on the first one's node.
Task<void> work(SimKernel* kernel, SimKernel* other, bool* done) {
  co_await succeeds(kernel->mkdir("/d"));
  const FilePtr log = co_await opened(kernel, "/d/log", O_WRONLY | O_CREAT | O_EXCL | O_APPEND);
  co_await succeeds(written(kernel, log, 0, "one "));
  const FilePtr file = co_await opened(kernel, "/d/new", O_RDWR | O_CREAT | O_EXCL);
  co_await succeeds(kernel->set_lock(file, {.type = F_WRLCK}, nullptr));
  co_await succeeds(written(kernel, file, 0, "0123456789"));
  co_await succeeds(kernel->fsync(file));
  co_await succeeds(written(kernel, file, 2, "ab"));
  co_await succeeds(kernel->ftruncate(file, 6));
  co_await succeeds(kernel->store(file, 0, "M"));
  co_await succeeds(kernel->fsync(file));
  co_await succeeds(kernel->link("/d/new", "/d/link"));
  co_await succeeds(kernel->rename("/d/new", "/d/file"));
  co_await succeeds(written(kernel, log, 0, "two "));
  co_await equals("one two ", content(other, "/d/log"));
  const FilePtr there = co_await opened(other, "/d/file", O_RDWR);
  const int refused = co_await other->set_lock(there, {.type = F_WRLCK}, nullptr);
  EXPECT_EQ(EAGAIN, refused);
  co_await succeeds(written(other, there, 5, "x"));
  co_await equals("M1ab4x", content(kernel, "/d/link"));
  co_await succeeds(other->close(there));
  co_await succeeds(kernel->unlink("/d/link"));
  co_await succeeds(kernel->unlink("/d/file"));
  co_await succeeds(written(kernel, file, 6, "!"));
  const Sys<std::string> unnamed = co_await kernel->read(file, 0, kSimPageBytes);
  EXPECT_EQ("M1ab4x!", unnamed.value);
  co_await succeeds(kernel->close(file));
  co_await succeeds(written(kernel, log, 0, "three"));
  co_await succeeds(kernel->close(log));
  co_await equals("one two three", content(other, "/d/log"));
  const Sys<SimKernel::Listing> names = co_await other->list("/d");
  EXPECT_EQ(1, std::ranges::count_if(names.value, [](const auto& entry) { return entry.first[0] != '.'; }));
  *done = true;
}

// Two mounts with kernels. The first one's process can be replaced.
struct Mounts {
  Mounts(size_t masters, bool names_local, SimWatchdog::Fate fate) : cluster(7, options(masters, names_local)) {
    watchdog = std::make_unique<SimWatchdog>(cluster, 0, std::move(fate));
    for (size_t mount = 0; mount < kernels.size(); ++mount) {
      cluster.kernel_node(mount).start([this, mount](World& world) {
        auto kernel = std::make_shared<SimKernel>(world, SimKernelSettings{.late_max = 0s, .evicts_one_in = 0});
        kernels.at(mount) = kernel.get();
        return kernel;
      });
    }
    CHECK(cluster.start());
    CHECK(cluster.simulator().run_until([this] { return kernels[0]->connected() && kernels[1]->connected(); }, 10s));
  }

  SimClusterOptions options(size_t masters, bool names_local) {
    SimClusterOptions chosen{.masters = masters, .chunkservers = 2, .mounts = 2, .kernels = true};
    chosen.client.names_local = names_local;
    chosen.before_mount = [this](size_t mount, ClientOptions& client) {
      if (mount == 0) watchdog->prepare(client);
    };
    chosen.on_mount = [this](size_t mount, World& world, FileSystem& fs) {
      return std::make_unique<KernelMount>(world, fs, *kernels.at(mount), mount == 0 ? watchdog.get() : nullptr);
    };
    return chosen;
  }

  template <class T>
  std::shared_ptr<std::optional<T>> begin(Task<T> call) {
    auto result = std::make_shared<std::optional<T>>();
    cluster.kernel_node(0).spawn(keep_result<T>(std::move(call), result));
    return result;
  }
  template <class T>
  T run(Task<T> call) {
    const auto result = begin(std::move(call));
    CHECK(cluster.simulator().run_until([&] { return result->has_value(); }, 8s));
    return std::move(**result);
  }

  std::unique_ptr<SimWatchdog> watchdog;
  std::array<SimKernel*, 2> kernels{};
  SimCluster cluster;
};

// The process dies at point `fatal`; 0: never. Returns the number of points.
uint64_t run(size_t masters, bool names_local, uint64_t fatal) {
  uint64_t points = 0;
  Mounts mounts(masters, names_local, [&]() -> std::optional<Duration> {
    if (++points != fatal) return std::nullopt;
    return fatal % 2 == 0 ? 1ms : 200ms;
  });
  bool done = false;
  mounts.cluster.kernel_node(0).spawn(work(mounts.kernels[0], mounts.kernels[1], &done));
  EXPECT_TRUE(mounts.cluster.simulator().run_until([&] { return done; }, 8s))
      << "waiting:" << mounts.kernels[0]->waiting();
  EXPECT_EQ(fatal == 0 ? 0U : 1U, mounts.watchdog->restarts());
  return points;
}

class Restart : public testing::TestWithParam<bool> {
 protected:
  static void die_at_points(size_t masters, uint64_t step) {
    set_log_level(LogLevel::kOff);
    const uint64_t points = run(masters, GetParam(), 0);
    ASSERT_GT(points, 200U);
    for (uint64_t fatal = 1; fatal <= points && !HasFailure(); fatal += step) {
      SCOPED_TRACE("point " + std::to_string(fatal) + " of " + std::to_string(points));
      run(masters, GetParam(), fatal);
    }
  }
};

// Each point needs a new cluster, and one with a single master is cheaper.
TEST_P(Restart, ProgramDoesNotNoticeADeathAtAnyMessage) {
  die_at_points(1, sampled(7, 1));
}

TEST_P(Restart, ProgramDoesNotNoticeADeathWithThreeMasters) {
  die_at_points(3, sampled(77, 11));
}

INSTANTIATE_TEST_SUITE_P(NamesLocal, Restart, testing::Bool());

// As if memory were short.
Task<int> evict_pages(SimKernel* kernel, const FilePtr& file) {
  struct Message {
    fuse_out_header header;
    fuse_notify_inval_inode_out body;
  };
  const Message message{{.len = sizeof(Message), .error = FUSE_NOTIFY_INVAL_INODE}, {.ino = SimKernel::inode_of(file)}};
  return kernel->notify({reinterpret_cast<const char*>(&message), sizeof(message)},
                        std::make_shared<std::atomic<bool>>());
}

TEST(InheritedWrite, LeavesNoPageThatThePreviousProcessHasRead) {
  bool dies = false;
  Mounts mounts(1, false, [&] { return std::exchange(dies, false) ? std::optional<Duration>(1ms) : std::nullopt; });
  SimKernel* const kernel = mounts.kernels[0];
  const FilePtr file = mounts.run(opened(kernel, "/f", O_RDWR | O_CREAT));
  ASSERT_EQ(0, mounts.run(written(kernel, file, 0, "old")));
  ASSERT_EQ("old", mounts.run(content(mounts.kernels[1], "/f")));
  mounts.cluster.simulator().run_for(3s);
  ASSERT_EQ("old", mounts.run(content(mounts.kernels[1], "/f")));
  ASSERT_EQ("old", mounts.run(kernel->read(file, 0, 3)).value);

  mounts.cluster.mount_node(1).pause();  // the write waits for its lease
  const auto write = mounts.begin(written(kernel, file, 0, "new"));
  mounts.cluster.simulator().run_for(100ms);
  ASSERT_EQ(0, mounts.run(evict_pages(kernel, file)));
  ASSERT_EQ("old", mounts.run(kernel->read(file, 0, 3)).value);
  dies = true;
  (void)mounts.begin(kernel->stat("/missing"));
  mounts.cluster.simulator().run_for(100ms);
  ASSERT_EQ(1U, mounts.watchdog->restarts());
  mounts.cluster.mount_node(1).resume();
  ASSERT_TRUE(mounts.cluster.simulator().run_until([&] { return write->has_value(); }, 8s));
  EXPECT_EQ(0, **write);
  EXPECT_EQ("new", mounts.run(kernel->read(file, 0, 3)).value);
}

// Returns the time that the write has taken.
Duration write_mib(SimCluster& cluster, FileSystem::HandleId handle) {
  const Clock& clock = cluster.mount_node(0).clock();
  const TimePoint begin = clock.now();
  auto written = cluster.run<Result<void>>(0, [&](FileSystem& fs) { return fs.write(handle, 0, Buffer::zeros(kMiB)); });
  CHECK(written && *written);
  return clock.now() - begin;
}

Task<void> append(FileSystem* fs, FileSystem::HandleId handle, size_t bytes, std::vector<uint64_t>* offsets) {
  const Result<uint64_t> at = co_await fs->append(handle, Buffer::zeros(bytes));
  offsets->push_back(at.value_or(0));
}

TEST(Drain, SyncsEverythingAndSlowsDownLaterWrites) {
  SimCluster cluster(7, {});
  ASSERT_TRUE(cluster.start());
  auto file = cluster.run<Result<Entry>>(0, [](FileSystem& fs) { return fs.create(kRootInode, "f", 0644, {}); });
  ASSERT_TRUE(file && *file);
  FileSystem* mount = nullptr;
  auto opened = cluster.run<Result<FileSystem::Opened>>(0, [&](FileSystem& fs) {
    mount = &fs;
    return fs.open((*file)->attributes.inode, {.write = true});
  });
  ASSERT_TRUE(opened && *opened);
  write_mib(cluster, (*opened)->handle);
  EXPECT_LT(write_mib(cluster, (*opened)->handle), 50ms);
  auto drained = cluster.run<Result<void>>(0, [](FileSystem& fs) { return fs.drain(kNever); });
  ASSERT_TRUE(drained && *drained);
  EXPECT_TRUE(mount->unsynced().empty());
  const Duration slowed = write_mib(cluster, (*opened)->handle);
  EXPECT_GE(slowed, 50ms);
  EXPECT_LT(slowed, 200ms);

  // A small append must not overtake a large one.
  std::vector<uint64_t> offsets;
  for (size_t bytes : {kMiB, kKiB})
    cluster.mount_node(0).spawn(append(mount, (*opened)->handle, bytes, &offsets));
  ASSERT_TRUE(cluster.simulator().run_until([&] { return offsets.size() == 2; }, 5s));
  EXPECT_EQ(std::ranges::max(offsets), 2 * kMiB);
}

}  // namespace
}  // namespace cairn
