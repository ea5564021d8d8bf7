// How often a test repeats the same thing: a few times in each run, and many times with tests/run.sh --long.
#pragma once

#include <cstdlib>

namespace cairn {

// Register the long run with cairn_long_test(), which sets CAIRN_LONG.
template <class Count>
Count repetitions(Count usual, Count in_long_run) {
  return std::getenv("CAIRN_LONG") ? in_long_run : usual;
}

// For tests that must try all their cases in each run, such as every crash point. A release build does that quickly,
// and AddressSanitizer checks a sample, except with tests/run.sh --long. CMake gives their source the label `seeds`.
template <class Count>
Count sampled(Count sample, Count all) {
  return __has_feature(address_sanitizer) && !std::getenv("CAIRN_NO_SAMPLES") ? sample : all;
}

}  // namespace cairn
