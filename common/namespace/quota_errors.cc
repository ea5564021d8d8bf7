#include "common/namespace/quota_errors.h"

#include <charconv>

namespace cairn {

namespace {
constexpr std::string_view kInTheWay = "mounts have reserved the rest of the quota of ";
constexpr std::string_view kWithHeld = "with reserved space and removed files that are still open, ";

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
  return {ErrorCode::kQuota, std::string(kWithHeld) + quota_reached(account, true, limit_bytes).context};
}

bool is_quota_held(const Error& error) {
  return error.code == ErrorCode::kQuota && error.context.starts_with(kWithHeld);
}

Error escrow_in_the_way(AccountId account) {
  return {ErrorCode::kQuota, std::string(kInTheWay) + to_string(account)};
}

std::optional<AccountId> account_in_the_way(const Error& error) {
  if (error.code != ErrorCode::kQuota || !error.context.starts_with(kInTheWay)) return std::nullopt;
  const std::string_view text = std::string_view(error.context).substr(kInTheWay.size());
  for (AccountKind kind : {AccountKind::kTree, AccountKind::kUser, AccountKind::kGroup}) {
    if (!text.starts_with(word_for(kind))) continue;
    AccountId account{.kind = kind};
    std::from_chars(text.data() + word_for(kind).size(), text.data() + text.size(), account.number);
    return account;
  }
  return std::nullopt;
}

}  // namespace cairn
