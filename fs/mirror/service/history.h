// What the commands do about a mirror's received snapshots: they store `--keep` at the masters, and exempt single
// states from it (docs/decisions/057-expiry.md). The leader deletes the snapshots.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "fs/mirror/site.h"

namespace cairn::mirror {

inline constexpr const char* kDefaultKeep = "5min,48h:1h,30d:1d";
std::vector<KeepRule> default_keep_rules();

// kInvalid if the rules would keep too many snapshots at one state per `every_ms`.
Result<void> check_kept_count(const std::vector<KeepRule>& rules, uint64_t every_ms);

// kInvalid if the history is longer than the default keeps it. Other rules, which were not stored, must have kept it.
Result<void> check_default_keeps_history(const SiteInfo& info);

struct KeepChange {
  std::optional<MirrorKeep> before;
  std::vector<KeepRule> rules;
  size_t expiring = 0;     // snapshots that only the new rules do not keep
};
KeepChange describe_keep_change(const SiteInfo& info, const std::vector<KeepRule>& rules);

// Exempts a snapshot from `--keep`, or ends that. Without a name, it takes the newest state. Returns the name.
Task<Result<std::string>> keep_state(Site& site, std::string name, bool release);

}  // namespace cairn::mirror
