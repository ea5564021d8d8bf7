// cairn mirror (docs/mirror.md): the list of its commands, and those about its states: status, keep, prune, revert and
// resync.
#include "fs/cli/cmd_mirror.h"

#include <filesystem>
#include <memory>
#include <string>

#include "common/base/log.h"
#include "fs/admin/json/mirror_json.h"
#include "fs/admin/trees/snapshots.h"
#include "fs/cli/mirror_table.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {
namespace {

Result<int> run_mirror_status(const MirrorArguments& arguments) {
  const Result<std::vector<MirrorStatus>> mirrors = mirror_statuses(arguments.place);
  if (!mirrors) return mirrors.error();
  if (arguments.json) print_json(boost::json::object{{"mirrors", mirrors_json(*mirrors)}});
  if (!arguments.json && mirrors->empty()) print_line("the cluster has no mirror, and is the source of none");
  if (!arguments.json && !mirrors->empty()) print_mirrors(*mirrors);
  int status = kExitOk;
  for (const MirrorStatus& mirror : *mirrors) {
    if (mirror.trouble.empty()) continue;
    if (!arguments.json) print_line("{} {}", in_colour("warning:", Colour::kWarning), mirror.trouble);
    status = kExitDegraded;
  }
  return status;
}

Result<int> run_keep(const MirrorArguments& arguments) {
  const std::string name = without_trailing_slashes(arguments.name).filename();
  const Result<std::string> state = keep_mirror_state(arguments.place, name, arguments.release);
  if (!state) return state.error();
  if (!arguments.release) print_line("{}", path_of_snapshot(arguments.place.path, *state));
  return kExitOk;
}

Result<int> run_prune(const MirrorArguments& arguments) {
  const Result<mirror::Pruned> done = prune_mirror_states(arguments.place, arguments.prune);
  if (!done) return done.error();
  print_line("{}: {} {}, which frees up to {} per copy", arguments.place.path,
             arguments.prune.dry_run ? "would delete" : "deleted",
             counted(done->deleted, "received state", "received states"), human_bytes(done->kept_bytes));
  if (done->locked > 0)
    print_line("  kept: {} locked; the last lock ends in {}", done->locked, human_duration_ms(done->locked_ms));
  if (done->deleted + done->locked + done->needed == 0)
    print_line("  it has looked only at this directory; 'cairn status' lists those that keep states");
  if (done->needed > 0) print_line("  kept: {} that another site or a clone still needs", done->needed);
  return kExitOk;
}

Result<int> run_revert(const MirrorArguments& arguments) {
  const std::string& path = arguments.place.path;
  const std::string name = without_trailing_slashes(arguments.name).filename();
  if (arguments.empty ? !arguments.name.empty() : name.empty())
    return complain("mirror revert: give either the name of a snapshot or --empty", kExitUsage);
  const Result<std::string> kept = revert_mirror(arguments.place, name);
  if (!kept) return kept.error();
  print_line("{} is {}", path, arguments.empty ? "empty" : "back at " + name);
  if (!kept->empty()) print_line("its previous content is in {}", path_of_snapshot(path, *kept));
  return kExitOk;
}

Result<int> run_resync(const MirrorArguments& arguments) {
  const std::string& path = arguments.place.path;
  const Result<std::string> kept = resync_mirror(arguments.place, arguments.adopt, arguments.name);
  if (!kept) return kept.error();
  print_line("the next round compares {} with its source, and replaces everything that differs", path);
  if (kept->empty()) print_line("  its unfinished resync begins again, with a new state of the source");
  if (!kept->empty()) print_line("  its previous content stays in {}", path_of_snapshot(path, *kept));
  for (const MirrorStatus& status : mirror_statuses(arguments.place).value_or(std::vector<MirrorStatus>())) {
    if (status.receives && !status.state.empty())
      print_line("  to give up, 'cairn mirror revert' it to {}", status.state);
  }
  print_line("  start the mirror's service or 'cairn mirror pull', unless one is running");
  if (arguments.name.empty())
    print_line("  if the source is new or empty, 'cairn mirror status' then shows how to confirm it");
  return kExitOk;
}

}  // namespace

void add_mirror_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<MirrorArguments>();
  CLI::App* mirror = app.add_subcommand("mirror", "Keep a directory seconds behind one in another cluster");
  mirror->require_subcommand(1);
  const auto add = [&](const std::string& name, const std::string& help, Result<int> (*run)(const MirrorArguments&)) {
    CLI::App* command = mirror->add_subcommand(name, help);
    command->add_option("directory", arguments->place.path, "Directory on a Cairn mount")
        ->required(run != run_mirror_status)
        ->check(not_empty);
    add_masters_of_place(*command, arguments->place.masters);
    set_action(*command, action, [=] {
      set_log_level(LogLevel::kError);
      report_replaced_directories(arguments->place, arguments->pull.options.with_settings);
      const Result<int> status = run(*arguments);
      return status ? *status : complain_about("mirror " + name, arguments->place.path, status.error());
    });
    return command;
  };

  add_pull_options(*add("pull", "Follow a source, round after round; makes an empty directory a mirror", run_pull),
                   *arguments);
  add("serve", "Send a directory to 'cairn mirror pull', on standard input and output", run_serve);

  CLI::App* status = add("status", "Show the lag of mirrors, at either site", run_mirror_status);
  status->add_flag("--json", arguments->json, "Print JSON");
  status->footer("The exit status is 3 if there is a warning.");

  CLI::App* promote = add("promote", "Make a mirror writable, when it has the final state of its source", run_promote);
  CLI::Option* force = promote->add_flag("--force", arguments->force,
                                         "Fail over now, even with known damage, or undo 'demote'; see below");
  promote->footer(
      "--force does not stop the source, so first stop the programs there, if they may still run.\n"
      "It promotes the mirror's newest whole state, which lacks the source's later changes.\n"
      "It also promotes a mirror that is known to differ from its source, and then warns.\n"
      "On a demoted directory, it undoes 'demote': first make sure that no mirror was promoted.");
  add_typed_option(*promote, "--wait", arguments->wait_ms, parse_typed_duration_ms, "DURATION",
                   "Longest wait for the final state (default: 15min)")
      ->excludes(force);

  add_failback_options(
      *add("failback", "After a failover, make the former source a mirror; its content stays as a snapshot",
           run_failback),
      *arguments);

  add("demote", "Make a source read-only, so that its mirror can take over", run_demote)
      ->add_option("--to", arguments->name, "The mirror that takes over, if there are several");

  CLI::App* keep = add("keep", "Keep a state despite --keep, as for a backup, and print its path", run_keep);
  CLI::Option* state = keep->add_option("snapshot", arguments->name, "Its name or path (default: the newest state)");
  keep->add_flag("--release", arguments->release, "Let it expire again")->needs(state->check(not_empty));

  CLI::App* prune = add("prune", "After 'promote', delete the states that the directory has received", run_prune);
  add_typed_option(*prune, "--older-than", arguments->prune.older_than_ms, parse_typed_duration_ms, "DURATION",
                   "Delete only those that arrived at least so long ago (default: all)");
  prune->add_flag("--dry-run", arguments->prune.dry_run, "Only print their number, and the space that they keep");
  prune->footer(
      "It leaves all other snapshots, and the states that are locked, kept with 'cairn mirror keep', or needed by a "
      "mirror. Run it after the failback: a site that was restored from a backup may need an older state.");

  CLI::App* revert =
      add("revert", "Bring a mirror back to one of its snapshots; its content stays as a snapshot", run_revert);
  revert->add_option("snapshot", arguments->name, "Name of the snapshot");
  revert->add_flag("--empty", arguments->empty, "Empty it instead; the next round copies everything");

  CLI::App* resync = add(
      "resync", "Make the next round compare the whole trees; the mirror's content stays as a snapshot", run_resync);
  resync->add_flag("--adopt", arguments->adopt, "Make an ordinary directory a mirror, such as a copy by rsync");
  resync
      ->add_option("--source", arguments->name,
                   "Accept the source with this name, even if it is new or empty; 'pull' prints the name")
      ->check(not_empty);

  CLI::App* forget = add("forget", "At the source: stop keeping snapshots for a mirror that has ended", run_forget);
  forget->add_option("mirror", arguments->name, "Its name, from the column PEER of 'cairn mirror status'")->required();
  forget->add_flag("--force", arguments->force, "Even if it is still connected, or awaits a failback");

  add("accept", "End the warning that a mirror was promoted with damage", run_accept_damage);
}

}  // namespace cairn
