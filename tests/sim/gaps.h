// Gaps is the only way in which an oracle accepts a wrong result. It counts the excuses of one seed. GapTotals adds up
// the seeds of a run, and compares them with the ceilings (docs/decisions/074-strict-seeds.md).
//
//   if (!is_right && !(may_apply && gaps.excuse(Gap::kShortCopy))) fail(...);
//   if (may_apply && gaps.avoids(Gap::kShortCopy)) co_return;
//
// Plain values; no threads.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/support/gap.h"

namespace cairn {

class Gaps {
 public:
  explicit Gaps(bool is_strict = false) : is_strict_(is_strict) {}

  bool is_strict() const { return is_strict_; }
  // Call it for a result that only this gap explains. Returns whether the result is accepted: never in a strict seed.
  [[nodiscard]] bool excuse(Gap gap);
  // Call it before a step that could open this gap. Returns whether to avoid that: only in a strict seed.
  [[nodiscard]] bool avoids(Gap gap);
  // For a step that all seeds avoid.
  void always_avoid(Gap gap) { ++avoided_[gap]; }
  // `is_exact`: the oracle has compared the read with the file's history, and allowed for no loss or gap.
  void count_read(bool is_exact);
  // The names of the excuses that a strict seed has refused.
  std::string refused() const;

 private:
  friend class GapTotals;

  bool is_strict_;
  std::map<Gap, uint64_t> asked_, avoided_;
  uint64_t reads_ = 0, exact_reads_ = 0;
};

class GapTotals {
 public:
  // `length`: of each seed, as a multiple of the default. `exact_percent_min`: the floor for exact reads.
  GapTotals(double length, double exact_percent_min) : length_(length), exact_share_min_(exact_percent_min / 100) {}

  void add(const Gaps& seed);
  // Lines for people.
  std::string text() const;
  // One line for each ceiling or floor that the seeds break by more than chance explains.
  std::vector<std::string> violations() const;

 private:
  struct Total {
    uint64_t excuses = 0, seeds = 0, avoided = 0;
  };
  double ceiling_of(Gap gap) const;

  const double length_, exact_share_min_;
  std::map<Gap, Total> totals_;
  uint64_t seeds_ = 0, reading_seeds_ = 0;
  double exact_shares_ = 0;  // their sum over the seeds that read
};

}  // namespace cairn
