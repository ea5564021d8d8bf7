// The details of errors in frames.
#include <gtest/gtest.h>

#include "common/base/bytes.h"
#include "common/rpc/frame.h"
#include "common/rpc/leader_hint.h"
#include "common/rpc/room_hint.h"

namespace cairn {
namespace {

std::string without_detail(ErrorCode code, std::string_view context) {
  ByteWriter out;
  out.u16(static_cast<uint16_t>(code));
  out.string(context);
  return out.take();
}

// The added context leaves only the detail to decide from.
Error sent_with_context(const Error& error, std::string_view doing = "asking") {
  const std::string message = encode_error(error.in(doing));
  EXPECT_LE(message.size(), kMaxErrorContextBytes + 64);  // the limit of all versions
  return decode_error(message);
}

TEST(ErrorFrame, CarriesEachDetail) {
  const std::optional<LeaderHint> hint = leader_hint(sent_with_context(other_master_leads(MasterId(5), "m2:9400", 17)));
  ASSERT_TRUE(hint);
  EXPECT_EQ(hint->master, MasterId(5));
  EXPECT_EQ(hint->address, *parse_address("m2:9400"));
  EXPECT_EQ(hint->term, 17u);

  const Error quota = sent_with_context(with_detail(ErrorCode::kQuota, EscrowInTheWay{2, 1000}));
  ASSERT_TRUE(detail_of<EscrowInTheWay>(quota));
  EXPECT_EQ(detail_of<EscrowInTheWay>(quota)->account_kind, 2);
  EXPECT_EQ(detail_of<EscrowInTheWay>(quota)->account_number, 1000u);

  EXPECT_TRUE(detail_of<QuotaHeld>(sent_with_context(with_detail(ErrorCode::kQuota, QuotaHeld{}))));
  EXPECT_TRUE(waits_for_room(sent_with_context(room_is_being_freed())));
  EXPECT_TRUE(detail_of<UnknownMethod>(sent_with_context(with_detail(ErrorCode::kNotSupported, UnknownMethod{}))));
  EXPECT_EQ(sent_with_context(Error(ErrorCode::kTooFewReplicas)).detail.get(), nullptr);
}

TEST(ErrorFrame, ALongContextIsCutInsteadOfTheDetail) {
  const Error error = other_master_leads(MasterId(5), std::string(200, 'm') + ":9400", 17);
  EXPECT_TRUE(detail_of<OtherLeader>(sent_with_context(error, std::string(5000, 'x'))));
  EXPECT_FALSE(leader_hint(sent_with_context(other_master_leads(MasterId(5), std::string(5000, 'm'), 17))));
}

TEST(ErrorFrame, AnUnknownOrCutOffDetailIsSkipped) {
  for (const char* rest : {"", "\x7f later", "\x01 cut"}) {
    const Error error = decode_error(without_detail(ErrorCode::kNotLeader, "00000000000000a1 tcp:m2:9400 17") + rest);
    EXPECT_EQ(error.code, ErrorCode::kNotLeader) << rest;
    EXPECT_FALSE(leader_hint(error)) << rest;
  }
}

}  // namespace
}  // namespace cairn
