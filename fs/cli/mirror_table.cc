#include "fs/cli/mirror_table.h"

#include "common/base/shell_word.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {
namespace {

std::string role_words(const MirrorStatus& mirror) {
  if (!mirror.receives) return "source";
  if (mirror.in_round) return "mirror, in a round";
  if (mirror.demoted) return "mirror, demoted";
  return mirror.is_final ? "mirror, final" : "mirror";
}

}  // namespace

void print_mirrors(const std::vector<MirrorStatus>& mirrors) {
  const auto or_dash = [](const std::string& text) { return text.empty() ? "-" : text; };
  TextTable table({"DIRECTORY", "ROLE", "NAME", "PEER", "PULLED BY", "LAG", "STATE", "VERIFIED", "PHASE", "KEEP"});
  for (const MirrorStatus& mirror : mirrors) {
    const std::string verified = mirror.verified_at == 0 ? "not yet" : local_time_text(mirror.verified_at);
    table.add({mirror.path, role_words(mirror), mirror.name, or_dash(mirror.peer), or_dash(mirror.report.host),
               in_colour(human_duration_ms(mirror.lag_ms), mirror.trouble.empty() ? Colour::kPlain : Colour::kWarning),
               or_dash(mirror.state), mirror.receives ? verified : "-", or_dash(mirror.phase),
               mirror.keep ? keep_rules_text(mirror.keep->rules) : "-"});
  }
  table.print();
}

void print_leftover_states(const std::vector<LeftoverStates>& directories) {
  if (!directories.empty()) print_line("");
  for (const LeftoverStates& states : directories) {
    print_line("{} keeps {} from its time as a mirror{}, with up to {} of old data per copy", states.path,
               counted(states.count, "snapshot", "snapshots"),
               states.locked == 0 ? "" : fmt::format(" ({} locked)", states.locked), human_bytes(states.kept_bytes));
    print_line(
        "  nothing expires that history, and a failback may need it. 'cairn mirror prune MOUNTPOINT{}' deletes it",
        shell_word(states.path));
  }
}

}  // namespace cairn
