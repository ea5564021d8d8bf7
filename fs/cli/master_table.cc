#include "fs/cli/master_table.h"

#include <string>
#include <utility>

#include "common/proto/warnings.h"
#include "fs/cli/output.h"

namespace cairn {

namespace {

constexpr uint64_t kNeverHeardMs = uint64_t{365} * 24 * 3600 * 1000;  // never, by this leader; a previous one may have

}  // namespace

void print_masters(const SeenGroup& group) {
  TextTable table({"ID", "MASTER", "STATE", "ROLE", "TERM", "BEHIND", "LOG", "PROGRAM"});
  for (size_t i = 0; i < group.masters.size(); ++i) {
    const SeenMaster& master = group.masters[i];
    Text state = in_colour("does not answer", Colour::kBad);
    if (master.says) state = in_colour(group.leader == i ? "leads" : "up", Colour::kGood);
    if (master.says && group.leader && master.is_voter() && !group.votes(master))
      state = in_colour(group.leader == i ? "leads, does not count" : "does not count", Colour::kWarning);
    if (master.says && master.says->joining) state = in_colour("waits", Colour::kWarning);
    uint64_t silent_ms = master.member ? master.member->silent_ms : 0;
    if (!master.says && silent_ms > kVoterSilentMs && silent_ms < kNeverHeardMs)
      state = in_colour("silent " + human_duration_ms(silent_ms), Colour::kBad);
    table.add({master.id() ? to_string(master.id()) : "-", master.address, state, role_name(group, master),
               master.says ? std::to_string(master.says->term) : "-",
               master.says ? std::to_string(group.lag_of(master)) : "-",
               master.says ? human_bytes(master.says->log_bytes) : "-", master.says ? master.says->program : "-"});
  }
  table.print();
  if (const std::string shared = group.shared_machine(); !shared.empty()) print_line("note: {}", shared);
}

// Scripts look for "warning:", so critical ones begin with it, too.
void print_warnings(const std::vector<Warning>& warnings) {
  for (const Warning& warning : warnings) {
    const bool critical = is_critical(warning);
    print_line("{} {} [{}{}]", in_colour("warning:", critical ? Colour::kBad : Colour::kWarning), sentence_of(warning),
               warning.code, critical ? ", critical" : "");
  }
}

}  // namespace cairn
