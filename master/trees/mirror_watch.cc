#include "master/trees/mirror_watch.h"

#include <utility>

#include "common/base/printable.h"
#include "master/namespace/mirror/mirror_states.h"
#include "master/trees/mirror_statuses.h"

namespace cairn {

Task<Result<std::vector<MirrorStatus>>> MirrorWatch::statuses() {
  const auto any = [](const RecordReader& records) -> Result<bool> {
    bool found = false;
    records.trees.each(
        [&found](InodeId, const TreeRecord& tree) { found = found || tree.mirror || !tree.pins.empty(); });
    return found;
  };
  if (!core_.machine().read(ReadMode::kMemoryOnly, any).value_or(true)) co_return std::vector<MirrorStatus>();
  auto ask = [cluster = core_.cluster(), now = core_.world().clock().wall().ns,
              leader = core_.log().status().leader_address](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) -> Result<std::vector<MirrorStatus>> {
      return read_mirror_statuses(records, cluster, now, leader);
    });
  };
  Result<std::vector<MirrorStatus>> all = co_await core_.read(std::move(ask));
  co_return all;
}

Task<std::vector<LeftoverStates>> MirrorWatch::leftover_states() {
  if (!core_.machine().counters().trees.had_claims) co_return std::vector<LeftoverStates>();  // a mirror has a claim
  auto ask = [now_ms = core_.log_time_ms()](Machine& machine, ReadMode mode) {
    return machine.read(mode, [now_ms](const RecordReader& records) -> Result<std::vector<LeftoverStates>> {
      return read_leftover_states(records, now_ms);
    });
  };
  const Result<std::vector<LeftoverStates>> all = co_await core_.read(std::move(ask));
  co_return all.value_or(std::vector<LeftoverStates>());
}

Task<void> MirrorWatch::update_metrics() {
  const Result<std::vector<MirrorStatus>> all = co_await statuses();
  remove_gauges();
  Metrics& metrics = core_.world().metrics();
  for (const MirrorStatus& status : all.value_or(std::vector<MirrorStatus>())) {
    const Labels labels = {{"directory", printable(status.path)},
                           {"role", status.receives ? "mirror" : "source"},
                           {"peer", printable(status.peer)}};
    metrics.gauge("cairn_mirror_lag_seconds", "Age of the newest state that the mirror has", labels)
        .set(static_cast<double>(status.lag_ms) / 1000);
    metrics.gauge("cairn_mirror_max_lag_seconds", "The mirror's --max-lag; 0 if it has none", labels)
        .set(static_cast<double>(status.report.max_lag_ms) / 1000);
    metrics.gauge("cairn_mirror_trouble", "1 if 'cairn status' warns of the mirror", labels)
        .set(status.trouble.empty() ? 0 : 1);
  }
}

void MirrorWatch::remove_gauges() {
  for (const char* name : {"cairn_mirror_lag_seconds", "cairn_mirror_max_lag_seconds", "cairn_mirror_trouble"})
    core_.world().metrics().remove_gauges(name);
}

}  // namespace cairn
