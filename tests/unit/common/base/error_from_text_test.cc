// The sentences in this file are stored in replies. Do not change them.
#include "common/base/error_from_text.h"

#include <gtest/gtest.h>

#include "common/base/error_detail.h"

namespace cairn {
namespace {

Error received(ErrorCode code, std::string context) {
  return error_from_text(static_cast<uint16_t>(code), std::move(context));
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
  EXPECT_TRUE(detail_of<NotExported>(received(ErrorCode::kStale, "inode 3 is not in an export for this client")));
}

TEST(ErrorFromText, OtherErrorsGetNoDetail) {
  for (const Error& error :
       {received(ErrorCode::kQuota, "this would exceed the quota of user 7, 100 bytes: see 'cairn quota get'"),
        received(ErrorCode::kTooFewReplicas, "chunk 0000000000000007: no_space: 1 of 3 chunkservers"),
        received(ErrorCode::kNotLeader, "term 3 has ended: term 4 has begun"), received(ErrorCode::kNotLeader, ""),
        received(ErrorCode::kNotFound, "unknown method 77"), received(ErrorCode::kIo, "no_space")})
    EXPECT_EQ(error.detail.get(), nullptr) << error.message();
}

}  // namespace
}  // namespace cairn
