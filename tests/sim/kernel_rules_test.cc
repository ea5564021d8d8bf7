// The rules of Linux's FUSE client on which the mount relies (docs/internals/protocol.md, "What the kernel keeps"), or
// which cause its known gaps (docs/limits.md). The test is the FUSE server, and decides when to reply.
//
// The same tests run on the model in sim_test, and on the running Linux in linux_rules_test. If the two differ, Linux
// is right.
#include <cerrno>
#include <linux/falloc.h>
#include <string>

#include "tests/support/kernel_rules/fixture.h"

namespace cairn {
namespace {

// ---- names

TEST_P(KernelRules, ANameWaitsForTheDirectorysLock) {
  const std::pair<uint32_t, Syscall> calls[] = {
      {FUSE_LOOKUP, {.kind = kStat, .path = "/d/y"}},
      {FUSE_MKDIR, {.kind = kMkdir, .path = "/d/new"}},
      {FUSE_UNLINK, {.kind = kUnlink, .path = "/d/y"}},
      {FUSE_CREATE, {.kind = kOpen, .path = "/d/made", .flags = O_RDWR | O_CREAT}},
      {FUSE_READDIRPLUS, {.kind = kList, .path = "/d"}}};
  for (const auto& [opcode, call] : calls) {
    SCOPED_TRACE(opcode);
    stat("/d/x");
    stat("/e/x");
    const auto [holder, request] = begin_until(opcode, call);
    const Call there = begin(drop_name(2, "x"));
    EXPECT_TRUE(waits(there));
    run(drop_name(3, "x"));
    run(drop_attributes(2));
    run(drop_pages(2));
    // Later requests wait behind it.
    const Call behind = begin({.kind = kStat, .path = "/d/unheard"});
    EXPECT_TRUE(waits(behind));
    answer(request);
    EXPECT_EQ(0, finish(holder).error);
    EXPECT_EQ(0, finish(there).error);
    EXPECT_EQ(ENOENT, finish(behind).error);
  }
}

TEST_P(KernelRules, ANameThatIsAskedAboutAgainHoldsNothing) {
  stat("/d");
  name_seconds_ = 0;
  open("/d/x");
  const auto [again, lookup] = begin_until(FUSE_LOOKUP, {.kind = kStat, .path = "/d/x"});
  EXPECT_EQ(0, run(drop_name(2, "x")).error);
  answer(lookup);
  EXPECT_EQ(0, finish(again).error);
}

TEST_P(KernelRules, DroppingANameUnmountsFilesystemsBelowItAndExpiringItDoesNot) {
  ASSERT_EQ(0, run({.kind = kMountOn, .path = "/d/e"}).error);
  if (can_expire_names_) {
    const size_t before = asked(FUSE_LOOKUP);
    EXPECT_EQ(0, run(drop_name(1, "d", FUSE_EXPIRE_ONLY)).error);
    stat("/d/e");
    EXPECT_EQ(before + 1, asked(FUSE_LOOKUP));
  }
  EXPECT_TRUE(kernel_->is_mounted("/d/e"));
  EXPECT_EQ(0, run(drop_name(1, "d")).error);
  EXPECT_FALSE(kernel_->is_mounted("/d/e"));
}

TEST_P(KernelRules, ALateAnswerRenewsAnExpiredName) {
  if (!can_expire_names_) GTEST_SKIP();
  stat("/d/x");
  EXPECT_EQ(0, run(drop_name(2, "x", FUSE_EXPIRE_ONLY)).error);
  const auto [again, lookup] = begin_until(FUSE_LOOKUP, {.kind = kStat, .path = "/d/x"});
  EXPECT_EQ(0, run(drop_name(2, "x", FUSE_EXPIRE_ONLY)).error);
  answer(lookup);
  finish(again);
  const size_t before = asked(FUSE_LOOKUP);
  stat("/d/x");
  EXPECT_EQ(before, asked(FUSE_LOOKUP));
}

TEST_P(KernelRules, ARenamedNameKeepsItsTime) {
  stat("/d/x");
  names_.erase("x");
  EXPECT_EQ(0, run({.kind = kRename, .path = "/d/x", .to = "/e/z"}).error);
  EXPECT_EQ(kX, stat("/e/z").inode);
}

// So two mounts can both succeed with the same rename.
TEST_P(KernelRules, ARenameFromAnOutdatedNameOfItsTargetSucceedsWithoutARequest) {
  stat("/d/x");
  names_ = {{"d", 2}, {"z", kX}};
  EXPECT_EQ(0, run({.kind = kRename, .path = "/d/x", .to = "/d/z"}).error);
  EXPECT_EQ(0u, asked(FUSE_RENAME));
}

// ---- descriptors

// RELEASE ends the locks of flock(2), so another mount may still find them after close(2).
TEST_P(KernelRules, ACloseDoesNotWaitForItsRelease) {
  const auto [closing, release] = begin_until(FUSE_RELEASE, {.kind = kClose, .file = open("/d/x")});
  EXPECT_EQ(0, finish(closing).error);
  answer(release);
}

// ---- attributes

TEST_P(KernelRules, AttributesThatCameTooLateAreBelievedOfWhatWasUnknown) {
  stat("/d");
  const auto [first, lookup] = begin_until(FUSE_LOOKUP, {.kind = kStat, .path = "/d/x"});
  EXPECT_EQ(ENOENT, run(drop_attributes(kX)).error);
  answer(lookup);
  finish(first);
  const size_t before = asked(FUSE_GETATTR);
  stat("/d/x");
  EXPECT_EQ(before, asked(FUSE_GETATTR));
}

TEST_P(KernelRules, AttributesThatCameTooLateAreNotBelievedOfWhatWasKnown) {
  stat("/d/x");
  EXPECT_EQ(0, run(drop_attributes(kX)).error);
  const auto [asking, getattr] = begin_until(FUSE_GETATTR, {.kind = kStat, .path = "/d/x"});
  EXPECT_EQ(0, run(drop_attributes(kX)).error);
  answer(getattr);
  finish(asking);
  const size_t before = asked(FUSE_GETATTR);
  stat("/d/x");
  EXPECT_EQ(before + 1, asked(FUSE_GETATTR));
}

// ---- the cached size

TEST_P(KernelRules, AppendGoesWhereTheKernelBelievesTheEndToBe) {
  const int file = open("/d/x", O_RDWR | O_APPEND);
  content_.resize(50'000, 'n');
  run(drop_attributes(kX));
  run({.kind = kWrite, .file = file, .data = "more"});
  EXPECT_EQ("40960+4", writes());
}

TEST_P(KernelRules, ACopyEndsAtTheCachedSize) {
  const int from = open("/d/x");
  const int to = open("/d/y");
  content_.resize(12 * kPage, 'n');
  run(drop_attributes(kX));
  EXPECT_EQ(10 * kPage, run({.kind = kCopy, .file = from, .to_file = to, .size = 12 * kPage}).size);
}

TEST_P(KernelRules, AMappingEndsAtTheCachedSizeWhichFstatUpdates) {
  const int file = open("/d/x");
  const Syscall load{.kind = kLoad, .file = file, .offset = 10 * kPage, .size = 1};
  content_.resize(11 * kPage, 'n');
  run(drop_attributes(kX));
  EXPECT_EQ(EFAULT, run(load).error);
  run({.kind = kFstat, .file = file});
  EXPECT_EQ("n", run(load).data);
}

TEST_P(KernelRules, FstatReturnsAnOvertakenSizeWithoutCachingIt) {
  const int file = open("/d/x");
  content_.resize(11 * kPage, 'n');
  run(drop_attributes(kX));
  const auto [fstat, getattr] = begin_until(FUSE_GETATTR, {.kind = kFstat, .file = file});
  run(drop_attributes(kX));
  answer(getattr);
  EXPECT_EQ(11 * kPage, finish(fstat).size);
  EXPECT_EQ(EFAULT, run({.kind = kLoad, .file = file, .offset = 10 * kPage, .size = 1}).error);
}

TEST_P(KernelRules, ASeekToTheEndIgnoresAnOvertakenSize) {
  if (kernel_->is_model()) GTEST_SKIP() << "the model has no lseek";
  const int file = open("/d/x");
  content_.resize(kPage);
  run(drop_attributes(kX));
  const auto [seek, getattr] = begin_until(FUSE_GETATTR, {.kind = kSeekEnd, .file = file});
  run(drop_attributes(kX));
  answer(getattr);
  EXPECT_EQ(10 * kPage, finish(seek).size);
}

TEST_P(KernelRules, AShortReadLowersTheSizeUnlessItIsOvertaken) {
  const int file = open("/d/x");
  content_.resize(8 * kPage + 2);
  EXPECT_EQ("xx", read(file, 8 * kPage, 4));
  content_.resize(2 * kPage + 2);
  const auto [reading, request] = begin_until(FUSE_READ, {.kind = kRead, .file = file, .offset = 2 * kPage, .size = 4});
  run(drop_attributes(kX));
  answer(request);
  EXPECT_EQ(std::string("xx\0\0", 4), finish(reading).data);
}

TEST_P(KernelRules, ANoticeOfTheSizeExtendsTheFileAndChangesNoPage) {
  content_ = "old";
  const int file = open("/d/x");
  content_ = "old, new";
  EXPECT_EQ("old", read(file, 0, 8));
  EXPECT_EQ(EFAULT, run(notice_of_size(kX, 8)).error);
  EXPECT_EQ("old, new", read(file, 0, 8));
  EXPECT_EQ(1u, asked(FUSE_READ));
}

TEST_P(KernelRules, StatEndsAtTheCachedSizeWhileATruncationExtendsTheFileOnLinux73) {
  if (kernel_->is_model()) GTEST_SKIP() << "the model always returns the size of the answer";
  const int file = open("/d/x");
  const auto [cut, setattr] = begin_until(FUSE_SETATTR, {.kind = kTruncate, .file = file, .size = 20 * kPage});
  content_.resize(12 * kPage);
  run(drop_attributes(kX));
  const bool uses_cache = kernel_->is_since(7, 3) && !kernel_->is_since(7, 4);
  EXPECT_EQ(uses_cache ? 10 * kPage : 12 * kPage, run({.kind = kFstat, .file = file}).size);
  answer(setattr);
  finish(cut);
}

// ---- late sizes

TEST_P(KernelRules, ALateLinkBringsBackTheOldSize) {
  content_ = "old";
  const int file = open("/d/x");
  const auto [link, request] = begin_until(FUSE_LINK, {.kind = kLink, .path = "/d/x", .to = "/e/z"});
  content_ = "old, new";
  run(drop_attributes(kX));
  EXPECT_EQ("old, new", read(file, 0, 8));
  content_ = "old";
  answer(request);
  finish(link);
  run(notice_of_size(kX, 8));
  EXPECT_EQ(std::string("old\0\0\0\0\0", 8), read(file, 0, 8));
}

TEST_P(KernelRules, ALateChmodBringsBackTheOldSizeAndDiscardsStores) {
  const int file = open("/d/x");
  const auto [chmod, setattr] = begin_until(FUSE_SETATTR, {.kind = kChmod, .path = "/d/x"});
  content_.resize(11 * kPage, 'n');
  run(notice_of_size(kX, content_.size()));
  store(file, 10 * kPage, "dirty");
  content_.resize(10 * kPage);
  answer(setattr);
  finish(chmod);
  EXPECT_EQ(0, run({.kind = kFsync, .file = file}).error);
  EXPECT_EQ("", writes());
}

// Linux 6.18 and the model do both. Some builds of 7.3 do neither, so the mount must not rely on either behavior.
TEST_P(KernelRules, ANewSizeWaitsForTheLastPageAndClearsItsTail) {
  content_ = "1";
  const int file = open("/d/x");
  const auto [reading, request] = begin_until(FUSE_READ, {.kind = kRead, .file = file, .size = 1});
  content_ = "12";
  run(drop_attributes(kX));
  const Call fstat = begin({.kind = kFstat, .file = file});
  const bool keeps_page = !waits(fstat);
  EXPECT_TRUE(!keeps_page || (kernel_->is_since(6, 19) && !kernel_->is_model()));
  content_ = "123";
  answer(request);
  finish(reading);
  EXPECT_EQ(2u, finish(fstat).size);
  run(notice_of_size(kX, 3));
  EXPECT_EQ(keeps_page ? "123" : std::string("12\0", 3), read(file, 0, 3));
}

// ---- the tail of the last page

// The kernel has the size 3, and a page with 8 bytes. Each call makes the file longer than that.
TEST_P(KernelRules, ExtensionsExceptCopiesClearTheTailSinceLinux73) {
  const int source = open("/d/y");
  uint64_t inode = 30;
  for (Syscall call :
       {Syscall{.kind = kWrite, .offset = 2 * kPage, .data = "far"},
        Syscall{.kind = kWrite, .offset = 100, .data = "near"}, Syscall{.kind = kAllocate, .size = 2 * kPage},
        Syscall{.kind = kCopy, .file = source, .offset = 2 * kPage, .size = kPage}}) {
    const std::string name = std::to_string(++inode);
    SCOPED_TRACE(name);
    names_[name] = inode;
    content_ = "old";
    const int file = open("/d/" + name);
    content_ = "old, new";
    EXPECT_EQ("old", read(file, 0, 8));
    (call.kind == kCopy ? call.to_file : call.file) = file;
    EXPECT_EQ(0, run(call).error);
    const bool clears = kernel_->is_since(7, 3) && call.kind != kCopy;
    EXPECT_EQ(clears ? std::string("old\0\0\0\0\0", 8) : "old, new", read(file, 0, 8));
  }
}

TEST_P(KernelRules, AWriteBackClearsTheTailSinceLinux617) {
  content_ = "old";
  const int file = open("/d/x");
  content_ = "old, new";
  store(file, 0, "O");
  run({.kind = kFsync, .file = file});
  EXPECT_EQ("0+3", writes());
  run(notice_of_size(kX, 8));
  EXPECT_EQ(kernel_->is_since(6, 17) ? std::string("Old\0\0\0\0\0", 8) : "Old, new", read(file, 0, 8));
}

TEST_P(KernelRules, ATruncationToTheCachedSizeKeepsTheTail) {
  content_ = "old";
  const int file = open("/d/x");
  content_ = "old, cut";
  EXPECT_EQ("old", read(file, 0, 8));
  run({.kind = kTruncate, .file = file, .size = 3});
  content_ = "old, new";
  run(notice_of_size(kX, 8));
  EXPECT_EQ("old, cut", read(file, 0, 8));
}

TEST_P(KernelRules, BytesStoredPastTheEndAreWrittenIfTheFileGrowsFirst) {
  if (kernel_->is_model()) GTEST_SKIP() << "its programs do not store past the end";
  content_ = "old";
  const int file = open("/d/x");
  store(file, 3, "past");
  content_ = "old, new";
  run(notice_of_size(kX, 8));
  run({.kind = kFsync, .file = file});
  EXPECT_EQ(std::string("oldpast\0", 8), content_);
}

// ---- pages

TEST_P(KernelRules, PagesWaitForTheirReadOnly) {
  const int file = open("/d/x");
  const auto [reading, request] = begin_until(FUSE_READ, {.kind = kRead, .file = file, .offset = 2 * kPage, .size = 9});
  run(drop_attributes(kX));
  run(drop_pages(kX, 0, 2 * kPage));
  const Call all = begin(drop_pages(kX));
  EXPECT_TRUE(waits(all));
  answer(request);
  finish(all);
  finish(reading);
}

TEST_P(KernelRules, PagesWaitForAWriteOfAPartOnly) {
  const int file = open("/d/x");
  const auto [whole, first] =
      begin_until(FUSE_WRITE, {.kind = kWrite, .file = file, .data = std::string(2 * kPage, 'a')});
  run(drop_pages(kX));
  answer(first);
  finish(whole);
  const auto [part, second] = begin_until(FUSE_WRITE, {.kind = kWrite, .file = file, .offset = 2 * kPage, .data = "a"});
  run(drop_pages(kX, 0, 2 * kPage));
  const Call all = begin(drop_pages(kX));
  EXPECT_TRUE(waits(all));
  answer(second);
  finish(all);
  finish(part);
}

// While the notification waits for a page, another READ fills one that it has already passed.
TEST_P(KernelRules, APageBehindTheCursorStays) {
  const int file = open("/d/x");
  const auto [reading, request] = begin_until(FUSE_READ, {.kind = kRead, .file = file, .offset = 4 * kPage, .size = 9});
  const Call all = begin(drop_pages(kX));
  EXPECT_TRUE(waits(all));
  EXPECT_EQ("x", read(file, 0, 1));
  content_.assign(content_.size(), 'n');
  answer(request);
  finish(all);
  finish(reading);
  EXPECT_EQ("x", read(file, 0, 1));
  EXPECT_EQ("n", read(file, 4 * kPage, 1));
}

TEST_P(KernelRules, AWriteIsSplitAfterAPartialFirstPageAndAfter256Pages) {
  const int file = open("/d/x");
  run({.kind = kWrite, .file = file, .offset = kPage - 10, .data = std::string(10 + 257 * kPage, 'a')});
  EXPECT_EQ("4086+10 4096+1048576 1052672+4096", writes());
}

// Linux 6.18 and the model read the page again after the error, and 7.3 does not. Other versions were not measured.
TEST_P(KernelRules, AWriteIsVisibleAlthoughItFails) {
  const int file = open("/d/x");
  EXPECT_EQ("x", read(file, 0, 1));
  const auto [writing, request] = begin_until(FUSE_WRITE, {.kind = kWrite, .file = file, .data = "a"});
  EXPECT_EQ("a", read(file, 0, 1));
  refuse(request, EDQUOT);
  EXPECT_EQ(EDQUOT, finish(writing).error);
  if (kernel_->is_since(6, 19) && !kernel_->is_since(7, 3)) return;
  EXPECT_EQ(kernel_->is_since(7, 3) && !kernel_->is_model() ? "a" : "x", read(file, 0, 1));
}

TEST_P(KernelRules, AFailedWriteWithODirectPastTheEndTruncatesToTheCachedSize) {
  const int file = open("/d/x", O_RDWR | O_DIRECT);
  content_.resize(12 * kPage, 'n');
  const auto [writing, request] =
      begin_until(FUSE_WRITE, {.kind = kWrite, .file = file, .offset = 11 * kPage, .data = "a"});
  refuse(request, EDQUOT);
  EXPECT_EQ(EDQUOT, finish(writing).error);
  EXPECT_EQ(10 * kPage, content_.size());
}

// ---- dirty pages

TEST_P(KernelRules, ADirtyPageIsWrittenAndWaitedFor) {
  const int file = open("/d/x");
  store(file, 100, "dirty");
  run(drop_attributes(kX));
  EXPECT_EQ("", writes());
  const auto [all, request] = begin_until(FUSE_WRITE, drop_pages(kX));
  EXPECT_TRUE(waits(all));
  EXPECT_EQ(FUSE_WRITE_CACHE, request.as<fuse_write_in>().write_flags);
  EXPECT_EQ("0+4096", writes());
  answer(request);
  finish(all);
}

TEST_P(KernelRules, ATruncationHoldsDirtyPagesBackAndDiscardsThosePastItsEnd) {
  const int file = open("/d/x");
  store(file, 0, "stays");
  store(file, 5 * kPage, "goes");
  const auto [cut, setattr] = begin_until(FUSE_SETATTR, {.kind = kTruncate, .file = file, .size = 2 * kPage});
  const Call all = begin(drop_pages(kX));
  EXPECT_TRUE(waits(all));
  EXPECT_EQ("", writes());
  answer(setattr);
  finish(cut);
  finish(all);
  EXPECT_EQ("0+4096", writes());
}

TEST_P(KernelRules, ATruncationWaitsForAWriteBack) {
  const int file = open("/d/x");
  store(file, 0, "dirty");
  const auto [all, write] = begin_until(FUSE_WRITE, drop_pages(kX));
  const Call cut = begin({.kind = kTruncate, .file = file, .size = 2 * kPage});
  EXPECT_EQ(0u, asked(FUSE_SETATTR));
  answer(write);
  finish(all);
  EXPECT_EQ(0, finish(cut).error);
}

TEST_P(KernelRules, AnOpenThatTruncatesHoldsNoDirtyPagesBack) {
  const int file = open("/d/x");
  store(file, 0, "dirty");
  const auto [opening, request] = begin_until(FUSE_OPEN, {.kind = kOpen, .path = "/d/x", .flags = O_RDWR | O_TRUNC});
  run(drop_pages(kX));
  EXPECT_EQ("0+4096", writes());
  answer(request);
  finish(opening);
}

TEST_P(KernelRules, OtherCallsNeitherWriteDirtyPagesNorHoldThemBack) {
  const int file = open("/d/x");
  const std::pair<uint32_t, Syscall> calls[] = {{FUSE_SETATTR, {.kind = kChmod, .path = "/d/x"}},
                                                {FUSE_FALLOCATE, {.kind = kAllocate, .file = file, .size = 9 * kPage}}};
  for (const auto& [opcode, call] : calls) {
    SCOPED_TRACE(opcode);
    store(file, 0, "dirty");
    const size_t before = asked(FUSE_WRITE);
    const auto [caller, request] = begin_until(opcode, call);
    EXPECT_EQ(before, asked(FUSE_WRITE));
    run(drop_pages(kX));
    EXPECT_EQ(before + 1, asked(FUSE_WRITE));
    answer(request);
    finish(caller);
  }
}

TEST_P(KernelRules, AHoleFirstWritesAllDirtyPagesFromItsOffsetOn) {
  const int file = open("/d/x");
  for (const uint64_t page : {0, 2, 4})
    store(file, page * kPage, "dirty");
  const int punch = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
  const auto [punching, request] =
      begin_until(FUSE_FALLOCATE, {.kind = kAllocate, .file = file, .flags = punch, .offset = 2 * kPage, .size = 9});
  EXPECT_EQ("8192+4096 16384+4096", writes());
  answer(request);
  finish(punching);
}

TEST_P(KernelRules, ACopyFirstWritesAllDirtyPagesOfBothFilesFromItsOffsetOn) {
  const int from = open("/d/x");
  const int to = open("/d/y");
  for (const uint64_t page : {0, 2, 6})
    store(from, page * kPage, "dirty");
  for (const uint64_t page : {1, 3, 8})
    store(to, page * kPage, "dirty");
  const auto [copying, request] = begin_until(
      FUSE_COPY_FILE_RANGE, {.kind = kCopy, .file = from, .to_file = to, .offset = 2 * kPage, .size = 2 * kPage});
  EXPECT_EQ("8192+4096 24576+4096 12288+4096 32768+4096", writes());
  answer(request);
  finish(copying);
}

}  // namespace
}  // namespace cairn
