#include "master/chunks/space/shared_filesystems.h"

#include <algorithm>

#include "common/proto/disk_state.h"

namespace cairn {

SpaceReport SharedFilesystems::share_of(ServerId server, SpaceReport report,
                                        const std::function<bool(ServerId)>& counts) {
  forget(server);
  const uint64_t divided_by = std::max<uint64_t>(report.shared_by, 1);
  for (const DiskReport& disk : report.disks) {
    if (disk.filesystem == 0 || disk_state(disk) == DiskState::kFailed) continue;
    filesystems_[server].insert(disk.filesystem);
    std::set<ServerId>& users = users_[disk.filesystem];
    users.insert(server);
    const auto has_share = [&](ServerId user) { return user == server || counts(user); };
    const auto shares = static_cast<uint64_t>(std::ranges::count_if(users, has_share));
    if (shares <= divided_by) continue;
    const auto reduce = [&](uint64_t& sum, uint64_t bytes) {
      sum -= std::min(sum, bytes / divided_by - bytes / shares);
    };
    reduce(report.total_bytes, disk.total_bytes);
    if (disk_state(disk) == DiskState::kOk)
      reduce(report.free_bytes, disk.free_bytes);  // the sum omits drained directories
  }
  return report;
}

void SharedFilesystems::forget(ServerId server) {
  const auto known = filesystems_.extract(server);
  if (!known) return;
  for (const uint64_t filesystem : known.mapped()) {
    users_[filesystem].erase(server);
    if (users_[filesystem].empty()) users_.erase(filesystem);
  }
}

}  // namespace cairn
