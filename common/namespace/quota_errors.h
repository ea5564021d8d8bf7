// The errors of quotas. All have the code kQuota. From the detail, masters and mounts see that only escrow is in the
// way: the leader then reclaims it, and the mount tries again. Stored replies have only the text, so it
// must not change (error_from_text.h). Pure.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "common/base/error.h"
#include "common/proto/messages.h"

namespace cairn {

inline constexpr std::array<uint64_t Amount::*, 2> kAmountParts{&Amount::bytes, &Amount::files};

// "user 1000"
std::string to_string(AccountId account);
Error quota_reached(AccountId account, bool of_bytes, uint64_t limit);
// Like quota_reached(), if the change would fit without reservations and removed files that are still open.
Error quota_held(AccountId account, uint64_t limit_bytes);
bool is_quota_held(const Error& error);
Error escrow_in_the_way(AccountId account);
// The account that escrow_in_the_way() has named; none for other errors.
std::optional<AccountId> account_in_the_way(const Error& error);

}  // namespace cairn
