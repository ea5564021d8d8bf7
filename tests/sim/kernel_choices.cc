// KernelRun: which call an application makes next, and with which name or open file.
#include <algorithm>
#include <array>
#include <vector>

#include "tests/sim/kernel_run.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
constexpr size_t kKindsOfSteps = 19;
// Positions in kShares.
constexpr size_t kFirstOptionalStep = 10;
constexpr size_t kStoreStep = 11;
constexpr size_t kTruncateStep = 15;  // the first of the calls that follow stores
}  // namespace

// Each seed leaves out some calls, and prefers others. Otherwise one call could always hide the faults of another, as
// by dropping wrong pages.
void KernelRun::draw_habits() {
  prefers_content_ = random_->chance(2, 3);
  constexpr std::array<uint32_t, 4> kFactors = {0, 1, 1, 3};
  factors_.assign(kKindsOfSteps, 1);
  for (size_t step = kFirstOptionalStep; step < kKindsOfSteps && prefers_content_; ++step)
    factors_[step] = kFactors[random_->below(kFactors.size())];
  // Deadlocks need two calls of one kind that both meet dirty pages.
  if (!prefers_content_ || random_->chance(1, 2)) return;
  factors_[kStoreStep] = 4;
  factors_[kTruncateStep + (random_->chance(1, 2) ? 0 : random_->below(kKindsOfSteps - kTruncateStep))] = 8;
}

// Sometimes all applications use one file, or two names in one directory, almost without pauses. This causes overlaps
// with operations that take only a millisecond.
void KernelRun::gather() {
  if (now() < crowd_.until) return;
  crowd_.slot = random_->below(slots_.size());
  if (prefers_content_ && random_->chance(7, 8)) {
    crowd_.at = Crowd::At::kContent;
    crowd_.until = now() + some(3s);
    return;
  }
  const bool disperse = crowd_.at != Crowd::At::kNothing || random_->chance(1, 3);
  const Crowd::At at = random_->chance(3, 5) ? Crowd::At::kFile : Crowd::At::kNames;
  crowd_.at = disperse ? Crowd::At::kNothing : at;
  crowd_.until = now() + (disperse ? some(2s) : 20ms + some(300ms));
}

KernelRun::Step KernelRun::next_step(const Worker& worker) {
  if (!worker.locked.empty() && random_->chance(1, 5)) return &KernelRun::do_unlock;
  if (crowd_.at == Crowd::At::kContent) {
    const std::optional<uint64_t> wanted = slots_[crowd_.slot].value.certain();
    const auto is_wanted = [&](const FilePtr& file) { return SimKernel::inode_of(file) == wanted; };
    if (std::ranges::none_of(worker.open, is_wanted) && random_->chance(3, 4)) return &KernelRun::do_open;
  }
  struct Share {
    Step step;
    std::array<uint32_t, 4> of;  // by Crowd::At
  };
  static constexpr std::array<Share, kKindsOfSteps> kShares = {{{&KernelRun::do_create, {11, 2, 14, 0}},
                                                                {&KernelRun::do_open, {11, 7, 7, 4}},
                                                                {&KernelRun::do_close, {4, 2, 5, 1}},
                                                                {&KernelRun::do_stat, {13, 12, 22, 14}},
                                                                {&KernelRun::do_list, {4, 0, 12, 0}},
                                                                {&KernelRun::do_remove, {5, 0, 14, 0}},
                                                                {&KernelRun::do_rename, {4, 0, 8, 0}},
                                                                {&KernelRun::do_read, {15, 30, 2, 30}},
                                                                {&KernelRun::do_write, {12, 18, 4, 12}},
                                                                {&KernelRun::do_fsync, {2, 3, 0, 1}},
                                                                {&KernelRun::do_link, {2, 4, 8, 1}},
                                                                {&KernelRun::do_store, {4, 8, 0, 14}},
                                                                {&KernelRun::do_chmod, {2, 6, 4, 1}},
                                                                {&KernelRun::do_lock, {9, 6, 0, 1}},
                                                                {&KernelRun::do_append, {1, 2, 0, 6}},
                                                                {&KernelRun::do_truncate, {2, 2, 0, 5}},
                                                                {&KernelRun::do_allocate, {1, 1, 0, 4}},
                                                                {&KernelRun::do_copy, {1, 1, 0, 3}},
                                                                {&KernelRun::do_set_time, {1, 1, 0, 3}}}};
  const auto share = [this](size_t step) {
    return kShares[step].of.at(static_cast<size_t>(crowd_.at)) * factors_[step];
  };
  uint64_t all = 0;
  for (size_t step = 0; step < kKindsOfSteps; ++step)
    all += share(step);
  size_t step = 0;
  for (uint64_t drawn = random_->below(all); drawn >= share(step); ++step)
    drawn -= share(step);
  return kShares[step].step;
}

KernelRun::Slot& KernelRun::any_slot() {
  if (crowd_.at == Crowd::At::kNothing) return slots_[random_->below(slots_.size())];
  if (crowd_.at == Crowd::At::kNames) return slots_[crowd_.slot / 2 * 2 + random_->below(2)];
  return slots_[crowd_.slot];
}

KernelRun::FilePtr KernelRun::any_open(const Worker& worker, bool (*fits)(const FilePtr&)) {
  std::vector<FilePtr> files = worker.open;
  if (fits) std::erase_if(files, std::not_fn(fits));
  const std::optional<uint64_t> wanted = slots_[crowd_.slot].value.certain();
  const auto is_another = [&](const FilePtr& file) { return SimKernel::inode_of(file) != wanted; };
  const bool on_file = crowd_.at == Crowd::At::kFile || crowd_.at == Crowd::At::kContent;
  if (on_file && !std::ranges::all_of(files, is_another)) std::erase_if(files, is_another);
  return files.empty() ? nullptr : files[random_->below(files.size())];
}

// ---- overlaps that open a gap

FileUse KernelRun::use_of(FileUse::Kind kind, const Worker& worker, FileHistory& file, Cells cells) {
  const auto is_shorter = [&cells](uint64_t size) { return size < cells.end() * kCellBytes; };
  return {.kind = kind,
          .mount = worker.mount,
          .inode = file.inode,
          .first = cells.first,
          .end = cells.end(),
          .extends = file.size.may_be(now(), now(), is_shorter),
          .trusts_fstat = kind == FileUse::Kind::kLoad || kind == FileUse::Kind::kStore,
          .may_know_old_end = file.old_ends.contains(worker.mount)};
}

std::vector<FileUse> KernelRun::pending_uses() const {
  std::vector<FileUse> uses;
  for (const auto& [number, call] : calls_)
    uses.append_range(call->uses);
  return uses;
}

bool KernelRun::avoids(const FileUse& use) {
  if (!gaps_.is_strict()) return false;
  std::vector<FileUse> uses = pending_uses();
  if (const std::optional<Gap> gap = gap_beside(use, uses, settings_.clears_tail)) return gaps_.avoids(*gap);
  std::erase_if(uses, [&use](const FileUse& other) { return other.inode != use.inode; });
  uses.push_back(use);
  return now() < calm_at_ + kWellAfter && holding_back(uses) != nullptr && gaps_.avoids(Gap::kTruncationRefused);
}

Task<int> KernelRun::seek_after_chmod(size_t mount, FilePtr file) {
  if (!file_of(SimKernel::inode_of(file))->mode_changed || !gaps_.avoids(Gap::kSizeAfterChmod)) co_return 0;
  const int error = co_await kernel(mount)->seek_end(file);
  co_return error;
}

bool KernelRun::spares_truncation() {
  return gaps_.is_strict() && holding_back(pending_uses()) != nullptr && gaps_.avoids(Gap::kTruncationRefused);
}

bool KernelRun::avoids_faults() {
  if (!dead_sessions_.need_calm(now())) return spares_truncation();
  gaps_.always_avoid(Gap::kBlockedByDeadMount);
  return true;
}

}  // namespace cairn
