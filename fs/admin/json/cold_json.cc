#include "fs/admin/json/cold_json.h"

#include "common/coding/code.h"
#include "common/coding/cold_states.h"

namespace cairn {

void add_cold_goal(boost::json::object& out, const FileGoal& goal) {
  const ColdGoal cold = goal.cold.value_or(ColdGoal());
  out["cold_goal"] = cold.form.is_set() ? boost::json::value(name_of_cold_goal(cold.form)) : nullptr;
  out["cold_label"] = cold.label;
}

boost::json::object cold_json(const ColdStatus& cold) {
  boost::json::object out{{"after_ms", cold.after_ms}, {"parts_bytes", cold.parts_bytes}, {"obstacle", cold.obstacle}};
  for (const auto& [state, bytes] : cold_bytes_by_state(cold))
    out[std::string(state) + "_bytes"] = bytes;
  return out;
}

}  // namespace cairn
