#include "tests/sim/rules/file_history.h"

#include <algorithm>
#include <fmt/core.h>
#include <ranges>
#include <utility>

namespace cairn::rule_sim {

namespace {
Error wrong_part(size_t part, uint64_t value, const std::string& what) {
  const std::string name = part == kPlace   ? "place"
                           : part == kXattr ? "xattr"
                                            : fmt::format("cell {}", part - kFirstCell);
  return {ErrorCode::kCorrupt, fmt::format("{} = {} {}", name, value, what)};
}
}  // namespace

void FileHistory::begin(size_t mount, size_t part, uint64_t value, std::set<Witness> witnesses, uint64_t now) {
  witnesses.insert(Witness());
  changes_.push_back({.mount = mount, .part = part, .value = value, .witnesses = std::move(witnesses), .began = now});
}

void FileHistory::end(Outcome outcome, uint64_t now) {
  for (Change& change : changes_) {
    if (change.ended != UINT64_MAX) continue;
    change.ended = now;
    if (outcome == Outcome::kAccepted) continue;
    change.may_be_lost = true;
    change.gap.reset();
    change.missing = outcome == Outcome::kRefused;
    change.witnesses.clear();
  }
}

std::set<Witness> FileHistory::may_lose(size_t mount, uint64_t since, std::optional<Gap> gap) {
  std::set<Witness> witnesses;
  for (Change& change : changes_) {
    if (change.mount != mount || change.proven || change.ended < since) continue;
    if (!gap || !change.may_be_lost) change.gap = gap;
    change.may_be_lost = true;
    witnesses.insert(change.witnesses.begin(), change.witnesses.end());
  }
  return witnesses;
}

void FileHistory::forget_witnesses(size_t mount) {
  for (Change& change : changes_) {
    if (change.mount == mount) change.witnesses.clear();
  }
}

void FileHistory::reported(size_t mount, Witness witness) {
  for (Change& change : changes_) {
    if (change.mount == mount && change.witnesses.erase(witness) > 0) change.witnesses.erase(Witness());
  }
}

Result<void> FileHistory::synced(size_t mount, Witness witness, uint64_t began, size_t first_part) {
  for (Change& change : changes_) {
    if (change.mount != mount || change.ended > began || change.part < first_part) continue;
    if (!change.witnesses.contains(witness)) continue;
    if (change.missing)
      return wrong_part(change.part, change.value, fmt::format("of #{} is lost, but the sync succeeds", change.began));
    change.proven = true;
    change.witnesses.clear();
  }
  return {};
}

Result<void> FileHistory::miss(Change& change, Gaps& gaps) {
  if (change.missing) return {};
  change.missing = true;
  if (!change.must_survive() && (!change.gap || gaps.excuse(*change.gap))) return {};
  return wrong_part(change.part, change.value,
                    fmt::format("of #{} on mount {} is lost, {}", change.began, change.mount,
                                change.proven ? "although it was synced or read" : "without a cause"));
}

Result<void> FileHistory::see(size_t part, uint64_t value, uint64_t began, uint64_t ended, bool is_durable,
                              Gaps& gaps) {
  for (Change& change : std::views::reverse(changes_)) {
    if (change.part != part || change.began > ended || change.missing) continue;
    if (change.value == value) {
      change.proven = change.proven || (is_durable && change.ended < began);
      return {};
    }
    if (change.ended > began) continue;
    if (Result<void> lost = miss(change, gaps); !lost) return lost.error().in(fmt::format("found {}", value));
  }
  if (value != 0) return wrong_part(part, value, "appears, although it was refused, lost or never written");
  if (part != kPlace || has_changed(kPlace, began)) return {};
  for (Change& change : changes_) {  // the file has never existed
    if (Result<void> lost = miss(change, gaps); !lost) return lost;
  }
  return {};
}

std::vector<uint64_t> FileHistory::possible(size_t part) const {
  std::vector<uint64_t> values;
  for (const Change& change : std::views::reverse(changes_)) {
    if (change.part != part || change.missing || change.ended == UINT64_MAX) continue;
    values.push_back(change.value);
    if (change.must_survive()) return values;
  }
  values.push_back(0);
  return values;
}

bool FileHistory::has_changed(size_t part, uint64_t since) const {
  return std::ranges::any_of(changes_, [&](const Change& one) { return one.part == part && one.ended > since; });
}

bool FileHistory::has_witness(size_t mount, Witness witness) const {
  return std::ranges::any_of(changes_,
                             [&](const Change& one) { return one.mount == mount && one.witnesses.contains(witness); });
}

bool FileHistory::has_sure_change(size_t part) const {
  for (const Change& change : std::views::reverse(changes_)) {
    if (change.part == part && !change.missing && change.ended != UINT64_MAX) return !change.may_be_lost;
  }
  return false;
}

}  // namespace cairn::rule_sim
