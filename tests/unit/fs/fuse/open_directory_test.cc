#include "fs/fuse/open_directory.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

using namespace std::chrono_literals;

class StandingClock : public Clock {
 public:
  TimePoint now() const override { return TimePoint{} + 1h; }
  WallTime wall() const override { return {}; }
  TimerId call_at(TimePoint, std::move_only_function<void()>) override { return 1; }
  void cancel(TimerId) override {}
};

class OpenDirectoryTest : public ::testing::Test {
 protected:
  // A page that is requested now.
  DirectoryPage page_of(uint64_t after, std::vector<uint64_t> cookies, bool end, bool plus = true) {
    DirectoryPage page{.after = after, .end = end, .plus = plus, .asked = now_, .moment = inodes_.moment()};
    page.last_cookie = UINT64_MAX;
    for (uint64_t cookie : cookies)
      page.entries.push_back({.name = std::to_string(cookie), .inode = InodeId(cookie), .cookie = cookie});
    return page;
  }
  const DirectoryPage* page(uint64_t cookie, bool plus = true) { return open_.page(cookie, plus, now_); }

  StandingClock clock_;
  TimePoint now_ = clock_.now();
  KernelInodes inodes_{clock_, 5s};
  InodeRef directory_ = inodes_.get(InodeId(2));
  OpenDirectory open_{directory_};
};

TEST_F(OpenDirectoryTest, APageGoesOnAfterTheEntryThatACookieNames) {
  DirectoryPage page = page_of(10, {11, 15, 20}, false);
  EXPECT_EQ(0u, page.position_after(10));
  EXPECT_EQ(1u, page.position_after(11));
  EXPECT_EQ(3u, page.position_after(20));
  EXPECT_EQ(std::nullopt, page.position_after(12));
  EXPECT_EQ(std::nullopt, page.position_after(0));
  EXPECT_EQ(std::nullopt, page.position_after(21));
}

TEST_F(OpenDirectoryTest, ServesWhatIsLeftOfAPage) {
  EXPECT_EQ(nullptr, page(11));
  open_.store(page_of(0, {11, 15, 20}, false), true);
  EXPECT_NE(nullptr, page(11));
  EXPECT_NE(nullptr, page(kDotDotCookie));
  EXPECT_NE(nullptr, page(kDotCookie));
  EXPECT_EQ(nullptr, page(20));  // the next page must be fetched
  EXPECT_EQ(nullptr, page(17));  // a seek to a position that is not in the page
  EXPECT_EQ(nullptr, page(0));   // a rewind fetches the listing again
}

TEST_F(OpenDirectoryTest, TheLastPageAlsoSaysThatNothingFollows) {
  open_.store(page_of(0, {11, 15}, true), true);
  EXPECT_NE(nullptr, page(15));
}

TEST_F(OpenDirectoryTest, APageWithoutAttributesServesPlainListingsOnly) {
  open_.store(page_of(0, {11, 15}, true, false), true);
  EXPECT_EQ(nullptr, page(11));
  EXPECT_NE(nullptr, page(11, false));
}

TEST_F(OpenDirectoryTest, ReadsAheadWhatFollowsThePageOnce) {
  EXPECT_FALSE(open_.begin_ahead());
  open_.store(page_of(0, {11, 15}, false), true);
  std::optional<OpenDirectory::Ahead> ahead = open_.begin_ahead();
  ASSERT_TRUE(ahead);
  EXPECT_EQ(15u, ahead->after);
  EXPECT_TRUE(open_.reading_ahead());
  EXPECT_FALSE(open_.begin_ahead());
  open_.read_ahead(ahead->number, page_of(15, {20, 21}, true));
  EXPECT_FALSE(open_.reading_ahead());
  EXPECT_FALSE(open_.begin_ahead());
  EXPECT_EQ(11u, page(11)->entries[0].cookie);
  EXPECT_EQ(20u, page(15)->entries[0].cookie);
  EXPECT_NE(nullptr, page(21));
  EXPECT_FALSE(open_.begin_ahead());  // the listing is complete
}

TEST_F(OpenDirectoryTest, WhatWasReadAheadIsForgottenWhenTheListingBeginsAnew) {
  for (bool under_way : {true, false}) {
    open_.store(page_of(0, {11, 15}, false), true);
    std::optional<OpenDirectory::Ahead> ahead = open_.begin_ahead();
    ASSERT_TRUE(ahead);
    if (!under_way) open_.read_ahead(ahead->number, page_of(15, {20}, true));
    open_.store(page_of(0, {11, 15}, false), true);
    if (under_way) open_.read_ahead(ahead->number, page_of(15, {20}, true));
    EXPECT_EQ(nullptr, page(15)) << under_way;
  }
}

TEST_F(OpenDirectoryTest, AListingEndsWhereTheDirectoryEndedWhenItBegan) {
  const auto stored = [&](uint64_t after, std::vector<uint64_t> cookies, uint64_t last_cookie, bool rewound) {
    DirectoryPage made = page_of(after, std::move(cookies), false);
    made.last_cookie = last_cookie;
    return open_.store(std::move(made), rewound);
  };
  EXPECT_FALSE(stored(0, {11, 15}, 20, true).end);
  DirectoryPage rest = stored(15, {18, 21, 22}, 22, false);  // 21 and 22 were created after the listing began
  EXPECT_TRUE(rest.end);
  ASSERT_EQ(1u, rest.entries.size());
  EXPECT_TRUE(stored(18, {21, 22}, 22, false).end);
  EXPECT_FALSE(stored(0, {11, 15}, 22, true).end);
  EXPECT_EQ(3u, stored(15, {18, 21, 22}, 30, false).entries.size());
  EXPECT_TRUE(stored(18, {21, 22}, 30, false).end);  // nothing is left to fetch
}

TEST_F(OpenDirectoryTest, WhatIsReadAheadEndsThereToo) {
  DirectoryPage first = page_of(0, {11, 15}, false);
  first.last_cookie = 18;
  open_.store(std::move(first), true);
  open_.read_ahead(open_.begin_ahead()->number, page_of(15, {17, 19}, false));
  const DirectoryPage* next = page(15);
  ASSERT_NE(nullptr, next);
  EXPECT_EQ(1u, next->entries.size());
  EXPECT_TRUE(next->end);
}

TEST_F(OpenDirectoryTest, APageWhoseDirectoryChangesIsGivenForAMomentAndNotBelieved) {
  open_.store(page_of(0, {11, 15}, false), true);
  std::optional<OpenDirectory::Ahead> ahead = open_.begin_ahead();
  DirectoryPage next = page_of(15, {20}, true);
  inodes_.get(InodeId(3))->names_change();
  EXPECT_FALSE(open_.names_changed(*page(11)));
  directory_->names_change();
  open_.read_ahead(ahead->number, std::move(next));  // requested before the change
  EXPECT_TRUE(open_.names_changed(*page(11)));
  EXPECT_TRUE(open_.names_changed(*page(15)));
  now_ += 2 * kOldListingTime;
  EXPECT_EQ(nullptr, page(15));
  EXPECT_FALSE(open_.names_changed(open_.store(page_of(0, {11, 15}, true), true)));
  now_ += 2 * kOldListingTime;
  EXPECT_NE(nullptr, page(11));
}

TEST_F(OpenDirectoryTest, KnowsWhoLooksAtEachEntry) {
  EXPECT_FALSE(open_.looks_at_each());
  open_.given(4);
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(open_.looks_at_each()) << i;
    directory_->name_looked_up();
  }
  EXPECT_TRUE(open_.looks_at_each());
  open_.given(4);
  EXPECT_FALSE(open_.looks_at_each());
}

}  // namespace
}  // namespace cairn
