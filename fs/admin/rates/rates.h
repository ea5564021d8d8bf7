// The rate limits of directories, and their values as people type them (docs/rate-limits.md). Blocking.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

// Like parse_typed_bytes() and parse_typed_count(), with an optional "/s". Refuses less than kBytesPerSecondMin.
Result<uint64_t> parse_bytes_per_second(std::string_view text);
Result<uint64_t> parse_changes_per_second(std::string_view text);
// "100 MiB/s, 500 changes/s"; empty if nothing is limited.
std::string rate_text(RateLimit limit);

// The limits that apply to this mount's calls in the directory, the innermost first.
Result<std::vector<AppliedRate>> applied_rates(const MountedDirectory& directory);
// The own limits of the directory and of those below it, sorted by path. Paths begin with `name`.
Result<std::vector<AppliedRate>> rates_below(const MountedDirectory& directory, const std::string& name);
// Changes the directory's own limits. No value: that one stays; 0: it is removed.
Result<void> set_rate(const MountedDirectory& directory, std::optional<uint64_t> bytes_per_second,
                      std::optional<uint64_t> changes_per_second);
// Removes the directory's own limits, if it has any.
Result<void> remove_rate(const MountedDirectory& directory);

}  // namespace cairn
