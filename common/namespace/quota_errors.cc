#include "common/namespace/quota_errors.h"

#include "common/base/error_detail.h"

namespace cairn {

namespace {
std::string_view word_for(AccountKind kind) {
  return kind == AccountKind::kTree ? "the tree with inode " : kind == AccountKind::kUser ? "user " : "group ";
}
}  // namespace

std::string to_string(AccountId account) {
  return std::string(word_for(account.kind)) + std::to_string(account.number);
}

Error quota_reached(AccountId account, bool of_bytes, uint64_t limit) {
  return {ErrorCode::kQuota, "this would exceed the quota of " + to_string(account) + ", " + std::to_string(limit) +
                                 (of_bytes ? " bytes" : " files") + ": see 'cairn quota get'"};
}

Error quota_held(AccountId account, uint64_t limit_bytes) {
  return with_detail({ErrorCode::kQuota, "with reserved space and removed files that are still open, " +
                                             quota_reached(account, true, limit_bytes).context},
                     QuotaHeld{});
}

bool is_quota_held(const Error& error) {
  return detail_of<QuotaHeld>(error) != nullptr;
}

Error escrow_in_the_way(AccountId account) {
  const EscrowInTheWay escrow{.account_kind = static_cast<uint16_t>(account.kind), .account_number = account.number};
  return with_detail({ErrorCode::kQuota, "mounts have reserved the rest of the quota of " + to_string(account)},
                     escrow);
}

std::optional<AccountId> account_in_the_way(const Error& error) {
  const EscrowInTheWay* escrow = detail_of<EscrowInTheWay>(error);
  if (!escrow) return std::nullopt;
  return AccountId{.kind = static_cast<AccountKind>(escrow->account_kind), .number = escrow->account_number};
}

}  // namespace cairn
