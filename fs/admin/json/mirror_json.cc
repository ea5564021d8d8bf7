#include "fs/admin/json/mirror_json.h"

#include "common/base/quantity.h"
#include "fs/admin/json/trees_json.h"

namespace cairn {

boost::json::array mirrors_json(const std::vector<MirrorStatus>& mirrors) {
  const auto or_null = [](const std::string& text) { return text.empty() ? nullptr : boost::json::value(text); };
  boost::json::array all;
  for (const MirrorStatus& mirror : mirrors) {
    all.push_back(
        boost::json::object{{"path", mirror.path},
                            {"role", mirror.receives ? "mirror" : "source"},
                            {"phase", or_null(mirror.phase)},
                            {"name", mirror.name},
                            {"peer", or_null(mirror.peer)},
                            {"state", or_null(mirror.state)},
                            {"lag_ms", mirror.lag_ms},
                            {"max_lag_ms", mirror.report.max_lag_ms},
                            {"keep", mirror.keep ? keep_rules_json(mirror.keep->rules) : boost::json::value()},
                            {"lock_ms", mirror.keep ? mirror.keep->lock_ms : 0},
                            {"pace_ms", mirror.report.pace_ms},
                            {"host", or_null(mirror.report.host)},
                            {"in_round", mirror.in_round},
                            {"final", mirror.is_final},
                            {"demoted", mirror.demoted},
                            {"verified", or_null(mirror.verified_at == 0 ? "" : utc_text(mirror.verified_at))},
                            {"error", or_null(mirror.report.error)},
                            {"warning", or_null(mirror.trouble)}});
  }
  return all;
}

boost::json::array leftover_states_json(const std::vector<LeftoverStates>& directories) {
  boost::json::array all;
  for (const LeftoverStates& states : directories) {
    all.push_back(boost::json::object{
        {"path", states.path}, {"count", states.count}, {"locked", states.locked}, {"kept_bytes", states.kept_bytes}});
  }
  return all;
}

}  // namespace cairn
