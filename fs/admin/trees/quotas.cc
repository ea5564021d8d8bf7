#include "fs/admin/trees/quotas.h"

#include <algorithm>
#include <chrono>
#include <fmt/core.h>
#include <thread>
#include <tuple>

#include "common/base/quantity.h"
#include "common/runtime/backoff.h"
#include "fs/admin/trees/owners.h"

namespace cairn {

namespace {

constexpr uint64_t kDefaultGraceMs = uint64_t{7} * 24 * 3600 * 1000;
constexpr Backoff kCountPauses(10ms, 500ms);

Error no_quota(AccountId account) {
  if (account.kind == AccountKind::kTree)
    return Error(ErrorCode::kNotFound, "it has no quota of its own; 'cairn quota get' shows those that apply to it");
  return Error(ErrorCode::kNotFound,
               fmt::format("{} {} has no quota", account_kind_name(account.kind), owner_name(account)));
}

Result<std::optional<AccountInfo>> find_account(const MountedDirectory& directory, AccountId account) {
  Result<std::vector<AccountInfo>> found = directory.accounts(AccountChoice::kOne, account);
  if (!found) return found.error();
  return found->empty() ? std::nullopt : std::optional(std::move(found->front()));
}

// Waits until the masters have counted the account's files. kNotFound if it does not exist.
Result<AccountInfo> counted_account(const MountedDirectory& directory, AccountId account) {
  ProgressLine progress(directory.progress());
  for (Backoff pauses = kCountPauses;;) {
    Result<std::optional<AccountInfo>> found = find_account(directory, account);
    if (!found) return found.error();
    if (!*found) return no_quota(account);
    if ((*found)->counted) return std::move(**found);
    progress.update({.what = "counting files (this continues if you interrupt the command)",
                     .done = (*found)->counted_percent,
                     .total = 100,
                     .unit = Progress::Unit::kPercent});
    std::this_thread::sleep_for(pauses.next());
  }
}

Result<Limits> changed_limits(const Limits& old, const LimitChanges& changes) {
  const Limits limits{
      .hard = {changes.bytes.value_or(old.hard.bytes), changes.files.value_or(old.hard.files)},
      .soft = {changes.soft_bytes.value_or(old.soft.bytes), changes.soft_files.value_or(old.soft.files)},
      .grace_ms =
          changes.grace_ms.value_or(old.soft == Amount{} && old.grace_ms == 0 ? kDefaultGraceMs : old.grace_ms)};
  if (limits.hard.bytes != 0 && limits.soft.bytes > limits.hard.bytes)
    return Error(ErrorCode::kInvalid,
                 fmt::format("the soft limit ({}) is above the hard limit ({}): lower --soft-bytes",
                             human_bytes(limits.soft.bytes), human_bytes(limits.hard.bytes)));
  if (limits.hard.files != 0 && limits.soft.files > limits.hard.files)
    return Error(ErrorCode::kInvalid,
                 fmt::format("the soft limit ({}) is above the hard limit ({}): lower --soft-files", limits.soft.files,
                             limits.hard.files));
  return limits;
}

}  // namespace

Result<AccountInfo> set_quota(const MountedDirectory& directory, AccountId account, const LimitChanges& changes) {
  Result<std::optional<AccountInfo>> old = find_account(directory, account);
  if (!old) return old.error();
  Result<Limits> limits = changed_limits(*old ? (*old)->limits : Limits{}, changes);
  if (!limits) return limits.error();
  Result<void> done = directory.apply(SetQuotaOp{.account = account, .limits = *limits});
  if (!done) return done.error();
  return counted_account(directory, account);
}

Result<void> remove_quota(const MountedDirectory& directory, AccountId account) {
  Result<std::optional<AccountInfo>> old = find_account(directory, account);
  if (!old) return old.error();
  if (!*old) return no_quota(account);
  return directory.apply(SetQuotaOp{.account = account, .remove = true});
}

Result<std::vector<AccountInfo>> get_quotas(const MountedDirectory& directory, std::optional<AccountId> account) {
  return directory.accounts(account ? AccountChoice::kOne : AccountChoice::kMine, account.value_or(AccountId{}));
}

Result<std::vector<AccountInfo>> list_quotas(const MountedDirectory& directory) {
  Result<std::vector<AccountInfo>> accounts = directory.accounts(AccountChoice::kAll);
  if (!accounts) return accounts.error();
  std::ranges::sort(*accounts, {}, [](const AccountInfo& info) {
    return std::tie(info.account.kind, info.path, info.account.number);
  });
  return accounts;
}

Result<AccountInfo> tree_usage(const MountedDirectory& directory) {
  Result<AccountInfo> info = counted_account(directory, {});
  if (info.failed_with(ErrorCode::kNotFound))
    return Error(ErrorCode::kNotFound, "its usage is not tracked: an administrator can run 'cairn usage on' for it");
  return info;
}

Result<AccountInfo> start_tracking(const MountedDirectory& directory) {
  Result<void> done = directory.apply(SetQuotaOp{});
  if (!done) return done.error();
  return tree_usage(directory);
}

Result<void> stop_tracking(const MountedDirectory& directory) {
  Result<std::optional<AccountInfo>> old = find_account(directory, {});
  if (!old) return old.error();
  if (!*old) return {};
  if ((*old)->limits.any()) return Error(ErrorCode::kBusy, "its quota needs the usage; 'cairn quota remove' ends both");
  return directory.apply(SetQuotaOp{.account = {}, .remove = true});
}

std::string_view quota_state(const AccountInfo& info) {
  if (info.rests) return "resting";
  if (!info.counted) return "counting";
  const Amount& hard = info.limits.hard;
  if ((hard.bytes != 0 && info.usage.bytes + info.held_bytes >= hard.bytes) ||
      (hard.files != 0 && info.usage.files + info.usage.directories >= hard.files))
    return "full";
  return info.bytes_grace_ms || info.files_grace_ms ? "over_soft_limit" : "ok";
}

const char* account_kind_name(AccountKind kind) {
  return kind == AccountKind::kTree ? "tree" : kind == AccountKind::kUser ? "user" : "group";
}

std::string owner_name(AccountId account) {
  const auto number = static_cast<uint32_t>(account.number);
  return account.kind == AccountKind::kUser ? user_name(number) : group_name(number);
}

}  // namespace cairn
