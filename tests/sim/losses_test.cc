// What each call returns after each kind of loss, as one table. Each handle is its own job, and every cell has its own
// file.
#include <array>
#include <cerrno>
#include <functional>
#include <gtest/gtest.h>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/runtime/owned_file.h"
#include "fs/client/state/state_memory.h"
#include "tests/sim/repair_fixture.h"
#include "tests/sim/sim_files.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

enum class Lost { kNothing, kLock, kBrokenLock, kData, kLockAndData, kDataOfClosedHandle, kChange };
enum class CallAfterLoss { kWrite, kFsync, kClose, kTruncate, kAllocate, kPunch, kClone, kLock, kUnlock };
constexpr size_t kCallsAfterLoss = 9;

// A cell has the results of its column's call, the same call again, a write and an fsync. E: EIO. A dot: success.
using LossTable = std::vector<std::pair<Lost, std::string>>;

// clang-format off
const LossTable kLosses = {
    //                          write fsync close trunc alloc punch clone lock  unlock
    {Lost::kNothing,            "....  ....  ....  ....  ....  ....  ....  ....  ...."},
    {Lost::kLock,               "EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  ..EE"},
    {Lost::kBrokenLock,         "EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  ..EE"},
    {Lost::kData,               "EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  ..EE"},
    {Lost::kLockAndData,        "EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  EEEE  ..EE"},
    {Lost::kDataOfClosedHandle, "...E  E...  ...E  ...E  ...E  ...E  ...E  ...E  ...E"},
    {Lost::kChange,             "...E  E...  ...E  ...E  ...E  ...E  ...E  ...E  ...E"}};
// clang-format on

template <class T>
T result_of_task(Task<T> task);  // only for decltype

// The parameter: whether the mount's process is replaced after the losses, and between the calls of a cell.
class EveryLoss : public testing::TestWithParam<bool> {
 protected:
  using Row = std::array<OpenFile, kCallsAfterLoss>;
  static inline const FileLock kWholeFile{.owner = 1, .mode = LockMode::kExclusive};

  EveryLoss() {
    SimClusterOptions options{.mounts = 2, .client = {.names_local = true, .clone_min_bytes = 1}};
    options.master.session_grace = {};
    options.before_mount = [this](size_t mount, ClientOptions& client) {
      if (mount != 0) return;
      if (!memory_file_) memory_file_ = OwnedFile(*StateMemory::create(client.write_buffer_bytes));
      memory_ = client.memory = std::move(*StateMemory::open(memory_file_.fd(), [](uint64_t) { return false; }));
    };
    options.on_mount = [](size_t, World&, FS& fs) {
      fs.kernel_is_served();
      return nullptr;
    };
    cluster_.emplace(5, options);
    CHECK(cluster_->start());
    cluster_->simulator().run_for(2s);
    source_ = make_file("longer content");
  }
  template <class Call>
  char run(Call call, size_t mount = 0) {
    using Returned = decltype(result_of_task(call(std::declval<FS&>())));
    const Returned result = cluster_->run<Returned>(mount, call).value();
    if (result) return '.';
    return result.error().as_errno() == EIO ? 'E' : '?';
  }
  OpenFile make_file(const char* content) {
    const auto make = [this](FS& fs) { return make_open_file(fs, std::to_string(++files_)); };
    const OpenFile file = cluster_->run<Result<OpenFile>>(0, make).value().value();
    EXPECT_EQ(run([&](FS& fs) { return fs.write(file.handle, 0, Buffer::copy_of(content)); }), '.');
    EXPECT_EQ(call(CallAfterLoss::kFsync, file), '.');
    return file;
  }
  OpenFile open(InodeId inode, size_t mount) {
    const auto opening = [inode](FS& fs) { return fs.open(inode, {.read = true, .write = true}); };
    return {inode, cluster_->run<Result<FS::Opened>>(mount, opening).value()->handle};
  }
  char lock(const OpenFile& file, const FileLock& wanted) {
    return run([&](FS& fs) { return fs.set_lock(file.handle, wanted, nullptr); });
  }
  char call(CallAfterLoss which, const OpenFile& file) {
    const FS::HandleId handle = file.handle;
    switch (which) {
      case CallAfterLoss::kWrite:
        return run([&](FS& fs) { return fs.write(handle, 0, Buffer::copy_of("data")); });
      case CallAfterLoss::kFsync:
        return run([&](FS& fs) { return fs.fsync(handle, false); });
      case CallAfterLoss::kClose:
        return run([&](FS& fs) { return fs.flush(handle); });
      case CallAfterLoss::kTruncate:
        return run([&](FS& fs) { return fs.set_attributes(file.inode, {.size = 1, .handle = handle}); });
      case CallAfterLoss::kAllocate:
        return run([&](FS& fs) { return fs.change_range(handle, FS::RangeChange::kAllocate, 0, 8, false, {}); });
      case CallAfterLoss::kPunch:
        return run([&](FS& fs) { return fs.change_range(handle, FS::RangeChange::kPunch, 0, 2, true, {}); });
      case CallAfterLoss::kClone:
        return run([&](FS& fs) { return fs.copy_range(source_.handle, 0, handle, 0, 100, {}); });
      case CallAfterLoss::kLock:
        return lock(file, kWholeFile);
      case CallAfterLoss::kUnlock:
        return lock(file, {.owner = 1, .mode = LockMode::kUnlock});
    }
    return '?';
  }

  // Takes no simulated time, so that nothing is written back before the session ends.
  void put_at_risk(Lost lost, const OpenFile& file) {
    const bool data = lost == Lost::kData || lost == Lost::kLockAndData || lost == Lost::kDataOfClosedHandle;
    std::string results;
    if (data) results += call(CallAfterLoss::kWrite, file);
    if (lost == Lost::kDataOfClosedHandle) results += run([&](FS& fs) { return close_file(fs, file.handle); });
    if (lost == Lost::kChange)
      results += run([&](FS& fs) { return fs.set_xattr(file.inode, "user.a", "b", false, false); });
    EXPECT_EQ(results, std::string(results.size(), '.'));
  }
  OpenFile make_locked_file(Lost lost) {
    const OpenFile file = make_file("old");
    const bool locks = lost == Lost::kLock || lost == Lost::kLockAndData;
    EXPECT_EQ(locks ? lock(file, kWholeFile) : '.', '.');
    return file;
  }
  // The other mount needs a file that the silent one has written.
  void end_session(InodeId needed) {
    const SessionId before = cluster_->file_system(0)->session();
    cluster_->mount_node(0).pause();
    EXPECT_EQ(run([needed](FS& fs) { return fs.get_attributes(needed); }, 1), '.');
    cluster_->mount_node(0).resume();
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return cluster_->file_system(0)->session() != before; }, 10s));
  }
  void break_lock(const OpenFile& file) {
    EXPECT_EQ(lock(file, kWholeFile), '.');
    const BreakLocksRequest request{.inode = file.inode};
    const Address master = *parse_address(cluster_->leader_address());
    EXPECT_EQ(run([&](FS&) { return ask_server(cluster_->mount_node(1), master, request); }, 1), '.');
  }
  void maybe_replace_process() {
    if (!GetParam()) return;
    memory_.lock()->commit();
    memory_.lock()->detach();
    cluster_->mount_node(0).crash(Crash::kProcess);
    cluster_->start_mount(0);
    ASSERT_TRUE(cluster_->wait_for_mount(0));
  }

  std::vector<Row> cause_losses(const LossTable& table) {
    std::vector<Row> rows(table.size());
    const auto each = [&](const std::function<void(Lost, OpenFile&)>& step) {
      for (size_t row = 0; row < rows.size(); ++row) {
        for (OpenFile& file : rows[row])
          step(table[row].first, file);
      }
    };
    each([this](Lost lost, OpenFile& file) { file = make_locked_file(lost); });
    const OpenFile needed = make_file("needed");
    EXPECT_EQ(run([](FS& fs) { return fs.sync_all(kNever); }), '.');
    each([this](Lost lost, OpenFile& file) { put_at_risk(lost, file); });
    end_session(needed.inode);
    each([this](Lost lost, OpenFile& file) {
      if (lost == Lost::kBrokenLock) break_lock(file);
      if (lost == Lost::kDataOfClosedHandle) file = open(file.inode, 0);
    });
    return rows;
  }
  void expect_results(const LossTable& table) {
    const std::vector<Row> rows = cause_losses(table);
    std::vector<std::string> found(rows.size(), std::string(table.front().second.size(), ' '));
    for (size_t step = 0; step < 4; ++step) {
      maybe_replace_process();
      for (size_t cell = 0; cell < rows.size() * kCallsAfterLoss; ++cell) {
        const size_t row = cell / kCallsAfterLoss, column = cell % kCallsAfterLoss;
        const auto own = static_cast<CallAfterLoss>(column);
        const std::array calls{own, own, CallAfterLoss::kWrite, CallAfterLoss::kFsync};
        found[row][6 * column + step] = call(calls.at(step), rows[row].at(column));
      }
    }
    for (size_t row = 0; row < rows.size(); ++row)
      EXPECT_EQ(found[row], table[row].second) << "row " << row;
  }

  OwnedFile memory_file_;
  std::weak_ptr<StateMemory> memory_;  // the process owns it
  std::optional<SimCluster> cluster_;
  OpenFile source_;  // of clones
  int files_ = 0;
};

TEST_P(EveryLoss, FencesItsHandleOrIsReportedOnce) {
  expect_results(kLosses);
}

INSTANTIATE_TEST_SUITE_P(Remounts, EveryLoss, testing::Bool());

}  // namespace
}  // namespace cairn
