// The accounts of trees, users and groups (docs/quotas.md). An empty AccountId means the tree of `directory`. Blocking.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

// Limits without a value stay as they are; 0: no limit.
struct LimitChanges {
  std::optional<uint64_t> bytes, files, soft_bytes, soft_files, grace_ms;
};
// Waits until the masters have counted the account's files.
Result<AccountInfo> set_quota(const MountedDirectory& directory, AccountId account, const LimitChanges& changes);
// Also ends the tracking of its usage.
Result<void> remove_quota(const MountedDirectory& directory, AccountId account);
// The quota of `account`; without one, all that apply to the caller in the directory.
Result<std::vector<AccountInfo>> get_quotas(const MountedDirectory& directory, std::optional<AccountId> account);
// All quotas of the cluster, sorted.
Result<std::vector<AccountInfo>> list_quotas(const MountedDirectory& directory);

// Both wait until the masters have counted the tree's files. kNotFound if its usage is not tracked.
Result<AccountInfo> tree_usage(const MountedDirectory& directory);
Result<AccountInfo> start_tracking(const MountedDirectory& directory);
// kBusy if the tree has a quota.
Result<void> stop_tracking(const MountedDirectory& directory);

// "ok", "resting", "counting", "over_soft_limit" or "full".
std::string_view quota_state(const AccountInfo& info);
// "tree", "user" or "group".
const char* account_kind_name(AccountKind kind);
// The name of a user or group.
std::string owner_name(AccountId account);

}  // namespace cairn
