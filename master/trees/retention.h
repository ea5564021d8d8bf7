// When a schedule makes snapshots, and how they are named. Pure; times are nanoseconds since
// 1970. Periods begin at multiples of their length, so days begin at midnight UTC.
#pragma once

#include <cstdint>
#include <string>

#include "common/proto/messages.h"

namespace cairn {

// The start of the period after the one in which the schedule was set, or has last made a snapshot.
int64_t next_due(const Schedule& schedule, int64_t last);
// Also true if the clock has gone far back. The schedule would otherwise wait until the clock reaches `last` again.
bool is_snapshot_due(const Schedule& schedule, int64_t last, int64_t now);
// Like "auto-2026-03-01T18-00-00Z".
std::string scheduled_name(int64_t now);

}  // namespace cairn
