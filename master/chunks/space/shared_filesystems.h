// SharedFilesystems divides the space of a filesystem among the chunkservers that use it, so that sums over all
// servers, as in `df`, count it once.
//
// Pure. Event-loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>

#include "common/proto/messages.h"

namespace cairn {

class SharedFilesystems {
 public:
  // Call it with each report. Returns the report with only this server's share in `total_bytes` and `free_bytes`. A
  // server that has divided its space by a larger number (store.disk_shared_by) keeps its figures. Other servers get a
  // share only if `counts` is true for them.
  SpaceReport share_of(ServerId server, SpaceReport report, const std::function<bool(ServerId)>& counts);
  void forget(ServerId server);

 private:
  std::map<ServerId, std::set<uint64_t>> filesystems_;  // as in DiskReport
  std::map<uint64_t, std::set<ServerId>> users_;        // the same, by filesystem
};

}  // namespace cairn
