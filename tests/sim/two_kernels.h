// A fixture for tests of the real fs/fuse with the simulated kernel.
#pragma once

#include <array>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "tests/sim/keep_result.h"
#include "tests/support/sim_kernel_mount.h"

namespace cairn {

using namespace std::chrono_literals;

// Two mounts whose kernels evict nothing and process replies without delay.
class Kernels : public testing::Test {
 protected:
  static SimKernelSettings settings() {
    SimKernelSettings settings;
    settings.late_max = 0s;
    settings.evicts_one_in = 0;
    return settings;
  }

  void start(SimKernelSettings settings, ClientOptions client = {}) { start({settings, settings}, std::move(client)); }
  void start(std::array<SimKernelSettings, 2> settings, ClientOptions client = {}) {
    SimClusterOptions options{.masters = masters_, .mounts = 2, .client = std::move(client), .kernels = true};
    if (silence_ends_sessions_) options.master.session_grace = 0s;
    if (has_one_copy_) options.master.default_goal = options.master.default_min_copies = 1;
    options.on_mount = [this](size_t i, World& world, FileSystem& fs) {
      auto mount = std::make_unique<KernelMount>(world, fs, kernel(i), nullptr, i == 1 && second_is_read_only_,
                                                 i == 1 ? second_inotify_ : InotifyMode::kOff);
      mounts_.at(i) = mount.get();
      return mount;
    };
    cluster_ = std::make_unique<SimCluster>(7, options);
    for (size_t i = 0; i < 2; ++i)
      cluster_->kernel_node(i).start(
          [one = settings[i]](World& world) { return std::make_shared<SimKernel>(world, one); });
    ASSERT_TRUE(cluster_->start());
    cluster_->simulator().run_until([this] { return kernel(0).connected() && kernel(1).connected(); }, 10s);
    ASSERT_TRUE(kernel(0).connected() && kernel(1).connected());
  }
  SimKernel& kernel(size_t i) { return *cluster_->kernel_node(i).program<SimKernel>(); }

  template <class T>
  std::shared_ptr<std::optional<T>> begin(size_t i, Task<T> call) {
    auto result = std::make_shared<std::optional<T>>();
    cluster_->kernel_node(i).spawn(keep_result<T>(std::move(call), result));
    return result;
  }
  template <class T>
  T run(size_t i, Task<T> call) {
    auto result = begin<T>(i, std::move(call));
    cluster_->simulator().run_until([&] { return result->has_value(); }, 120s);
    if (!result->has_value()) {
      ADD_FAILURE() << "it does not end; waiting:" << kernel(i).waiting();
      return T{};
    }
    return std::move(**result);
  }
  SimKernel::FilePtr open(size_t i, const std::string& path, int flags = O_RDWR | O_CREAT) {
    Sys<SimKernel::FilePtr> file = run(i, kernel(i).open(path, flags));
    EXPECT_EQ(0, file.error) << path;
    return file.value;
  }
  std::string read(size_t i, const SimKernel::FilePtr& file, uint64_t offset = 0, uint64_t size = 1 << 16) {
    Sys<std::string> data = run(i, kernel(i).read(file, offset, size));
    EXPECT_EQ(0, data.error);
    return data.value;
  }
  void write(size_t i, const SimKernel::FilePtr& file, uint64_t offset, std::string data) {
    uint64_t size = data.size();
    Sys<uint64_t> done = run(i, kernel(i).write(file, offset, std::move(data)));
    EXPECT_EQ(0, done.error);
    EXPECT_EQ(size, done.value);
  }

  static Task<int> replace_often(SimKernel* kernel, std::string from, std::string to) {
    for (int i = 0; i < 50; ++i) {
      Sys<SimKernel::FilePtr> file = co_await kernel->open(from, O_RDWR | O_CREAT);
      int error = file.error;
      if (error == 0) error = co_await kernel->close(file.value);
      if (error == 0) error = co_await kernel->rename(from, to);
      EXPECT_EQ(0, error);
    }
    co_return 0;
  }
  // Number of files without a name.
  uint64_t kept() { return cluster_->machine().counters().orphans; }

  size_t masters_ = 3;
  bool silence_ends_sessions_ = false;
  bool has_one_copy_ = false;
  bool second_is_read_only_ = false;
  InotifyMode second_inotify_ = InotifyMode::kOff;
  std::array<KernelMount*, 2> mounts_{};  // until their nodes crash
  std::unique_ptr<SimCluster> cluster_;
};

}  // namespace cairn
