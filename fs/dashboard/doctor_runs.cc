#include "fs/dashboard/doctor_runs.h"

#include <utility>

#include "fs/admin/doctor/cluster_checks.h"
#include "fs/admin/doctor/examination.h"
#include "fs/admin/doctor/machine_checks.h"
#include "fs/admin/json/doctor_json.h"
#include "fs/admin/run_on_loop.h"

namespace cairn {

namespace {

constexpr Duration kFindingsLast = std::chrono::minutes(10);

// Blocking. It has its own event loop, so that the dashboard's work does not distort the measurements.
Diagnosis diagnose_for_page(const std::vector<Address>& masters) {
  Diagnosis diagnosis;
  check_machine(look_at_machine(), diagnosis);
  check_examination(run_on_loop(examine_cluster, masters, ShowProgress()), diagnosis);
  return diagnosis;
}

}  // namespace

DoctorRuns::DoctorRuns(RealWorld& world, const std::vector<Address>& masters)
    : world_(world), masters_(masters), pool_(world.make_pool("doctor", 1)), tasks_(world.executor(), world.clock()) {}

void DoctorRuns::start() {
  if (tasks_.size() == 0) tasks_.spawn(run());
}

Task<void> DoctorRuns::run() {
  const TimePoint began = world_.clock().now();
  auto diagnose = [masters = masters_]() -> Result<Diagnosis> { return diagnose_for_page(masters); };
  Result<Diagnosis> diagnosis = co_await pool_->run(std::move(diagnose));
  if (!diagnosis) co_return;  // no thread could be started; the next request tries again
  last_ = std::move(*diagnosis);
  last_began_ = began;
}

boost::json::object DoctorRuns::json() {
  const Duration age = world_.clock().now() - last_began_;
  if (!last_ || age > kFindingsLast) start();
  boost::json::object out = last_ ? diagnosis_json(*last_) : boost::json::object();
  out["running"] = tasks_.size() > 0;
  if (!last_) return out;
  out["age_ms"] = age / 1ms;
  boost::json::array& unchecked = out["not_checked"].emplace_array();
  for (const std::string_view area : kDoctorAreas) {
    if (std::ranges::count(last_->checked, area) == 0) unchecked.emplace_back(area);
  }
  return out;
}

}  // namespace cairn
