#include "tests/sim/gaps.h"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <ranges>
#include <string_view>

#include "common/base/check.h"

namespace cairn {

namespace {

struct KnownGap {
  Gap gap;
  std::string_view name;
  double seeds_percent_max;  // the ceiling: seeds that need the excuse, in any mode. 0: no simulation asks for it
  std::string_view words;    // of its line in docs/limits.md
};

// tests/unit/docs/gaps_test.py reads this table.
constexpr KnownGap kKnownGaps[] = {
    {Gap::kSigbusAtCachedSize, "sigbus-at-cached-size", 60, "A mapping gives SIGBUS past the cached size"},
    {Gap::kSigbusAfterFstat, "sigbus-after-fstat", 1, "`fstat` updates the size, unless"},
    {Gap::kSizeAfterChmod, "size-after-chmod", 2, "`fstat` may then miss the new size"},
    {Gap::kZerosAfterChmod, "zeros-after-chmod", 0, "may turn the newest bytes into zeros"},
    {Gap::kShortCopy, "short-copy", 1, "may miss appended data"},
    {Gap::kEmptyAfterTruncatingOpen, "empty-after-truncating-open", 6, "it can look empty here"},
    {Gap::kSizeInTruncatingOpen, "size-in-truncating-open", 1.5, "a size between the old one and 0"},
    {Gap::kZerosInTruncation, "zeros-in-truncation", 60, "truncation, a `read` may return zeros"},
    {Gap::kReadEndsEarly, "read-ends-early", 2, "or end at the old size"},
    {Gap::kReadEndsInAppend, "read-ends-in-append", 1, "may end inside the next append"},
    {Gap::kZerosInTail, "zeros-in-tail", 22, "zeros can stay cached until another mount writes"},
    {Gap::kZerosAfterPunch, "zeros-after-punch", 2, "while `fallocate` punches or zeroes that part"},
    {Gap::kSeekAfterTruncation, "seek-after-truncation", 0, "`lseek(SEEK_END)` may use the old size"},
    {Gap::kStatInTruncation, "stat-in-truncation", 0, "so do `stat` and `fstat` during this mount's"},
    {Gap::kDelayedCall, "delayed-call", 1, "If a calling program gets no processor time"},
    {Gap::kStoreUndoesWrite, "store-undoes-write", 1.5, "A store can undo a concurrent `write`"},
    {Gap::kWriteBecomesZeros, "write-becomes-zeros", 4, "can silently become zeros, even with one mount"},
    {Gap::kStoresAfterMunmap, "stores-after-munmap", 0, "changing the file during `munmap`"},
    {Gap::kTruncationRefused, "truncation-refused", 8, "the truncation can fail with EBUSY"},
    {Gap::kSessionLostInTruncation, "session-lost-in-truncation", 5, "If such waits add up to 10 s"},
    {Gap::kLockAfterClose, "lock-after-close", 0, "`close` does not wait until its `flock`"},
    {Gap::kIgnoredClose, "ignored-close", 0, "ignores some closes of read-only descriptors"},
    {Gap::kLockAfterSignal, "lock-after-signal", 0, "may still get the lock"},
    {Gap::kBlockedByDeadMount, "blocked-by-dead-mount", 0, "a dead mount's locks and open files keep blocking"},
    {Gap::kTimeAfterDeadWriter, "time-after-dead-writer", 3, "advances the file's times by a second"},
    {Gap::kLossInMove, "loss-in-move", 5, "begins to write just while the directory leaves"},
    {Gap::kLossBesideExportChange, "loss-beside-export-change", 3, "if exports change during a move"},
    {Gap::kRootMovesIntoExport, "root-moves-into-export", 8, "If root moves its own file into an export"},
    {Gap::kRemovedFileRefused, "removed-file-refused", 4, "writes to a removed, open file can fail"},
    {Gap::kRemovedFileIgnored, "removed-file-ignored", 0, "outside the mount's exports during an election"},
    {Gap::kMaintenanceReturns, "maintenance-returns", 6, "An expired maintenance can return briefly"},
    {Gap::kReservedSpaceTaken, "reserved-space-taken", 33, "can take promised or reserved space"},
    {Gap::kWriteWaitsForSpace, "write-waits-for-space", 0, "wait unless another chunkserver has 64 MiB free"},
    {Gap::kOldDataInHole, "old-data-in-hole", 4, "can appear in a later hole of the file"},
    {Gap::kSnapshotReturns, "snapshot-returns", 0, "they can return with that later data"},
    {Gap::kWritesPastTruncation, "writes-past-truncation", 3, "later writes past that point may be missing"},
    {Gap::kLateParts, "late-parts", 3, "may no longer complete a lost coded chunk"},
    {Gap::kNewerDataGivenUp, "newer-data-given-up", 1, "newer version of a chunk is silently given up"},
};

// How often a run may fail although its mode keeps a ceiling or floor.
constexpr double kFalseAlarmsMax = 1e-6;

const KnownGap& known_gap(Gap gap) {
  const auto* const found = std::ranges::find(kKnownGaps, gap, &KnownGap::gap);
  CHECK(found != std::end(kKnownGaps));
  return *found;
}

// Whether `mean`, of independent values from 0 to 1, shows that their expectation exceeds `limit`. This is Chernoff's
// bound, so a short run notices only a large excess.
bool surely_exceeds(double mean, uint64_t values, double limit) {
  if (mean <= limit) return false;
  const auto term = [](double seen, double expected) { return seen <= 0 ? 0 : seen * std::log(seen / expected); };
  const double divergence = term(mean, limit) + term(1 - mean, 1 - limit);
  return static_cast<double>(values) * divergence > -std::log(kFalseAlarmsMax);
}

double share_of(double part, uint64_t all) {
  return all == 0 ? 0 : part / static_cast<double>(all);
}

}  // namespace

// ---------------------------------------------------------------- one seed

bool Gaps::excuse(Gap gap) {
  ++asked_[gap];
  return !is_strict_;
}

bool Gaps::avoids(Gap gap) {
  if (is_strict_) ++avoided_[gap];
  return is_strict_;
}

void Gaps::count_read(bool is_exact) {
  ++reads_;
  exact_reads_ += is_exact ? 1 : 0;
}

std::string Gaps::refused() const {
  if (!is_strict_) return {};
  const auto name_of = [](Gap gap) { return known_gap(gap).name; };
  return fmt::to_string(fmt::join(asked_ | std::views::keys | std::views::transform(name_of), ", "));
}

// ---------------------------------------------------------------- all seeds

void GapTotals::add(const Gaps& seed) {
  ++seeds_;
  for (const auto& [gap, count] : seed.asked_) {
    if (seed.is_strict_) break;
    totals_[gap].excuses += count;
    ++totals_[gap].seeds;
  }
  for (const auto& [gap, count] : seed.avoided_)
    totals_[gap].avoided += count;
  reading_seeds_ += seed.reads_ > 0 ? 1 : 0;
  exact_shares_ += share_of(static_cast<double>(seed.exact_reads_), seed.reads_);
}

double GapTotals::ceiling_of(Gap gap) const {
  return std::min(1.0, known_gap(gap).seeds_percent_max / 100 * std::max(1.0, length_));
}

std::string GapTotals::text() const {
  std::string text;
  for (const auto& [gap, total] : totals_) {
    if (total.avoided > 0) text += fmt::format("{:9} avoided: {}\n", total.avoided, known_gap(gap).name);
  }
  for (const auto& [gap, total] : totals_) {
    if (total.excuses == 0) continue;
    text +=
        fmt::format("{:9} excused: {}, in {} seeds ({:.2f} %; ceiling {:g} %)\n", total.excuses, known_gap(gap).name,
                    total.seeds, 100 * share_of(static_cast<double>(total.seeds), seeds_), 100 * ceiling_of(gap));
  }
  if (reading_seeds_ == 0) return text;
  return text + fmt::format("{:7.1f} % of a seed's reads were checked exactly (floor {:g} %)\n",
                            100 * share_of(exact_shares_, reading_seeds_), 100 * exact_share_min_);
}

std::vector<std::string> GapTotals::violations() const {
  std::vector<std::string> lines;
  for (const auto& [gap, total] : totals_) {
    if (surely_exceeds(share_of(static_cast<double>(total.seeds), seeds_), seeds_, ceiling_of(gap)))
      lines.push_back(fmt::format("too many seeds need the excuse {}", known_gap(gap).name));
  }
  // Longer seeds lose more files, so the floor holds only up to the default length.
  if (length_ <= 1 && surely_exceeds(1 - share_of(exact_shares_, reading_seeds_), reading_seeds_, 1 - exact_share_min_))
    lines.emplace_back("too few reads were checked exactly");
  return lines;
}

}  // namespace cairn
