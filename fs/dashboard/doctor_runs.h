// DoctorRuns keeps the findings of the last run of `cairn doctor`. A run contacts every server and syncs its disks, so
// it starts only when a viewer asks and the findings are old.
//
// Loop thread only.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include <boost/json.hpp>

#include "common/runtime/real_world.h"
#include "common/runtime/task_group.h"
#include "fs/admin/doctor/diagnosis.h"

namespace cairn {

class DoctorRuns {
 public:
  // `masters` must outlive it.
  DoctorRuns(RealWorld& world, const std::vector<Address>& masters);

  // Starts a run, unless one is under way.
  void start();
  // The last findings with their age. Starts a run if they are old, but does not wait for it.
  boost::json::object json();

 private:
  Task<void> run();

  RealWorld& world_;
  const std::vector<Address>& masters_;
  std::optional<Diagnosis> last_;
  TimePoint last_began_{};
  std::unique_ptr<BlockingPool> pool_;
  TaskGroup tasks_;
};

}  // namespace cairn
