#include "fs/admin/json/doctor_json.h"

#include <utility>

#include "fs/admin/json/activity_json.h"

namespace cairn {

boost::json::object diagnosis_json(const Diagnosis& diagnosis) {
  boost::json::array findings;
  for (const DoctorFinding& finding : diagnosis.findings) {
    findings.push_back({{"area", finding.area},
                        {"check", finding.check},
                        {"code", finding.code.empty() ? nullptr : boost::json::value(finding.code)},
                        {"level", finding.problem ? "problem" : "note"},
                        {"text", finding.text},
                        {"remedy", finding.remedy}});
  }
  return {{"checked", boost::json::value_from(diagnosis.checked)},
          {"findings", std::move(findings)},
          {"survives", diagnosis.survives},
          {"encrypted", diagnosis.encrypted}};
}

boost::json::object speed_json(const std::vector<SpeedResult>& results) {
  boost::json::array tests;
  for (const SpeedResult& result : results) {
    tests.push_back({{"name", result.name},
                     {"unit", result.unit},
                     {"per_second", result.per_second},
                     {"bottleneck", wait_json(result.bottleneck)},
                     {"known", result.known},
                     {"share", result.share},
                     {"remedy", result.remedy}});
  }
  return {{"tests", std::move(tests)}};
}

}  // namespace cairn
