// Options that depend on this machine's clock: times in the past, and the ends of locks.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/result.h"

namespace cairn {

// parse_typed_time_ns() for options such as --since. Warns on standard error of a time in the future, which usually
// comes from mixing up time zones.
Result<int64_t> parse_past_time_ns(const std::string& text);

// When a lock ends, in local time; "-" for none.
std::string lock_end_text(uint64_t locked_ms);
// For the --lock of schedules and mirrors. Prints on standard error how long it locks, because "36m" are not months.
void report_locking_rule(const std::string& directory, uint64_t lock_ms);

}  // namespace cairn
