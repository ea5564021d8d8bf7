// OperationLocks lets one call at a time work on a volume, a snapshot or a path. Any thread. It must outlive its locks.
#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "common/base/result.h"

namespace cairn::csi_driver {

class OperationLocks {
  struct Release {
    std::vector<std::string> names;
    void operator()(OperationLocks* locks) const;
  };

 public:
  using Lock = std::unique_ptr<OperationLocks, Release>;

  // Takes all names together. kAgain if another call still has one of them after `wait`.
  Result<Lock> take(std::vector<std::string> names, std::chrono::seconds wait = std::chrono::seconds(5));

 private:
  std::mutex mutex_;
  std::condition_variable released_;
  std::set<std::string> taken_;
};

}  // namespace cairn::csi_driver
