#include "master/service/warning_watch.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/proto/warnings.h"
#include "master/access/displaced_exports.h"
#include "master/changes/list_status.h"
#include "master/rates/rate_limits.h"
#include "master/service/disk_warnings.h"

namespace cairn {

namespace {
constexpr Duration kReadTreesEvery = std::chrono::seconds(10);
}  // namespace

WarningWatch::WarningWatch(MasterCore& core, const Overview& overview, Trees& trees, uint64_t inodes_max)
    : core_(core),
      overview_(overview),
      trees_(trees),
      inodes_max_(inodes_max),
      tasks_(core.world().executor(), core.world().clock()) {}

Task<void> WarningWatch::run() {
  for (;;) {
    (void)co_await tasks_.sleep_for(kReadTreesEvery);
    (void)co_await read_trees();
  }
}

Task<std::vector<MirrorStatus>> WarningWatch::read_trees() {
  std::vector<Warning> found = co_await trees_.warnings();
  Result<std::vector<MirrorStatus>> mirrors = co_await trees_.mirrors().statuses();
  if (!mirrors) {
    found.push_back(make_warning(WarningCode::kMirrorsUnknown,
                                 "the state of the mirrors cannot be read: " + mirrors.error().message()));
    mirrors = std::vector<MirrorStatus>();
  }
  for (const MirrorStatus& mirror : *mirrors) {
    if (!mirror.trouble.empty()) found.push_back(make_warning(WarningCode::kMirrorTrouble, mirror.trouble));
  }
  const std::vector<Warning> of_lists = co_await change_list_warnings(&core_);
  found.insert(found.end(), of_lists.begin(), of_lists.end());
  const std::vector<Warning> of_exports = co_await displaced_export_warnings(&core_);
  found.insert(found.end(), of_exports.begin(), of_exports.end());
  of_trees_ = std::move(found);
  co_return std::move(*mirrors);
}

std::vector<Warning> WarningWatch::warnings() const {
  std::vector<Warning> all = overview_.warnings();
  std::ranges::move(disk_warnings(overview_.servers_with_disks()), std::back_inserter(all));
  std::ranges::copy(of_trees_, std::back_inserter(all));  // advice to delete snapshots follows that to add disks
  if (core_.machine().counters().inodes + core_.machine().promised_inodes() >= inodes_max_) {
    all.push_back(make_warning(
        WarningCode::kInodesExhausted,
        "new files cannot be created: the cluster has its maximum of " + std::to_string(inodes_max_) + " inodes"));
  }
  if (!core_.damage().empty())
    all.push_back(make_warning(WarningCode::kMetadataDamaged, "the master's " + core_.damage()));
  if (core_.log().status().disk_low) {
    all.push_back(
        make_warning(WarningCode::kMasterDiskFull,
                     "the disk of the master's log is full: the master accepts only changes that free space"));
  }
  return all;
}

}  // namespace cairn
