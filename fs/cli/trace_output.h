// Prints the calls and the summary of `cairn trace`.
#pragma once

#include "fs/admin/activity/call_summary.h"

namespace cairn {

// One line.
void print_call(const CallRecord& call);
void print_call_summary(const CallSummary& summary);

}  // namespace cairn
