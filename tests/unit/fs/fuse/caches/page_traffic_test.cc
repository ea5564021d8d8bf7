#include "fs/fuse/caches/page_traffic.h"

#include <gtest/gtest.h>
#include <optional>

namespace cairn {
namespace {

using Ranges = std::vector<ByteRange>;
using Read = PageTraffic::Read;
using Write = PageTraffic::Write;
using Way = PageTraffic::WriteWay;
constexpr TimePoint kStart{};
constexpr ByteRange kAll{0, kFileEnd};

// A READ that has arrived and been answered.
void read(PageTraffic& traffic, ByteRange range) {
  Read under_way(traffic, range);
}

TEST(Without, LeavesWhatIsAroundTheOthers) {
  EXPECT_EQ((Ranges{{0, 10}}), without({0, 10}, {}));
  EXPECT_EQ((Ranges{{0, 4}, {8, kFileEnd}}), without({0, kFileEnd}, {{4, 8}}));
  EXPECT_EQ((Ranges{{2, 3}, {5, 8}}), without({2, 8}, {{8, 9}, {3, 5}, {0, 2}}));
  EXPECT_EQ(Ranges{}, without({2, 8}, {{4, 9}, {0, 5}}));
}

TEST(KernelPages, FoliosCameWithLinux7) {
  EXPECT_EQ(4096u, kernel_pages_of(4096, "6.1.0-37-amd64").folio_bytes_max);
  EXPECT_EQ(65'536u, kernel_pages_of(65'536, "6.18.44").folio_bytes_max);
  EXPECT_EQ(1u << 20, kernel_pages_of(4096, "7.4.0-rc1").folio_bytes_max);
  EXPECT_EQ(1U << 20, kernel_pages_of(4096, "5.14.0-503.el9.x86_64").folio_bytes_max);
  EXPECT_EQ(1u << 20, kernel_pages_of(16'384, "next").folio_bytes_max);
}

TEST(KernelPages, AFolioIsDroppedFromItsLargestHalfToThePage) {
  KernelPages kernel{.page_bytes = 4096, .folio_bytes_max = 32'768};
  EXPECT_EQ((ByteRange{0, 32'768}), kernel.folio_around({16'384, 20'480}));
  // The other halves of 32, 16 and 8 KiB, then the page itself.
  EXPECT_EQ((Ranges{{0, 16'384}, {24'576, 32'768}, {20'480, 24'576}, {16'384, 20'480}}),
            kernel.folio_parts({16'384, 20'480}));
}

TEST(PageTraffic, KnowsThePagesThatAWriteFillsInPart) {
  PageTraffic traffic;
  Write whole(traffic, {4096, 12'288}, kStart, Way::kPages);
  EXPECT_EQ(Ranges{}, traffic.partial_pages(kAll, kStart));
  Write part(traffic, {4000, 8200}, kStart + std::chrono::seconds(1), Way::kPages);
  EXPECT_EQ(Ranges{}, traffic.partial_pages(kAll, kStart));
  TimePoint later = kStart + std::chrono::seconds(2);
  EXPECT_EQ((Ranges{{0, 4096}, {8192, 12'288}}), traffic.partial_pages(kAll, later));
  EXPECT_EQ((Ranges{{8192, 12'288}}), traffic.partial_pages({4096, kFileEnd}, later));
  part.answered();
  EXPECT_EQ(Ranges{}, traffic.partial_pages(kAll, later));
}

TEST(PageTraffic, PagesAreThoseOfTheMachine) {
  PageTraffic traffic({.page_bytes = 65'536, .folio_bytes_max = 65'536});
  Write write(traffic, {0, 4096}, kStart, Way::kPages);
  EXPECT_EQ((Ranges{{0, 65'536}}), traffic.partial_pages({8192, kFileEnd}, kStart));
  EXPECT_EQ((Ranges{{0, 65'536}}), traffic.kernel().folio_parts({0, 65'536}));
}

TEST(PageTraffic, AWriteOfWholePagesMayHoldTheFolioOfItsLastOne) {
  PageTraffic traffic({.page_bytes = 4096, .folio_bytes_max = 32'768});
  Write write(traffic, {4096, 20'480}, kStart, Way::kPages);
  EXPECT_EQ((Ranges{{16'384, 20'480}}), traffic.partial_pages({28'672, 32'768}, kStart));
  EXPECT_EQ(Ranges{}, traffic.partial_pages({32'768, kFileEnd}, kStart));
}

TEST(PageTraffic, ADirectWriteHoldsNoPage) {
  PageTraffic traffic;
  Write write(traffic, {1, 2}, kStart, Way::kDirect);
  EXPECT_EQ(Ranges{}, traffic.partial_pages(kAll, kStart));
}

TEST(PageTraffic, APassHearsOfReadsThatWereAnsweredOrAreUnderWay) {
  PageTraffic traffic;
  std::optional<Read> first;
  first.emplace(traffic, ByteRange{0, 4096});
  traffic.begin_pass(false);
  EXPECT_EQ((Ranges{{0, 4096}}), traffic.end_pass());
  traffic.begin_pass(false);
  first.reset();
  read(traffic, {4096, 8000});
  std::optional<Read> last;
  last.emplace(traffic, ByteRange{1 << 20, (1 << 20) + 1});
  EXPECT_EQ((Ranges{{0, 8192}, {1 << 20, (1 << 20) + 4096}}), traffic.end_pass());
  last.reset();
  traffic.begin_pass(false);
  EXPECT_EQ(Ranges{}, traffic.end_pass());
}

TEST(PageTraffic, ManyReadsAreToldAsOne) {
  PageTraffic traffic;
  traffic.begin_pass(false);
  for (uint64_t i = 0; i < 1000; ++i)
    read(traffic, {i * 8192, i * 8192 + 4096});
  Ranges again = traffic.end_pass();
  EXPECT_LE(again.size(), 64u);
  EXPECT_EQ(0u, again.front().begin);
  EXPECT_EQ(999u * 8192 + 4096, again.back().end);
}

TEST(PageTraffic, WhatIsReadDuringAWriteIsOlder) {
  PageTraffic traffic;
  Read elsewhere(traffic, {8192, 12'288}), before(traffic, {0, 4096});
  Write write(traffic, {100, 200}, kStart, Way::kPages);
  EXPECT_FALSE(write.was_read());
  read(traffic, {0, 4096});
  read(traffic, {4096, 8192});
  EXPECT_TRUE(write.was_read());
  EXPECT_EQ((Ranges{{0, 4096}}), write.read_meanwhile());
  EXPECT_EQ(Ranges{}, write.read_meanwhile());
  EXPECT_FALSE(before.is_old());
  write.answered();
  EXPECT_TRUE(before.is_old());
  EXPECT_FALSE(before.is_old());  // is_old() resets the mark
  EXPECT_FALSE(elsewhere.is_old());
}

TEST(PageTraffic, WhatAWriteChangesIsNotToComeBackWithAPageFromBefore) {
  PageTraffic traffic;
  const ByteRange page{4096, 8192};
  Write write(traffic, {6000, 9000}, kStart, Way::kPages);
  Write stored(traffic, {0, 16'384}, kStart, Way::kMapped);
  EXPECT_EQ(Ranges{}, traffic.read_too_early(page));
  read(traffic, page);
  EXPECT_EQ((Ranges{{6000, 8192}}), traffic.read_too_early({0, 16'384}));
  write.read_meanwhile();
  EXPECT_EQ((Ranges{{6000, 8192}}), traffic.read_too_early(page));
  write.answered();
  EXPECT_EQ(Ranges{}, traffic.read_too_early(page));
}

TEST(PageTraffic, StoresCountInPagesThatAreReadAfterAWriteHasTakenEffect) {
  PageTraffic traffic;
  Write write(traffic, {0, 8192}, kStart, Way::kDirect);
  read(traffic, {0, 4096});
  {
    Read under_way(traffic, {4096, 8192});
    write.took_effect({0, 8192});
    EXPECT_TRUE(under_way.is_old());
  }
  EXPECT_EQ((Ranges{{0, 4096}}), traffic.read_too_early(kAll));
}

TEST(PageTraffic, AnAppendChangesOnlyTheBytesWhereItLands) {
  PageTraffic traffic;
  Write write(traffic, {100, 200}, kStart, Way::kDirect);
  write.appends();
  read(traffic, {0, 4096});
  read(traffic, {8192, 12'288});
  EXPECT_EQ(Ranges{}, traffic.read_too_early(kAll));
  write.took_effect({9000, 9100});
  EXPECT_EQ((Ranges{{9000, 9100}}), traffic.read_too_early(kAll));
}

TEST(PageTraffic, AWriteDropsThePagesOfAnAnswerThatAThreadStillSends) {
  PageTraffic traffic;
  PageTraffic::Read first(traffic, {0, 8192});
  EXPECT_TRUE(first.may_answer_later());
  Write write(traffic, {100, 200}, kStart, Way::kDirect);
  EXPECT_EQ((Ranges{{0, 8192}}), write.read_meanwhile());
  PageTraffic::Read second(traffic, {0, 8192});
  EXPECT_FALSE(second.may_answer_later());
  // The kernel holds these pages until the WRITE is answered, so it could not drop them.
  EXPECT_FALSE(Write(traffic, {0, 4096}, kStart, Way::kMapped).was_read());
}

TEST(PageTraffic, AHoldingPassLetsThroughWhatItMayWaitFor) {
  PageTraffic traffic;
  EXPECT_FALSE(traffic.holds({0, 4096}));
  traffic.begin_pass(true);
  EXPECT_TRUE(traffic.holds({0, 4096}));
  traffic.let_through({4096, 8192});
  EXPECT_TRUE(traffic.holds({0, 4096}));
  EXPECT_FALSE(traffic.holds({0, 4097}));
  traffic.end_pass();
  EXPECT_FALSE(traffic.holds({0, 4096}));
}

}  // namespace
}  // namespace cairn
