#include "master/chunks/servers/capability_keys.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
constexpr Duration kKeysPeriod = std::chrono::seconds(10);
constexpr uint64_t kLifeMs = 24ull * 3600 * 1000;  // log time
}  // namespace

Task<void> CapabilityKeys::run() {
  uint64_t made_at_ms = room_.core.log_time_ms();
  for (;;) {
    ClusterRecord cluster = room_.core.machine().cluster();
    bool due = room_.core.log_time_ms() - std::min(room_.core.log_time_ms(), made_at_ms) > kLifeMs;
    if (cluster.keys.empty() || due) {
      RotateKeys rotate;
      rotate.key.id = cluster.keys.empty() ? 1 : cluster.keys.front().id + 1;
      for (size_t i = 0; i < kCapabilityKeyBytes; ++i) {
        rotate.key.key.push_back(static_cast<char>(room_.core.world().random().next_u64() >> 56));
      }
      Result<ReplyBody> rotated = co_await room_.core.propose(std::move(rotate));
      if (rotated) made_at_ms = room_.core.log_time_ms();
      if (!rotated) room_.chunk_log.failed("master.key_failed", rotated.error(), "term={}", room_.core.term());
    }
    (void)co_await tasks_.sleep_for(kKeysPeriod);
  }
}

}  // namespace cairn
