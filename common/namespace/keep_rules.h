// Which snapshots the rules of `--keep` let expire, for schedules and mirrors (docs/decisions/057-expiry.md). Pure.
//
// Ages do not come from the clock. A snapshot's age is the sum of the gaps from there to the newest snapshot, and the
// longest few gaps count only as ordinary ones. So neither a jump of the clock nor an outage expires a history.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/proto/messages.h"

namespace cairn {

// The positions in `created` of the snapshots that no rule keeps, ascending. `created` has nanoseconds since 1970, in
// the order in which the snapshots were taken. The newest one always stays. Without rules all stay.
std::vector<size_t> expired_snapshots(const std::vector<int64_t>& created, const std::vector<KeepRule>& rules,
                                      uint64_t age_of_newest_ms);

// For commands: fails, with advice, unless the cluster would set a lock of this length. `max_ms`: snapshots.lock_max.
Result<void> check_lock_length(uint64_t lock_ms, uint64_t max_ms);
// Rounded down to one unit, like "13 days".
std::string lock_time_words(uint64_t ms);

}  // namespace cairn
