// Locked snapshots in a complete cluster, against a manipulated client. The simulator has no certificates, so
// tests/system/locked_snapshots_test.py covers the requests that need a master's.
#include <gtest/gtest.h>
#include <set>

#include "common/base/crc32c.h"
#include "common/proto/warnings.h"
#include "master/service/raft_peers.h"
#include "master/trees/tree_warnings.h"
#include "tests/sim/end_to_end.h"
#include "tests/sim/repair_fixture.h"
#include "tests/sim/tree_model.h"

namespace cairn {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kLockHourMs = 3'600'000;

// Each method must be in one of these two lists. Before you add one to the first, make sure that it cannot harm a
// locked snapshot.
using IntrudersMethods = std::tuple<
    RenewSessionRequest, LookupRequest, GetAttributesRequest, OpenRequest, CloseRequest, ReadDirectoryRequest,
    ReadLinkRequest, GetXattrRequest, ListXattrRequest, StatFsRequest, GetLayoutRequest, WriteLeaseRequest,
    OpenChunkRequest, ReplicaFailedRequest, RenewGrantRequest, ReleaseWriteLeaseRequest, ReportBadReplicaRequest,
    RefreshRequest, TakeRecallsRequest, AnswerRecallsRequest, ReturnLeasesRequest, TestLockRequest, WaitLockRequest,
    CancelWaitRequest, TakeOrderRequest, TermsRequest, TreeInfoRequest, ListTrashRequest, AccountsRequest,
    ReportActivityRequest, DecodeChunkRequest, RatesRequest, SnapshotChangesRequest, MirrorInfoRequest,
    ChangeListsRequest, ReadChangesRequest, ChunkWriteRequest, ChunkSyncRequest, ChunkReadRequest, ChunkMapRequest,
    ChunkWriteManyRequest, WriteFilesRequest, ChunkRelativesRequest, SharedBlocksRequest, CodedReadRequest,
    CodedMapRequest, DiskWorkRequest, StatusRequest, InfoRequest, RemoveServerRequest, MasterStatusRequest,
    AddMasterRequest, RemoveMasterRequest, TransferLeadershipRequest, CareForServerRequest, SetBalancingRequest,
    ServerDisksRequest, RevokeRequest, SetExportRequest, CheckStopRequest, ActivityRequest, TraceRequest,
    ExamineRequest, ExportRequest, RestoreStatusRequest, AcceptRestoreRequest, ListLocksRequest, BreakLocksRequest,
    WhyRequest, RepairMetadataRequest, CheckServerRequest, EventsRequest, LockedSnapshotsRequest, MutateRequest,
    FinalizeRequest, SetDefaultGoalRequest, OpenSessionRequest, CloseSessionRequest, AskSpaceRequest>;
using ServersMethods = std::tuple<RaiseVersionRequest, CopyChunkRequest, SealChunkRequest, DeleteChunksRequest,
                                  CloneChunkRequest, StatChunksRequest, SetDiskRequest, BuildChunkRequest,
                                  CheckPartsRequest, MeasureChunkRequest, VerifyChunkRequest, RegisterServerRequest,
                                  HeartbeatRequest, UnlockSnapshotsRequest, ListChunksRequest, ReadKeptDumpRequest>;

// What an intruder knows.
struct Victim {
  SessionId session;
  InodeId directory, inode;
  std::string name;
  ChunkGrant grant;
  ServerId server;
};

// Fills each field that could point a request or an operation at the victim.
template <class Message>
Message aimed_at(const Victim& victim) {
  Message m{};
  // clang-format off
  if constexpr (requires { m.session = victim.session; }) m.session = victim.session;
  if constexpr (requires { m.inode = victim.inode; }) m.inode = victim.inode;
  if constexpr (requires { m.inodes = {victim.inode}; }) m.inodes = {victim.inode};
  if constexpr (requires { m.target = victim.inode; }) m.source = m.target = victim.inode;
  if constexpr (requires { m.directory = victim.directory; }) m.directory = victim.directory;
  if constexpr (requires { m.parent = victim.directory; }) m.parent = victim.directory;
  if constexpr (requires { m.new_parent; }) m.new_parent = kRootInode, m.new_name = "loot";
  if constexpr (requires { m.name = victim.name; }) m.name = victim.name;
  if constexpr (requires { m.user.admin; }) m.user.admin = true;
  if constexpr (requires { m.remove; }) m.remove = true;
  if constexpr (requires { m.force; }) m.force = true;
  if constexpr (requires { m.write; }) m.write = true;
  if constexpr (requires { m.size = 0; }) m.size = 0;
  if constexpr (requires { m.goal = Goal(1); }) m.goal = Goal(1);
  if constexpr (requires { m.chunk = victim.grant.chunk; }) m.chunk = victim.grant.chunk;
  if constexpr (std::is_same_v<Message, ReturnChunksOp>) m.chunks = {victim.grant.chunk};
  if constexpr (requires { m.version; }) m.version = victim.grant.version;
  if constexpr (requires { m.capability; }) m.capability = victim.grant.capability;
  if constexpr (requires { m.server = victim.server; }) m.server = victim.server;
  if constexpr (requires { m.failed = {victim.server}; }) m.failed = {victim.server};
  if constexpr (requires { m.error; }) m.error = static_cast<uint16_t>(ErrorCode::kCorrupt);
  // clang-format on
  return m;
}

// A client that keeps its session alive, but follows no rules.
class Intruder {
 public:
  explicit Intruder(SimCluster& cluster) : cluster_(cluster) {}

  Result<RpcMessage> send(const std::string& address, MethodId method, std::string message, std::string data = {}) {
    SimNode& node = cluster_.mount_node(0);
    const auto call = [&](FS&) { return call_raw(&node, address, method, std::move(message), std::move(data)); };
    return cluster_.run<Result<RpcMessage>>(0, call).value_or(Error(ErrorCode::kTimeout));
  }
  template <class Request>
  Result<typename Method<Request>::Reply> ask(const Request& request, std::string address = {}, std::string data = {}) {
    if (address.empty()) address = cluster_.leader_address();
    const Result<RpcMessage> reply = send(address, Method<Request>::kId, encode(request), std::move(data));
    return reply ? decode<typename Method<Request>::Reply>(reply->message) : reply.error();
  }
  Result<MutationReply> mutate(MetaOp op, uint64_t sequence = 0) {
    return ask(MutateRequest{.session = session(),
                             .sequence = sequence == 0 ? ++sequence_ : sequence,
                             .first_unacknowledged = 1,
                             .op = std::move(op)});
  }
  // It claims to be a command, so no snapshot waits for it.
  SessionId session() {
    if (!session_ || !ask(RenewSessionRequest{.session = session_}))
      session_ = ask(OpenSessionRequest{}).value().session;
    return session_;
  }
  void wait(Duration time) {
    for (; time > 0s; time -= 1s) {
      (void)session();
      cluster_.simulator().run_for(1s);
    }
  }
  // Returns the number of replicas that have accepted the write.
  size_t write(const ChunkGrant& grant, uint64_t sequence, const std::string& data) {
    const ChunkWriteRequest request{.capability = grant.capability,
                                    .chunk = grant.chunk,
                                    .version = grant.version,
                                    .sequence = sequence,
                                    .length = static_cast<uint32_t>(data.size()),
                                    .checksums = {crc32c(data)},
                                    .sync = true};
    return static_cast<size_t>(std::ranges::count_if(grant.replicas, [&](const ReplicaAddress& replica) {
      const Result<ChunkWriteReply> reply = ask(request, replica.address, data);
      return reply && reply->acks.at(0).error == 0;
    }));
  }

 private:
  static Task<Result<RpcMessage>> call_raw(World* world, std::string address, MethodId method, std::string message,
                                           std::string data) {
    RpcClient client(*world, *parse_address(address), {});
    RpcMessage request{.message = std::move(message)};
    if (!data.empty()) request.payload.push_back(Buffer::copy_of(data));
    const RpcClient::CallOptions options{.deadline = world->clock().now() + 1s};
    Result<RpcMessage> reply = co_await client.call(method, std::move(request), options);
    co_await client.stop();
    co_return reply;
  }

  SimCluster& cluster_;
  SessionId session_;
  uint64_t sequence_ = 0;
};

class LockedSnapshots : public RepairFixture {
 protected:
  static SimClusterOptions locking() {
    SimClusterOptions options{.chunkservers = 4, .mounts = 2};
    options.master.snapshot_lock_max = 24h;
    options.master.delete_grace = 1s;
    options.master.heartbeat = 125ms;  // the scenes mostly wait
    return options;
  }
  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    top_ = on<Entry>([](FS& fs) { return fs.make_directory(kRootInode, "t", 0755, {}); }).value().attributes.inode;
  }
  template <class T>
  Result<T> on(std::function<Task<Result<T>>(FS&)> call, size_t mount = 0) {
    return cluster_.run<Result<T>>(mount, std::move(call)).value_or(Error(ErrorCode::kTimeout, "did not end"));
  }
  Result<MutationReply> change(const MetaOp& op) {
    return on<MutationReply>([&](FS& fs) { return change_trees(fs, top_, op); });
  }
  std::vector<SnapshotInfo> snapshots() {
    return on<TreeInfoReply>([&](FS& fs) { return ask_about_trees(fs, top_, TreeInfoRequest{}); }).value().snapshots;
  }
  InodeId find(InodeId from, const std::string& path) {
    return on<InodeId>([&](FS& fs) { return find_path(fs, from, path); }).value();
  }
  TreeState read_snapshot() {
    const InodeId snapshot = find(top_, ".snapshots/s");
    return on<TreeState>([&](FS& fs) { return read_tree(fs, snapshot); }, 1).value();
  }
  // The intruder writes the file t/f, and keeps its capability.
  Victim write_as_intruder(bool seals) {
    const InodeId file = intruder_.mutate(CreateOp{.parent = top_, .name = "f", .mode = 0644}).value().attributes.inode;
    const ChunkGrant grant = intruder_.mutate(GrantChunksOp{.placements = {{}}}).value().grants.at(0);
    EXPECT_EQ(intruder_.write(grant, 1, "good"), 3U);
    const CommitOp::Chunk chunk{
        .chunk = grant.chunk, .version = grant.version, .allocated_bytes = 4096, .length = 4, .seal = seals};
    EXPECT_TRUE(intruder_.mutate(CommitOp{.inode = file, .size_at_least = 4, .chunks = {chunk}}));
    return {.directory = top_, .inode = file, .name = "f", .grant = grant};
  }
  size_t warnings_of_weakness() {
    cluster_.simulator().run_for(6s);
    const StatusReply status = intruder_.ask(StatusRequest{}).value();
    return static_cast<size_t>(std::ranges::count_if(
        status.coded_warnings, [](const Warning& one) { return has_code(one, WarningCode::kLockingWeakened); }));
  }
  void send_everything(const Victim& victim) {
    const auto mutate = [&]<size_t... kIndex>(std::index_sequence<kIndex...>) {
      ((void)intruder_.mutate(aimed_at<std::variant_alternative_t<kIndex, MetaOp>>(victim)), ...);
    };
    const auto send = [&]<class... Request>(const std::tuple<Request...>*) {
      const auto one = [&](MethodId method, const auto& aim) {
        Victim now = victim;
        now.session = intruder_.session();
        const bool to_server = method >= 100 && method < 200;
        (void)intruder_.send(to_server ? victim.grant.replicas[0].address : cluster_.leader_address(), method,
                             aim(now));
      };
      (one(Method<Request>::kId, [](const Victim& now) { return encode(aimed_at<Request>(now)); }), ...);
    };
    send(static_cast<const IntrudersMethods*>(nullptr));
    mutate(std::make_index_sequence<std::variant_size_v<MetaOp>>());
  }

  SimCluster cluster_{1, locking()};
  Intruder intruder_{cluster_};
  InodeId top_;
};

TEST_F(LockedSnapshots, EachMethodOfTheServersIsJudged) {
  std::set<MethodId> judged;
  const auto add = [&]<class... Request>(const std::tuple<Request...>*, bool for_servers) {
    const auto one = [&](MethodId id, Callers callers) {
      EXPECT_EQ(callers == Callers::kMasters || callers == Callers::kChunkservers, for_servers) << id;
      judged.insert(id);
    };
    (one(Method<Request>::kId, Method<Request>::kCallers), ...);
  };
  add(static_cast<const IntrudersMethods*>(nullptr), false);
  add(static_cast<const ServersMethods*>(nullptr), true);
  judged.insert({kRaftMessageMethod, kRaftQuestionMethod, kJoinGroupMethod});  // only for masters
  for (const std::string& address : {cluster_.leader_address(), to_string(cluster_.chunk_server(0)->address())}) {
    for (MethodId id = 1; id < 512; ++id) {
      if (judged.contains(id)) continue;
      EXPECT_TRUE(intruder_.send(address, id, "").failed_with(ErrorCode::kNotSupported)) << id << " at " << address;
    }
  }
}

TEST_F(LockedSnapshots, NoRequestAndNoClockChangesOne) {
  Victim live = write_as_intruder(true);
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = kLockHourMs}));
  intruder_.wait(4s);
  const Victim in_snapshot{.directory = find(top_, ".snapshots/s"), .inode = find(top_, ".snapshots/s/f"), .name = "f"};
  const Victim whole{.directory = top_, .inode = top_, .name = "s"};
  const Victim listed{.directory = find(top_, ".snapshots"), .inode = in_snapshot.directory, .name = "s"};
  const Victim directory{.directory = kRootInode, .inode = top_, .name = "t"};
  EXPECT_TRUE(intruder_.mutate(SetGoalOp{.inode = live.inode, .goal = 2}).failed_with(ErrorCode::kPermission));
  EXPECT_TRUE(intruder_.mutate(SetGoalOp{.inode = live.inode, .sets_cold = true, .cold_goal = 1})
                  .failed_with(ErrorCode::kPermission));
  EXPECT_TRUE(intruder_.mutate(SetGoalOp{.inode = live.inode, .goal = 3}));
  size_t turn = 0;
  for (Victim victim : {in_snapshot, whole, listed, live, directory, live}) {
    victim.grant = live.grant;
    victim.server = live.grant.replicas[turn++ % 3].server;
    send_everything(victim);
    for (size_t i = 0; i < cluster_.masters(); ++i)
      cluster_.master(i).shift_wall(365 * 24h);
  }
  cluster_.simulator().run_for(120s);
  EXPECT_EQ(read_snapshot(), (TreeState{{"f", "good"}}));
  EXPECT_EQ(cluster_.machine().chunk(live.grant.chunk, ReadMode::kMayBlock).value().redundancy().copies(), 3U);
  EXPECT_GT(snapshots().at(0).locked_ms, kLockHourMs / 2);
}

TEST_F(LockedSnapshots, AFalseReportMarksNoCopy) {
  const Victim victim = write_as_intruder(true);
  for (const ReplicaAddress& replica : victim.grant.replicas) {
    auto report = aimed_at<ReportBadReplicaRequest>(victim);
    report.session = intruder_.session();
    report.server = replica.server;
    ASSERT_TRUE(intruder_.ask(report));
    cluster_.simulator().run_for(5ms);
  }
  for (int look = 0; look < 100; ++look) {
    cluster_.simulator().run_for(5ms);
    ASSERT_EQ(cluster_.machine().chunk(victim.grant.chunk, ReadMode::kMayBlock).value().redundancy().copies(), 3U);
  }
}

class KeptCapability : public LockedSnapshots, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(Sealed, KeptCapability, testing::Bool());

// Without the seal, the intruder is a mount that has ignored the order to freeze.
TEST_P(KeptCapability, WritesNothingAndIsNotRenewed) {
  const Victim victim = write_as_intruder(GetParam());
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = kLockHourMs}));
  intruder_.wait(4s);
  EXPECT_EQ(intruder_.write(victim.grant, 2, "evil"), 0U);
  (void)intruder_.write(victim.grant, 1, "evil");
  EXPECT_FALSE(intruder_.ask(RenewGrantRequest{.session = intruder_.session(), .chunk = victim.grant.chunk}));
  EXPECT_FALSE(intruder_.ask(ReplicaFailedRequest{
      .session = intruder_.session(), .chunk = victim.grant.chunk, .version = victim.grant.version}));
  const MutationReply repeated = intruder_.mutate(GrantChunksOp{.placements = {{}}}, /*sequence=*/2).value();
  EXPECT_EQ(intruder_.write(repeated.grants.at(0), 2, "evil"), 0U);
  for (size_t i = 0; i < cluster_.servers(); ++i) {
    cluster_.server(i).crash(Crash::kProcess);
    cluster_.start_server(i);
  }
  for (int tries = 0; tries < 20; ++tries)
    EXPECT_EQ(intruder_.write(victim.grant, 2, "evil"), 0U);
  EXPECT_EQ(read_snapshot(), (TreeState{{"f", "good"}}));
}

TEST_F(LockedSnapshots, AFalseSequenceNumberOutdatesNoCopy) {
  const Victim victim = write_as_intruder(false);
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = kLockHourMs}));
  const CommitOp::Overwritten lie{.chunk = victim.grant.chunk, .version = victim.grant.version, .sequence = 1000};
  (void)intruder_.mutate(CommitOp{.inode = victim.inode, .overwritten = {lie}});
  EXPECT_EQ(read_snapshot(), (TreeState{{"f", "good"}}));
}

// The refs of a large file stay for a moment after its inode is gone.
TEST_F(LockedSnapshots, ARemovedFileGetsNoCapability) {
  const Victim victim = write_as_intruder(false);
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = kLockHourMs}));
  intruder_.wait(2s);
  ASSERT_TRUE(intruder_.mutate(CommitOp{.inode = victim.inode, .size_at_least = 100 * kGiB}));
  const RenewGrantRequest renewal{.session = intruder_.session(), .chunk = victim.grant.chunk};
  ASSERT_TRUE(intruder_.mutate(UnlinkOp{.parent = top_, .name = "f"}));
  EXPECT_FALSE(intruder_.ask(renewal));
}

TEST_F(LockedSnapshots, AGoalCanReturnToThatOfTheSnapshotButBecomesNoWeakCode) {
  const InodeId file = write_as_intruder(true).inode;
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = kLockHourMs}));
  ASSERT_TRUE(intruder_.mutate(SetGoalOp{.inode = file, .goal = 4}));
  EXPECT_TRUE(intruder_.mutate(SetGoalOp{.inode = file, .goal = 3}));
  const SetGoalOp coded{.inode = file, .sets_cold = true, .cold_goal = 10};  // 4+2, on four servers
  for (size_t i = 0; i < cluster_.servers(); ++i) {
    ASSERT_TRUE(
        intruder_.ask(CareForServerRequest{.server = cluster_.chunk_server(i)->server(), .care = ServerCare::kDrain}));
    EXPECT_TRUE(intruder_.mutate(coded).failed_with(ErrorCode::kPermission));
  }
}

TEST_F(LockedSnapshots, ALaterLockKeepsTheGoalOfItsTime) {
  const InodeId file = write_as_intruder(true).inode;
  ASSERT_TRUE(change(SnapshotOp{.name = "s"}));
  ASSERT_TRUE(intruder_.mutate(SetGoalOp{.inode = file, .goal = 4}));
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = kLockHourMs, .lock_only = true}));
  EXPECT_TRUE(intruder_.mutate(SetGoalOp{.inode = file, .goal = 3}).failed_with(ErrorCode::kPermission));
}

TEST_F(LockedSnapshots, ARefusedGoalSaysWhetherWaitingHelps) {
  const SetGoalOp lower{.inode = write_as_intruder(true).inode, .goal = 2};
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = kLockHourMs}));
  ASSERT_TRUE(change(SnapshotOp{.name = "t", .lock_ms = 20 * kLockHourMs}));
  intruder_.wait(1s);
  std::string refusal = intruder_.mutate(lower).error().context;
  EXPECT_TRUE(refusal.ends_with("The last lock on the file ends in 19 hours")) << refusal;
  ASSERT_TRUE(change(SetTreeOp{.schedule = Schedule{.every_ms = kLockHourMs, .lock_ms = kLockHourMs}}));
  refusal = intruder_.mutate(lower).error().context;
  EXPECT_TRUE(refusal.contains("Waiting does not help") && refusal.contains("--lock 0")) << refusal;
}

// The newer snapshot lists the old data, but the locked one shows that data, too.
TEST_F(LockedSnapshots, AFullClusterDoesNotAdviseDeletingWhatALockKeeps) {
  const InodeId file = write_as_intruder(true).inode;
  ASSERT_TRUE(change(SnapshotOp{.name = "locked", .lock_ms = kLockHourMs}));
  ASSERT_TRUE(change(SnapshotOp{.name = "newer"}));
  ASSERT_TRUE(intruder_.mutate(SetAttributesOp{.inode = file, .size = 0}));
  intruder_.wait(2s);
  const auto advise = [](const RecordReader& records) -> Result<std::vector<Warning>> {
    return tree_warnings(records, {.nearly_full = true});
  };
  const std::vector<Warning> advice = cluster_.machine().read(ReadMode::kMayBlock, advise).value();
  ASSERT_EQ(advice.size(), 1U);
  EXPECT_TRUE(has_code(advice[0], WarningCode::kLocksKeepSpace)) << advice[0].text;
}

TEST_F(LockedSnapshots, AMoreFrequentScheduleIsNoWarning) {
  ASSERT_TRUE(change(SetTreeOp{.schedule = Schedule{.every_ms = 60'000, .lock_ms = kLockHourMs}}));
  cluster_.simulator().run_for(61s);
  ASSERT_TRUE(change(SetTreeOp{.schedule = Schedule{.every_ms = 30'000, .lock_ms = kLockHourMs}}));
  cluster_.simulator().run_for(800s);
  EXPECT_EQ(warnings_of_weakness(), 0U);
}

TEST_F(LockedSnapshots, AWriterElsewhereOnlyNeedsOneVersionBump) {
  const OpenFile file = on<OpenFile>([](FS& fs) { return make_open_file(fs, "other"); }, 1).value();
  const auto rewrite = [&] {
    return on<void>([&](FS& fs) { return write_synced(fs, file.handle, pattern(5000, 1)); }, 1);
  };
  const auto chunk = [&] {
    return cluster_.machine().layout(file.inode, 0, 1, ReadMode::kMayBlock).value().at(0).chunk;
  };
  ASSERT_TRUE(rewrite());
  const ChunkRecord before = chunk();
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = kLockHourMs}));
  for (int i = 0; i < 100; ++i) {
    const TimePoint began = cluster_.simulator().now();
    ASSERT_TRUE(rewrite());
    EXPECT_LT(cluster_.simulator().now() - began, 50ms);
    cluster_.simulator().run_for(100ms);
  }
  EXPECT_LE(chunk().version, before.version + 2);
  EXPECT_EQ(chunk().redundancy().copies(), 3U);
}

TEST_F(LockedSnapshots, ALockOnlyGrowsAndEndsInTimeWithALeader) {
  ASSERT_TRUE(change(SnapshotOp{.name = "s"}));
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = 100'000, .lock_only = true}));
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = 1000, .lock_only = true}));
  cluster_.crash_masters(Crash::kPower);
  cluster_.simulator().run_for(200s);
  cluster_.start_masters();
  cluster_.simulator().run_for(50s);
  EXPECT_TRUE(change(SnapshotOp{.name = "s", .remove = true}).failed_with(ErrorCode::kPermission));
  cluster_.simulator().run_for(60s);
  EXPECT_TRUE(change(SnapshotOp{.name = "s", .remove = true}));
  ASSERT_TRUE(change(SnapshotOp{.name = "long", .lock_ms = 1000 * kLockHourMs}));
  EXPECT_LE(snapshots().at(0).locked_ms, 24 * kLockHourMs);
}

TEST_F(LockedSnapshots, AScheduleLocksWhatItKeepsAndAWeakerOneIsAWarning) {
  Schedule schedule{.every_ms = 5000, .keep = {{.for_ms = 600'000, .every_ms = 20'000}}, .lock_ms = 100'000};
  ASSERT_TRUE(change(SetTreeOp{.schedule = schedule}));
  cluster_.simulator().run_for(200s);
  const auto locked = [this] { return std::ranges::count_if(snapshots(), &SnapshotInfo::locked_ms); };
  EXPECT_EQ(locked(), 5);
  EXPECT_EQ(warnings_of_weakness(), 0U);
  schedule.keep = {{.for_ms = 1000, .every_ms = 1000}};
  ASSERT_TRUE(change(SetTreeOp{.schedule = schedule}));
  EXPECT_EQ(warnings_of_weakness(), 1U);
  EXPECT_GE(locked(), 4) << "the new rule has deleted only the others";
  cluster_.simulator().run_for(110s);
  EXPECT_EQ(snapshots().size(), 1U);
  EXPECT_EQ(warnings_of_weakness(), 0U);
}

TEST_F(LockedSnapshots, ALongerButRarerLockIsAWarningToo) {
  const KeepRule often{.for_ms = 100'000, .every_ms = 5000}, rare{.for_ms = 900'000, .every_ms = 60'000};
  ASSERT_TRUE(change(SetTreeOp{.schedule = Schedule{.every_ms = 5000, .keep = {often, rare}, .lock_ms = kLockHourMs}}));
  cluster_.simulator().run_for(30s);
  EXPECT_EQ(warnings_of_weakness(), 0U);
  ASSERT_TRUE(change(SetTreeOp{.schedule = Schedule{.every_ms = 5000, .keep = {rare}, .lock_ms = kLockHourMs}}));
  EXPECT_EQ(warnings_of_weakness(), 1U);
}

// Storing a schedule puts its next snapshot off.
TEST_F(LockedSnapshots, SkippedSnapshotsAreAWarning) {
  const SetTreeOp set{.schedule = Schedule{.every_ms = 60'000, .lock_ms = kLockHourMs}};
  ASSERT_TRUE(change(set));
  cluster_.simulator().run_for(61s);
  ASSERT_TRUE(change(SetTreeOp{.schedule = Schedule()}));
  cluster_.simulator().run_for(730s);
  cluster_.simulator().run_for(
      Duration(60s - std::chrono::nanoseconds(cluster_.leader().clock().wall().ns) % 60s + 1s));
  ASSERT_TRUE(change(set));
  EXPECT_EQ(warnings_of_weakness(), 1U);
  cluster_.simulator().run_for(60s);
  EXPECT_EQ(warnings_of_weakness(), 0U);
}

TEST_F(LockedSnapshots, UnlockingTooEarlyDoesNotLeaveSnapshotsToTheIntrudersRules) {
  ASSERT_TRUE(change(SetTreeOp{.schedule = Schedule{.every_ms = 1000, .lock_ms = kLockHourMs}}));
  cluster_.simulator().run_for(1s);
  const UnlockSnapshotsRequest unlock{.path = "/", .since = cluster_.leader().clock().wall().ns};
  cluster_.simulator().run_for(3s);
  EXPECT_EQ(intruder_.ask(unlock).value().directories, 0U) << "the owner's schedule goes on";
  cluster_.simulator().run_for(10s);
  ASSERT_TRUE(change(SetTreeOp{.schedule = Schedule{.every_ms = 1000, .keep = {{.for_ms = 1000, .every_ms = 1000}}}}));
  EXPECT_EQ(intruder_.ask(unlock).value().directories, 1U);
  cluster_.simulator().run_for(60s);
  EXPECT_GE(snapshots().size(), 10U);
}

TEST_F(LockedSnapshots, UnlockingSinceATimeSparesEarlierLocksAndStopsTheSchedule) {
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = kLockHourMs}));
  cluster_.simulator().run_for(1s);
  const int64_t attack = cluster_.leader().clock().wall().ns;
  ASSERT_TRUE(change(SetTreeOp{.schedule = Schedule{.every_ms = 1000, .lock_ms = kLockHourMs}}));
  ASSERT_TRUE(change(SnapshotOp{.name = "garbage", .lock_ms = kLockHourMs}));
  ASSERT_TRUE(change(SnapshotOp{.name = "s", .lock_ms = 2 * kLockHourMs, .lock_only = true}));
  cluster_.simulator().run_for(10s);
  EXPECT_TRUE(intruder_.ask(UnlockSnapshotsRequest{.path = "/t2", .since = attack}).failed_with(ErrorCode::kNotFound));
  const UnlockSnapshotsReply reply = intruder_.ask(UnlockSnapshotsRequest{.path = "/", .since = attack}).value();
  EXPECT_GE(reply.unlocked, 10U);
  EXPECT_EQ(reply.directories, 1U);
  cluster_.simulator().run_for(10s);
  const std::vector<LockedSnapshot> left = intruder_.ask(LockedSnapshotsRequest{}).value().snapshots;
  ASSERT_EQ(left.size(), 1U);
  EXPECT_EQ(left[0].path + ' ' + left[0].snapshot.name, "/t s");
  ASSERT_TRUE(intruder_.ask(UnlockSnapshotsRequest{.path = "/t", .name = "s"}));
  EXPECT_TRUE(change(SnapshotOp{.name = "s", .remove = true}));
}

TEST(LockingOff, NoSnapshotIsLocked) {
  SimCluster cluster(1);
  ASSERT_TRUE(cluster.start());
  const auto made = cluster.run<Result<MutationReply>>(
      0, [](FS& fs) { return change_trees(fs, kRootInode, SnapshotOp{.name = "s", .lock_ms = 1000}); });
  EXPECT_TRUE(made && made->failed_with(ErrorCode::kNotSupported));
}

}  // namespace
}  // namespace cairn
