#include "fs/client/write/outcome.h"

#include <gtest/gtest.h>

namespace cairn {
namespace {

using OutcomeKind = Outcome::Kind;

const Error kNobodyAnswers(ErrorCode::kIo, "no server answers");
const Error kTaken(ErrorCode::kStale, "taken by another session");
const Error kNoRoom(ErrorCode::kNoSpace, "no room");

TEST(Outcome, WhatNobodyAnsweredForIsKept) {
  WriteErrors errors;
  EXPECT_EQ(errors.outcome({}, {}, errors.now()).kind, OutcomeKind::kDone);
  Outcome outcome = errors.outcome(kNobodyAnswers, {}, errors.now());
  EXPECT_EQ(outcome.kind, OutcomeKind::kKept);
  EXPECT_FALSE(outcome.is_loss());
  EXPECT_TRUE(outcome.result().failed_with(ErrorCode::kIo));
}

TEST(Outcome, TheMastersLastWordIsALoss) {
  WriteErrors errors;
  EXPECT_EQ(errors.outcome(kTaken, {}, errors.now()).kind, OutcomeKind::kRefused);
  EXPECT_EQ(errors.outcome(Error(ErrorCode::kReadOnly), {}, errors.now()).kind, OutcomeKind::kRefused);
}

TEST(Outcome, AChunkThatBrokeIsWhyTheRestFailed) {
  WriteErrors errors;
  Outcome outcome = errors.outcome(kNobodyAnswers, kNoRoom, errors.now());
  EXPECT_EQ(outcome.kind, OutcomeKind::kBroken);
  EXPECT_TRUE(outcome.result().failed_with(ErrorCode::kNoSpace));
  EXPECT_EQ(errors.outcome(kNobodyAnswers, kTaken, errors.now()).kind, OutcomeKind::kRefused);
  EXPECT_EQ(errors.outcome({}, kNoRoom, errors.now()).kind, OutcomeKind::kDone) << "only later writes were lost";
}

TEST(Outcome, WhatWasToldMeanwhileIsNotToldOnceMore) {
  WriteErrors errors;
  WriteErrors::Moment began = errors.now();
  errors.session_ended();
  EXPECT_TRUE(errors.session_ended_since(began));
  EXPECT_FALSE(errors.any_since(began)) << "no data was lost with the session";
  errors.add(kNoRoom);
  Outcome outcome = errors.outcome(kTaken, {}, began);
  EXPECT_EQ(outcome.kind, OutcomeKind::kTold);
  EXPECT_TRUE(outcome.result().failed_with(ErrorCode::kNoSpace));
  EXPECT_EQ(errors.outcome(kTaken, {}, errors.now()).kind, OutcomeKind::kRefused);
}

}  // namespace
}  // namespace cairn
