// MetaRepairs: repairs that `cairn fsck` requests (master/namespace/ops/repair.cc). Recalls the leases on what they
// change first, as for any change.
//
// Loop thread only.
#pragma once

#include <string>

#include "master/core/core.h"
#include "master/service/object_locks.h"
#include "master/sessions/sessions.h"

namespace cairn {

class MetaRepairs {
 public:
  MetaRepairs(MasterCore& core, Sessions::Kept& kept, ObjectLocks& objects)
      : core_(core), recalls_(kept.recalls), unreported_(kept.unreported), objects_(objects) {}

  Task<Result<RepairMetadataReply>> repair(RepairMetadataRequest request, TimePoint deadline);

 private:
  Task<Result<void>> repair_one(std::string command, TimePoint deadline);

  MasterCore& core_;
  Recalls& recalls_;
  Unreported& unreported_;
  ObjectLocks& objects_;
};

}  // namespace cairn
