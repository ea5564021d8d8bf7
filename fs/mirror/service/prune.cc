#include "fs/mirror/service/prune.h"

#include <algorithm>
#include <fmt/core.h>
#include <set>
#include <vector>

#include "common/base/error_words.h"

namespace cairn::mirror {
namespace {

std::set<uint64_t> epochs_to_prune(const SiteInfo& info, uint64_t older_than_ms) {
  std::set<uint64_t> epochs;
  for (const MirrorState& state : info.states) {
    const auto age_ms = static_cast<uint64_t>(std::max<int64_t>(info.now - state.arrived_at, 0) / 1'000'000);
    if (state.arrived_at != 0 && age_ms >= older_than_ms) epochs.insert(state.epoch);
  }
  return epochs;
}

bool is_pinned(const SiteInfo& info, uint64_t epoch) {
  return std::ranges::any_of(info.pins,
                             [epoch](const MirrorPin& pin) { return std::ranges::count(pin.epochs, epoch) > 0; });
}

}  // namespace

Task<Result<Pruned>> prune(Site& site, PruneOptions options) {
  const Result<SiteInfo> info = co_await site.info();
  if (!info) co_return info.error();
  if (info->mirror) {
    co_return Error(ErrorCode::kInvalid,
                    "it is a mirror, so its states expire: to keep fewer, give 'cairn mirror pull' a shorter --keep");
  }
  const Result<std::vector<SnapshotInfo>> snapshots = co_await site.snapshots(site.directory());
  if (!snapshots) co_return snapshots.error();
  const std::set<uint64_t> selected = epochs_to_prune(*info, options.older_than_ms);
  Pruned pruned;
  for (const SnapshotInfo& snapshot : *snapshots) {
    if (!selected.contains(snapshot.epoch)) continue;
    if (snapshot.locked_ms > 0) {
      ++pruned.locked;
      pruned.locked_ms = std::max(pruned.locked_ms, snapshot.locked_ms);
      continue;
    }
    Result<void> done = site.check_not_stopped();
    if (done && is_pinned(*info, snapshot.epoch)) done = ErrorCode::kBusy;
    if (done && !options.dry_run) done = co_await site.delete_snapshot(snapshot.name);
    if (done) {
      ++pruned.deleted;
      pruned.kept_bytes += snapshot.kept_bytes;
    } else if (done.failed_with(ErrorCode::kBusy)) {
      ++pruned.needed;
    } else if (!done.failed_with(ErrorCode::kNotFound)) {
      co_return Error(done.code(), fmt::format("{}: {}. States deleted so far: {}", snapshot.name,
                                               reason_of(done.error()), pruned.deleted));
    }
  }
  co_return pruned;
}

}  // namespace cairn::mirror
