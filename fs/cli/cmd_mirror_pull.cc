// cairn mirror pull|serve: the two ends of the rounds.
#include <cstdio>
#include <filesystem>
#include <fmt/format.h>
#include <string>
#include <unistd.h>
#include <utility>
#include <vector>

#include "fs/admin/trees/snapshots.h"
#include "fs/cli/cmd_mirror.h"
#include "fs/cli/output.h"
#include "fs/cli/time_options.h"
#include "fs/cli/typed_values.h"

namespace cairn {
namespace {

void print_keep_change(const MirrorArguments& arguments, const mirror::KeepChange& change) {
  const std::string start = arguments.place.path + ": --keep ";
  if (arguments.pull.options.once && !mirror::check_kept_count(change.rules, arguments.pull.options.every_ms))
    complain(start +
             "is stored, but keeps too many snapshots for a pull without --once, which now needs its own --keep");
  if (!change.before && change.expiring == 0) return;
  complain(fmt::format("{}is now {}{}, which deletes {} of the received snapshots", start,
                       keep_rules_text(change.rules),
                       change.before ? " instead of " + keep_rules_text(change.before->rules) : "",
                       change.expiring == 0 ? "none" : std::to_string(change.expiring)));
}

Result<uint64_t> parse_round_interval_ms(const std::string& text) {
  Result<uint64_t> ms = parse_typed_duration_ms(text);
  if (!ms || *ms >= kScheduleEveryMinMs) return ms;
  return refuse_text(text, "is too short: use at least 1s");
}

}  // namespace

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

void report_replaced_directories(MirrorPlace& place, bool with_settings) {
  place.replaced = [top = std::filesystem::path(place.path), with_settings](const ReplacedDirectory& directory) {
    std::vector<std::string> lost = directory.local;
    if (!with_settings) lost.insert(lost.end(), directory.carried.begin(), directory.carried.end());
    if (lost.empty()) return;
    complain(
        fmt::format("warning: {} is now another directory, as after a rollback, and has lost its {}. Set that "
                    "again before programs use it",
                    (top / directory.path).string(), fmt::join(lost, ", ")));
  };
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
                   std::string("Received snapshots to keep, as in 'cairn snapshot schedule'; is stored (at first: ") +
                       mirror::kDefaultKeep + "; with --once: all)");
  add_typed_option(command, "--lock", options.lock_ms, parse_typed_duration_ms, "DURATION",
                   "Lock received snapshots while --keep keeps them, but at most so long; is stored; 0: no locks");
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

Result<int> run_pull(const MirrorArguments& arguments) {
  PullCommand command = arguments.pull;
  const std::string& path = arguments.place.path;
  if (!command.link.empty() && !arguments.place.masters.empty())
    return complain("mirror pull: --link needs a directory on a mount, so leave out --master", kExitUsage);
  if (!command.options.once && command.options.keep) {
    const Result<void> fits = mirror::check_kept_count(*command.options.keep, command.options.every_ms);
    if (!fits) return complain("mirror pull: " + fits.error().context, kExitUsage);
  }
  report_locking_rule(path, command.options.lock_ms.value_or(0));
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

}  // namespace cairn
