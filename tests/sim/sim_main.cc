// cairn_sim runs the random workload for a number of seeds, and prints one line per seed. Exits with status 1 if one
// failed, or if too many needed an excuse.
#include <chrono>
#include <cstdio>
#include <fmt/core.h>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "common/base/log.h"
#include "tests/sim/fill_run.h"
#include "tests/sim/mirror/mirror_run.h"
#include "tests/sim/random_workload.h"
#include "tests/sim/recovery/recovery_run.h"
#include "tests/sim/rules/rules_run.h"
#include "tests/sim/silence/silence_run.h"
#include "tests/sim/survival/survival_run.h"

namespace cairn {
namespace {

struct Arguments {
  uint64_t seed = 1;
  uint64_t count = 1;
  size_t masters = 0;
  uint32_t steps = WorkloadOptions{}.operations;
  std::string faults = "default";
  bool story = false;
  bool events = false;
  bool twice = false;
  bool quiet = false;
  bool kernel = false;
  bool copies = false;
  bool changes = false;
  bool inotify = false;
  bool names = false;
  bool sync_names = false;
  bool trees = false;
  bool rules = false;
  bool mirror = false;
  bool survival = false;
  bool has_operator = false;
  bool recovery = false;
  bool silence = false;
  bool fill = false;
  bool restarts = false;
  bool elections = false;
  bool stalls = false;
  bool hard = false;
  bool strict = false;
  double bound = 0;
};

double seconds(Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

struct Mode {
  RunResult (*run)(uint64_t seed, const WorkloadOptions& options);
  double exact_percent_min = 0;  // of a seed's reads, on average; 0: the mode checks all of them exactly
};

Mode mode_of(const Arguments& arguments) {
  if (arguments.has_operator) return {survival::run_operator_seed};
  if (arguments.survival) return {survival::run_survival_seed};
  if (arguments.recovery) return {recovery::run_recovery_seed, 90};
  if (arguments.silence) return {silence::run_silence_seed, 85};
  if (arguments.fill) return {run_fill_seed};
  if (arguments.mirror) return {mirror::run_mirror_seed};
  if (arguments.rules) return {rule_sim::run_rules_seed, 70};
  if (arguments.trees) return {run_tree_seed};
  if (arguments.kernel) return {run_kernel_seed, 65};
  return {run_seed};
}

// `again`: the command that repeats a seed, without its number.
bool run_one(uint64_t seed, const Arguments& arguments, WorkloadOptions options, const std::string& again,
             std::map<std::string, uint64_t>& counts, GapTotals& totals) {
  const auto run_workload = [&] {
    options.gaps = std::make_shared<Gaps>(arguments.strict);
    return mode_of(arguments).run(seed, options);
  };
  RunResult result = run_workload();
  totals.add(*options.gaps);
  for (const auto& [name, count] : result.counts)
    counts[name] += count;
  if (arguments.twice && result.failure.empty()) {
    const RunResult second = run_workload();
    if (second.trace_hash != result.trace_hash || second.events != result.events)
      result.failure = fmt::format("the second run had another trace: {} events, {:016x}, and {} events, {:016x}",
                                   result.events, result.trace_hash, second.events, second.trace_hash);
  }
  bool ok = result.failure.empty();
  if (!ok || !arguments.quiet) {
    fmt::print(
        "seed {} {} masters={} operations={} copies={} coded={} restarts={} faults={} errors={} longest={:.2f}s "
        "simulated={:.0f}s events={} "
        "trace={:016x}\n",
        seed, ok ? "ok" : "FAILED", result.masters, result.operations, result.copies, result.coded, result.restarts,
        result.faults, result.errors, seconds(result.longest), seconds(result.simulated), result.events,
        result.trace_hash);
  }
  if (!ok) {
    fmt::print("  {}\n", result.failure);
    if (const std::string refused = options.gaps->refused(); !refused.empty())
      fmt::print("  refused excuses: {}\n", refused);
    fmt::print("  again: {} --seed {} --story\n", again, seed);
  }
  std::fflush(stdout);
  return ok;
}

std::string command_for_one_seed(const CLI::App& app) {
  const std::set<std::string> left_out = {"--seed", "--count", "--quiet", "--story"};
  std::string command = "cairn_sim";
  for (const CLI::Option* option : app.get_options()) {
    if (option->count() == 0 || left_out.contains(option->get_name())) continue;
    command += " " + option->get_name();
    if (option->get_expected_min() > 0) command += " " + option->results().back();
  }
  return command;
}

void add_modes(CLI::App& app, Arguments& arguments) {
  app.add_flag("--kernel", arguments.kernel,
               "Instead: applications on mounts with a model of the kernel, and what they may see");
  app.add_flag("--trees", arguments.trees, "Instead: snapshots, clones, a trash and a quota; with or without faults");
  app.add_flag("--rules", arguments.rules, "With --trees: change exports, claims and quotas while mounts write")
      ->needs("--trees");
  app.add_flag("--mirror", arguments.mirror, "Instead: two clusters and a mirror; with or without faults");
  app.add_flag("--survival", arguments.survival,
               "Instead: check the masters' claims about losses and stops, in random layouts");
  app.add_flag("--operator", arguments.has_operator,
               "With --survival: add maintenances, drains and full disks, and act on the masters' answers")
      ->needs("--survival");
  app.add_flag("--recovery", arguments.recovery, "Instead: restore the metadata, with disks that return late");
  app.add_flag("--silence", arguments.silence, "Instead: mounts with kernels fall silent, and keep their sessions");
  app.add_flag("--fill", arguments.fill, "Instead: programs on several mounts fill a small cluster");
}

void add_options(CLI::App& app, Arguments& arguments) {
  app.add_option("--seed", arguments.seed, "First seed")->capture_default_str();
  app.add_option("--count", arguments.count, "Number of seeds")->capture_default_str();
  app.add_option("--masters", arguments.masters, "How many; 0: one, three or five, as the seed has it")
      ->check(CLI::IsMember({0, 1, 3, 5}))
      ->capture_default_str();
  app.add_option("--steps", arguments.steps,
                 "Operations of each worker (two workers a mount; with several masters they do twice as many)")
      ->capture_default_str();
  app.add_option("--faults", arguments.faults,
                 "Kinds of faults, separated by commas: " + fault_names(kAllFaults) +
                     "; none; all; default: " + fault_names(default_faults()))
      ->capture_default_str();
  add_modes(app, arguments);
  app.add_option("--bound", arguments.bound,
                 "With --kernel: seconds that a call may take (default: what the worst faults may cost)");
  app.add_flag("--names", arguments.names, "Mounts change names locally, and report to the masters afterwards");
  app.add_flag("--sync-names", arguments.sync_names, "With --kernel, which implies --names: turn that off");
  app.add_flag("--restarts", arguments.restarts, "With --kernel: replace the mounts' processes at random messages");
  app.add_flag("--elections", arguments.elections, "With --kernel: the leader dies while a mount is absent")
      ->needs("--kernel");
  app.add_flag("--stalls", arguments.stalls, "With --kernel: short sessions, and masters that stall for longer")
      ->needs("--kernel")
      ->excludes("--elections");
  app.add_flag("--hard", arguments.hard,
               "Mounts are hard. With --kernel: also stop all masters or chunkservers for minutes");
  app.add_flag("--changes", arguments.changes, "Keep a list of changes, and compare it with the tree");
  app.add_flag("--inotify", arguments.inotify, "With --kernel: like --changes, and mounts replay them as events");
  app.add_flag("--copies", arguments.copies, "Also copy files to one another, without moving data");
  app.add_flag("--strict", arguments.strict, "Programs avoid the known gaps, and no wrong result is excused");
  app.add_flag("--story", arguments.story, "Print each operation and fault, and what the programs log");
  app.add_flag("--trace", arguments.events, "Print each event of the simulator");
  app.add_flag("--twice", arguments.twice, "Run each seed twice; both must have the same trace");
  app.add_flag("--quiet", arguments.quiet, "Only seeds that fail, and the sum");
}

WorkloadOptions options_of(const Arguments& arguments) {
  WorkloadOptions options;
  options.operations = arguments.steps;
  options.events = arguments.events;
  options.masters = arguments.masters;
  options.copies = arguments.copies;
  options.changes = arguments.changes || arguments.inotify;
  options.inotify = arguments.inotify;
  options.names = arguments.names || (arguments.kernel && !arguments.sync_names);
  options.restarts = arguments.restarts;
  options.elections = arguments.elections;
  options.stalls = arguments.stalls;
  options.hard = arguments.hard;
  options.bound = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(arguments.bound));
  if (arguments.story || arguments.events) {
    start_logging("cairn_sim", LogLevel::kInfo);
    options.story = [](std::string_view line) { fmt::print(stderr, "{}\n", line); };
  } else {
    set_log_level(LogLevel::kOff);
  }
  return options;
}

int run(int argc, char** argv) {
  Arguments arguments;
  CLI::App app("Runs random file operations on a simulated cluster with random faults, and checks what is read.");
  add_options(app, arguments);
  CLI11_PARSE(app, argc, argv);

  WorkloadOptions options = options_of(arguments);
  if (!parse_faults(arguments.faults, options.faults)) {
    fmt::print(stderr, "cairn_sim: --faults {}: known are {}, none, all, default\n", arguments.faults,
               fault_names(kAllFaults));
    return 2;
  }
  uint64_t failed = 0;
  std::map<std::string, uint64_t> counts;
  GapTotals totals(static_cast<double>(arguments.steps) / WorkloadOptions{}.operations,
                   mode_of(arguments).exact_percent_min);
  const std::string again = command_for_one_seed(app);
  for (uint64_t i = 0; i < arguments.count; ++i)
    failed += run_one(arguments.seed + i, arguments, options, again, counts, totals) ? 0 : 1;
  for (const auto& [name, count] : counts)
    fmt::print("{:9} {}\n", count, name);
  fmt::print("{}", totals.text());
  const std::vector<std::string> violations = totals.violations();
  for (const std::string& violation : violations)
    fmt::print("FAILED: {}\n", violation);
  fmt::print("{} seeds, {} failed\n", arguments.count, failed);
  return failed == 0 && violations.empty() ? 0 : 1;
}

}  // namespace
}  // namespace cairn

int main(int argc, char** argv) {
  return cairn::run(argc, argv);
}
