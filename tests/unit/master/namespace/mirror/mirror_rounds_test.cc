// The phases of a mirror in the state machine, and how its records are stored.
#include <sstream>

#include "common/namespace/mirror_fields.h"
#include "common/namespace/mirror_phase.h"
#include "master/namespace/mirror/mirror_reads.h"
#include "tests/unit/master/namespace/machine_fixture.h"

namespace cairn {
namespace {

class MirrorPhases : public MachineTest {
 protected:
  using enum MirrorChange;

  void SetUp() override {
    MachineTest::SetUp();
    ASSERT_TRUE(leader.tell(UpgradeTrees{}));
    receiver_ = leader.ask<OpenSessionReply>(OpenSession{.host = "h", .mountpoint = "mirror:1"})->session;
  }

  MirrorInfoReply info() {
    const auto ask = [this](const RecordReader& records) {
      return read_mirror_info(records, {.directory = top_, .user = kAdmin}, ClusterId{7}, 0);
    };
    return machine().read(ReadMode::kMayBlock, ask).value();
  }

  // With arguments that give no reason to refuse it.
  MirrorOp op_for(MirrorChange change) {
    MirrorOp op{.directory = top_,
                .change = change,
                .user = kAdmin,
                .sessions_below = receiver_.value + 1,
                .create = true,
                .force = true,
                .peer = "peer",
                .name = "own"};
    if (change != kBegin) return op;
    op.round = {.target = {.cluster = ClusterId{8}, .epoch = 1},
                .name = "received",
                .is_final = sends_final_,
                .source = "source",
                .position = std::string(kRoundOrderBytes, 'p')};
    const MirrorInfoReply now = info();
    op.round.compares = phase_of(now.mirror) == MirrorPhase::kResyncing;
    for (const MirrorState& state : now.states) {
      if (now.mirror && state.epoch == now.mirror->base) op.base = state.id;
    }
    return op;
  }
  Result<MutationReply> apply(MirrorOp op) {
    return leader.ask<MutationReply>(leader.mutation(receiver_, std::move(op)));
  }

  // Brings a new directory, which has the mirror "peer", into the phase.
  void enter(MirrorPhase phase) {
    const std::map<MirrorPhase, std::vector<MirrorChange>> ways = {
        {MirrorPhase::kWritable, {}},
        {MirrorPhase::kDemoting, {kDemote}},
        {MirrorPhase::kDemoted, {kDemote, kHandOver}},
        {MirrorPhase::kEmpty, {kTake}},
        {MirrorPhase::kFollowing, {kTake, kBegin, kFinish}},
        {MirrorPhase::kFinal, {kTake, kBegin, kFinish}},
        {MirrorPhase::kReceiving, {kTake, kBegin, kFinish, kBegin}},
        {MirrorPhase::kReverting, {kTake, kBegin, kFinish, kRevert}},
        {MirrorPhase::kResyncing, {kTake, kResync, kBegin}},
    };
    top_ = directory(kRootInode, to_string(top_));
    sends_final_ = phase == MirrorPhase::kFinal;
    ASSERT_TRUE(apply(op_for(kPin)));
    for (const MirrorChange change : ways.at(phase))
      ASSERT_TRUE(apply(op_for(change)));
    ASSERT_EQ(phase_of(info().mirror), phase);
  }

  SessionId receiver_;
  InodeId top_;
  bool sends_final_ = false;
};

// Each cell has the next phase. "=": it stays; "-": the change is refused.
TEST_F(MirrorPhases, EachAllowsTheChangesOfItsColumn) {
  // clang-format off
  const std::vector<std::pair<MirrorChange, std::string>> table = {
      //             writable  demoting  demoted   empty     following final     receiving reverting resyncing
      {kTake,       "empty     =         =         =         =         =         =         =         ="},
      {kDemote,     "demoting  =         -         -         -         -         -         -         -"},
      {kHandOver,   "-         demoted   -         -         -         -         -         -         -"},
      {kBegin,      "-         -         receiving receiving receiving receiving =         -         ="},
      {kCheckpoint, "-         -         -         -         -         -         =         =         ="},
      {kRevert,     "-         -         reverting reverting reverting reverting reverting =         reverting"},
      {kFinish,     "-         -         -         -         -         -         following empty     following"},
      {kReport,     "-         =         =         =         =         =         =         =         ="},
      {kVerify,     "-         =         =         =         =         =         =         =         ="},
      {kSettings,   "-         -         =         =         =         =         -         -         -"},
      {kPromote,    "-         writable  writable  -         writable  writable  -         -         -"},
      {kPin,        "=         =         =         =         =         =         =         =         ="},
      {kTakeState,  "=         -         -         -         -         -         -         -         -"},
      {kForget,     "=         =         =         =         =         =         =         =         ="},
      {kKeepState,  "=         =         =         =         =         =         =         =         ="},
      {kAccept,     "=         =         =         =         =         =         =         =         ="},
      {kResync,     "-         resyncing resyncing resyncing resyncing resyncing resyncing resyncing ="},
  };
  // clang-format on
  ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  for (const auto& [change, row] : table) {
    std::istringstream cells(row);
    int column = 0;
    for (std::string cell; cells >> cell; ++column) {
      const auto phase = static_cast<MirrorPhase>(column);
      SCOPED_TRACE("change " + std::to_string(static_cast<int>(change)) + " in " + std::string(name_of(phase)));
      enter(phase);
      const Result<MutationReply> done = apply(op_for(change));
      const bool had_no_object = (change == kAccept || change == kKeepState) && done.failed_with(ErrorCode::kNotFound);
      EXPECT_EQ(done || had_no_object, cell != "-");
      EXPECT_EQ(allows(phase, change), cell != "-");
      EXPECT_EQ(name_of(phase_of(info().mirror)), cell.size() == 1 ? name_of(phase) : std::string_view(cell));
    }
  }
}

TEST_F(MirrorPhases, NewFieldsAreStoredOnlyWhenAllMastersKnowThem) {
  enter(MirrorPhase::kWritable);
  EXPECT_FALSE(info().pins.at(0).session);
  ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  ASSERT_TRUE(apply(op_for(kPin)));
  leader.restart();
  EXPECT_EQ(info().pins.at(0).session, receiver_);
}

TEST_F(MirrorPhases, RulesAreStoredOnlyAtLevel12AndOutlastTheRole) {
  enter(MirrorPhase::kFollowing);
  MirrorOp store = op_for(kReport);
  store.stores_keep = true;
  ASSERT_TRUE(apply(store));
  EXPECT_FALSE(info().keep);
  ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  for (const MirrorOp& op : {store, op_for(kPromote), op_for(kDemote)})
    ASSERT_TRUE(apply(op));
  EXPECT_TRUE(info().keep);

  TreeRecord promoted;
  promoted.keep = MirrorKeep{.rules = {{.for_ms = 5, .every_ms = 1}}};
  TreeRecord again;
  ASSERT_TRUE(decode(encode(promoted), again));
  EXPECT_TRUE(again == promoted);
}

TEST_F(MirrorPhases, AResyncClearsOnlyTheDoubtFromBeforeItsStart) {
  ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  directory(kRootInode, "repaired");
  enter(MirrorPhase::kResyncing);
  ASSERT_TRUE(
      leader.tell(RepairMetadata{.kind = RepairMetadata::Kind::kName, .inode = kRootInode, .name = "repaired"}));
  EXPECT_NE(info().mirror.value_or(MirrorRecord()).check.doubted_at, 0);
  ASSERT_FALSE(apply(op_for(kFinish)));
  ASSERT_TRUE(apply(op_for(kBegin)));
  ASSERT_TRUE(apply(op_for(kFinish)));
  EXPECT_EQ(info().mirror.value_or(MirrorRecord()).check.doubted_at, 0);
}

TEST_F(MirrorPhases, OnlyTheCommandBeginsAResyncOrChangesItsSource) {
  ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  enter(MirrorPhase::kFollowing);
  MirrorOp begin = op_for(kBegin);
  begin.round.compares = true;
  EXPECT_FALSE(apply(begin));
  ASSERT_TRUE(apply(op_for(kResync)));
  EXPECT_TRUE(apply(begin));
  begin.round.source = "another";
  EXPECT_FALSE(apply(begin));
  ASSERT_TRUE(apply(op_for(kResync)));
  EXPECT_TRUE(apply(begin));
  begin.round.compares = false;
  EXPECT_FALSE(apply(begin)) << "an ordinary round would keep the changes of the resync";
}

TEST_F(MirrorPhases, ARevertWithinARoundKeepsTheNewestState) {
  ASSERT_TRUE(leader.tell(KeepRemovedSettings{}));
  enter(MirrorPhase::kDemoted);
  const uint64_t newest = info().states.at(0).epoch;
  for (const MirrorChange change : {kBegin, kRevert, kFinish})
    ASSERT_TRUE(apply(op_for(change)));
  EXPECT_THAT(info().states, ::testing::ElementsAre(::testing::Field(&MirrorState::epoch, newest)));
}

TEST(MirrorRecords, Of050OpenAndKeepTheirBytes) {
  // clang-format off
  const std::string bytes = {
      1, 0, 0, 0, 0, 0, 1, 5, 1, 9, 0, 0, 1, 1, 'h', 1, 'm', 0, 0, 0,            // up to the rate limit
      1, 5, 1, 's', 0, 0, 0, 0, 3,                                               // the mirror
      1, 8, 2, 4, 0, 0, 0, 0, 0, 0, 0, 1, 'n', 6, 0, 1, 's', 0, 1, 'p', 7, 0, 0,  // its round
      60, 0, 1, 'h', 0, 0, 0, 0, 0, 1, 'f', 1, 'd', 1,                           // its report and its comparison
      1, 1, 'c', 1, 5, 5, 3, 0, 60, 0, 1, 'g', 0};                               // one pin
  // clang-format on
  TreeRecord tree;
  ASSERT_TRUE(decode(bytes, tree));
  EXPECT_EQ(phase_of(tree.mirror), MirrorPhase::kReceiving);
  EXPECT_EQ(tree.mirror.value_or(MirrorRecord()).check.damaged, "f");
  EXPECT_EQ(tree.pins.at(0).report.host, "g");
  EXPECT_EQ(encode(tree), bytes);

  tree.pins.at(0).damage = "words";
  TreeRecord again;
  ASSERT_TRUE(decode(encode(tree), again));
  EXPECT_TRUE(again == tree);
  drop_level_12_fields(tree);
  EXPECT_EQ(encode(tree), bytes);
}

}  // namespace
}  // namespace cairn
