#include "fs/client/names.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <set>

namespace cairn {
namespace {

constexpr InodeId kFolder{2};
constexpr InodeId kFile{3};

Attributes folder(uint64_t change, InodeId inode = kFolder) {
  Attributes a;
  a.inode = inode;
  a.type = FileType::kDirectory;
  a.nlink = 2;
  a.change = change;
  return a;
}

Attributes file(uint64_t change) {
  Attributes a;
  a.inode = kFile;
  a.nlink = 1;
  a.change = change;
  return a;
}

ReadDirectoryReply page(uint64_t change, std::vector<std::pair<std::string, uint64_t>> entries, bool end) {
  ReadDirectoryReply reply;
  reply.directory = folder(change);
  reply.parent = kRootInode;
  reply.end = end;
  for (auto& [name, cookie] : entries) {
    DirectoryEntry entry;
    entry.name = name;
    entry.inode = InodeId(100 + cookie);
    entry.cookie = cookie;
    reply.entries.push_back(entry);
  }
  return reply;
}

std::vector<std::string> names_of(const std::optional<FileSystem::Listing>& page) {
  std::vector<std::string> names;
  if (!page) return {"(unknown)"};
  for (const DirectoryEntry& entry : page->entries)
    names.push_back(entry.name);
  return names;
}

class NamesTest : public testing::Test {
 protected:
  void heard(const Attributes& attributes) { inodes_.heard(inodes_.get(attributes.inode), attributes); }

  Inodes inodes_;
  Names names_{inodes_, 100};
};

// Removing a name also changes its inode. So the name remains valid as long as the inode has not changed.
TEST_F(NamesTest, ANameIsKnownForAsLongAsItsInodeIsAsItWas) {
  names_.placed(kFolder, "f", file(5));  // without a lease of the inode
  EXPECT_EQ(names_.placed(kFolder, "f"), std::nullopt);
  heard(file(5));
  names_.placed(kFolder, "f", file(4));  // an outdated answer
  EXPECT_EQ(names_.placed(kFolder, "f"), std::nullopt);
  names_.placed(kFolder, "f", file(5));
  EXPECT_EQ(names_.placed(kFolder, "f"), kFile);
  EXPECT_EQ(names_.find(kFolder, "f"), std::nullopt);  // find() needs the directory's lease
  names_.forget(kFolder, "g");
  EXPECT_EQ(names_.placed(kFolder, "f"), kFile);
  inodes_.changed_here(file(6));  // only its content has changed
  heard(file(6));
  EXPECT_EQ(names_.placed(kFolder, "f"), kFile);
  heard(file(7));
  EXPECT_EQ(names_.placed(kFolder, "f"), std::nullopt);
}

TEST_F(NamesTest, ANameIsNotKnownByAttributesThatWereForgottenMeanwhile) {
  heard(file(5));
  names_.placed(kFolder, "f", file(5));
  inodes_.forget(inodes_.get(kFile));
  EXPECT_EQ(names_.placed(kFolder, "f"), std::nullopt);
  heard(file(5));
  EXPECT_EQ(names_.placed(kFolder, "f"), std::nullopt);
}

TEST_F(NamesTest, NamesOfAWholeListingAreKnownByTheirInodesToo) {
  heard(file(5));
  names_.placed(kFolder, "f", file(5));
  ReadDirectoryReply whole = page(7, {{"f", 3}}, true);
  whole.entries[0].inode = kFile;
  names_.listed(0, whole);
  EXPECT_EQ(names_.find(kFolder, "f"), kFile);
  EXPECT_EQ(names_.placed(kFolder, "f"), kFile);
  names_.removed(folder(8), "f");
  EXPECT_EQ(names_.placed(kFolder, "f"), std::nullopt);
}

TEST_F(NamesTest, AFolderMadeHereHasNoNamesButThoseMadeHere) {
  EXPECT_FALSE(names_.find(kFolder, "a"));
  names_.made_directory(folder(1));
  EXPECT_EQ(names_.find(kFolder, "a"), InodeId{});
  names_.added(folder(2), "a", kFile);
  EXPECT_EQ(names_.find(kFolder, "a"), kFile);
  EXPECT_EQ(names_.find(kFolder, "b"), InodeId{});
  names_.removed(folder(3), "a");
  EXPECT_EQ(names_.find(kFolder, "a"), InodeId{});
}

TEST_F(NamesTest, ARecalledNameIsNeitherThereNorAbsent) {
  names_.made_directory(folder(1));
  heard(folder(1));
  names_.forget(kFolder, "a");
  EXPECT_FALSE(names_.find(kFolder, "a"));
  EXPECT_EQ(names_.find(kFolder, "b"), InodeId{});
  names_.looked_up(folder(2), "a", kFile);
  EXPECT_EQ(names_.find(kFolder, "a"), kFile);
}

TEST_F(NamesTest, NamesThatWereLookedUpAreKnownAndOthersAreNot) {
  names_.looked_up(folder(1), "a", kFile);
  names_.looked_up(folder(1), "b", {});
  EXPECT_EQ(names_.find(kFolder, "a"), kFile);
  EXPECT_EQ(names_.find(kFolder, "b"), InodeId{});
  EXPECT_FALSE(names_.find(kFolder, "c"));
}

TEST_F(NamesTest, AnAnswerFromBeforeAnOwnChangeIsPassedOver) {
  names_.looked_up(folder(1), "a", kFile);
  names_.removed(folder(2), "a");
  names_.looked_up(folder(1), "a", kFile);
  EXPECT_EQ(names_.find(kFolder, "a"), InodeId{});
}

TEST_F(NamesTest, AnOwnChangeThatIsAnsweredLateIsNotCertain) {
  names_.made_directory(folder(1));
  names_.added(folder(3), "a", kFile);  // made after the removal below, but answered before it
  names_.removed(folder(2), "a");
  EXPECT_FALSE(names_.find(kFolder, "a"));
}

TEST_F(NamesTest, AWholeListingAnswersForAllNamesAndForListings) {
  names_.listed(0, page(1, {{"a", 3}, {"b", 4}}, false));
  EXPECT_FALSE(names_.page(kFolder, 0, 10));
  EXPECT_FALSE(names_.find(kFolder, "zz"));
  names_.listed(4, page(1, {{"c", 9}}, true));
  EXPECT_THAT(names_of(names_.page(kFolder, 0, 10)), testing::ElementsAre("a", "b", "c"));
  EXPECT_THAT(names_of(names_.page(kFolder, 3, 1)), testing::ElementsAre("b"));
  EXPECT_FALSE(names_.page(kFolder, 3, 1)->end);
  EXPECT_TRUE(names_.page(kFolder, 4, 1)->end);
  EXPECT_EQ(names_.page(kFolder, 0, 1)->parent, kRootInode);
  EXPECT_EQ(names_.find(kFolder, "zz"), InodeId{});
  EXPECT_EQ(names_.find(kFolder, "c"), InodeId(109));
}

TEST_F(NamesTest, PagesOfDifferentStatesAreNoListing) {
  names_.listed(0, page(1, {{"a", 3}}, false));
  names_.listed(3, page(2, {{"c", 9}}, true));
  EXPECT_FALSE(names_.page(kFolder, 0, 10));
  names_.listed(0, page(2, {{"a", 3}}, false));
  names_.forget(kFolder, "b");
  names_.listed(3, page(2, {{"c", 9}}, true));
  EXPECT_FALSE(names_.page(kFolder, 0, 10));
}

TEST_F(NamesTest, PagesOfAnotherReaderSpoilNeitherAListingNorTheNamesOfATurn) {
  names_.listed(0, page(1, {{"a", 3}}, false));
  names_.listed(4, page(1, {{"c", 5}}, true));
  names_.listed(3, page(1, {{"b", 4}, {"c", 5}}, true));
  EXPECT_THAT(names_of(names_.page(kFolder, 0, 10)), testing::ElementsAre("a", "b", "c"));
  names_.lent(kFolder);
  names_.listed(4, page(2, {{"c", 5}, {"d", 6}}, true));
  EXPECT_EQ(names_.known_at(kFolder), 1u);
}

TEST_F(NamesTest, OwnChangesKeepAListingOrEndIt) {
  names_.listed(0, page(1, {{"a", 3}, {"b", 4}}, true));
  names_.removed(folder(2), "a");
  EXPECT_THAT(names_of(names_.page(kFolder, 0, 10)), testing::ElementsAre("b"));
  names_.added(folder(3), "new", kFile);
  EXPECT_FALSE(names_.page(kFolder, 0, 10));
  EXPECT_EQ(names_.find(kFolder, "a"), InodeId{});
  EXPECT_EQ(names_.find(kFolder, "new"), kFile);
}

TEST_F(NamesTest, TheyAreBounded) {
  for (uint64_t i = 0; i < 1000; ++i) {
    names_.looked_up(folder(1, InodeId(5000 + i % 50)), "n" + std::to_string(i), InodeId(1000 + i));
  }
  EXPECT_LE(names_.size(), 100u);
  ReadDirectoryReply large = page(1, {}, true);
  for (uint64_t i = 0; i < 200; ++i)
    large.entries.push_back({.name = "e" + std::to_string(i), .inode = InodeId(7000 + i), .cookie = 3 + i});
  names_.listed(0, large);
  EXPECT_FALSE(names_.page(kFolder, 0, 10));
  EXPECT_LE(names_.size(), 100u);
}

// Another mount had the directory for a while, and the masters know what it changed.
TEST_F(NamesTest, WhatHasNotChangedMeanwhileIsKnownAgain) {
  names_.made_directory(folder(1));
  names_.added(folder(2), "a", InodeId(11));
  names_.added(folder(3), "b", InodeId(12));
  EXPECT_EQ(names_.known_at(kFolder), 3u);
  names_.lent(kFolder);
  EXPECT_EQ(names_.known_at(kFolder), 3u);
  EXPECT_EQ(names_.find(kFolder, "a"), std::nullopt);
  EXPECT_EQ(names_.find(kFolder, "x"), std::nullopt);
  names_.removed(folder(6), "a");  // an own change, answered before the other mount's changes are known
  names_.forget(kFolder, "y");
  names_.changed_since(folder(7), {"b", "c"});
  EXPECT_EQ(names_.known_at(kFolder), 7u);
  EXPECT_EQ(names_.find(kFolder, "x"), InodeId{});
  for (const char* name : {"a", "b", "c", "y"})
    EXPECT_EQ(names_.find(kFolder, name), std::nullopt) << name;
  names_.looked_up(folder(7), "b", InodeId(13));
  EXPECT_EQ(names_.find(kFolder, "b"), InodeId(13));
}

TEST_F(NamesTest, WhatChangedMeanwhileNobodyKnows) {
  names_.made_directory(folder(1));
  names_.added(folder(2), "a", InodeId(11));
  names_.lent(kFolder);
  names_.looked_up(folder(9), "b", InodeId(12));  // it is not known what else has changed
  EXPECT_EQ(names_.known_at(kFolder), 0u);
  EXPECT_EQ(names_.find(kFolder, "a"), std::nullopt);
  EXPECT_EQ(names_.find(kFolder, "b"), InodeId(12));
  names_.lent(kFolder);  // only some names were known
  EXPECT_EQ(names_.known_at(kFolder), 0u);
  EXPECT_EQ(names_.find(kFolder, "b"), std::nullopt);
}

TEST_F(NamesTest, NamesUnderTheirInodesLeasesOutlastOtherMountsTurns) {
  heard(file(5));
  names_.looked_up(folder(1), "f", kFile);
  names_.placed(kFolder, "f", file(5));
  names_.lent(kFolder);
  EXPECT_EQ(names_.find(kFolder, "f"), std::nullopt);
  EXPECT_EQ(names_.placed(kFolder, "f"), kFile);
}

TEST_F(NamesTest, AllNamesAreListedWithTheFirstLookupOfATurn) {
  names_.looked_up(folder(1), "f", kFile);
  EXPECT_EQ(names_.ask(kFolder, 10, 1), Names::Ask::kOne);
  names_.lent(kFolder);
  EXPECT_EQ(names_.ask(kFolder, 10, 0), Names::Ask::kOne);
  EXPECT_EQ(names_.ask(kFolder, 10, 2), Names::Ask::kAllNames);
  EXPECT_EQ(names_.ask(kFolder, 10, 2), Names::Ask::kOne) << "the listing has failed";
}

TEST_F(NamesTest, ADirectoryIsVisitedInSmallSteps) {
  constexpr size_t kNames = 90, kStep = 5;
  for (uint64_t i = 0; i < kNames; ++i)
    names_.looked_up(folder(1), std::to_string(i), InodeId(100 + i));
  std::set<InodeId> visited;
  for (size_t step = 0; step < 2 * kNames / kStep; ++step) {
    const std::vector<InodeId> some = names_.next_inodes(kFolder, kStep);
    EXPECT_LE(some.size(), 3 * kStep);
    visited.insert(some.begin(), some.end());
  }
  EXPECT_EQ(visited.size(), kNames);
  EXPECT_EQ(names_.next_inodes(kFolder, 1000).size(), kNames);
}

}  // namespace
}  // namespace cairn
