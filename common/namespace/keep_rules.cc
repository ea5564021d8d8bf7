#include "common/namespace/keep_rules.h"

#include <algorithm>
#include <functional>
#include <span>

namespace cairn {
namespace {

constexpr size_t kPausesIgnored = 3;  // more of them are a routine, such as the days between nightly runs
constexpr size_t kStepsBackMax = 100;

int64_t whole_ms(int64_t ns) {
  return ns / 1'000'000;
}

// How many snapshots before the newest one are younger than the rule's age. `gaps_ms` begins with the newest gap.
size_t count_young(std::span<const int64_t> gaps_ms, size_t pauses, const KeepRule& rule, int64_t age_of_newest_ms) {
  const auto every_ms = static_cast<int64_t>(rule.every_ms);
  // The longest gaps so far, as a heap. Its first element is the shortest of them, which counts as ordinary.
  std::vector<int64_t> longest(gaps_ms.begin(), gaps_ms.begin() + static_cast<ptrdiff_t>(pauses) + 1);
  std::ranges::make_heap(longest, std::greater());
  int64_t others_ms = age_of_newest_ms;
  for (size_t young = 0; young < gaps_ms.size(); ++young) {
    if (young > pauses) {
      longest.push_back(gaps_ms[young]);
      std::ranges::push_heap(longest, std::greater());
      std::ranges::pop_heap(longest, std::greater());
      others_ms += longest.back();
      longest.pop_back();
    }
    const int64_t ordinary_ms = pauses == 0 ? every_ms : std::max(longest.front(), every_ms);
    int64_t age_ms = others_ms;
    for (const int64_t gap_ms : young > pauses ? std::span<const int64_t>(longest) : gaps_ms.first(young + 1))
      age_ms += std::min(gap_ms, ordinary_ms);
    if (age_ms >= static_cast<int64_t>(rule.for_ms)) return young;
  }
  return gaps_ms.size();
}

}  // namespace

std::vector<size_t> expired_snapshots(const std::vector<int64_t>& created, const std::vector<KeepRule>& rules,
                                      uint64_t age_of_newest_ms) {
  if (rules.empty() || created.size() < 2) return {};
  std::vector<int64_t> gaps_ms;
  size_t steps_back = 0;
  for (size_t i = created.size() - 1; i > 0; --i) {
    gaps_ms.push_back(std::max<int64_t>(whole_ms(created[i]) - whole_ms(created[i - 1]), 0));
    steps_back += created[i] < created[i - 1] ? 1 : 0;
  }
  // Leaders whose clocks differ make one jump forward for each step back.
  const size_t pauses = std::min(kPausesIgnored + std::min(steps_back, kStepsBackMax), gaps_ms.size() - 1);
  std::vector<bool> is_kept(gaps_ms.size());
  for (const KeepRule& rule : rules) {
    const auto period_of = [&](size_t i) { return whole_ms(created[i]) / static_cast<int64_t>(rule.every_ms); };
    const size_t young = count_young(gaps_ms, pauses, rule, static_cast<int64_t>(age_of_newest_ms));
    for (size_t i = is_kept.size() - young; i < is_kept.size(); ++i) {
      if (i == 0 || period_of(i - 1) != period_of(i)) is_kept[i] = true;
    }
  }
  std::vector<size_t> expired;
  for (size_t i = 0; i < is_kept.size(); ++i) {
    if (!is_kept[i]) expired.push_back(i);
  }
  return expired;
}

std::string lock_time_words(uint64_t ms) {
  for (const auto& [unit_ms, name] : {std::pair{86'400'000U, " days"}, {3'600'000U, " hours"}, {60'000U, " minutes"}}) {
    if (ms / unit_ms >= 2) return std::to_string(ms / unit_ms) + name;
  }
  return std::to_string((ms + 999) / 1000) + " s";
}

Result<void> check_lock_length(uint64_t lock_ms, uint64_t max_ms) {
  if (lock_ms <= max_ms) return {};
  if (max_ms == 0) {
    return Error(ErrorCode::kNotSupported,
                 "locking is off: set snapshots.lock_max on all masters, such as to \"90d\", and restart them in turn");
  }
  return Error(ErrorCode::kInvalid,
               "the masters allow locks of at most " + lock_time_words(max_ms) + " (snapshots.lock_max)");
}

}  // namespace cairn
