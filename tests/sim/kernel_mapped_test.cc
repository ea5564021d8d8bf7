// A mount must answer a recall of its dirty mapped pages while one of its own calls waits at the masters. These calls
// bypass the kernel, which may first write the pages back.
#include <fcntl.h>
#include <functional>
#include <gtest/gtest.h>
#include <string>

#include "tests/sim/two_kernels.h"
#include "tests/support/sim_kernel_parts.h"

namespace cairn {
namespace {

class RecallOfAMappedPage : public Kernels {
 protected:
  void SetUp() override { start(settings(), {.clone_min_bytes = 1}); }

  // Creates a file on the second mount, and stores into it on the first one.
  void store_into_new_file() {
    const std::string path = "/x" + std::to_string(++files_);
    theirs_ = open(1, path);
    write(1, theirs_, 0, "aaaa");
    ours_ = open(0, path, O_RDWR);
    inode_ = InodeId(run(0, kernel(0).fstat(ours_)).value.inode);
    ASSERT_EQ(0, run(0, kernel(0).store(ours_, 0, "bb")));
  }

  // The call begins at each moment of the recall.
  template <class T>
  void expect_no_deadlock(Duration limit, std::function<Task<Result<T>>(FileSystem&)> call) {
    for (int i = 0; i < 40; ++i) {
      store_into_new_file();
      const auto written = begin(1, kernel(1).write(theirs_, 4, "cccc"));
      cluster_->simulator().run_for(i * 200us);
      const std::optional<Result<T>> done = cluster_->run<Result<T>>(0, call, limit);
      ASSERT_TRUE(done && *done) << i;
      ASSERT_TRUE(cluster_->simulator().run_until([&] { return written->has_value(); }, 2s));
      EXPECT_EQ("bbaacccc", read(1, theirs_)) << i;
    }
  }

  Task<Result<AttributesView>> truncate(FileSystem& fs) {
    return fs.set_attributes(inode_, {.size = 8, .mtime_now = true});
  }

  int files_ = 0;
  InodeId inode_;
  SimKernel::FilePtr ours_, theirs_;
};

TEST_F(RecallOfAMappedPage, DoesNotWaitForANewTime) {
  expect_no_deadlock<AttributesView>(400ms,
                                     [&](FileSystem& fs) { return fs.set_attributes(inode_, {.mtime_now = true}); });
}

TEST_F(RecallOfAMappedPage, WaitsOnlyBrieflyForATruncation) {
  expect_no_deadlock<AttributesView>(2s, [&](FileSystem& fs) { return truncate(fs); });
}

TEST_F(RecallOfAMappedPage, WaitsOnlyBrieflyForAClone) {
  const SimKernel::FilePtr source = open(0, "/source");
  write(0, source, 0, "bbaacccc");
  expect_no_deadlock<uint64_t>(
      2s, [&](FileSystem& fs) { return fs.copy_range(source->handle, 0, ours_->handle, 0, 8, {}); });
}

TEST_F(RecallOfAMappedPage, RefusesOneOfTwoTruncationsThatWaitForEachOther) {
  store_into_new_file();
  ASSERT_EQ(0, run(1, kernel(1).store(theirs_, 2, "dd")));
  using Outcome = std::optional<Result<AttributesView>>;
  const auto first = std::make_shared<Outcome>();
  cluster_->mount_node(0).spawn(keep_result(truncate(*cluster_->file_system(0)), first));
  const Outcome second = cluster_->run<Result<AttributesView>>(1, [&](FileSystem& fs) { return truncate(fs); }, 4s);
  cluster_->simulator().run_until([&] { return first->has_value(); }, 4s);
  ASSERT_TRUE(*first && second);
  EXPECT_NE((*first)->has_value(), second->has_value());
  EXPECT_TRUE((*first)->failed_with(ErrorCode::kBusy) || second->failed_with(ErrorCode::kBusy));
}

}  // namespace
}  // namespace cairn
