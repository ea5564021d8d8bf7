#include "master/chunks/compare/replica_verdict.h"

#include <gtest/gtest.h>

#include "common/base/part_id.h"

namespace cairn {
namespace {

class ReplicaVerdicts : public ::testing::Test {
 protected:
  using enum ReplicaState;
  using enum ReplicaVerdict;
  using enum RestoredVerdict;
  static constexpr ServerId kHere{1}, kFormer{2}, kOther{3};  // kHere has a disk of kFormer
  static constexpr ChunkId kWhole{10}, kNext{11}, kPart = part_id(kWhole, 1);

  // The defaults describe a healthy replica on kHere. The record always has version 5 and sequence number 9.
  struct Case {
    // The replica:
    ChunkId id = kWhole;
    uint64_t version = 5;
    uint64_t sequence = 9;
    bool is_complete = true;
    // The record:
    ServerId named = kHere;  // 0: no record exists
    ReplicaState state = kCurrent;
    ServerId joiner = {};     // of a pending bump to version 6
    uint64_t granted_to = 0;  // a session; the chunk belongs to no file yet
    bool is_open = false;
    uint64_t floor = 0;  // with a joiner: the metadata was recovered, and the pending version is above this one
    // The pass:
    bool is_routine = false;
  };

  // Valid until the next call.
  ReplicaFacts facts(const Case& given, const RestoreRecord* restore = nullptr) {
    status_ = {.chunk = given.id, .version = given.version, .complete = given.is_complete, .sequence = given.sequence};
    chunk_ = {.state = given.is_open ? ChunkState::kOpen : ChunkState::kSealed,
              .version = 5,
              .highest_version = given.joiner ? 6U : 5U,
              .session = SessionId{given.granted_to},
              .refs = given.granted_to == 0 ? 1U : 0U,
              .replicas = {{given.named, given.state}},
              .sequence = 9};
    if (given.floor != 0) chunk_.highest_version = given.floor + 1;
    if (given.joiner) chunk_.pending = PendingRaise{.version = chunk_.highest_version, .joiners = {given.joiner}};
    return {.status = status_,
            .chunk = given.named ? &chunk_ : nullptr,
            .restore = restore,
            .server = kHere,
            .formerly = {&kFormer, 1},
            .next_chunk = kNext,
            .version_floor = given.floor,
            .is_routine = given.is_routine};
  }

 private:
  ReplicaStatus status_;
  ChunkRecord chunk_;
};

TEST_F(ReplicaVerdicts, OnlyAReplicaThatNoRecordNeedsIsDeleted) {
  const struct {
    const char* name;
    Case given;
    ReplicaVerdict verdict;
  } rows[] = {
      {"healthy", {}, kKeep},
      {"older", {.version = 4}, kCheckVersion},
      {"newer", {.version = 6}, kTooNew},
      {"newer, and marked", {.version = 6, .state = kMissing}, kTooNew},
      {"newer during a bump", {.version = 6, .joiner = kOther}, kKeep},
      {"newer during a bump after a recovery", {.version = 101, .joiner = kOther, .floor = 100}, kKeep},
      {"missed by a recovery", {.version = 6, .joiner = kOther, .floor = 100}, kTooNew},
      {"missed by a recovery, and marked", {.version = 6, .state = kMissing, .joiner = kOther, .floor = 100}, kTooNew},
      {"lacks writes", {.sequence = 8}, kCheckWrites},
      {"open, after a restart", {.is_open = true}, kCheckWrites},
      {"open, in an audit", {.is_open = true, .is_routine = true}, kKeep},
      {"marked as bad", {.state = kBad}, kKeep},

      {"no record", {.named = {}}, kGarbage},
      {"created during the pass", {.id = kNext, .named = {}}, kKeep},
      {"surplus", {.named = kOther}, kGarbage},
      {"joining", {.named = kOther, .joiner = kHere}, kKeep},
      {"needed by a stuck bump", {.named = kOther, .state = kMissing, .joiner = kFormer}, kGarbage},

      {"part without a record", {.id = kPart, .named = {}}, kOldPart},
      {"part of a new chunk", {.id = part_id(kNext, 1), .named = {}}, kKeep},
      {"surplus part", {.id = kPart, .named = kOther}, kGarbage},
      {"older part during a conversion", {.id = kPart, .version = 4, .named = kOther, .joiner = kHere}, kOldPart},
      {"moved part during a conversion", {.id = kPart, .named = kFormer, .joiner = kOther}, kKeep},

      {"returned", {.state = kMissing}, kMoved},
      {"returned, and joining", {.state = kMissing, .joiner = kHere}, kMoved},
      {"returned, but older", {.version = 4, .state = kMissing}, kKeep},
      {"moved", {.named = kFormer}, kMoved},
      {"moved during a bump", {.version = 6, .named = kFormer, .joiner = kOther}, kMoved},
      {"moved, or joining", {.named = kFormer, .joiner = kHere}, kKeep},
      {"moved, but older", {.version = 4, .named = kFormer}, kGarbage},
      {"moved, from an abandoned bump", {.version = 6, .named = kFormer}, kGarbage},
      {"moved, but lacks writes", {.sequence = 8, .named = kFormer}, kGarbage},
      {"moved, but incomplete", {.is_complete = false, .named = kFormer}, kGarbage},
  };
  for (const auto& row : rows) {
    EXPECT_EQ(judge_replica(facts(row.given)), row.verdict) << row.name;
    EXPECT_EQ(moved_from(facts(row.given)), row.verdict == kMoved ? row.given.named : ServerId()) << row.name;
  }
}

TEST_F(ReplicaVerdicts, NothingIsDeletedBeforeARecoveryIsAccepted) {
  const RestoreRecord waiting{.session = SessionId{100}};
  const RestoreRecord finished{.session = SessionId{100}, .finished = true};
  const struct {
    const char* name;
    Case given;
    RestoredVerdict verdict;
    ReplicaVerdict when_finished;
  } rows[] = {
      {"healthy", {}, kAsRecorded, kKeep},
      {"lacks writes", {.sequence = 8}, kAsRecorded, kCheckWrites},
      {"granted after the recovery", {.granted_to = 101}, kAsRecorded, kKeep},
      {"granted before the recovery", {.granted_to = 99}, kUnknown, kKeep},
      {"no record", {.named = {}}, kUnknown, kKeep},
      {"part without a record", {.id = kPart, .named = {}}, kUnknown, kKeep},
      {"older", {.version = 4}, kDiffers, kCheckVersion},
      {"newer", {.version = 6}, kDiffers, kTooNew},
      {"returned", {.state = kMissing}, kDiffers, kMoved},
      {"joining", {.named = kOther, .joiner = kHere}, kDiffers, kKeep},
      {"surplus", {.named = kOther}, kUnnamed, kKeep},
      {"moved", {.named = kFormer}, kUnnamed, kKeep},
  };
  for (const auto& row : rows) {
    EXPECT_EQ(judge_restored_replica(facts(row.given, &waiting)), row.verdict) << row.name;
    EXPECT_EQ(judge_replica(facts(row.given, &waiting)), kKeep) << row.name;
    EXPECT_EQ(judge_replica(facts(row.given, &finished)), row.when_finished) << row.name;
  }
}

}  // namespace
}  // namespace cairn
