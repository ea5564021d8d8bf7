// The sentences in this file are those of version 0.4.0. Do not change them: released programs send them.
#include "common/base/error_from_text.h"

#include <gtest/gtest.h>

#include "common/base/error_detail.h"

namespace cairn {
namespace {

Error received(ErrorCode code, std::string context) {
  return error_from_text(static_cast<uint16_t>(code), std::move(context));
}

TEST(ErrorFromText, FindsTheLeader) {
  const Error error = received(ErrorCode::kNotLeader, "00000000000000a1 tcp:10.0.0.1:9400 17");
  const OtherLeader* leader = detail_of<OtherLeader>(error);
  ASSERT_TRUE(leader);
  EXPECT_EQ(leader->master, MasterId(0xa1));
  EXPECT_EQ(leader->address, "tcp:10.0.0.1:9400");
  EXPECT_EQ(leader->term, 17u);
  EXPECT_EQ(other_master_leads(leader->master, leader->address, leader->term).context, error.context);
}

TEST(ErrorFromText, FindsTheAccountWithEscrow) {
  const auto account_in = [](std::string context) {
    const Error error = received(ErrorCode::kQuota, std::move(context));
    const EscrowInTheWay* escrow = detail_of<EscrowInTheWay>(error);
    return escrow ? std::to_string(escrow->account_kind) + ":" + std::to_string(escrow->account_number) : "none";
  };
  EXPECT_EQ(account_in("mounts have reserved the rest of the quota of the tree with inode 4294967299"), "1:4294967299");
  EXPECT_EQ(account_in("mounts have reserved the rest of the quota of user 1000"), "2:1000");
  EXPECT_EQ(account_in("mounts have reserved the rest of the quota of group 0"), "3:0");
  EXPECT_EQ(account_in("mounts have reserved the rest of the quota of user "), "none");
  EXPECT_EQ(account_in("mounts have reserved the rest of the quota of project 7"), "none");
}

TEST(ErrorFromText, FindsTheDetailsWithoutFields) {
  EXPECT_TRUE(detail_of<QuotaHeld>(
      received(ErrorCode::kQuota,
               "with reserved space and removed files that are still open, this would exceed the quota of user 7, "
               "100 bytes: see 'cairn quota get'")));
  EXPECT_TRUE(detail_of<SpaceIsBeingFreed>(
      received(ErrorCode::kTooFewReplicas, "no_space: the chunkservers are full, and space is being freed")));
  EXPECT_TRUE(detail_of<UnknownMethod>(received(ErrorCode::kNotSupported, "unknown method 77")));
}

TEST(ErrorFromText, OtherErrorsGetNoDetail) {
  for (const Error& error :
       {received(ErrorCode::kQuota, "this would exceed the quota of user 7, 100 bytes: see 'cairn quota get'"),
        received(ErrorCode::kTooFewReplicas, "chunk 0000000000000007: no_space: 1 of 3 chunkservers"),
        received(ErrorCode::kNotLeader, "term 3 has ended: term 4 has begun"), received(ErrorCode::kNotLeader, ""),
        received(ErrorCode::kNotFound, "unknown method 77"), received(ErrorCode::kIo, "no_space")})
    EXPECT_EQ(error.detail.get(), nullptr) << error.message();
}

TEST(ErrorFromText, RecognizesTheReasonForAFullServer) {
  EXPECT_TRUE(reason_is_no_space("no_space: forwarding to tcp:c1:9410: the disk is full"));
  EXPECT_TRUE(reason_is_no_space(Error(ErrorCode::kNoSpace).message()));
  EXPECT_FALSE(reason_is_no_space("io: no_space"));
  EXPECT_FALSE(reason_is_no_space(""));
}

}  // namespace
}  // namespace cairn
