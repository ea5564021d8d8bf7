#include "fs/admin/json/survival_json.h"

#include <utility>

#include "common/coding/code.h"
#include "fs/admin/cluster/survival_text.h"

namespace cairn {

namespace {

void add_losses(boost::json::object& out, const Losses& losses) {
  boost::json::array domains;
  for (const DomainLosses& level : losses.domains)
    domains.push_back({{"level", level.level}, {"count", level.count}, {"example", level.example}});
  out["readable"] = losses.readable;
  out["disks"] = losses.disks;
  out["chunkservers"] = losses.chunkservers;
  out["machines"] = losses.machines;
  out["domains"] = std::move(domains);
}

}  // namespace

// What is not known is left out, so that no script takes it for 0 or for "none".
boost::json::object survival_json(const ClusterStatus& status) {
  const Survival survival = survival_of(status.leader);
  const MasterLosses masters = survivable_masters(status.group);
  boost::json::object out{
      {"known", survival.known},           {"text", survival_line(status)},
      {"below_goal", survival.below_goal}, {"notes", boost::json::value_from(survival_notes(survival))},
      {"masters", masters.survives},       {"voters", masters.voters}};
  if (!survival.known) return out;
  add_losses(out, survival.losses);
  boost::json::array apart;
  for (const GoalLosses& of_goal : survival.apart) {
    boost::json::object one{{"goal", name_of_cold_goal(of_goal.goal)}, {"bytes", of_goal.bytes}};
    add_losses(one, of_goal.losses);
    apart.push_back(std::move(one));
  }
  out["apart"] = std::move(apart);
  out["lacking_bytes"] = survival.lacking_bytes;
  out["away_bytes"] = survival.away_bytes;
  out["misplaced_bytes"] = survival.misplaced_bytes;
  out["repairing"] = survival.repairing;
  return out;
}

}  // namespace cairn
