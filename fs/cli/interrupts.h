// Lets a command that runs for a long time clean up after SIGINT, SIGTERM or SIGHUP.
#pragma once

#include "common/runtime/clock.h"

namespace cairn {

// From now on, the first of these signals only makes interrupted() true. The second one ends the process.
void catch_interrupts();
bool interrupted();
// Returns early after a signal, or with true when the descriptor is readable. -1: none.
bool wait_for_input(int descriptor, Duration time);

}  // namespace cairn
