// Records on disk: their encoding, its compatibility, and damage.
#include "master/namespace/records.h"

#include "common/base/random.h"
#include "common/namespace/quota_errors.h"
#include "master/namespace/keys.h"
#include "master/namespace/reply_codec.h"
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

InodeRecord full_inode() {
  InodeRecord r;
  r.attributes = {.type = FileType::kSymlink,
                  .mode = 07777,
                  .uid = UINT32_MAX,
                  .gid = 5,
                  .nlink = 65000,
                  .rdev = 77,
                  .size = 1ull << 60,
                  .allocated_bytes = 12,
                  .atime = -1,
                  .mtime = INT64_MIN,
                  .ctime = INT64_MAX,
                  .btime = 3,
                  .change = UINT64_MAX,
                  .data_change = 9,
                  .goal = 9,
                  .min_copies = 8};
  r.parent = InodeId{UINT64_MAX};
  r.next_cookie = 1ull << 50;
  r.chunk_count = 7;
  r.xattr_count = 3;
  r.xattr_bytes = 100;
  r.xattr_name_bytes = 30;
  r.epoch = 2;
  r.cuts = {{1, 2}, {3, 4}};
  r.symlink_target = std::string("a\0b", 3);
  return r;
}

InodeRecord reserved_inode() {
  InodeRecord r = full_inode();
  r.reserved.add({0, 4096});
  r.reserved.add({1 << 20, 1ull << 60});
  r.reserved_bytes = 4096;
  return r;
}

InodeRecord ahead_inode() {
  InodeRecord r = reserved_inode();
  r.attributes.writer_ahead = true;
  return r;
}

ChunkRecord full_chunk() {
  ChunkRecord r;
  r.state = ChunkState::kSealed;
  r.version = 5;
  r.highest_version = 9;
  r.session = SessionId{4};
  r.refs = 2;
  r.goal = 3;
  r.min_copies = 2;
  r.length = 1 << 26;
  r.allocated_bytes = 4096;
  r.owner = InodeId{6};
  r.index = 8;
  r.replicas = {{ServerId{UINT64_MAX}, ReplicaState::kBad, 3}, {ServerId{2}, ReplicaState::kCurrent, 1}};
  r.pending = PendingRaise{9, SessionId{1}, {ServerId{2}}, {ServerId{3}, ServerId{4}}};
  return r;
}

template <class Record>
Record round_trip(const Record& record) {
  Record again;
  EXPECT_TRUE(decode(encode(record), again));
  return again;
}

TEST(Records, AreReadAsTheyWereWritten) {
  EXPECT_EQ(round_trip(full_inode()), full_inode());
  EXPECT_EQ(round_trip(reserved_inode()), reserved_inode());
  EXPECT_EQ(round_trip(ahead_inode()), ahead_inode());
  EXPECT_EQ(round_trip(full_chunk()), full_chunk());
  const ChunkRef ref{ChunkId{3}, 100, 4096, 7};
  EXPECT_EQ(round_trip(ref), ref);
  CounterRecord counters;
  counters.applied_index = 1;
  counters.garbage = UINT64_MAX;
  counters.next_work = 5;
  EXPECT_EQ(round_trip(counters), counters);
  counters.reserved_bytes = 4096;
  EXPECT_EQ(round_trip(counters), counters);
}

// Records without reserved blocks keep their old format.
TEST(Records, WithoutReservedBlocksAreReadByOlderMasters) {
  EXPECT_EQ(encode(full_inode()).front(), 1);
  EXPECT_EQ(encode(reserved_inode()).substr(1, encode(full_inode()).size() - 1), encode(full_inode()).substr(1));
  EXPECT_EQ(encode(CounterRecord{}).front(), 1);
  InodeRecord again = ahead_inode();
  ASSERT_TRUE(decode(encode(full_inode()), again));
  EXPECT_EQ(again, full_inode());
}

TEST(Records, WithoutAWriterAheadAreAsBefore) {
  const std::string before = encode(reserved_inode());
  EXPECT_EQ(before.front(), 2);
  EXPECT_EQ(encode(ahead_inode()).substr(1), before.substr(1));
  InodeRecord again = ahead_inode();
  ASSERT_TRUE(decode(before, again));
  EXPECT_EQ(again, reserved_inode());
}

// Truncated and extended records must be refused.
template <class Record>
void expect_damage_is_refused(const Record& record) {
  const std::string bytes = encode(record);
  Record out;
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_TRUE(decode(std::string_view(bytes).substr(0, size), out).failed_with(ErrorCode::kCorrupt)) << size;
  }
  EXPECT_TRUE(decode(bytes + "x", out).failed_with(ErrorCode::kCorrupt));
  std::string other_format = bytes;
  other_format[0] = 99;
  constexpr bool kRevealsNewerRelease = std::is_same_v<Record, CounterRecord>;
  EXPECT_EQ(decode(other_format, out).code(), kRevealsNewerRelease ? ErrorCode::kNotSupported : ErrorCode::kCorrupt);
}

TEST(Records, DamageIsRefused) {
  expect_damage_is_refused(full_inode());
  expect_damage_is_refused(reserved_inode());
  expect_damage_is_refused(ahead_inode());
  expect_damage_is_refused(full_chunk());
  expect_damage_is_refused(DentryRecord{InodeId{1}, FileType::kFifo, 3});
  expect_damage_is_refused(CookieRecord{InodeId{1}, FileType::kFifo, "name"});
  expect_damage_is_refused(ChunkRef{});
  expect_damage_is_refused(SessionRecord{.host = "h"});
  expect_damage_is_refused(SessionRecord{.owner = SessionOwner{"anna", "host:1", 2}, .lapsed = true});
  expect_damage_is_refused(SessionRecord{.keeps_journal = true, .numbers = InodeNumbers({{5, 6}})});
  expect_damage_is_refused(ServerRecord{.address = "a"});
  expect_damage_is_refused(ServerRecord{.address = "a", .host = "h"});
  expect_damage_is_refused(GarbageRecord{1, 2});
  expect_damage_is_refused(OrphanRecord{{SessionId{1}, SessionId{2}}});
  expect_damage_is_refused(WorkRecord{});
  expect_damage_is_refused(ClusterRecord{.keys = {{1, "k"}, {2, "l"}}});
  expect_damage_is_refused(CounterRecord{});
  expect_damage_is_refused(CounterRecord{.reserved_bytes = 4096});
}

// The bytes are those of docs/internals/formats.md. Each field has another value, so that their order is tested.
template <class Record>
void expect_bytes(const Record& record, std::vector<uint8_t> bytes) {
  const std::string text(bytes.begin(), bytes.end());
  EXPECT_EQ(encode(record), text);
  EXPECT_EQ(encode(round_trip(record)), text);
  expect_damage_is_refused(record);
}

TEST(Records, OfTreesHaveTheirDocumentedBytes) {
  const Spans spans{{InodeId{2}, 3, 4}};
  expect_bytes(spans, {1, 1, 2, 3, 4});
  expect_bytes(TreeRecord{2, true, {3, {{4, 5}}}, 6, {7, 8}, 9, 10}, {1, 1, 2, 1, 1, 3, 1, 4, 5, 6, 2, 7, 8, 9, 10});
  expect_bytes(SnapshotRecord{2, InodeId{3}, "n", 4, true, 5, 6, false, "k"}, {1, 2, 3, 1, 'n', 4, 1, 5, 6, 0, 1, 'k'});
  expect_bytes(VersionRecord{5, spans, "v"}, {1, 5, 1, 2, 3, 4, 1, 'v'});
  expect_bytes(Xattrs{{"n", "v"}}, {1, 1, 1, 'n', 1, 'v'});
  expect_bytes(
      AccountRecord{{2, 3, 4, 5}, {{6, 7}, {8, 9}, 10}, 11, 12, {13, 14}, {{SessionId{15}, {16, 17}}}, 18, 19, 20},
      {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 1, 15, 16, 17, 18, 19, 20});
  expect_bytes(TrashRecord{"n", InodeId{2}, 3, 4, 5, 6, 7, {InodeId{8}}, 9, true},
               {1, 1, 'n', 2, 3, 4, 5, 6, 7, 1, 8, 1, 9, 1});
  const TrashRecord with_removal{"n", InodeId{2}, 3, 4, 5, 6, 7, {}, std::nullopt, false, 8, true};
  EXPECT_EQ(encode(with_removal), std::string("\1\1n\2\3\4\5\6\7\0\0\0\10\1", 14));
  EXPECT_EQ(round_trip(with_removal).removal, 8u);
  expect_bytes(FillRecord{InodeId{2}, 3, InodeId{4}, 5}, {1, 2, 3, 4, 5});
  expect_bytes(BlockRecord{300}, {1, 0xAC, 2});
  expect_bytes(InodeExtras{{5, 6, 7, spans}, {{InodeId{8}, 9}}, 10}, {1, 5, 6, 7, 1, 2, 3, 4, 1, 8, 9, 10});
  expect_bytes(
      TreeCounters{NameIndex::kComplete, {InodeId{3}, 4}, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, InodeId{17}, 18},
      {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18});
}

TEST(Records, GetANewFormatOnlyWithColdData) {
  const Goal code = kFourPlusTwo.number;
  expect_bytes(ChunkRef{ChunkId{3}, 4, 5, 6, 7, code}, {3, 3, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 5, 6, 7, 10});
  EXPECT_EQ(encode(InodeExtras{.cold_goal = code}), std::string("\1\0\0\0\0\0\0\0\12", 9));

  ChunkRecord chunk = full_chunk();
  const std::string released = encode(chunk);
  chunk.cold = {{{code, 2}}, ColdStage::kCold, 4};
  EXPECT_EQ(encode(chunk), "\3" + released.substr(1) + std::string("\0\1\12\2\1\4\0", 7));
  chunk.parts = PartSet{kFourPlusTwo.number, 9, 100, std::vector<ReplicaRecord>(6)};
  EXPECT_EQ(round_trip(chunk), chunk);
  expect_damage_is_refused(chunk);
  ChunkRecord again = chunk;
  ASSERT_TRUE(decode(released, again));
  EXPECT_EQ(again, full_chunk());
  chunk.parts->parts.pop_back();
  EXPECT_TRUE(decode(encode(chunk), again).failed_with(ErrorCode::kCorrupt));

  const CounterRecord counters{.trees = {.needs_level_10 = true}, .cold = {.chunks = {1}, .bytes = {2}, .begun = 3}};
  EXPECT_EQ(encode(counters).front(), 5);
  EXPECT_EQ(round_trip(counters), counters);
  expect_damage_is_refused(counters);
}

TEST(Records, GetANewFormatOnlyWithSequenceNumbers) {
  ChunkRecord chunk = full_chunk();
  const std::string released = encode(chunk);
  chunk.sequence = 9;
  EXPECT_EQ(encode(chunk), "\4" + released.substr(1) + std::string("\0\0\0\0\0\0\11", 7));
  EXPECT_EQ(round_trip(chunk), chunk);
  expect_damage_is_refused(chunk);
  ASSERT_TRUE(decode(released, chunk));
  EXPECT_EQ(chunk, full_chunk());

  for (const bool level_10 : {false, true}) {
    const CounterRecord counters{.trees = {.needs_level_10 = level_10}, .needs_level_11 = true};
    EXPECT_EQ(encode(counters).front(), 6);
    EXPECT_EQ(round_trip(counters), counters);
  }
}

TEST(Records, OfLevel12HaveCountersThatOlderMastersRefuse) {
  const CounterRecord counters{.needs_level_11 = true, .needs_level_12 = true};
  EXPECT_EQ(encode(counters).front(), 7);
  EXPECT_EQ(round_trip(counters), counters);
}

TEST(Records, OfAFinalizedClusterHaveCountersThatOlderMastersRefuse) {
  const CounterRecord counters{.needs_level_11 = true, .needs_level_12 = true, .level = 13, .census_next = 5};
  EXPECT_EQ(encode(counters).substr(0, 2), std::string({8, 13}));
  EXPECT_EQ(round_trip(counters), counters);
}

TEST(Records, GetANewFormatOnlyWithStampsOrTrees) {
  expect_bytes(DentryRecord{InodeId{3}, FileType::kRegular, 4}, {1, 3, 1, 4});
  expect_bytes(DentryRecord{InodeId{3}, FileType::kRegular, 4, 5}, {2, 3, 1, 4, 5});
  expect_bytes(CookieRecord{InodeId{3}, FileType::kRegular, "n", 5}, {2, 3, 1, 1, 'n', 5});
  expect_bytes(ChunkRef{ChunkId{3}, 4, 5, 6, 7}, {2, 3, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 5, 6, 7});
  expect_bytes(WorkRecord{.inode = InodeId{3}, .spans = {{InodeId{4}, 5, 6}}},
               {2, 1, 3, 0, 0, 0, 0, 0, 5, 1, 1, 4, 5, 6});

  InodeRecord inode = ahead_inode();
  inode.stamps = {1, 2, 3, {{InodeId{4}, 5, 6}}};
  inode.names = {{InodeId{7}, 8}};
  inode.trash_due_ms = 9;
  EXPECT_EQ(encode(inode).front(), 4);
  EXPECT_EQ(round_trip(inode), inode);
  expect_damage_is_refused(inode);

  const CounterRecord counters{.trees = {.last_epoch = 1}};
  EXPECT_EQ(encode(counters).front(), 3);
  EXPECT_EQ(round_trip(counters), counters);
  expect_damage_is_refused(counters);

  MutationReply reply;
  reply.escrow = {.bytes = 1, .files = kNoLimit.files};
  EXPECT_EQ(encode_reply(reply).front(), 4);
  EXPECT_EQ(**decode_reply(encode_reply(reply)), reply);
}

TEST(Records, AnOrphanThatNeverHadANameSaysSo) {
  EXPECT_FALSE(round_trip(OrphanRecord{{SessionId{1}}}).never_named);
  const OrphanRecord unnamed = round_trip(OrphanRecord{.holders = {SessionId{1}}, .never_named = true});
  EXPECT_TRUE(unnamed.never_named);
  EXPECT_EQ(unnamed.holders, std::vector{SessionId{1}});
}

TEST(Records, RandomBytesNeverCrashTheDecoders) {
  std::unique_ptr<Random> random = make_seeded_random(7);
  for (int i = 0; i < 20'000; ++i) {
    std::string bytes = i % 2 == 0 ? encode(reserved_inode()) : encode(full_chunk());
    for (int flips = 0; flips < 3; ++flips)
      bytes[1 + random->below(bytes.size() - 1)] = static_cast<char>(random->next_u64());
    InodeRecord inode;
    ChunkRecord chunk;
    ClusterRecord cluster;
    (void)decode(bytes, inode).has_value();
    (void)decode(bytes, chunk).has_value();
    (void)decode(bytes, cluster).has_value();
    (void)decode_reply(bytes).has_value();
  }
}

TEST(Records, AChunkThatSeveralFilesHaveIsRefusedByOlderMasters) {
  ChunkRecord chunk = full_chunk();
  EXPECT_EQ(encode(chunk).front(), 1);
  const std::string rest = encode(chunk).substr(1);
  chunk.shared = true;
  EXPECT_EQ(encode(chunk), "\2" + rest);
  EXPECT_EQ(round_trip(chunk), chunk);
}

// Records without reserved inode numbers keep their old format, so old and new masters can read each other's stores.
TEST(Records, ASessionWithoutAJournalIsWrittenAsItWas) {
  const SessionRecord session{.host = "h",
                              .mountpoint = "/m",
                              .program = "p",
                              .opened_ms = 1,
                              .renewed_ms = 200,
                              .first_unacknowledged = 3,
                              .highest_sequence = 4,
                              .ended = true};
  const std::string before("\1\1h\2/m\1p\1\310\1\3\4\1\0", 15);
  EXPECT_EQ(encode(session), before);
  EXPECT_FALSE(round_trip(session).keeps_journal);
}

TEST(Records, AServerThatNobodyCaresForIsWrittenAsItWas) {
  ServerRecord server{.address = "a:1", .domain = "r", .program = "p", .boot_id = "b", .incarnation = 5, .boots = 2};
  server.registered_ms = 200;
  const std::string before("\1\3a:1\1r\1p\1b\5\0\0\0\0\0\0\0\2\310\1", 22);
  EXPECT_EQ(encode(server), before);
  server.draining = true;
  EXPECT_EQ(encode(server).substr(1, before.size() - 1), before.substr(1));
  EXPECT_TRUE(round_trip(server).draining);
  server.draining = false;
  server.maintenance_until_ms = 300;
  EXPECT_EQ(round_trip(server).maintenance_until_ms, 300u);
  ServerRecord again = server;
  ASSERT_TRUE(decode(before, again));
  EXPECT_EQ(again.maintenance_until_ms, 0u);
}

TEST(Records, AClusterWithoutLabelsIsWrittenAsItWas) {
  ClusterRecord cluster{.cluster = ClusterId{7}, .expected_servers = 3, .default_goal = 3, .default_min_copies = 2};
  EXPECT_EQ(encode(cluster), std::string("\1\7\0\0\0\0\0\0\0\3\3\2\0\0\0", 15));
  cluster.labels = {"flash", "disk"};
  EXPECT_EQ(round_trip(cluster).labels, cluster.labels);
  EXPECT_FALSE(round_trip(cluster).restore);
  cluster.restore = RestoreRecord{.taken_ns = 5, .finished = true};
  cluster.totals_index = 9;
  cluster.balance_off = true;
  const ClusterRecord again = round_trip(cluster);
  EXPECT_EQ(again.labels, cluster.labels);
  EXPECT_EQ(again.restore, cluster.restore);
  EXPECT_EQ(again.totals_index, 9u);
  EXPECT_TRUE(again.balance_off);
}

TEST(Records, AClusterKeepsItsSealMarkWithAndWithoutExports) {
  ClusterRecord cluster{.first_seal_mark = UINT64_MAX};
  EXPECT_EQ(round_trip(cluster).first_seal_mark, UINT64_MAX);
  EXPECT_FALSE(round_trip(cluster).exports);
  cluster.exports = std::make_shared<const ExportRules>(2);
  EXPECT_EQ(round_trip(cluster).first_seal_mark, UINT64_MAX);
  EXPECT_EQ(round_trip(cluster).exports->size(), 2U);
  cluster.first_seal_mark = 0;
  EXPECT_EQ(encode(cluster).front(), 4);
  EXPECT_EQ(round_trip(cluster).exports->size(), 2U);
}

TEST(Records, ASessionKeepsItsNumbers) {
  SessionRecord session{.host = "h", .keeps_journal = true};
  EXPECT_TRUE(round_trip(session).keeps_journal) << "even if no numbers are left";
  session.numbers.add(InodeId{1000}, 7);
  session.numbers.add(InodeId{1ull << 40}, 4096);
  EXPECT_EQ(round_trip(session).numbers, session.numbers);
}

TEST(Records, RepliesToJournalsAreReadAsTheyWereWritten) {
  MutationReply reply;
  reply.first_inode = InodeId{7};
  reply.inode_count = 100;
  reply.refusals = {{.entry = 3, .error = 17, .context = "why"}};
  reply.touched = {{.inode = InodeId{8}}, {.inode = InodeId{1ull << 50}}};
  EXPECT_EQ(**decode_reply(encode_reply(reply)), reply);
}

TEST(Records, RepliesAreReadAsTheyWereWritten) {
  MutationReply reply;
  reply.attributes = full_inode().attributes;
  reply.attributes.inode = InodeId{5};
  reply.replaced = reply.attributes;
  reply.grants = {{.chunk = ChunkId{1}, .version = 2, .replicas = {{ServerId{3}, "host:1"}}, .min_copies = 2}};
  EXPECT_EQ(**decode_reply(encode_reply(reply)), reply);
  const Result<Result<MutationReply>> error = decode_reply(encode_reply(Error(ErrorCode::kExists, "why")));
  EXPECT_EQ(error->error().code, ErrorCode::kExists);
  EXPECT_EQ(error->error().context, "why");
  EXPECT_TRUE(decode_reply("").failed_with(ErrorCode::kCorrupt));
}

TEST(Records, AStoredErrorHasOnlyTextFromWhichItGetsItsDetail) {
  const AccountId account{.kind = AccountKind::kGroup, .number = 7};
  const std::string stored = encode_reply(escrow_in_the_way(account));
  EXPECT_EQ(stored, encode_reply(Error(ErrorCode::kQuota, "mounts have reserved the rest of the quota of group 7")));
  EXPECT_EQ(account_in_the_way(decode_reply(stored)->error()), account);
}

// The keys of chunks with small indexes still have their old format.
TEST(Keys, OfChunksSortByTheirPlaceAlsoBeyond32Bits) {
  const InodeId inode{7};
  const std::vector<uint64_t> places = {
      0, 1, 255, 256, UINT32_MAX - 1, UINT32_MAX, uint64_t{UINT32_MAX} + 1, uint64_t{1} << 34};
  std::string before = keys::prefix(keys::Kind::kRef, inode.value);
  for (uint64_t place : places) {
    const std::string key = keys::ref(inode, place);
    EXPECT_EQ(keys::ref_index(key), place);
    EXPECT_LT(before, key);
    before = key;
  }
  EXPECT_LT(before, keys::ref(InodeId{8}, 0));
  EXPECT_EQ(keys::ref(inode, 0x01020304), std::string("r\0\0\0\0\0\0\0\7\1\2\3\4", 13) + std::string(8, '\xff'));
}

TEST(Keys, SortByIdAndName) {
  EXPECT_LT(keys::inode(InodeId{255}), keys::inode(InodeId{256}));
  EXPECT_LT(keys::dentry(InodeId{1}, "a"), keys::dentry(InodeId{1}, "ab"));
  EXPECT_LT(keys::dentry(InodeId{1}, "ab"), keys::dentry(InodeId{1}, "b"));
  EXPECT_LT(keys::cookie(InodeId{1}, 3), keys::cookie(InodeId{1}, 4));
  EXPECT_LT(keys::cookie_start(InodeId{1}, 3), keys::cookie(InodeId{1}, 3));
  EXPECT_GT(keys::cookie_start(InodeId{1}, 3), keys::cookie(InodeId{1}, 2));
  EXPECT_LT(keys::garbage_due(ServerId{1}, 10, ChunkId{9}), keys::garbage_due(ServerId{1}, 11, ChunkId{1}));
}

TEST(Keys, OfVersionsSortByTheirLiveKeyAndThenByEpoch) {
  const std::string live = keys::dentry(InodeId{1}, "a"), key = keys::version(live, 256);
  EXPECT_LT(keys::version(live, 255), key);
  EXPECT_LT(key, keys::version(keys::dentry(InodeId{1}, "ab"), 1));
  EXPECT_TRUE(key.starts_with(keys::versions(live)));
  EXPECT_EQ(keys::live_key(key), live);
  EXPECT_EQ(keys::version_epoch(key), 256u);
}

TEST(Keys, GiveTheirPartsBack) {
  EXPECT_EQ(keys::name_of(keys::dentry(InodeId{1}, "name")), "name");
  EXPECT_EQ(keys::ref_index(keys::ref(InodeId{1}, 77)), 77u);
  const std::string key = keys::garbage_due(ServerId{1}, 10, ChunkId{9});
  EXPECT_EQ(keys::first_id(key), 1u);
  EXPECT_EQ(keys::second_id(key), 10u);
  EXPECT_EQ(keys::third_id(key), 9u);
  EXPECT_TRUE(keys::inode(InodeId{5}).starts_with(keys::prefix(keys::Kind::kInode, 5)));
}

}  // namespace
}  // namespace cairn
