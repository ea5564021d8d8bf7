// SimReplayer is the replayer of one process of a simulated mount. One thread.
#pragma once

#include <string>
#include <utility>

#include "tests/support/sim_kernel.h"

namespace cairn {

class SimReplayer final : public Replayer {
 public:
  // `is_connected`: false once the process is dead, although its code still runs.
  SimReplayer(SimKernel& kernel, std::function<bool()> is_connected)
      : kernel_(kernel), is_connected_(std::move(is_connected)), thread_(kernel.new_thread()) {}

  Task<Result<void>> call(ReplayCall call) override {
    if (!is_connected_()) co_return ErrorCode::kCancelled;
    co_await kernel_.replay(std::move(call), std::to_string(thread_), thread_);
    co_return Result<void>();
  }
  Task<Result<std::vector<InodeId>>> find_watched() override { co_return kernel_.watched(); }
  void stop() override {}
  bool accept_ticket(std::string_view ticket, uint32_t /*process*/) override {
    return ticket == std::to_string(thread_);
  }
  bool was_replayer(uint32_t process) const override { return kernel_.has_replayers_lock(process); }
  bool is_replayer(uint32_t process) override { return kernel_.has_replayers_lock(process); }

 private:
  SimKernel& kernel_;
  const std::function<bool()> is_connected_;
  const uint32_t thread_;
};

}  // namespace cairn
