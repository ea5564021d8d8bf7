// How often a test repeats the same thing: a few times in each run, and many times with tests/run.sh --long.
#pragma once

#include <cstdlib>

namespace cairn {

// Register the long run with cairn_long_test(), which sets CAIRN_LONG.
template <class Count>
Count repetitions(Count usual, Count in_long_run) {
  return std::getenv("CAIRN_LONG") ? in_long_run : usual;
}

}  // namespace cairn
