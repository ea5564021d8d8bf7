// cairn mirror promote|demote|forget|accept: the roles of the two sites.
#include <cstdio>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "fs/cli/cmd_mirror.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {

void print_mirror_warnings(const MirrorPlace& place) {
  for (const MirrorStatus& status : mirror_statuses(place).value_or(std::vector<MirrorStatus>())) {
    if (!status.trouble.empty()) complain("warning: " + status.trouble);
  }
}

void print_own_snapshots(const std::string& path, const mirror::Demotion& demotion) {
  for (const std::string& directory : demotion.with_snapshots)
    print_line("  {} has snapshots, which no mirror has. A round that removes it will stop, and name the next steps",
               (std::filesystem::path(path) / directory).string());
  (void)std::fflush(stdout);
}

Result<int> run_promote(const MirrorArguments& arguments) {
  const std::string& path = arguments.place.path;
  const auto waiting = [said = false]() mutable {
    if (std::exchange(said, true)) return;
    complain(
        "waiting for the source to confirm its final state. After 'cairn mirror demote' there, this ends "
        "while 'cairn mirror pull' runs here. Only if the source is lost, use --force");
  };
  const Result<mirror::Promotion> done = promote_mirror(arguments.place, arguments.force, arguments.wait_ms, waiting);
  if (!done) return done.error();
  if (!done->state.id || !done->handed_to.empty()) {
    print_line("{} is writable again", path);
    if (!done->handed_to.empty())
      print_line("  the mirror {} can no longer take over, unless it has already: check there", done->handed_to);
  } else if (done->state.name.starts_with("before-resync-")) {
    print_line("{} is writable. It has the content of {}, whose age is unknown", path, done->state.name);
  } else if (!arguments.force) {
    print_line("{} is writable, and has everything that its source had at {}", path,
               local_time_text(done->state.current_at));
  } else {
    print_line("{} is writable. It has the state of {}, which is {} old ({})", path,
               local_time_text(done->state.current_at), human_duration_ms(done->age_ms), done->state.name);
  }
  for (const std::string& note : done->notes)
    print_line("  {}", note);
  if (!done->warning.empty()) complain("mirror promote " + path + ": warning: " + done->warning);
  return kExitOk;
}

Result<int> run_demote(const MirrorArguments& arguments) {
  const Result<mirror::Demotion> done = demote_source(arguments.place, arguments.name);
  if (!done) return done.error();
  print_line("{} is a read-only mirror, and its final state is {}", arguments.place.path, done->state);
  if (done->mirror.empty()) {
    print_line("  no mirror has pulled from it, so any later one needs 'promote --force'");
  } else if (done->may_be_writable) {
    print_line("  {} has not pulled since this site took over. If it is still writable, it cannot take over:",
               done->mirror);
    print_line("  undo this with 'promote --force' here, and first run 'cairn mirror failback' there");
  } else {
    print_line("  the mirror {} can take over", done->mirror);
  }
  print_own_snapshots(arguments.place.path, *done);
  print_mirror_warnings(arguments.place);
  return kExitOk;
}

Result<int> run_forget(const MirrorArguments& arguments) {
  const Result<MirrorPin> pin = forget_mirror(arguments.place, arguments.name, arguments.force);
  if (!pin) return pin.error();
  print_line("{} no longer keeps a snapshot for {}", arguments.place.path, pin->mirror);
  print_line("  if that was a mistake, run 'cairn mirror {}' on the directory at the other site",
             is_of_former_source(*pin) ? "failback" : "resync");
  if (!is_of_former_source(*pin))
    print_line("  if that site was promoted, run 'cairn mirror failback --resync' on this directory instead");
  if (!pin->damage.empty()) print_line("  this also ends the warning that {}", pin->damage);
  return kExitOk;
}

Result<int> run_accept_damage(const MirrorArguments& arguments) {
  const Result<void> done = accept_mirror_damage(arguments.place);
  return done ? Result<int>(kExitOk) : done.error();
}

}  // namespace cairn
