#include "tests/sim/kernel_overlaps.h"

#include <algorithm>
#include <initializer_list>
#include <vector>

#include "tests/sim/kernel_history.h"
#include "tests/support/sim_kernel.h"

namespace cairn {

namespace {

bool is_any(const FileUse& use, std::initializer_list<FileUse::Kind> kinds) {
  return std::ranges::contains(kinds, use.kind);
}

bool use_one_page(const FileUse& one, const FileUse& other) {
  const auto page = [](uint64_t cell) { return cell * kCellBytes / kSimPageBytes; };
  return page(one.first) <= page(other.end - 1) && page(other.first) <= page(one.end - 1);
}

// Each rule is for this order of the two.
std::optional<Gap> gap_of_pair(const FileUse& one, const FileUse& other, bool clears_tail) {
  using enum FileUse::Kind;
  const bool is_here = one.mount == other.mount;
  const bool fills_pages = is_any(one, {kRead, kLoad, kStore});
  const bool other_writes = is_any(other, {kWrite, kDirectWrite, kAppend, kCopy, kZero}) || other.truncates();

  if (one.kind == kStore && other_writes && !(is_here && other.kind == kWrite) && use_one_page(one, other))
    return Gap::kStoreUndoesWrite;
  // Older kernels leave a dirty page as it is when a write bypasses it.
  if (one.kind == kUnsynced && is_here && other.kind == kDirectWrite && use_one_page(one, other))
    return Gap::kStoreUndoesWrite;
  if (one.kind == kZero && !is_here && (other_writes || other.is_mapped_change()) && use_one_page(one, other))
    return Gap::kZerosAfterPunch;
  if (one.kind == kTruncatingOpen && (other_writes || other.kind == kReserve)) return Gap::kEmptyAfterTruncatingOpen;
  if (one.kind == kRead && other.truncates() && one.end > other.first) return Gap::kZerosInTruncation;
  // Any change makes the kernel ignore the lower size in a reply.
  if (one.kind == kRead && one.may_know_old_end && !other.only_reads()) return Gap::kReadEndsEarly;
  if (one.trusts_fstat && other.kind == kChmod && !is_here) return Gap::kSizeAfterChmod;
  if (!is_here) return std::nullopt;

  if (fills_pages && other.kind == kTruncatingOpen) return Gap::kSizeInTruncatingOpen;
  if (fills_pages && is_any(other, {kTruncate, kChmod, kSetAttributes}))
    return one.kind == kRead ? Gap::kReadEndsEarly : Gap::kSigbusAfterFstat;
  if (one.kind == kRead && other.kind == kAppend) return Gap::kReadEndsInAppend;
  if (!clears_tail) return std::nullopt;

  if (one.is_mapped_change() && is_any(other, {kWrite, kCopy}) && other.end > one.end && use_one_page(one, other))
    return Gap::kWriteBecomesZeros;
  if (fills_pages && other.extends && is_any(other, {kWrite, kCopy, kReserve, kZero})) return Gap::kZerosInTail;
  return std::nullopt;
}

}  // namespace

const FileUse* holding_back(std::span<const FileUse> uses) {
  for (const FileUse& cut : uses) {
    const auto is_held = [&cut](const FileUse& one) {
      return one.is_mapped_change() && one.inode == cut.inode && one.mount == cut.mount;
    };
    if (cut.truncates() && std::ranges::any_of(uses, is_held)) return &cut;
  }
  return nullptr;
}

std::optional<Gap> gap_beside(const FileUse& use, std::span<const FileUse> pending, bool clears_tail) {
  std::vector<FileUse> all{use};
  for (const FileUse& other : pending) {
    if (other.inode != use.inode) continue;
    if (const std::optional<Gap> gap = gap_of_pair(use, other, clears_tail)) return gap;
    if (const std::optional<Gap> gap = gap_of_pair(other, use, clears_tail)) return gap;
    all.push_back(other);
  }
  const FileUse* const cut = holding_back(all);
  const auto stores_elsewhere = [cut](const FileUse& one) { return one.is_mapped_change() && one.mount != cut->mount; };
  if (cut != nullptr && std::ranges::any_of(all, stores_elsewhere)) return Gap::kTruncationRefused;
  return std::nullopt;
}

}  // namespace cairn
