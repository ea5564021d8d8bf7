// The parts of `cairn mirror` that its source files share. Each run_*() blocks, and returns the exit status.
#pragma once

#include <cstdint>
#include <string>

#include "fs/admin/mirror/mirror_commands.h"
#include "fs/cli/commands.h"

namespace cairn {

struct MirrorArguments {
  MirrorPlace place;
  PullCommand pull;
  mirror::FailbackOptions failback;
  mirror::PruneOptions prune;
  bool standby = false, release = false;
  std::string name;  // of a snapshot or a mirror
  uint64_t wait_ms = mirror::kDefaultMaxLagMs;
  bool force = false, empty = false, adopt = false, json = false, verbose = false;
};

// cmd_mirror_pull.cc
std::string settings_text(const DirectorySettings& settings);
// Makes the place warn of the settings that its rounds leave behind with a replaced directory.
void report_replaced_directories(MirrorPlace& place, bool with_settings);
// Prints changes of --keep, removed settings and the progress of a resync. `arguments` must outlive `options`.
void report_pull_events(mirror::PullOptions& options, const MirrorArguments& arguments);
Result<uint64_t> parse_mirror_rate(std::string text);
void add_pull_options(CLI::App& command, MirrorArguments& arguments);
Result<int> run_pull(const MirrorArguments& arguments);
Result<int> run_serve(const MirrorArguments& arguments);

// cmd_mirror_roles.cc
void print_mirror_warnings(const MirrorPlace& place);
void print_own_snapshots(const std::string& path, const mirror::Demotion& demotion);
Result<int> run_promote(const MirrorArguments& arguments);
Result<int> run_demote(const MirrorArguments& arguments);
Result<int> run_forget(const MirrorArguments& arguments);
Result<int> run_accept_damage(const MirrorArguments& arguments);

// cmd_mirror_failback.cc
void add_failback_options(CLI::App& command, MirrorArguments& arguments);
Result<int> run_failback(const MirrorArguments& arguments);

}  // namespace cairn
