// The kernel may apply the size in an answer although the file has grown since. It always does so for LINK and SETATTR.
// These tests delay the threads that apply such answers.
#include <algorithm>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <string>

#include "tests/sim/two_kernels.h"
#include "tests/support/sim_kernel_parts.h"

namespace cairn {
namespace {

class LateAnswers : public Kernels {
 protected:
  // Only the first kernel is late.
  void start_with_late_answers(uint64_t one_in) {
    SimKernelSettings late = settings();
    late.late_max = 150ms;
    late.late_one_in = one_in;
    start({late, settings()});
  }

  // Runs until the first mount has answered such a request. The kernel may not have applied the answer yet.
  void wait_for_answer(uint32_t opcode) {
    const auto asked = [&] { return kernel(0).waiting().contains("(opcode " + std::to_string(opcode)); };
    ASSERT_TRUE(cluster_->simulator().run_until(asked, 2s));
    ASSERT_TRUE(cluster_->simulator().run_until([&] { return !asked(); }, 2s));
  }

  bool has_returned(const auto& call) {
    return cluster_->simulator().run_until([&] { return call->has_value(); }, 2s);
  }
};

// Found by seed 7504472 with --kernel --names.
TEST_F(LateAnswers, ALinkClearsNothing) {
  start_with_late_answers(1);
  const std::string before(5000, 'a'), after = before + std::string(3000, 'b');
  for (int i = 0; i < 40; ++i) {
    const std::string path = "/x" + std::to_string(i);
    SimKernel::FilePtr theirs = open(1, path);
    write(1, theirs, 0, before);
    SimKernel::FilePtr ours = open(0, path, O_RDWR);
    EXPECT_EQ(before, read(0, ours));
    auto linked = begin(0, kernel(0).link(path, "/y" + std::to_string(i)));
    wait_for_answer(FUSE_LINK);
    write(1, theirs, 5000, std::string(3000, 'b'));
    (void)read(0, ours);  // the kernel may use the old end if it processes the reply to the LINK at this moment
    ASSERT_TRUE(has_returned(linked));
    EXPECT_TRUE(after == read(0, ours)) << i;
  }
}

TEST_F(LateAnswers, ALinkClearsNothingAfterAReadOfTheLastPage) {
  start_with_late_answers(3);
  for (int i = 0; i < 60; ++i) {
    const std::string path = "/x" + std::to_string(i);
    const SimKernel::FilePtr theirs = open(1, path);
    write(1, theirs, 0, "aaaa");
    const SimKernel::FilePtr ours = open(0, path, O_RDWR);
    const auto linked = begin(0, kernel(0).link(path, path + "-link"));
    wait_for_answer(FUSE_LINK);
    EXPECT_EQ("aaaa", read(0, ours));
    write(1, theirs, 4, "bbbb");
    (void)read(0, ours);
    ASSERT_TRUE(has_returned(linked));
    EXPECT_EQ("aaaabbbb", read(0, ours)) << i;
  }
}

// Found by seed 3111 with --kernel --inotify.
TEST_F(LateAnswers, AChmodDiscardsNoStore) {
  start_with_late_answers(2);
  for (int i = 0; i < 40; ++i) {
    const std::string path = "/x" + std::to_string(i);
    const SimKernel::FilePtr theirs = open(1, path);
    const SimKernel::FilePtr ours = open(0, path, O_RDWR);
    const auto changed = begin(0, kernel(0).chmod(path, 0600));
    wait_for_answer(FUSE_SETATTR);
    write(1, theirs, 0, "aaaa");
    (void)read(0, ours);
    EXPECT_EQ(0, run(0, kernel(0).store(ours, 0, "bbbb")));
    ASSERT_TRUE(has_returned(changed));
    EXPECT_EQ("bbbb", read(0, ours)) << i;
  }
}

TEST_F(LateAnswers, AChmodDiscardsNoStoreThroughANewDescriptor) {
  start_with_late_answers(4);
  for (int i = 0; i < 80; ++i) {
    const std::string path = "/x" + std::to_string(i);
    const SimKernel::FilePtr theirs = open(1, path);
    const SimKernel::InodePtr held = run(0, kernel(0).hold(path)).value;
    const auto changed = begin(0, kernel(0).chmod(path, 0600));
    wait_for_answer(FUSE_SETATTR);
    write(1, theirs, 0, "aaaa");
    ASSERT_EQ(run(0, kernel(0).stat_held(held)).value.size, 4U);
    const SimKernel::FilePtr ours = run(0, kernel(0).open_held(held, O_RDWR)).value;
    ASSERT_EQ(run(0, kernel(0).fstat(ours)).value.size, 4U);
    EXPECT_EQ(0, run(0, kernel(0).store(ours, 0, "bbbb")));
    ASSERT_TRUE(has_returned(changed));
    EXPECT_EQ("bbbb", read(0, ours)) << i;
  }
}

TEST_F(LateAnswers, AChmodDuringAnOpenDiscardsNoStore) {
  start_with_late_answers(3);
  for (int i = 0; i < 80; ++i) {
    const std::string path = "/x" + std::to_string(i);
    const SimKernel::FilePtr theirs = open(1, path);
    const SimKernel::InodePtr held = run(0, kernel(0).hold(path)).value;
    ASSERT_EQ(0, run(0, kernel(0).chmod(path, 0600)));
    const TimePoint first_answer = cluster_->simulator().now();
    write(1, theirs, 0, "aaaa");
    ASSERT_EQ(run(0, kernel(0).stat_held(held)).value.size, 4U);
    const auto opened = begin(0, kernel(0).open_held(held, O_RDWR));
    cluster_->simulator().run_for(std::max<Duration>(first_answer + 170ms - cluster_->simulator().now(), 0ms));
    const auto changed = begin(0, kernel(0).chmod(path, 0644));
    wait_for_answer(FUSE_SETATTR);
    write(1, theirs, 4, "aaaa");
    ASSERT_EQ(run(0, kernel(0).stat_held(held)).value.size, 8U);
    ASSERT_TRUE(has_returned(opened));
    EXPECT_EQ(0, run(0, kernel(0).store((*opened)->value, 4, "bbbb")));
    ASSERT_TRUE(has_returned(changed));
    EXPECT_EQ("aaaabbbb", read(0, (*opened)->value)) << i;
  }
}

// A program may store without asking for the size.
TEST_F(LateAnswers, ALookupBringsNoSizeThatAChmodWouldUndo) {
  start_with_late_answers(3);
  for (int i = 0; i < 60; ++i) {
    const std::string path = "/x" + std::to_string(i);
    const SimKernel::FilePtr theirs = open(1, path);
    write(1, theirs, 0, "aaaa");
    ASSERT_EQ(0, run(1, kernel(1).link(path, path + "-link")));
    const SimKernel::FilePtr ours = open(0, path, O_RDWR);
    const auto changed = begin(0, kernel(0).chmod(path, 0600));
    wait_for_answer(FUSE_SETATTR);
    EXPECT_EQ("aaaa", read(0, ours));
    write(1, theirs, 4, "aaaa");
    ASSERT_EQ(0, run(1, kernel(1).fsync(theirs)));  // a lookup does not wait for writers
    const SimKernel::InodePtr held = run(0, kernel(0).hold(path + "-link")).value;
    EXPECT_TRUE(changed->has_value() || held->size == 4) << i;
    ASSERT_TRUE(has_returned(changed));
    EXPECT_EQ("aaaaaaaa", read(0, ours)) << i;
  }
}

// After a new size in an answer, Linux waits for a READ of the last page, and then clears the page past that size. The
// READ may have brought newer data.
TEST_F(LateAnswers, NoAnswerExtendsAnOpenFile) {
  start({settings(), settings()});
  const SimKernel::FilePtr theirs = open(1, "/x");
  write(1, theirs, 0, "aaaa");
  ASSERT_EQ(0, run(1, kernel(1).link("/x", "/link")));
  const SimKernel::FilePtr ours = open(0, "/x", O_RDONLY);
  ASSERT_EQ("aaaa", read(0, ours));
  write(1, theirs, 4, "aaaa");
  ASSERT_EQ(0, run(1, kernel(1).close(theirs)));
  cluster_->simulator().run_for(10s);  // until lookups bring leases again
  EXPECT_EQ(4U, run(0, kernel(0).hold("/link")).value->size);
  const uint64_t ignored = SimKernel::put_away(ours);
  EXPECT_EQ(8U, run(0, kernel(0).fstat(ours)).value.size);
  EXPECT_EQ(ignored + 1, SimKernel::put_away(ours));
  EXPECT_EQ(8U, ours->inode->size);
}

// Found on Linux 6.18 by coherence_random_test. After a short READ, a lookup must bring a new size. The kernel then
// waits for a READ of the last page, to clear it. Meanwhile, a call extends the file.
TEST_F(LateAnswers, ALookupClearsNothingOfAFileThatGrowsMeanwhile) {
  masters_ = 1;  // the delays below cover one round trip, and a lookup on three masters takes two
  start({settings(), settings()});
  for (int i = 0; i < 24; ++i) {
    const std::string path = "/x" + std::to_string(i);
    const SimKernel::FilePtr theirs = open(1, path);
    write(1, theirs, 0, "aaaa");
    const SimKernel::FilePtr ours = open(0, path, O_RDWR);
    ASSERT_EQ("aaaa", read(0, ours));
    ASSERT_EQ(0, run(1, kernel(1).ftruncate(theirs, 2)));
    ASSERT_EQ("aa", read(0, ours, 0, 4));
    write(1, theirs, 2, "b");
    ASSERT_EQ(0, run(1, kernel(1).fsync(theirs)));
    cluster_->simulator().run_for(1s);  // the name expires
    write(1, theirs, 3, std::string(kSimPageBytes, 'c'));
    const auto loaded = begin(0, kernel(0).load(ours, 0, 2));
    const auto found = begin(0, kernel(0).hold(path));
    cluster_->simulator().run_for(i / 3 * 100us);
    if (i % 3 == 0) ASSERT_EQ(0, run(0, kernel(0).fstat(ours)).error);
    if (i % 3 == 1) ASSERT_EQ(0, run(0, kernel(0).allocate(ours, 0, 2 * kSimPageBytes)));
    if (i % 3 == 2) write(0, ours, 2 * kSimPageBytes, "d");
    ASSERT_TRUE(has_returned(loaded) && has_returned(found));
    EXPECT_EQ("aabc", read(0, ours, 0, 4)) << i;
  }
}

// The close writes the dirty page back. The kernel clears it past its old size, and sends it after the truncation.
TEST_F(LateAnswers, AnExtensionKeepsWhatAnotherMountHasAppendedToAMappedPage) {
  SimKernelSettings clearing = settings();
  clearing.clears_tail = true;
  start(clearing);
  const SimKernel::FilePtr ours = open(0, "/x"), second = open(0, "/x");
  write(0, ours, 0, "aa");
  const SimKernel::FilePtr theirs = open(1, "/x", O_RDWR);
  write(1, theirs, 2, "cc");
  ASSERT_EQ(0, run(1, kernel(1).close(theirs)));
  ASSERT_EQ(0, run(0, kernel(0).store(ours, 0, "b", false)));
  const auto extended = begin(0, kernel(0).ftruncate(ours, 2 * kSimPageBytes));
  const auto truncates = [&] { return kernel(0).waiting().contains("(opcode " + std::to_string(FUSE_SETATTR) + ")"); };
  ASSERT_TRUE(cluster_->simulator().run_until(truncates, 2s));
  ASSERT_EQ(0, run(0, kernel(0).close(second)));
  ASSERT_TRUE(has_returned(extended));
  ASSERT_EQ(0, run(0, kernel(0).fsync(ours)));
  EXPECT_EQ("bacc", read(1, open(1, "/x", O_RDONLY), 0, 4));
}

TEST_F(LateAnswers, AMappingHasTheSizeThatFstatHasReturnedDuringALocalWrite) {
  start_with_late_answers(3);
  const SimKernel::FilePtr log = open(0, "/x"), mapped = open(0, "/x", O_RDONLY);
  for (uint64_t size = 0; size < 60 * kSimPageBytes; size += kSimPageBytes) {
    const auto written = begin(0, kernel(0).write(log, size, std::string(kSimPageBytes, 'a')));
    cluster_->simulator().run_for(5ms);
    const uint64_t seen = run(0, kernel(0).fstat(mapped)).value.size;
    EXPECT_LE(seen, mapped->inode->size);
    ASSERT_TRUE(has_returned(written));
    write(0, log, 0, "a");  // makes the kernel ask again
  }
}

TEST_F(LateAnswers, RepeatedChmodsAndAppendsDelayAStatOnlyBriefly) {
  start({settings(), settings()});
  const SimKernel::FilePtr theirs = open(1, "/x");
  const SimKernel::FilePtr ours = open(0, "/x", O_RDWR);
  ASSERT_EQ(0, run(0, kernel(0).chmod("/x", 0600)));
  write(1, theirs, 0, "a");
  const auto asked = begin(0, kernel(0).fstat(ours));
  for (uint64_t size = 1; size < 20 && !asked->has_value(); ++size) {
    ASSERT_EQ(0, run(0, kernel(0).chmod("/x", 0600)));
    write(1, theirs, size, "a");
    cluster_->simulator().run_for(50ms);
  }
  ASSERT_TRUE(asked->has_value());
  EXPECT_GE((*asked)->value.size, 1U);
}

}  // namespace
}  // namespace cairn
