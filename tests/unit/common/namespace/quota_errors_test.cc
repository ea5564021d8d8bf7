#include "common/namespace/quota_errors.h"

#include <gtest/gtest.h>

#include "common/base/error_from_text.h"

namespace cairn {
namespace {

TEST(QuotaErrors, HaveTheSentencesThatReleasedMountsLookFor) {
  const AccountId user{.kind = AccountKind::kUser, .number = 1000};
  EXPECT_EQ(escrow_in_the_way(user).context, "mounts have reserved the rest of the quota of user 1000");
  EXPECT_EQ(quota_held(user, 100).context,
            "with reserved space and removed files that are still open, this would exceed the quota of user 1000, "
            "100 bytes: see 'cairn quota get'");
}

TEST(QuotaErrors, KeepTheirMeaningWithAddedContextAndAsText) {
  const auto as_text = [](const Error& e) { return error_from_text(static_cast<uint16_t>(e.code), e.context); };
  for (AccountKind kind : {AccountKind::kTree, AccountKind::kUser, AccountKind::kGroup}) {
    const AccountId account{.kind = kind, .number = uint64_t{1} << 40};
    EXPECT_EQ(account_in_the_way(escrow_in_the_way(account).in("writing")), account);
    EXPECT_EQ(account_in_the_way(as_text(escrow_in_the_way(account))), account);
    EXPECT_TRUE(is_quota_held(quota_held(account, 1).in("writing")));
    EXPECT_TRUE(is_quota_held(as_text(quota_held(account, 1))));
    EXPECT_FALSE(account_in_the_way(quota_held(account, 1)));
    EXPECT_FALSE(is_quota_held(quota_reached(account, true, 1)));
  }
}

}  // namespace
}  // namespace cairn
