#include "common/namespace/operations.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <map>
#include <string>

namespace cairn {
namespace {

using ::testing::ElementsAre;

constexpr InodeId kD{10}, kE{11}, kFile{20}, kOther{21}, kFolder{30}, kEmpty{31}, kNew{40};

// Directory D contains two files and two directories. The name "on disk" is not in memory.
Result<NamedInode> find(InodeId directory, std::string_view name) {
  static const std::map<std::string, NamedInode, std::less<>> kNames{{"file", {kFile}},
                                                                     {"other", {kOther}},
                                                                     {"folder", {kFolder, FileType::kDirectory}},
                                                                     {"empty", {kEmpty, FileType::kDirectory}}};
  if (name == "on disk") return ErrorCode::kNotCached;
  auto found = kNames.find(name);
  return directory == kD && found != kNames.end() ? found->second : NamedInode{};
}

// What the last operation affects, when the others have been applied.
Affected last(std::vector<MetaOp> ops) {
  JournalOp journal;
  for (MetaOp& op : ops)
    journal.entries.push_back({.op = std::move(op)});
  return affected_by(journal, find).value().back();
}

using Changes = std::vector<std::pair<InodeId, std::optional<RecallKind>>>;
Changes changes(const Affected& affected) {
  Changes all;
  for (const ChangedInode& changed : affected.inodes)
    all.emplace_back(changed.inode, changed.recall);
  return all;
}

TEST(Operations, SayWhatTheyChangeAndWhatIsRecalled) {
  constexpr RecallKind kName = RecallKind::kName, kAttributes = RecallKind::kAttributes,
                       kContent = RecallKind::kContent;
  struct Case {
    const char* what;
    MetaOp op;
    Changes changed;
    InodeId losing = {};
  };
  RenameOp exchange{.parent = kD, .name = "file", .new_parent = kE, .new_name = "x", .exchange = true};
  RenameOp keep{.parent = kD, .name = "file", .new_parent = kD, .new_name = "other", .no_replace = true};
  const std::vector<Case> cases{
      {"create", CreateOp{.parent = kD, .name = "new", .inode = kNew}, {{kD, kName}, {kNew, {}}}},
      {"O_TMPFILE", CreateOp{.parent = kD, .unnamed = true, .inode = kNew}, {{kNew, {}}}},
      {"link", LinkOp{kFile, kE, "x"}, {{kE, kName}, {kFile, kAttributes}}},
      {"unlink", UnlinkOp{kD, "file", {}}, {{kD, kName}, {kFile, kAttributes}}, kFile},
      {"unlink of a directory", UnlinkOp{kD, "folder", {}}, {{kD, kName}}},
      {"unlink of nothing", UnlinkOp{kD, "none", {}}, {{kD, kName}}},
      {"rmdir", RmdirOp{kD, "folder"}, {{kD, kName}, {kFolder, kContent}}},
      {"rmdir of a file", RmdirOp{kD, "file"}, {{kD, kName}}},
      {"rename",
       RenameOp{.parent = kD, .name = "file", .new_parent = kD, .new_name = "other"},
       {{kD, kName}, {kD, kName}, {kFile, kAttributes}, {kOther, kAttributes}},
       kOther},
      {"RENAME_NOREPLACE", keep, {{kD, kName}, {kD, kName}, {kFile, kAttributes}}},
      {"RENAME_EXCHANGE", exchange, {{kD, kName}, {kE, kName}, {kFile, kAttributes}}},
      {"rename of a directory",
       RenameOp{.parent = kD, .name = "folder", .new_parent = kD, .new_name = "empty"},
       {{kD, kName}, {kD, kName}, {kFolder, kAttributes}, {kEmpty, kContent}}},
      {"move of a directory",
       RenameOp{.parent = kD, .name = "folder", .new_parent = kE, .new_name = "x"},
       {{kD, kName}, {kE, kName}, {kFolder, kContent}}},
      {"chmod", SetAttributesOp{.inode = kFile, .mode = 0600}, {{kFile, kAttributes}}},
      {"truncate", SetAttributesOp{.inode = kFile, .size = 0}, {{kFile, RecallKind::kExclusive}}},
      {"setxattr", SetXattrOp{.inode = kFile, .name = "user.x"}, {{kFile, kAttributes}}},
      {"removexattr", RemoveXattrOp{.inode = kFile, .name = "user.x"}, {{kFile, kAttributes}}},
      {"goal", SetGoalOp{.inode = kFile}, {{kFile, kAttributes}}},
      {"access times", SetAccessTimesOp{{{kFile, 1}, {kOther, 1}}}, {{kFile, {}}, {kOther, {}}}},
      {"commit", CommitOp{.inode = kFile, .size_at_least = 1}, {{kFile, kContent}}},
      {"commit that seals", CommitOp{.inode = kFile, .chunks = {{.seal = true}}}, {{kFile, {}}}},
      {"clone",
       CloneRangeOp{.source = kFile, .target = kOther},
       {{kOther, RecallKind::kExclusive}, {kFile, RecallKind::kReader}}},
      {"lock", SetLockOp{.inode = kFile}, {{kFile, {}}}},
      {"release", ReleaseOrphansOp{{kFile}}, {{kFile, {}}}},
      {"chunks", GrantChunksOp{}, {}},
  };
  for (const Case& one : cases) {
    const Affected affected = last({one.op});
    EXPECT_EQ(changes(affected), one.changed) << one.what;
    EXPECT_EQ(affected.losing, one.losing) << one.what;
  }
  EXPECT_EQ(last({cases[0].op}).made, kNew);
}

TEST(Operations, NeedRightsToNamesAndInodes) {
  const auto needs = [](const MetaOp& op) {
    std::vector<std::pair<InodeId, Need>> all;
    for (const Want& want : describe(op).rights)
      all.emplace_back(want.inode, want.need);
    return all;
  };
  using Pair = std::pair<InodeId, Need>;
  EXPECT_THAT(needs(CreateOp{.parent = kD, .name = "x", .type = FileType::kBlockDevice}),
              ElementsAre(Pair{kD, Need::kNames}, Pair{kD, Need::kRoot}));
  EXPECT_THAT(needs(LinkOp{kFile, kE, "x"}), ElementsAre(Pair{kFile, Need::kOwnOrWrite}, Pair{kE, Need::kNames}));
  EXPECT_THAT(needs(SetAttributesOp{.inode = kFile, .mode = 0600, .size = 1}),
              ElementsAre(Pair{kFile, Need::kOwn}, Pair{kFile, Need::kWrite}));
  EXPECT_THAT(needs(SetAttributesOp{.inode = kFile, .mtime_now = true}), ElementsAre(Pair{kFile, Need::kOwnOrWrite}));
  EXPECT_THAT(needs(SetXattrOp{.inode = kFile, .name = "trusted.x"}), ElementsAre(Pair{kFile, Need::kRoot}));
  EXPECT_THAT(needs(CloneRangeOp{.source = kFile, .target = kOther}),
              ElementsAre(Pair{kFile, Need::kRead}, Pair{kOther, Need::kWrite}));
}

TEST(Operations, InAJournalANameRefersToWhatEarlierEntriesHaveGivenIt) {
  const RenameOp away{.parent = kD, .name = "file", .new_parent = kE, .new_name = "x"};
  EXPECT_EQ(last({away, UnlinkOp{kE, "x", {}}}).losing, kFile);
  EXPECT_FALSE(last({away, UnlinkOp{kD, "file", {}}}).losing);
  EXPECT_EQ(
      last({UnlinkOp{kD, "file", {}}, CreateOp{.parent = kD, .name = "file", .inode = kNew}, UnlinkOp{kD, "file", {}}})
          .losing,
      kNew);
  const RenameOp exchange{.parent = kD, .name = "file", .new_parent = kD, .new_name = "other", .exchange = true};
  EXPECT_EQ(last({exchange, UnlinkOp{kD, "file", {}}}).losing, kOther);
  // Both names refer to the same file, so the rename does nothing.
  const RenameOp nothing{.parent = kD, .name = "file", .new_parent = kE, .new_name = "link"};
  EXPECT_EQ(last({LinkOp{kFile, kE, "link"}, nothing, UnlinkOp{kD, "file", {}}}).losing, kFile);
}

TEST(Operations, InAJournalFailIfANameIsNotInMemory) {
  JournalOp journal;
  journal.entries.push_back({.op = UnlinkOp{kD, "on disk", {}}});
  EXPECT_TRUE(affected_by(journal, find).failed_with(ErrorCode::kNotCached));
}

}  // namespace
}  // namespace cairn
