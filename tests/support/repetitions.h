// How often a test repeats the same thing: a few times in each run, and many times with tests/run.sh --long.
#pragma once

#include <cstdlib>

namespace cairn {

// Register the long run with cairn_long_test(), which sets CAIRN_LONG.
template <class Count>
Count repetitions(Count usual, Count in_long_run) {
  return std::getenv("CAIRN_LONG") ? in_long_run : usual;
}

// True in the preset asan, which checks each path, but leaves repetitions and large amounts to the release build. Both
// presets share the tests' objects, so CTest sets a variable.
inline bool only_samples() {
  return std::getenv("CAIRN_SAMPLES") != nullptr;
}

// For tests that must try all their cases in each run, such as every crash point.
template <class Count>
Count sampled(Count sample, Count all) {
  return only_samples() ? sample : all;
}

}  // namespace cairn
