// cairn mirror pull|serve|status|promote|failback|demote|keep|revert|resync|forget (docs/mirror.md).
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>
#include <unistd.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "fs/admin/json/mirror_json.h"
#include "fs/admin/mirror/mirror_commands.h"
#include "fs/admin/mirror/unit_options.h"
#include "fs/admin/trees/snapshots.h"
#include "fs/cli/commands.h"
#include "fs/cli/mirror_table.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {
namespace {

struct MirrorArguments {
  MirrorPlace place;
  PullCommand pull;
  mirror::FailbackOptions failback;
  bool standby = false, release = false;
  std::string name;  // of a snapshot or a mirror
  uint64_t wait_ms = mirror::kDefaultMaxLagMs;
  bool force = false, empty = false, adopt = false, json = false, verbose = false;
};

void print_keep_change(const MirrorArguments& arguments, const mirror::KeepChange& change) {
  const std::string start = arguments.place.path + ": --keep ";
  if (!change.is_stored && arguments.pull.options.keep) complain(start + "is not stored until all masters run 0.6.0");
  if (change.is_stored && arguments.pull.options.once &&
      !mirror::check_kept_count(change.rules, arguments.pull.options.every_ms))
    complain(start +
             "is stored, but keeps too many snapshots for a pull without --once, which now needs its own --keep");
  if (!change.before && change.expiring == 0) return;
  complain(fmt::format("{}is now {}{}, which deletes {} of the received snapshots", start,
                       keep_rules_text(change.rules),
                       change.before ? " instead of " + keep_rules_text(change.before->rules) : "",
                       change.expiring == 0 ? "none" : std::to_string(change.expiring)));
}

std::string settings_text(const DirectorySettings& settings) {
  const Limits& limits = settings.limits;
  std::string text;
  const auto add = [&text](const std::string& words) { text += (text.empty() ? "" : "; ") + words; };
  if (limits.hard.bytes != 0) add(fmt::format("a quota of {} bytes", limits.hard.bytes));
  if (limits.hard.files != 0) add(fmt::format("a quota of {} files", limits.hard.files));
  if (limits.soft.bytes != 0) add(fmt::format("a soft quota of {} bytes", limits.soft.bytes));
  if (limits.soft.files != 0) add(fmt::format("a soft quota of {} files", limits.soft.files));
  if (settings.trash_ms) add("a trash time of " + duration_text(*settings.trash_ms));
  if (const Schedule& schedule = settings.schedule; schedule.every_ms != 0)
    add(fmt::format("a snapshot every {}, keep {}", duration_text(schedule.every_ms), keep_rules_text(schedule.keep)));
  return text;
}

void report_pull_events(mirror::PullOptions& options, const MirrorArguments& arguments) {
  const std::string& path = arguments.place.path;
  options.keep_changes = [&arguments](const mirror::KeepChange& change) { print_keep_change(arguments, change); };
  options.resync_advances = [path](const std::string& progress) {
    print_line("resync of {}: {}", path, progress);
    (void)std::fflush(stdout);
  };
  options.settings_removed = [path](const DirectorySettings& lost) {
    complain(fmt::format("{}/{} loses settings that the source lacks: {}", path, lost.path, settings_text(lost)));
  };
  options.settings_spared = [path, last = size_t{0}](size_t count) mutable {
    if (std::exchange(last, count) == count || count == 0) return;
    complain(
        fmt::format("{}: the settings of {} stay, although the source lacks them. Set them at "
                    "the source, or remove them here",
                    path, counted(count, "directory", "directories")));
  };
}

Result<int> run_pull(const MirrorArguments& arguments) {
  PullCommand command = arguments.pull;
  const std::string& path = arguments.place.path;
  if (!command.link.empty() && !arguments.place.masters.empty())
    return complain("mirror pull: --link needs a directory on a mount, so leave out --master", kExitUsage);
  if (!command.options.once && command.options.keep) {
    const Result<void> fits = mirror::check_kept_count(*command.options.keep, command.options.every_ms);
    if (!fits) return complain("mirror pull: " + fits.error().context, kExitUsage);
  }
  report_pull_events(command.options, arguments);
  bool is_news = true;  // the first round, and the first one after a failure
  bool has_failed = false;
  command.received = [&](const std::string& snapshot, uint64_t bytes) {
    if (!std::exchange(is_news, false) && !arguments.verbose && !command.options.once) return;
    print_line("received {} in {} bytes", path_of_snapshot(path, snapshot), bytes);
    (void)std::fflush(stdout);
  };
  command.options.failed = [&](const std::string& reason) {
    is_news = has_failed = true;
    complain("mirror pull " + path + ": " + reason + (command.options.once ? "" : "; trying again"));
  };
  if (arguments.standby) {
    const Result<void> done = stand_by_mirror(arguments.place, command, [&](const std::string& reason) {
      is_news = true;
      complain("mirror pull " + path + ": " + reason);
    });
    return done ? Result<int>(kExitOk) : done.error();
  }
  const Result<bool> promoted = pull_mirror(arguments.place, command);
  if (promoted.failed_with(ErrorCode::kNotEmpty))  // systemd must not start it again
    return complain("mirror pull " + path, promoted.error(), kExitUsage);
  if (!promoted) return promoted.error();
  if (*promoted) print_line("{} was promoted, and is no longer a mirror", path);
  return has_failed && command.options.once ? kExitFailed : kExitOk;
}

Result<int> run_serve(const MirrorArguments& arguments) {
  if (::isatty(STDOUT_FILENO) != 0)
    return complain("mirror serve: 'cairn mirror pull --from' starts this command, without a terminal", kExitUsage);
  const Result<void> done = serve_mirror(arguments.place);
  return done ? Result<int>(kExitOk) : done.error();
}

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

Result<int> run_promote(const MirrorArguments& arguments) {
  const std::string& path = arguments.place.path;
  const auto waiting = [said = false]() mutable {
    if (std::exchange(said, true)) return;
    complain(
        "waiting for the source to confirm its final state, which needs 'cairn mirror demote' there and a running "
        "'cairn mirror pull' here. If the source is lost, use --force");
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
  if (!done->warning.empty()) complain("mirror promote " + path + ": warning: " + done->warning);
  return kExitOk;
}

void print_mirror_warnings(const MirrorPlace& place) {
  for (const MirrorStatus& status : mirror_statuses(place).value_or(std::vector<MirrorStatus>())) {
    if (!status.trouble.empty()) complain("warning: " + status.trouble);
  }
}

void print_own_snapshots(const std::string& path, const mirror::Demotion& demotion) {
  for (const std::string& directory : demotion.with_snapshots)
    print_line("  {} has snapshots: a round that removes it will stop until you delete them. No mirror has them",
               (std::filesystem::path(path) / directory).string());
  (void)std::fflush(stdout);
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

Result<int> run_keep(const MirrorArguments& arguments) {
  const std::string name = without_trailing_slashes(arguments.name).filename();
  const Result<std::string> state = keep_mirror_state(arguments.place, name, arguments.release);
  if (!state) return state.error();
  if (!arguments.release) print_line("{}", path_of_snapshot(arguments.place.path, *state));
  return kExitOk;
}

Result<int> run_revert(const MirrorArguments& arguments) {
  const std::string& path = arguments.place.path;
  if (arguments.empty != arguments.name.empty())
    return complain("mirror revert: give either the name of a snapshot or --empty", kExitUsage);
  const std::string name = without_trailing_slashes(arguments.name).filename();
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

Result<uint64_t> parse_round_interval_ms(const std::string& text) {
  Result<uint64_t> ms = parse_typed_duration_ms(text);
  if (!ms || *ms >= kScheduleEveryMinMs) return ms;
  return refuse_text(text, "is too short: use at least 1s");
}

Result<uint64_t> parse_mirror_rate(std::string text) {
  constexpr uint64_t kRateMin = kKiB;
  constexpr uint64_t kRateMax = uint64_t{1} << 40;
  if (text.ends_with("/s")) text.resize(text.size() - 2);
  Result<uint64_t> bytes = parse_typed_bytes(text);
  if (!bytes || *bytes == 0 || (*bytes >= kRateMin && *bytes <= kRateMax)) return bytes;
  return refuse_text(text, "is not between 1KiB and 1TiB per second");
}

void add_pull_options(CLI::App& command, MirrorArguments& arguments) {
  mirror::PullOptions& options = arguments.pull.options;
  command
      .add_option("--from", arguments.pull.from,
                  "Command that runs 'cairn mirror serve' at the source; repeat it for others")
      ->required()
      ->allow_extra_args(false)
      ->check(not_empty);
  add_typed_option(command, "--every", options.every_ms, parse_round_interval_ms, "DURATION",
                   "Time between states (default: 10s)");
  add_typed_option(command, "--keep", options.keep, parse_keep_rules, "RULES",
                   std::string("Received snapshots to keep, as in 'snapshot schedule'; is stored (at first: ") +
                       mirror::kDefaultKeep + "; with --once: all)");
  add_typed_option(command, "--max-lag", options.max_lag_ms, parse_round_interval_ms, "DURATION",
                   "Both sites warn of a longer lag (default: 15min)");
  add_typed_option(command, "--rate", options.bytes_per_second, parse_mirror_rate, "SIZE",
                   "Most bytes per second on the link, such as 50MiB (default: no limit)");
  command.add_flag("--with-settings", options.with_settings,
                   "Also take over the source's quotas of directories, trash times and schedules");
  add_typed_option(command, "--verify-rate", options.verified_bytes_per_second, parse_mirror_rate, "SIZE",
                   "Bytes per second that both sites read to compare the trees; 0: none (default: 16MiB)");
  add_typed_option(command, "--resync-rate", options.resync_bytes_per_second, parse_mirror_rate, "SIZE",
                   "Most bytes per second that each site reads in a resync (default: no limit)");
  add_typed_option(command, "--pace", options.pace_ms, parse_typed_duration_ms, "DURATION",
                   "Least time between states for each chunk of which a part was rewritten (default: 50ms)");
  command.add_option("--link", arguments.pull.link, "Keep a symbolic link to the newest snapshot at this path")
      ->check(not_empty);
  command.add_flag("--once", options.once, "End when the mirror has the newest state of the source");
  command
      .add_flag("--standby", arguments.standby,
                "Wait while the directory is writable, and create no mirror; for a service at both sites")
      ->excludes("--once");
  command.add_flag("-v,--verbose", arguments.verbose, "Print each round");
  command.footer(
      "Examples:\n"
      "  cairn mirror pull /mnt/cairn/db --from 'ssh a1 cairn mirror serve /mnt/cairn/db'\n"
      "  cairn mirror pull /mnt/cairn/db --from 'ssh a1' --from 'ssh a2'    # with a command in authorized_keys");
}

// The masters' warnings name a directory with --master, and a service usually by its mount.
bool is_same_directory(const MirrorPlace& one, const MirrorPlace& other) {
  std::error_code unknown;
  if (one.masters == other.masters && one.path == other.path) return true;
  if (one.masters.empty() && other.masters.empty()) return std::filesystem::equivalent(one.path, other.path, unknown);
  if (one.path.empty()) return false;
  const Result<std::vector<MirrorStatus>> first = mirror_statuses(one);
  const Result<std::vector<MirrorStatus>> second = first ? mirror_statuses(other) : first;
  return second && first->front().name == second->front().name;
}

Result<PullCommand> pull_of_service(const MirrorPlace& place) {
  std::vector<PullCommand> found;
  for (UnitOptions& unit : mirror_units()) {
    MirrorArguments service{.place = {.path = unit.directory}};
    CLI::App parser;
    add_pull_options(parser, service);
    add_masters_of_place(parser, service.place.masters);
    std::ranges::reverse(unit.words);  // CLI11 takes them from the end
    try {
      parser.parse(unit.words);
    } catch (const CLI::Error& error) {
      if (!is_same_directory(service.place, place)) continue;
      return Error(ErrorCode::kInvalid, fmt::format("{}: {}. Correct that, or add --from", unit.file, error.what()));
    }
    if (!place.masters.empty()) service.pull.link.clear();  // it needs the mount
    if (is_same_directory(service.place, place)) found.push_back(std::move(service.pull));
  }
  if (found.size() == 1) return std::move(found.front());
  return Error(ErrorCode::kInvalid,
               fmt::format("{} file /etc/cairn/mirror-*.conf on this machine names this directory: add --from, with a "
                           "command that runs 'cairn mirror serve' at the other site",
                           found.empty() ? "no" : "more than one"));
}

void print_failback_plan(const std::string& path, const mirror::FailbackPlan& plan) {
  if (plan.only_pulls) {
    print_line("{} is a mirror already, and can follow {}", path, plan.source);
    return;
  }
  print_line("{} will become a mirror of {}. A snapshot will keep its present content", path, plan.source);
  if (!plan.common) {
    print_line("to set aside: everything that differs, because the sites have no common state");
    return;
  }
  print_line("to set aside: {} since the common state of {} ({})",
             plan.changes ? counted(plan.changes->count, "change", "changes") : "all changes",
             local_time_text(plan.common->current_at), plan.common->name);
  const mirror::OwnChanges changes = plan.changes.value_or(mirror::OwnChanges());
  for (const std::string& changed : changes.paths)
    print_line("  {}", changed);
  if (changes.count > changes.paths.size()) print_line("  and {} more", changes.count - changes.paths.size());
}

void print_lost_settings(const std::string& path, const Result<std::vector<DirectorySettings>>& lost) {
  if (!lost) {
    print_line("settings that the source lacks would be removed, but cannot be listed: {}", reason_of(lost.error()));
    return;
  }
  for (const DirectorySettings& one : *lost)
    print_line("{}/{} would lose settings that the source lacks: {}", path, one.path, settings_text(one));
  if (!lost->empty()) print_line("no snapshot keeps settings. To keep these, first set them at the source");
}

Result<int> run_failback(const MirrorArguments& arguments) {
  const std::string& path = arguments.place.path;
  Result<PullCommand> command = arguments.pull;
  if (arguments.pull.from.empty()) command = pull_of_service(arguments.place);
  if (!command) return complain("mirror failback " + path, command.error(), kExitUsage);
  command->received = [&path](const std::string& snapshot, uint64_t bytes) {
    print_line("received {} in {} bytes", path_of_snapshot(path, snapshot), bytes);
  };
  command->options.failed = [&path](const std::string& reason) { complain("mirror failback " + path + ": " + reason); };
  report_pull_events(command->options, arguments);
  mirror::FailbackOptions options = arguments.failback;
  options.demoted = [&path](const mirror::Demotion& demotion) { print_own_snapshots(path, demotion); };
  options.planned = [&path](const mirror::FailbackPlan& plan) {
    print_failback_plan(path, plan);
    print_lost_settings(path, plan.lost_settings);
    (void)std::fflush(stdout);
  };
  const Result<std::string> kept = fail_back_mirror(arguments.place, std::move(*command), options);
  if (!kept) return kept.error();
  if (options.dry_run) {
    print_line("nothing was changed (--dry-run)");
    return kExitOk;
  }
  print_mirror_warnings(arguments.place);
  print_line("{} is a mirror, and up to date. Unless its service runs with --standby, start that now", path);
  if (!kept->empty()) print_line("its previous content is in {}", path_of_snapshot(path, *kept));
  return kExitOk;
}

void add_failback_options(CLI::App& command, MirrorArguments& arguments) {
  command
      .add_option("--from", arguments.pull.from,
                  "As for 'pull' (default: the options of this directory's service, in /etc/cairn)")
      ->allow_extra_args(false)
      ->check(not_empty);
  add_typed_option(command, "--rate", arguments.pull.options.bytes_per_second, parse_mirror_rate, "SIZE",
                   "As for 'pull'")
      ->needs("--from");
  command.add_flag("--with-settings", arguments.pull.options.with_settings, "As for 'pull'")->needs("--from");
  command.add_flag("--dry-run", arguments.failback.dry_run,
                   "Only print what would be set aside, and the settings that would be removed");
  command.add_flag("--resync", arguments.failback.resync, "If the sites have no common state, compare the trees");
  command.add_flag("--force", arguments.failback.force,
                   "Set this site's changes aside, even if it may be the one that took over");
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
                                         "Fail over now, even with known damage, or undo demote. It does not stop the "
                                         "source, whose later changes are missing");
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
