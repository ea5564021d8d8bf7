#include "master/sessions/restart_reports.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace cairn {

namespace {
constexpr size_t kTextBytesMax = 200;
// If the first report to this leader is older, a previous leader has counted it.
constexpr uint64_t kNewsMs = 10'000;

Counter& counter(World& world, const char* cause) {
  return world.metrics().counter("cairn_master_mount_restarts_total", "Processes of mounts that were replaced.",
                                 {{"cause", cause}});
}
}  // namespace

RestartReports::RestartReports(World& world)
    : clock_(world.clock()), planned_(counter(world, "remount")), failures_(counter(world, "failure")) {}

void RestartReports::hear(SessionId session, MountRestarts restarts) {
  if (restarts.count == 0) return;
  restarts.reason.resize(std::min(restarts.reason.size(), kTextBytesMax));
  restarts.program.resize(std::min(restarts.program.size(), kTextBytesMax));
  auto [report, is_first] = reports_.try_emplace(session);
  if (is_first ? restarts.ago_ms < kNewsMs : restarts.count > report->second.restarts.count) {
    (restarts.planned ? planned_ : failures_).add();
    log_at(restarts.planned ? LogLevel::kInfo : LogLevel::kWarning, "master.mount_restarted",
           "session={} restarts={} reason={}", session, restarts.count, quoted(restarts.reason));
  }
  report->second = {.restarts = std::move(restarts), .heard = clock_.now()};
}

MountRestarts RestartReports::of(SessionId session) const {
  auto report = reports_.find(session);
  if (report == reports_.end()) return {};
  MountRestarts restarts = report->second.restarts;
  restarts.ago_ms += static_cast<uint64_t>((clock_.now() - report->second.heard) / std::chrono::milliseconds(1));
  return restarts;
}

}  // namespace cairn
