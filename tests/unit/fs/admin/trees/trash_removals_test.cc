#include "fs/admin/trees/trash_removals.h"

#include <gmock/gmock.h>

namespace cairn {
namespace {

using ::testing::ElementsAre;

// A path that ends with '/' is a directory.
TrashEntry gone(std::string path, double second, uint64_t removal, bool under_lock = false) {
  const bool directory = path.ends_with('/');
  if (directory) path.pop_back();
  return {.path = std::move(path),
          .directory = directory,
          .removed = static_cast<int64_t>(second * 1e9),
          .removal = removal,
          .under_lock = under_lock};
}

std::vector<std::string> restored(std::vector<TrashEntry> entries, const std::vector<TrashEntry>& parents = {},
                                  const std::vector<std::string>& named = {}) {
  erase_older_entries(entries, parents, named);
  std::vector<std::string> paths;
  paths.reserve(entries.size());
  for (const TrashEntry& entry : entries)
    paths.push_back(entry.path);
  return paths;
}

TEST(TrashRemovals, LeaveOutWhatAnotherProcessRemovedAMomentEarlier) {
  EXPECT_THAT(restored({gone("p/sub/lock", 1, 7), gone("p/old/", 1.001, 7), gone("p/db", 1.002, 8),
                        gone("p/sub/", 1.003, 8), gone("p/", 1.004, 8)}),
              ElementsAre("p/db", "p/sub", "p"));
}

TEST(TrashRemovals, IncludeWhatAnotherProcessRemovedMeanwhileExceptUnderALock) {
  EXPECT_THAT(restored({gone("p/a", 1, 8), gone("p/b", 2, 9), gone("p/journal", 3, 7, true), gone("p/", 4, 8)}),
              ElementsAre("p/a", "p/b", "p"));
}

TEST(TrashRemovals, IncludeWhatTheRemoverItselfRemovedUnderALock) {
  EXPECT_THAT(restored({gone("p/table", 1, 8, true), gone("p/", 2, 8)}), ElementsAre("p/table", "p"));
}

TEST(TrashRemovals, OutlastAFailoverButNotALongPause) {
  EXPECT_THAT(restored({gone("p/old", 1, 8), gone("p/a", 200, 8), gone("p/b", 260, 8), gone("p/", 320, 8)}),
              ElementsAre("p/a", "p/b", "p"));
}

TEST(TrashRemovals, OfUnknownProcessesEndWithAShortPause) {
  EXPECT_THAT(restored({gone("p/old", 1, 0), gone("p/a", 3, 0), gone("p/b", 3.9, 0), gone("p/", 4.8, 0)}),
              ElementsAre("p/a", "p/b", "p"));
}

TEST(TrashRemovals, IncludeTheFilesOfADirectoryThatWasJustEmptied) {
  EXPECT_THAT(restored({gone("p/old", 0.5, 6), gone("p/a", 2, 7), gone("p/b", 3, 7), gone("p/", 4, 8)}),
              ElementsAre("p/a", "p/b", "p"));
  EXPECT_THAT(restored({gone("p/a", 2, 7), gone("p/", 40, 8)}), ElementsAre("p"));
}

TEST(TrashRemovals, IncludeASeriesOfProcessesBackToAProgramWithLocks) {
  EXPECT_THAT(restored({gone("p/journal", 1, 3, true), gone("p/temporary", 1.1, 3), gone("p/a", 1.2, 4),
                        gone("p/sub/", 1.3, 5), gone("p/b", 1.4, 6), gone("p/", 1.5, 7)}),
              ElementsAre("p/a", "p/sub", "p/b", "p"));
}

TEST(TrashRemovals, DoNotMixTwoDirectoriesWithOnePath) {
  EXPECT_THAT(restored({gone("p/a", 1, 7), gone("p/", 2, 7), gone("p/b", 3, 8), gone("p/", 4, 8)}),
              ElementsAre("p/b", "p"));
}

TEST(TrashRemovals, DoNotAffectNeighborsWithSimilarNames) {
  EXPECT_THAT(
      restored({gone("p.txt", 1, 6), gone("p0", 1, 6), gone("p-1/a", 1, 6), gone("p/a", 3, 8), gone("p/", 4, 8)}),
      ElementsAre("p.txt", "p0", "p-1/a", "p/a", "p"));
}

TEST(TrashRemovals, StillHoldWhenTheDirectoryIsRestored) {
  EXPECT_THAT(restored({gone("p/lock", 1, 7), gone("p/rest", 2, 8)}, {gone("p/", 3, 8)}), ElementsAre("p/rest"));
  EXPECT_THAT(restored({gone("p/lock", 1, 7)}, {gone("p/", 3, 8)}), ElementsAre());
}

TEST(TrashRemovals, LeaveOutJournalsInExistingDirectoriesUnlessNamed) {
  const std::vector<TrashEntry> entries = {gone("journal", 1, 7, true), gone("a", 2, 8), gone("b", 3, 9)};
  EXPECT_THAT(restored(entries), ElementsAre("a", "b"));
  EXPECT_THAT(restored(entries, {}, {"journal"}), ElementsAre("journal", "a", "b"));
}

TEST(TrashRemovals, ParentsGetTheirPathsFromTheEntriesBelowThem) {
  const std::vector<TrashEntry> parents =
      name_parents({{.path = "a/b/f", .parent = InodeId(3)}}, {{.inode = InodeId(2), .parent = InodeId(1)},
                                                               {.inode = InodeId(3), .parent = InodeId(2)},
                                                               {.inode = InodeId(4), .parent = InodeId(2)}});
  ASSERT_EQ(parents.size(), 2u);
  EXPECT_EQ(parents[0].path, "a/b");
  EXPECT_EQ(parents[1].path, "a");
}

TEST(TrashRemovals, EarlierVersionsOfADirectoryHaveItsPath) {
  const std::vector<TrashEntry> parents =
      name_parents({{.path = "a/f", .parent = InodeId(5)}}, {{.inode = InodeId(5), .path = ".", .parent = InodeId(4)},
                                                             {.inode = InodeId(4), .parent = InodeId(3)},
                                                             {.inode = InodeId(3), .path = ".", .parent = InodeId(2)},
                                                             {.inode = InodeId(2), .path = ".", .parent = InodeId(1)}});
  std::vector<std::string> paths;
  std::ranges::transform(parents, std::back_inserter(paths), &TrashEntry::path);
  EXPECT_THAT(paths, ElementsAre("a", "a", "", ""));
  EXPECT_THAT(restored({gone("old", 1, 7), gone("rest", 2, 8), gone("new", 4, 9)}, {gone("/", 3, 8)}),
              ElementsAre("rest", "new"));
}

}  // namespace
}  // namespace cairn
