// The head of a list of changes (docs/internals/formats.md, "Lists of changes"). A plain value.
#pragma once

#include <algorithm>
#include <cstdint>

namespace cairn {

// Key: the directory. Always in memory. A list that is off exists until its last record has expired.
struct ChangeList {
  struct Rule {
    uint64_t keep_ms = 0, max_bytes = 0;
  };

  uint64_t id = 0;  // as in ChangePosition
  bool on = false;
  Rule rule;
  // Records with numbers below `earlier_below` were written under this rule. A stricter one must not delete them early.
  Rule earlier;
  uint64_t earlier_below = 0;
  uint64_t first = 0, next = 0;  // it has the records with numbers in [first, next)
  uint64_t bytes = 0;            // of their keys and values
  uint64_t first_ms = 0;         // log time; none of them is older
  int64_t complete_since = 0;    // all records with this time or a later one still exist
  int64_t last_time = 0;         // of the newest record
  uint64_t short_until_ms = 0;   // log time until which a record should have stayed that max_bytes has displaced

  // The rule for the oldest record.
  Rule rule_in_force() const {
    if (first >= earlier_below) return rule;
    return {std::max(rule.keep_ms, earlier.keep_ms), std::max(rule.max_bytes, earlier.max_bytes)};
  }
  // The size that it may reach if it gets this one: its records stay until that many further bytes have followed.
  uint64_t max_bytes_after(uint64_t max_bytes) const {
    return std::max(max_bytes, std::min(rule_in_force().max_bytes, bytes + max_bytes));
  }
  // Its share of limits.change_lists.
  uint64_t reserved_bytes() const { return std::max(bytes, on ? rule_in_force().max_bytes : 0); }
};

}  // namespace cairn
