// HistorySampler asks the leader for the cluster's figures every few seconds, and keeps their History in a file.
// It also learns the addresses of the current masters.
//
// Loop thread only.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "common/base/ids.h"
#include "common/runtime/real_world.h"
#include "common/runtime/task_group.h"
#include "fs/dashboard/history.h"

namespace cairn {

class HistorySampler {
 public:
  // The file is in `folder`, and named after the cluster.
  HistorySampler(RealWorld& world, std::vector<Address> masters, std::string folder);
  // kInvalid: History has no range of this name.
  Result<boost::json::value> json(const std::string& range) const;
  // The given addresses, and the other members of the group at the last sample.
  const std::vector<Address>& masters() const { return masters_; }

 private:
  Task<void> run();
  Task<void> sample();
  Task<void> open(ClusterId cluster);
  uint64_t now_seconds() const;

  RealWorld& world_;
  const std::vector<Address> given_;
  std::vector<Address> masters_;
  const std::string folder_;
  ClusterId cluster_;
  History history_;
  std::shared_ptr<File> file_;  // shared with the pool; null: the history is only in memory
  bool write_failed_ = false;   // the last time
  std::unique_ptr<BlockingPool> pool_;
  TaskGroup tasks_;
};

}  // namespace cairn
