// Points in time and rules for snapshots as people type them on the command line, and as commands show them. Errors are
// kInvalid, with a message for the user. For sizes, counts and durations, see common/base/quantity.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/quantity.h"
#include "common/base/result.h"
#include "common/proto/messages.h"

namespace cairn {

// An age such as "2h"; a date with an optional time, which is local unless "Z", "UTC" or an offset follows (this
// includes RFC 3339); or a snapshot's name, such as "auto-2026-12-25T18-00-00Z". Returns nanoseconds since 1970.
Result<int64_t> parse_typed_time_ns(std::string_view text, int64_t now_ns);
// A duration such as "2min", as a whole number of `unit`s from 1 to `max`. A number without a unit counts `unit`s.
Result<uint32_t> parse_duration_in(std::chrono::milliseconds unit, uint32_t max, std::string_view text);
// The same in seconds, up to a day.
Result<uint32_t> parse_timeout_s(std::string_view text);
// "24h:1h,30d:1d". A rule without an interval keeps every snapshot of that age. "all" is the empty list.
Result<std::vector<KeepRule>> parse_keep_rules(std::string_view text);

// The parsers above accept the results of these functions.
std::string keep_rules_text(const std::vector<KeepRule>& rules);
std::string local_time_text(int64_t ns);  // "2026-12-25 19:00:00"

}  // namespace cairn
