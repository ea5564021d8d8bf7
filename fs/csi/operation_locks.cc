#include "fs/csi/operation_locks.h"

#include <algorithm>
#include <utility>

namespace cairn::csi_driver {

void OperationLocks::Release::operator()(OperationLocks* locks) const {
  const std::lock_guard guard(locks->mutex_);
  for (const std::string& name : names)
    locks->taken_.erase(name);
  locks->released_.notify_all();
}

Result<OperationLocks::Lock> OperationLocks::take(std::vector<std::string> names, std::chrono::seconds wait) {
  std::unique_lock guard(mutex_);
  const auto first_taken = [&] {
    return std::ranges::find_if(names, [this](const std::string& name) { return taken_.contains(name); });
  };
  if (!released_.wait_for(guard, wait, [&] { return first_taken() == names.end(); }))
    return Error(ErrorCode::kAgain, "an earlier call is still working on " + *first_taken());
  taken_.insert(names.begin(), names.end());
  return Lock(this, Release{std::move(names)});
}

}  // namespace cairn::csi_driver
