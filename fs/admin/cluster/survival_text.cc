#include "fs/admin/cluster/survival_text.h"

#include <fmt/format.h>
#include <string_view>

#include "common/base/quantity.h"
#include "common/coding/code.h"

namespace cairn {

namespace {

std::string any_of_kind(uint8_t count, std::string_view kind) {
  return count == 0 ? fmt::format("no {}", kind) : fmt::format("any {} {}{}", count, kind, count == 1 ? "" : "s");
}

}  // namespace

Survival survival_of(const Result<StatusReply>& leader) {
  if (!leader) return {.unknown_because = "no master leads"};
  return leader->survival.value_or(Survival{.unknown_because = "the leader has not reported it"});
}

// Chunkservers are named only where they tell more than machines.
std::string losses_text(const Losses& losses) {
  if (!losses.readable) return "nothing, because some data cannot be read now";
  std::string text = any_of_kind(losses.disks, "disk");
  if (losses.chunkservers > losses.machines) text += ", " + any_of_kind(losses.chunkservers, "chunkserver");
  text += ", " + any_of_kind(losses.machines, "machine");
  for (const DomainLosses& level : losses.domains)
    text += fmt::format(", {} like \"{}\"", any_of_kind(level.count, "domain"), level.example);
  return text;
}

std::string survival_text(const Survival& survival) {
  return survival.known ? losses_text(survival.losses) : "not known, because " + survival.unknown_because;
}

std::string survival_line(const ClusterStatus& status) {
  const Survival data = survival_of(status.leader);
  return status.leader ? survival_line(data, survivable_masters(status.group)) : survival_text(data);
}

std::string survival_line(const Survival& data, MasterLosses masters) {
  return fmt::format("{}; {} of {} master{}", survival_text(data), masters.survives, masters.voters,
                     masters.voters == 1 ? "" : "s");
}

std::vector<std::string> survival_notes(const Survival& survival) {
  std::vector<std::string> notes = survival.notes;
  for (const GoalLosses& apart : survival.apart) {
    notes.push_back(fmt::format("counted apart, {} with goal {} survives: {}", human_bytes(apart.bytes),
                                name_of_cold_goal(apart.goal), losses_text(apart.losses)));
  }
  return notes;
}

std::string describe_coding(const ColdStatus& cluster, bool now) {
  if (!cluster.obstacle.empty()) return "the files stay in copies for now, because " + cluster.obstacle;
  const std::string when = now ? "now" : duration_text(cluster.after_ms) + " after their last write";
  std::string text = "chunks of 1 MiB and more are coded " + when + ", and then take 1.5 times their size\n";
  text += cluster.survives ? "coded data survives: " + losses_text(*cluster.survives)
                           : "what coded data survives is not known now; 'cairn status' says why";
  if (!cluster.warning.empty()) text += "\nwarning: " + cluster.warning;
  if (cluster.one_machine) text += "\nall chunkservers are on one machine, so nothing survives its loss";
  return text;
}

}  // namespace cairn
