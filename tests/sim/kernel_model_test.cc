// Runs the tests of kernel_rules_test.cc on SimKernel, with the settings of three versions of Linux.
#include <algorithm>
#include <cerrno>
#include <sys/uio.h>

#include "common/sim/sim_world.h"
#include "tests/sim/keep_result.h"
#include "tests/support/kernel_rules/fixture.h"
#include "tests/support/sim_kernel.h"

namespace cairn {
namespace {

class ModelKernel final : public ScriptedKernel {
 public:
  ModelKernel(int major, int minor) : version_(major, minor), simulator_(3), node_(simulator_.add_node("kernel")) {}

  bool is_since(int major, int minor) const override { return version_ >= std::pair(major, minor); }
  bool is_model() const override { return true; }
  SimKernel& model() const { return *node_.program<SimKernel>(); }

  void mount(std::function<void(std::string_view)> serve) override {
    const SimKernelSettings settings{.recent = is_since(7, 4),
                                     .expire_only = is_since(6, 5),
                                     .direct_mmap = is_since(6, 6),
                                     .checks_setattr = is_since(6, 15),
                                     .clears_tail = is_since(7, 3),
                                     .read_ahead_pages = 1,
                                     .late_max = {},
                                     .evicts_one_in = 0};
    node_.start([settings](World& world) { return std::make_shared<SimKernel>(world, settings); });
    simulator_.run_for({});
    serve_ = std::move(serve);
    model().connect([this] { receive(); }, node_.executor());
  }

  void answer(std::string_view message) override {
    const iovec piece{const_cast<char*>(message.data()), message.size()};
    EXPECT_GT(model().send(&piece, 1), 0);
  }

  size_t begin(const Syscall& call) override {
    results_.push_back(std::make_shared<std::optional<SyscallResult>>());
    node_.spawn(keep_result(make(call), results_.back()));
    return results_.size() - 1;
  }
  std::optional<SyscallResult> result(size_t call) const override { return *results_[call]; }
  void settle() override { simulator_.run_for(std::chrono::seconds(1)); }
  bool run_until(const std::function<bool()>& condition) override {
    settle();
    return condition();
  }

  bool is_mounted(const std::string& path) const override { return std::ranges::count(model().unmounted(), path) == 0; }

 private:
  void receive() {
    iovec piece{buffer_.data(), buffer_.size()};
    for (ssize_t size = 0; (size = model().receive(&piece, 1)) > 0;)
      serve_({buffer_.data(), static_cast<size_t>(size)});
  }

  Task<SyscallResult> make(Syscall call) {
    const SimKernel::FilePtr file = call.file < 0 ? nullptr : files_[static_cast<size_t>(call.file)];
    switch (call.kind) {
      case Syscall::kStat:
        return result_of(model().stat(call.path));
      case Syscall::kOpen:
        return result_of(model().open(call.path, call.flags));
      case Syscall::kMkdir:
        return result_of(model().mkdir(call.path));
      case Syscall::kUnlink:
        return result_of(model().unlink(call.path));
      case Syscall::kRename:
        return result_of(model().rename(call.path, call.to));
      case Syscall::kLink:
        return result_of(model().link(call.path, call.to));
      case Syscall::kList:
        return result_of(model().list(call.path));
      case Syscall::kMountOn:
        return result_of(model().mount_on(call.path));
      case Syscall::kChmod:
        return result_of(model().chmod(call.path, 0644));
      case Syscall::kFstat:
        return result_of(model().fstat(file));
      case Syscall::kClose:
        return result_of(model().close(file));
      case Syscall::kRead:
        return result_of(model().read(file, call.offset, call.size));
      case Syscall::kWrite:
        return result_of(model().write(file, call.offset, call.data));
      case Syscall::kLoad:
        return load(file, call.offset, call.size);
      case Syscall::kStore:
        return result_of(model().store(file, call.offset, call.data, false));
      case Syscall::kFsync:
        return result_of(model().fsync(file));
      case Syscall::kTruncate:
        return result_of(model().ftruncate(file, call.size));
      case Syscall::kAllocate:
        return result_of(model().allocate(file, call.offset, call.size, call.flags));
      case Syscall::kCopy:
        return result_of(model().copy(file, files_[static_cast<size_t>(call.to_file)], call.offset, call.size));
      case Syscall::kNotify:
        return result_of(model().notify(call.data, std::make_shared<std::atomic<bool>>(false)));
      case Syscall::kSeekEnd:
        break;
    }
    std::abort();
  }

  Task<SyscallResult> load(SimKernel::FilePtr file, uint64_t offset, uint64_t size) {
    SyscallResult loaded = co_await result_of(model().load(std::move(file), offset, size));
    if (loaded.error == 0 && loaded.data.empty()) loaded.error = EFAULT;
    co_return loaded;
  }

  static Task<SyscallResult> result_of(Task<int> call) {
    const int error = co_await std::move(call);
    co_return SyscallResult{.error = std::abs(error)};  // negative for a notification
  }

  template <class T>
  Task<SyscallResult> result_of(Task<Sys<T>> call) {
    const Sys<T> done = co_await std::move(call);
    SyscallResult result{.error = done.error};
    if constexpr (std::is_same_v<T, SimKernel::Stat>) {
      result.inode = done.value.inode;
      result.size = done.value.size;
    } else if constexpr (std::is_same_v<T, SimKernel::FilePtr>) {
      result.file = static_cast<int>(files_.size());
      files_.push_back(done.value);
    } else if constexpr (std::is_same_v<T, SimKernel::Copied>) {
      result.size = done.value.bytes;
    } else if constexpr (std::is_same_v<T, uint64_t>) {
      result.size = done.value;
    } else if constexpr (std::is_same_v<T, std::string>) {
      result.data = done.value;
    }
    co_return result;
  }

  const std::pair<int, int> version_;
  Simulator simulator_;
  SimNode& node_;
  std::function<void(std::string_view)> serve_;
  std::vector<char> buffer_ = std::vector<char>(2 << 20);
  std::vector<SimKernel::FilePtr> files_;
  std::vector<std::shared_ptr<std::optional<SyscallResult>>> results_;  // shared with the calls
};

KernelUnderTest model_of_linux(int major, int minor) {
  return {.name = "Linux_" + std::to_string(major) + "_" + std::to_string(minor),
          .make = [=] { return std::make_unique<ModelKernel>(major, minor); }};
}

INSTANTIATE_TEST_SUITE_P(Model, KernelRules,
                         testing::Values(model_of_linux(6, 1), model_of_linux(7, 3), model_of_linux(7, 4)),
                         testing::PrintToStringParamName());

// Linux from July to September 2026. On such a kernel, this test would hang.
TEST_P(KernelRules, WhatWaitsForAnExecveThatClosesFilesHangs) {
  SimKernel& model = static_cast<ModelKernel&>(*kernel_).model();
  const auto [closing, flush] = begin_until(FUSE_FLUSH, {.kind = kClose, .file = open("/d/x")});
  const int thread = static_cast<int>(flush.head.pid);
  EXPECT_NE("", model.about(thread, "status"));
  EXPECT_EQ(model.about(0, "uid_map"), model.about(thread, "uid_map"));
  EXPECT_EQ("", model.hangs());
  model.about(thread, "stat");
  EXPECT_NE("", model.hangs());
  answer(flush);
  finish(closing);
}

}  // namespace
}  // namespace cairn
