// Sizes, counts and times as people type them on the command line, and as commands show them. Errors are kInvalid, with
// a message for the user. Configuration files have stricter rules (common/base/quantity.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/proto/messages.h"

namespace cairn {

// "10G" and "10GiB" are powers of 1024, "10 GB" is a power of 1000, as in GNU coreutils. Also "1.5T". "none" is 0.
Result<uint64_t> parse_typed_bytes(std::string_view text);
// "5000", "5k" or "1.5M", in powers of 1000. "none" is 0.
Result<uint64_t> parse_typed_count(std::string_view text);
// "90s", "15min", "7d", "1w", "1d12h" or "2 weeks", up to kTreeTimeMaxMs. "off" and "none" are 0.
Result<uint64_t> parse_typed_duration_ms(std::string_view text);
// An age such as "2h", or "2026-12-25", "2026-12-25 18:00[:00]" in local time, or the same with "T" and "Z" in UTC.
// Returns nanoseconds since 1970.
Result<int64_t> parse_typed_time_ns(std::string_view text, int64_t now_ns);
// "24h:1h,30d:1d". A rule without an interval keeps every snapshot of that age. "all" is the empty list.
Result<std::vector<KeepRule>> parse_keep_rules(std::string_view text);

// The parsers above accept the results of these functions.
std::string duration_text(uint64_t ms);        // exact: "1d12h"
std::string rough_duration_text(uint64_t ms);  // rounded down to two units
std::string keep_rules_text(const std::vector<KeepRule>& rules);
std::string local_time_text(int64_t ns);  // "2026-12-25 19:00:00"

}  // namespace cairn
