// Damages records of each kind directly in the store. The check must find the damage, name the path, and repair it with
// log commands.
#include <functional>
#include <set>

#include "master/check/placement_audit.h"
#include "tests/support/check_machine.h"
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

using Kind = RepairMetadata::Kind;

// The tree contains /f with two chunks, a link to it (/d/again), /d/sub/x, the symlink /link, and a file without a
// name. There are also a granted chunk, a lock, and garbage.
class MetadataCheck : public MachineTest {
 protected:
  void SetUp() override {
    MachineTest::SetUp();
    d_ = directory(kRootInode, "d");
    sub_ = directory(d_, "sub");
    x_ = file(sub_, "x");
    f_ = file_with_chunks("f", 2);
    ASSERT_TRUE(link(f_, d_, "again"));
    ASSERT_TRUE(
        mutate(CreateOp{.parent = kRootInode, .name = "link", .type = FileType::kSymlink, .symlink_target = "f"}));
    ASSERT_TRUE(mutate(SetXattrOp{.inode = f_, .name = "user.a", .value = "1234"}));
    ASSERT_TRUE(mutate(CommitOp{.inode = f_, .reservations = {{4096, 65536}}}));
    orphan_ = file_with_chunks("gone", 1);
    ASSERT_TRUE(unlink(kRootInode, "gone", {session}));
    file_with_chunks("garbage", 1);
    ASSERT_TRUE(unlink(kRootInode, "garbage"));
    ASSERT_TRUE(mutate(SetLockOp{.inode = f_, .lock = {.owner = 1, .mode = LockMode::kExclusive, .pid = 1}}));
    grant();
    ASSERT_EQ(errors(), "");
  }

  CheckReport check() { return testing::check_machine(machine()); }
  std::string errors() { return testing::errors_of(check()); }

  // ---- damage
  void write(const WriteBatch& batch) {
    ASSERT_TRUE(leader.store().write(batch, false));
    leader.restart();
  }
  void erase(const std::string& key) {
    ASSERT_TRUE(leader.store().get(key));
    WriteBatch batch;
    batch.erase(key);
    write(batch);
  }
  void put(const std::string& key, const std::string& value = {}) {
    WriteBatch batch;
    batch.put(key, value);
    write(batch);
  }
  template <class Record>
  void change(const std::string& key, const std::function<void(Record&)>& how) {
    Result<std::string> value = leader.store().get(key);
    Record record;
    ASSERT_TRUE(value && decode(*value, record));
    how(record);
    put(key, encode(record));
  }
  void drop_entry(InodeId parent, const std::string& name) {
    DentryRecord entry;
    ASSERT_TRUE(decode(*leader.store().get(keys::dentry(parent, name)), entry));
    erase(keys::cookie(parent, entry.cookie));
    erase(keys::dentry(parent, name));
  }
  void add_entry(InodeId parent, const std::string& name, InodeId inode, FileType type) {
    put(keys::dentry(parent, name), encode(DentryRecord{inode, type, 77}));
    put(keys::cookie(parent, 77), encode(CookieRecord{inode, type, name}));
  }

  // Repairs all findings, as `cairn fsck --repair` does. Returns the kinds of the first findings.
  std::set<std::string> repair() {
    std::set<std::string> first;
    for (int round = 0; round < 6; ++round) {
      const CheckReport report = check();
      if (round == 0) {
        for (const Finding& finding : report.findings)
          first.insert(finding.what);
      }
      if (report.repairable == 0) break;
      for (const Finding& finding : report.findings) {
        if (!finding.repair) continue;
        const Reply done = leader.command(*finding.repair);
        EXPECT_TRUE(done || done.failed_with(ErrorCode::kConflict)) << finding.text << ": " << done.error().message();
      }
      leader.finish_work();
    }
    EXPECT_EQ(errors(), "");
    return first;
  }
  void seal(ChunkId id) {
    ASSERT_TRUE(leader.tell(SealChunk{.chunk = id, .version = 1, .length = 4096, .allocated_bytes = 4096}));
  }
  std::vector<ChunkId> chunks_of(InodeId inode) {
    std::vector<ChunkId> found;
    for (const FileChunk& chunk : *machine().layout(inode, 0, 100, ReadMode::kMayBlock))
      found.push_back(chunk.id);
    return found;
  }
  std::vector<std::string> lost_and_found() {
    const InodeId folder = find(kRootInode, "lost+found");
    return folder ? names(folder) : std::vector<std::string>();
  }

  InodeId d_, sub_, x_, f_, orphan_;
};

TEST_F(MetadataCheck, SaysWhatThereIs) {
  const CheckReport report = check();
  EXPECT_EQ(report.counted.inodes, machine().counters().inodes);
  EXPECT_EQ(report.counted.chunks, 3u);
  EXPECT_EQ(report.directories, 3u);
  EXPECT_EQ(report.servers.size(), 3u);
}

TEST_F(MetadataCheck, NamesCopiesThatAreNearerThanTheyNeedToBe) {
  EXPECT_EQ(check().notes, 0u) << "with a single machine, copies cannot be apart";
  ASSERT_TRUE(leader.tell(Leader::registration(4, "second")));
  const CheckReport report = check();
  EXPECT_EQ(report.errors, 0u);
  ASSERT_EQ(report.notes, 3u);
  EXPECT_EQ(report.notes_of.at("copies-together"), 3u);
  EXPECT_EQ(report.findings[0].what, "copies-together");
  EXPECT_EQ(report.findings[0].path, "/f");
  EXPECT_THAT(report.findings[0].text, HasSubstr("copies on host1:1 and host2:1, which are on the same machine"));
}

TEST_F(MetadataCheck, NamesCopiesInOneRackWhereThereAreOthers) {
  for (const std::string machine : {"machine", ""}) {  // each server is on its own machine; then all are on one
    for (uint64_t id = 1; id <= 6; ++id) {
      RegisterServer server = Leader::registration(id, machine.empty() ? "boot" : machine + std::to_string(id));
      server.domain = (id <= 3 ? "room/one/" : "room/rack" + std::to_string(id) + "/") + server.address;
      ASSERT_TRUE(leader.tell(std::move(server)));
    }
    const CheckReport report = check();
    ASSERT_EQ(report.notes, 3u);
    EXPECT_THAT(report.findings[0].text, HasSubstr("copies on host1:1 and host2:1, which are both in room/one;"));
  }
}

TEST_F(MetadataCheck, JudgesPlacesByLabelAndByTheServersThatAnswer) {
  // All copies are in the rack that has the fast disks.
  for (uint64_t id = 1; id <= 6; ++id) {
    RegisterServer server = Leader::registration(id, "machine" + std::to_string(id));
    server.domain = "rack" + std::to_string(std::max<uint64_t>(id, 3));
    ASSERT_TRUE(leader.tell(std::move(server)));
  }
  EXPECT_EQ(check().notes, 3u);
  AnsweringServers answering;
  for (uint64_t id = 1; id <= 3; ++id)
    answering[ServerId{id}] = {"flash"};
  EXPECT_EQ(testing::check_machine(machine(), answering).notes, 0u) << "no server in another rack answers";
  for (uint64_t id = 4; id <= 6; ++id)
    answering[ServerId{id}] = {};
  EXPECT_EQ(testing::check_machine(machine(), answering).notes, 3u);
  change<ClusterRecord>(keys::cluster(), [](ClusterRecord& cluster) { cluster.labels = {"flash"}; });
  for (ChunkId chunk : chunks_of(f_))
    change<ChunkRecord>(keys::chunk(chunk), [](ChunkRecord& record) { record.goal = Goal(3, 1); });
  EXPECT_EQ(testing::check_machine(machine(), answering).notes, 1u) << "two of the three chunks must be on flash";
}

TEST(PlacementAudit, NamesPartsThatAreNearerThanTheyNeedToBe) {
  const auto fault_of = [](const std::string& rooms, const std::vector<uint64_t>& holders) {
    std::vector<std::pair<ServerId, ServerRecord>> servers;
    for (size_t i = 0; i < rooms.size(); ++i) {
      const std::string host = "host" + std::to_string(i + 1);
      servers.push_back({ServerId{i + 1}, {.address = host, .domain = "site/" + rooms.substr(i, 1)}});
    }
    ChunkRecord chunk{.kind = ChunkKind::kCoded, .parts = PartSet{.code = kFourPlusTwo.number, .length = 4096}};
    for (const uint64_t holder : holders)
      chunk.parts.value().parts.push_back({.server = ServerId{holder}});
    return PlacementAudit(servers, {}, std::nullopt).fault_of(chunk);
  };
  EXPECT_EQ(fault_of("aaaabc", {1, 2, 3, 4, 5, 6}), "too many parts in site/a to survive its loss");
  EXPECT_EQ(fault_of("aaaabc", {1, 2, 5, 5, 6, 6}), "");
  EXPECT_EQ(fault_of("aaabbb", {1, 2, 3, 4, 5, 6}), "");
  EXPECT_EQ(fault_of("aaabbb", {1, 2, 3, 4, 5, 5}), "two parts on the machine of host5");
}

TEST_F(MetadataCheck, FindsAWrongLinkCountAndSaysWhere) {
  change<InodeRecord>(keys::inode(x_), [](InodeRecord& inode) { inode.attributes.nlink = 7; });
  const CheckReport report = check();
  ASSERT_EQ(report.findings.size(), 1u);
  EXPECT_EQ(report.findings[0].what, "link-count");
  EXPECT_EQ(report.findings[0].path, "/d/sub/x");
  EXPECT_EQ(report.findings[0].text, "link count 7, expected 1");
  repair();
  EXPECT_EQ(attributes(x_).nlink, 1u);
}

TEST_F(MetadataCheck, WhatHasChangedMeanwhileWins) {
  change<InodeRecord>(keys::inode(x_), [](InodeRecord& inode) { inode.attributes.nlink = 7; });
  const CheckReport report = check();
  ASSERT_TRUE(link(x_, d_, "x2"));
  EXPECT_ERROR(leader.command(*report.findings[0].repair), ErrorCode::kConflict);
  EXPECT_EQ(attributes(x_).nlink, 8u);
  repair();
  EXPECT_EQ(attributes(x_).nlink, 2u);
}

TEST_F(MetadataCheck, RepairsADirectorysCounts) {
  change<InodeRecord>(keys::inode(d_), [](InodeRecord& inode) {
    inode.attributes.nlink = 2;
    inode.attributes.size = 0;
  });
  EXPECT_THAT(repair(), UnorderedElementsAre("link-count"));
  EXPECT_EQ(attributes(d_).nlink, 3u);
  EXPECT_THAT(names(d_), ElementsAre("sub", "again"));
}

TEST_F(MetadataCheck, RepairsWhatAFileSaysOfItsChunksAndXattrs) {
  const uint64_t allocated = machine().counters().allocated_bytes;
  change<InodeRecord>(keys::inode(f_), [](InodeRecord& inode) {
    inode.attributes.allocated_bytes += 4096;
    inode.attributes.size = 10;
    inode.chunk_count = 9;
    inode.xattr_count = 0;
    inode.xattr_bytes = 0;
    inode.xattr_name_bytes = 0;
  });
  EXPECT_THAT(repair(), UnorderedElementsAre("inode-counts", "totals"));
  EXPECT_EQ(machine().counters().allocated_bytes, allocated);
  EXPECT_GT(attributes(f_).size, kChunkSizeBytes) << "the size must include the second chunk";
  EXPECT_EQ(*machine().get_xattr(f_, "user.a", ReadMode::kMayBlock), "1234");
}

TEST_F(MetadataCheck, RemovesANameThatLeadsNowhere) {
  erase(keys::inode(x_));
  EXPECT_THAT(repair(), UnorderedElementsAre("dangling-name", "totals"));
  EXPECT_THAT(names(sub_), IsEmpty());
}

TEST_F(MetadataCheck, MakesAFileAnewOfItsChunks) {
  const std::vector<ChunkId> chunks = chunks_of(f_);
  erase(keys::inode(f_));
  EXPECT_THAT(repair(), Contains("inode-missing"));
  EXPECT_EQ(find(kRootInode, "f"), f_);
  EXPECT_EQ(find(d_, "again"), f_);
  EXPECT_EQ(attributes(f_).nlink, 2u);
  EXPECT_EQ(chunks_of(f_), chunks);
}

TEST_F(MetadataCheck, MakesADirectoryAnewOfItsNames) {
  erase(keys::inode(d_));
  EXPECT_THAT(repair(), Contains("inode-missing"));
  EXPECT_EQ(find(kRootInode, "d"), d_);
  EXPECT_THAT(names(d_), ElementsAre("sub", "again"));
}

TEST_F(MetadataCheck, NamesWhatHasNoName) {
  drop_entry(kRootInode, "d");
  EXPECT_THAT(repair(), Contains("unnamed"));
  EXPECT_THAT(lost_and_found(), ElementsAre("inode-" + to_string(d_)));
  EXPECT_EQ(machine().inode(d_, ReadMode::kMayBlock)->parent, find(kRootInode, "lost+found"));
}

TEST_F(MetadataCheck, CorrectsTheWayUp) {
  change<InodeRecord>(keys::inode(sub_), [](InodeRecord& inode) { inode.parent = kRootInode; });
  EXPECT_THAT(repair(), UnorderedElementsAre("inode-counts"));
  EXPECT_EQ(machine().inode(sub_, ReadMode::kMayBlock)->parent, d_);
}

TEST_F(MetadataCheck, TakesADirectoryOutOfItself) {
  drop_entry(kRootInode, "d");
  add_entry(sub_, "d", d_, FileType::kDirectory);
  change<InodeRecord>(keys::inode(d_), [&](InodeRecord& inode) { inode.parent = sub_; });
  EXPECT_THAT(repair(), Contains("circle"));
  EXPECT_THAT(lost_and_found(), ElementsAre("inode-" + to_string(d_)));
  EXPECT_THAT(names(sub_), ElementsAre("x"));
}

TEST_F(MetadataCheck, NothingMovesIntoACircle) {
  directory(kRootInode, "moved");
  change<InodeRecord>(keys::inode(d_), [&](InodeRecord& inode) { inode.parent = sub_; });
  EXPECT_ERROR(rename(kRootInode, "moved", sub_, "moved"), ErrorCode::kInvalid);
  repair();
  EXPECT_TRUE(rename(kRootInode, "moved", sub_, "moved"));
}

TEST_F(MetadataCheck, RemovesASecondNameOfADirectory) {
  add_entry(kRootInode, "twice", sub_, FileType::kDirectory);
  EXPECT_THAT(repair(), Contains("second-name"));
  EXPECT_FALSE(find(kRootInode, "twice"));
  EXPECT_EQ(find(d_, "sub"), sub_);
}

TEST_F(MetadataCheck, CorrectsTheTypeOfAName) {
  change<DentryRecord>(keys::dentry(sub_, "x"), [](DentryRecord& entry) { entry.type = FileType::kFifo; });
  EXPECT_THAT(repair(), Contains("entry-type"));
  EXPECT_EQ(machine().read_directory(sub_, 0, 10, false, ReadMode::kMayBlock)->entries[0].type, FileType::kRegular);
}

TEST_F(MetadataCheck, ListsWhatIsThereAndNothingElse) {
  DentryRecord entry;
  ASSERT_TRUE(decode(*leader.store().get(keys::dentry(d_, "again")), entry));
  erase(keys::cookie(d_, entry.cookie));
  put(keys::cookie(d_, 50), encode(CookieRecord{x_, FileType::kRegular, "ghost"}));
  EXPECT_THAT(repair(), ElementsAre("listing"));
  EXPECT_THAT(names(d_), ElementsAre("sub", "again"));
}

TEST_F(MetadataCheck, GivesTwoNamesTwoPlacesInListings) {
  DentryRecord sub, again;
  ASSERT_TRUE(decode(*leader.store().get(keys::dentry(d_, "sub")), sub));
  ASSERT_TRUE(decode(*leader.store().get(keys::dentry(d_, "again")), again));
  erase(keys::cookie(d_, again.cookie));
  change<DentryRecord>(keys::dentry(d_, "again"), [&](DentryRecord& entry) { entry.cookie = sub.cookie; });
  EXPECT_THAT(repair(), ElementsAre("listing"));
  EXPECT_THAT(names(d_), UnorderedElementsAre("sub", "again"));
}

TEST_F(MetadataCheck, SaysWhichDataIsGoneAndLeavesIt) {
  const ChunkId chunk = chunks_of(f_)[1];
  erase(keys::chunk(chunk));
  const CheckReport report = check();
  std::string text = testing::errors_of(report);
  EXPECT_THAT(text, HasSubstr("chunk-missing: the data from byte 67108864 on is gone"));
  for (const Finding& finding : report.findings) {
    if (finding.what == "chunk-missing") EXPECT_FALSE(finding.repair);
  }
}

TEST_F(MetadataCheck, CountsReferences) {
  const std::vector<ChunkId> chunks = chunks_of(f_);
  change<ChunkRecord>(keys::chunk(chunks[0]), [](ChunkRecord& chunk) { chunk.refs = 5; });
  const ChunkRef shared{.chunk = chunks[1], .allocated_bytes = 0};
  put(keys::ref(x_, 0), encode(shared));
  change<InodeRecord>(keys::inode(x_), [](InodeRecord& inode) {
    inode.chunk_count = 1;
    inode.attributes.size = 1;
  });
  seal(chunks[1]);
  EXPECT_THAT(repair(), ElementsAre("reference-count"));
  EXPECT_EQ(chunk(chunks[0]).refs, 1u);
  EXPECT_EQ(chunk(chunks[1]).refs, 2u);
}

TEST_F(MetadataCheck, AChunkThatIsBeingWrittenIsNotShared) {
  const ChunkId written = chunks_of(f_)[1];
  put(keys::ref(x_, 0), encode(ChunkRef{.chunk = written, .allocated_bytes = 0}));
  change<InodeRecord>(keys::inode(x_), [](InodeRecord& inode) {
    inode.chunk_count = 1;
    inode.attributes.size = 1;
  });
  const CheckReport report = check();
  ASSERT_EQ(report.findings.size(), 1u);
  EXPECT_TRUE(leader.command(*report.findings[0].repair).failed_with(ErrorCode::kConflict));
  EXPECT_FALSE(chunk(written).shared);
  seal(written);
  EXPECT_THAT(repair(), ElementsAre("reference-count"));
  EXPECT_TRUE(chunk(written).shared);
}

TEST_F(MetadataCheck, PutsAChunkBackWhereItWas) {
  const std::vector<ChunkId> chunks = chunks_of(f_);
  erase(keys::ref(f_, 1));
  EXPECT_THAT(repair(), ElementsAre("loose-chunk"));
  EXPECT_EQ(chunks_of(f_), chunks);
}

TEST_F(MetadataCheck, MakesAFileOfAChunkThatNoFileMisses) {
  const ChunkId chunk = chunks_of(f_)[1];
  erase(keys::ref(f_, 1));
  change<InodeRecord>(keys::inode(f_), [](InodeRecord& inode) {
    inode.chunk_count = 1;
    inode.attributes.allocated_bytes = 4096;
  });
  EXPECT_THAT(repair(), Contains("loose-chunk"));
  EXPECT_THAT(lost_and_found(), ElementsAre("chunk-" + to_string(chunk)));
  EXPECT_THAT(chunks_of(find(find(kRootInode, "lost+found"), "chunk-" + to_string(chunk))), ElementsAre(chunk));
}

TEST_F(MetadataCheck, CorrectsTheListsOfChunks) {
  const ChunkId chunk = chunks_of(f_)[0];
  erase(keys::server_chunk(ServerId{2}, chunk));
  put(keys::server_chunk(ServerId{3}, ChunkId{4711}));
  put(keys::attention(chunk));
  erase(keys::open_chunk(session, chunk));
  EXPECT_THAT(repair(), ElementsAre("chunk-list"));
  EXPECT_TRUE(leader.store().get(keys::server_chunk(ServerId{2}, chunk)));
  EXPECT_FALSE(leader.store().get(keys::server_chunk(ServerId{3}, ChunkId{4711})));
}

TEST_F(MetadataCheck, CorrectsTheListOfGarbageByTime) {
  const GarbageEntry due = machine().due_garbage(ServerId{1}, UINT64_MAX, 10)->chunks.at(0);
  erase(keys::garbage_due(ServerId{1}, due.due_ms, due.chunk));
  put(keys::garbage_due(ServerId{1}, due.due_ms + 5, due.chunk));
  EXPECT_THAT(repair(), ElementsAre("garbage"));
  EXPECT_EQ(machine().due_garbage(ServerId{1}, due.due_ms, 10)->chunks.at(0).chunk, due.chunk);
}

TEST_F(MetadataCheck, RemovesAFileWithoutANameThatNobodyHolds) {
  change<OrphanRecord>(keys::orphan(orphan_), [](OrphanRecord& orphan) { orphan.holders = {SessionId{99}}; });
  EXPECT_THAT(repair(), Contains("orphan"));
  EXPECT_FALSE(machine().inode(orphan_, ReadMode::kMayBlock));
}

TEST_F(MetadataCheck, CleansUpAfterASessionThatIsNotThere) {
  erase(keys::session(session));
  EXPECT_THAT(repair(), Contains("session"));
  EXPECT_FALSE(machine().inode(orphan_, ReadMode::kMayBlock));
  EXPECT_EQ(machine().counters().granted, 0u);
  EXPECT_TRUE(machine().locks(f_).empty());
  EXPECT_FALSE(machine().open_chunks(session, ChunkId{}, 10)->empty()) << "its open chunks must be recovered";
}

TEST_F(MetadataCheck, ForgetsAChunkserverThatIsNotThere) {
  erase(keys::server(ServerId{3}));
  EXPECT_THAT(repair(), Contains("server"));
  EXPECT_EQ(chunk(chunks_of(f_)[0]).replicas.size(), 2u);
}

TEST_F(MetadataCheck, CorrectsTotalsOnce) {
  const uint64_t inodes = machine().counters().inodes;
  change<CounterRecord>(keys::counters(), [](CounterRecord& counters) {
    counters.inodes += 10;
    counters.chunks = 0;
    counters.next_inode = 3;
  });
  const CheckReport report = check();
  ASSERT_EQ(report.findings.size(), 1u);
  EXPECT_THAT(report.findings[0].text, HasSubstr("the next inode would get the number of an existing one"));
  ASSERT_TRUE(leader.command(*report.findings[0].repair));
  file(kRootInode, "new");
  EXPECT_ERROR(leader.command(*report.findings[0].repair), ErrorCode::kConflict);
  EXPECT_EQ(machine().counters().inodes, inodes + 1);
  EXPECT_EQ(errors(), "");
}

TEST_F(MetadataCheck, KnowsTheNumbersThatSessionsMayStillUse) {
  const uint64_t first = mutate(GrantInodesOp{10})->first_inode.value;
  EXPECT_EQ(errors(), "");
  const uint64_t next = machine().counters().next_inode;
  change<CounterRecord>(keys::counters(), [&](CounterRecord& counters) { counters.next_inode = first + 1; });
  EXPECT_THAT(repair(), ElementsAre("totals"));
  EXPECT_EQ(machine().counters().next_inode, next);
  change<SessionRecord>(keys::session(session),
                        [&](SessionRecord& record) { record.numbers = InodeNumbers({{x_.value, 1}}); });
  EXPECT_THAT(errors(), HasSubstr("x: numbers: session " + to_string(session) + " may still create another file"));
}

TEST_F(MetadataCheck, TotalsAreCorrectedWhateverHappenedMeanwhile) {
  change<CounterRecord>(keys::counters(), [](CounterRecord& counters) { counters.chunks += 7; });
  const CheckReport report = check();
  file_with_chunks("new", 3);
  ASSERT_TRUE(unlink(kRootInode, "f"));
  ASSERT_TRUE(leader.command(*report.findings[0].repair));
  EXPECT_EQ(errors(), "");
}

TEST_F(MetadataCheck, DropsLocksOfNobody) {
  InodeLocks locks = machine().locks(f_);
  locks.add({.session = SessionId{99}, .owner = 1, .mode = LockMode::kShared, .start = 5, .end = 6, .pid = 1});
  put(keys::locks(f_), encode(locks));
  EXPECT_THAT(repair(), Contains("locks"));
  EXPECT_FALSE(machine().locks(f_).has_session(SessionId{99}));
  EXPECT_TRUE(machine().locks(f_).has_session(session));
}

TEST_F(MetadataCheck, WorkOnDamagedRecordsEndsNoMaster) {
  for (const ChunkId chunk : chunks_of(f_))
    change<ChunkRecord>(keys::chunk(chunk), [](ChunkRecord& record) { record.refs = 0; });
  change<InodeRecord>(keys::inode(f_), [](InodeRecord& inode) {
    inode.attributes.nlink = 0;
    inode.attributes.allocated_bytes = 1;
    inode.chunk_count = 1;
  });
  change<DentryRecord>(keys::dentry(d_, "sub"), [](DentryRecord& entry) { entry.type = FileType::kRegular; });
  EXPECT_ERROR(unlink(d_, "sub"), ErrorCode::kIsDirectory);
  EXPECT_TRUE(resize(f_, 0));
  EXPECT_TRUE(unlink(kRootInode, "f"));
  leader.finish_work();
  repair();
}

TEST_F(MetadataCheck, SaysWhatCannotBeRead) {
  put(keys::inode(x_), "\x01garbage");
  EXPECT_THAT(errors(), HasSubstr("unreadable: a record of kind 'i' cannot be decoded"));
}

TEST_F(MetadataCheck, NoRepairIsDoneToWhatIsRight) {
  const uint64_t before = leader.hash();
  for (auto kind = static_cast<uint8_t>(Kind::kInode); kind <= static_cast<uint8_t>(Kind::kTotals); ++kind) {
    const RepairMetadata repair{.kind = static_cast<Kind>(kind),
                                .inode = x_,
                                .chunk = chunks_of(f_)[0],
                                .session = session,
                                .server = ServerId{1},
                                .number = 3,
                                .name = "x",
                                .seen = "?",
                                .wanted = "?"};
    (void)leader.command(repair);
    EXPECT_EQ(errors(), "") << "kind " << static_cast<int>(kind);
  }
  EXPECT_NE(leader.hash(), before) << "the commands must be in the log";
}

}  // namespace
}  // namespace cairn
