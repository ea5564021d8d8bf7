#include "fs/client/inodes.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

constexpr InodeId kKnownFile{3};

Attributes at(uint64_t change) {
  Attributes a;
  a.inode = kKnownFile;
  a.nlink = 1;
  a.change = change;
  return a;
}

class InodesTest : public testing::Test {
 protected:
  Inodes inodes_;
  Inode& file_ = inodes_.get(kKnownFile);
};

TEST_F(InodesTest, WhatComesLateDoesNotReplaceWhatIsNewer) {
  EXPECT_EQ(file_.edition, 0u);
  inodes_.heard(file_, at(5));
  inodes_.heard(file_, at(4));
  EXPECT_NE(file_.edition, 0u);
  EXPECT_EQ(file_.attributes.change, 5u);
}

TEST_F(InodesTest, NewsWithoutALeaseEndWhatWasKnown) {
  inodes_.heard_of(file_, at(1));
  EXPECT_EQ(file_.edition, 0u);
  inodes_.heard(file_, at(2));
  inodes_.heard_of(file_, at(2));
  EXPECT_NE(file_.edition, 0u);
  inodes_.heard_of(file_, at(3));
  EXPECT_EQ(file_.edition, 0u);
  EXPECT_EQ(file_.attributes.change, 3u) << "open files still need the newest attributes";
  inodes_.heard(file_, at(2));
  EXPECT_EQ(file_.edition, 0u) << "older attributes are wrong even with a lease";
}

TEST_F(InodesTest, AnUnansweredRemovalOfAnUnknownNameExplainsAMissingLink) {
  Attributes linked = at(1);
  linked.nlink = 2;
  inodes_.heard(file_, linked);
  inodes_.begin_blind_change();
  EXPECT_EQ(inodes_.confirmed(at(2)), "");
  inodes_.end_blind_change();
  linked.change = 3;
  EXPECT_EQ(inodes_.confirmed(linked), "links 1 here, 2 there");
}

TEST_F(InodesTest, OnlyANewCommitChangesTheTimeOfAFileWithUnreportedChanges) {
  Attributes here = at(3), there = at(2);
  here.mtime = 10;
  inodes_.changed_locally(here);
  file_.in_journal = true;
  inodes_.confirmed(there);
  EXPECT_EQ(file_.attributes.mtime, 10);
  ++there.data_change;
  there.mtime = there.ctime = 20;
  there.size = 7;
  inodes_.confirmed(there);
  inodes_.confirmed(at(2));  // a late answer
  EXPECT_EQ(file_.attributes.mtime, 20);
  EXPECT_EQ(file_.attributes.ctime, 20);
  EXPECT_EQ(file_.attributes.size, 7u);
}

TEST_F(InodesTest, AFileWithoutNamesIsNotKnown) {
  inodes_.heard(file_, at(1));
  Attributes gone = at(2);
  gone.nlink = 0;
  inodes_.heard(file_, gone);
  EXPECT_EQ(file_.edition, 0u);
  EXPECT_EQ(inodes_.known(), 0u);
}

TEST_F(InodesTest, ExtendedAttributesAreOfTheAttributesTheyCameWith) {
  inodes_.heard(file_, at(2));
  file_.heard_xattrs(1, {"user.old"});
  EXPECT_EQ(file_.xattrs(), nullptr);
  file_.heard_xattrs(2, {"user.a"});
  ASSERT_NE(file_.xattrs(), nullptr);
  file_.heard_xattr(1, "user.a", "old");
  EXPECT_EQ(file_.xattr("user.a"), nullptr);
  file_.heard_xattr(2, "user.a", "new");
  ASSERT_NE(file_.xattr("user.a"), nullptr);
  EXPECT_EQ(*file_.xattr("user.a"), "new");
  EXPECT_EQ(file_.xattr("user.b"), nullptr);
  inodes_.heard(file_, at(3));
  EXPECT_EQ(file_.xattrs(), nullptr);
  EXPECT_EQ(file_.xattr("user.a"), nullptr);
}

TEST_F(InodesTest, ExtendedAttributesSetHereAreKnown) {
  inodes_.heard(file_, at(1));
  const std::string value = "one";
  file_.changed_xattr("user.a", &value);
  inodes_.changed_locally(at(2));
  ASSERT_NE(file_.xattrs(), nullptr);
  EXPECT_EQ(*file_.xattrs(), std::vector<std::string>{"user.a"});
  const std::string other = "two";
  file_.changed_xattr("user.a", &other);
  EXPECT_EQ(*file_.xattrs(), std::vector<std::string>{"user.a"});
  ASSERT_NE(file_.xattr("user.a"), nullptr);
  EXPECT_EQ(*file_.xattr("user.a"), "two");
  file_.changed_xattr("user.a", nullptr);
  EXPECT_TRUE(file_.xattrs()->empty());
  EXPECT_EQ(file_.xattr("user.a"), nullptr);
}

TEST_F(InodesTest, TheyStayWhileOnlyItsContentChangesHere) {
  inodes_.heard(file_, at(1));
  file_.heard_xattrs(1, {"user.a"});
  uint64_t edition = file_.edition;
  inodes_.changed_here(at(2));
  inodes_.heard(file_, at(2));
  EXPECT_NE(file_.xattrs(), nullptr);
  EXPECT_EQ(file_.edition, edition);
  inodes_.changed_here(at(4));  // something else has changed it, too
  inodes_.heard(file_, at(4));
  EXPECT_EQ(file_.xattrs(), nullptr);
  EXPECT_NE(file_.edition, edition);
}

TEST_F(InodesTest, AfterASessionHasEndedAnyAnswerIsNews) {
  inodes_.heard(file_, at(9));
  inodes_.forget_all();
  EXPECT_EQ(file_.edition, 0u);
  inodes_.heard(file_, at(4));  // the masters were restored from a dump
  EXPECT_NE(file_.edition, 0u);
}

TEST_F(InodesTest, WhatNobodyNeedsGoes) {
  {
    Using use(file_);
    inodes_.clean();
    EXPECT_NE(inodes_.find(kKnownFile), nullptr);
  }
  inodes_.heard(file_, at(1));
  inodes_.clean();
  EXPECT_NE(inodes_.find(kKnownFile), nullptr);
  inodes_.forget(file_);
  (void)inodes_.file_of(file_);
  inodes_.clean();
  EXPECT_NE(inodes_.find(kKnownFile), nullptr);
  EXPECT_EQ(inodes_.files(), 1u);
  inodes_.drop_file(file_);
  inodes_.clean();
  EXPECT_EQ(inodes_.find(kKnownFile), nullptr);
  EXPECT_EQ(inodes_.size(), 0u);
}

}  // namespace
}  // namespace cairn
