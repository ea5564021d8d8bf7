// cairn local: runs a whole cluster on this machine.
#include <algorithm>
#include <filesystem>
#include <fmt/core.h>
#include <memory>
#include <string>
#include <sys/stat.h>

#include <boost/json.hpp>

#include "fs/admin/local/local_cluster.h"
#include "fs/admin/local/top_directory.h"
#include "fs/admin/mounts/unmount.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn {

namespace {

struct LocalArguments {
  std::string folder = default_local_folder();
  uint32_t chunkservers = 3;
  uint32_t masters = 1;
  bool tcp = false;
  bool compress = false;
  std::string mountpoint;
  bool json = false;
};

// The servers run in another directory.
std::string absolute(const std::string& folder) {
  std::error_code failed;
  std::filesystem::path path = std::filesystem::absolute(folder, failed).lexically_normal();
  if (!path.has_filename()) path = path.parent_path();
  return failed ? folder : path.string();
}

int up(const LocalArguments& arguments) {
  Result<LocalCluster> cluster =
      LocalCluster::load_or_make(absolute(arguments.folder), arguments.chunkservers, arguments.tcp);
  if (!cluster) return complain("local up", cluster.error());
  if (arguments.tcp && !cluster->on_tcp())
    return complain("local up", Error(ErrorCode::kInvalid,
                                      "--tcp: this cluster uses Unix sockets, and its addresses cannot change; "
                                      "create another one with --directory"));
  Result<void> started = arguments.compress ? cluster->compress(say) : Result<void>();
  if (started) started = cluster->up(arguments.masters, say);
  if (started) started = give_top_directory_to_user(*cluster);
  if (!started) return complain("local up", started.error());
  say(fmt::format("the local cluster is up; its master{} at {}", cluster->master_count() > 1 ? "s are" : " is",
                  cluster->masters()));
  if (arguments.mountpoint.empty()) return kExitOk;
  const std::string mountpoint = absolute(arguments.mountpoint);
  for (const KernelMount& mount : kernel_mounts()) {
    if (mount.mountpoint != mountpoint || !cluster->has_mount(mount)) continue;
    if (is_dead_mount(mountpoint)) break;  // mounting again replaces it
    say("already mounted on " + mountpoint);
    return kExitOk;
  }
  ::mkdir(mountpoint.c_str(), 0755);
  say("mounting on " + mountpoint);
  return mount_in_background(cluster->masters(), mountpoint);
}

// A hard mount would wait forever for servers that are gone. Returns false if they cannot be started.
bool provide_servers(LocalCluster& cluster, const std::vector<KernelMount>& mounts) {
  if (mounts.empty() || cluster.can_serve()) return true;
  say("the mounts need the servers to write their data");
  if (const Result<void> started = cluster.up(1, say); !started) complain("local down", started.error());
  if (!cluster.can_serve()) return false;
  // Calls that have waited keep a mount busy until it has reached the servers again.
  for (const KernelMount& mount : mounts)
    sync_mounts(mount.mountpoint, [](const Error& error) { complain(error.context); });
  return true;
}

int down(const LocalArguments& arguments) {
  Result<LocalCluster> cluster = LocalCluster::load(absolute(arguments.folder));
  if (!cluster) return complain("local down", cluster.error());
  std::vector<KernelMount> mounts = kernel_mounts();
  std::erase_if(mounts, [&cluster](const KernelMount& mount) { return !cluster->has_mount(mount); });
  std::ranges::reverse(mounts);  // a bind mount goes before its original, which waits for the data
  const bool has_servers = provide_servers(*cluster, mounts);
  int status = kExitOk;
  for (const KernelMount& mount : mounts) {
    say("unmounting " + mount.mountpoint);
    if (has_servers) {
      if (const int unmounted = unmount(mount.mountpoint); unmounted != kExitOk) status = unmounted;
    } else if (const Result<Unmounted> ended = end_without_servers(mount.mountpoint, say); !ended) {
      status = complain(ended.error().context);
    }
  }
  if (status != kExitOk && has_servers) return status;  // the remaining mounts still need the cluster
  cluster->down(say);
  say("the local cluster is down; 'cairn local up' starts it again with all its data");
  return status;
}

int status(const LocalArguments& arguments) {
  Result<LocalCluster> cluster = LocalCluster::load(absolute(arguments.folder));
  if (cluster.failed_with(ErrorCode::kNotFound)) return complain("local status", cluster.error(), kExitNotRunning);
  if (!cluster) return complain("local status", cluster.error());
  std::vector<LocalCluster::Program> programs = cluster->programs();
  bool all = std::ranges::all_of(programs, [](const auto& program) { return program.process.has_value(); });
  if (arguments.json) {
    boost::json::array list;
    for (const LocalCluster::Program& program : programs) {
      list.push_back({{"name", program.name},
                      {"address", program.address},
                      {"running", program.process.has_value()},
                      {"pid", program.process ? program.process->pid : 0},
                      {"log", program.log_file}});
    }
    print_json({{"folder", cluster->folder()}, {"running", all}, {"programs", std::move(list)}});
    return all ? kExitOk : kExitNotRunning;
  }
  TextTable table({"PROGRAM", "ADDRESS", "STATE", "LOG"});
  for (const LocalCluster::Program& program : programs) {
    const Text state = program.process
                           ? in_colour(fmt::format("running, process {}", program.process->pid), Colour::kGood)
                           : in_colour("not running", Colour::kBad);
    table.add({program.name, program.address, state, program.log_file});
  }
  table.print();
  for (const KernelMount& mount : kernel_mounts()) {
    if (cluster->has_mount(mount)) print_line("mounted on {}", mount.mountpoint);
  }
  return all ? kExitOk : kExitNotRunning;
}

}  // namespace

void add_local_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<LocalArguments>();
  CLI::App* local = app.add_subcommand("local", "Run a whole cluster on this machine");
  local->require_subcommand(1);
  const auto add = [&](const std::string& name, const std::string& help, int (*run)(const LocalArguments&)) {
    CLI::App* command = local->add_subcommand(name, help);
    command->add_option("--directory", arguments->folder, "Directory of the cluster")->capture_default_str();
    set_action(*command, action, [=] { return run(*arguments); });
    return command;
  };
  CLI::App* up_command = add("up", "Start the cluster, and create it if it does not exist", up);
  up_command->add_option("--chunkservers", arguments->chunkservers, "Number of chunkservers of a new cluster")
      ->check(CLI::Range(1, 64))
      ->capture_default_str();
  up_command->add_option("--masters", arguments->masters, "Number of masters: 1, 3 or 5; missing ones are added")
      ->check(CLI::IsMember({1, 3, 5}))
      ->capture_default_str();
  up_command->add_flag("--tcp", arguments->tcp,
                       "Create the cluster with TCP and TLS on loopback instead of Unix sockets");
  up_command->add_flag("--compress", arguments->compress, "Compress data from now on, also existing data");
  up_command->add_option("--mount", arguments->mountpoint, "Mount the cluster on this directory");
  up_command->footer(
      "Examples:\n"
      "  cairn local up --mount /mnt/cairn\n"
      "  cairn local up --masters 3          # also adds masters to an existing cluster");
  add("down", "Unmount and stop the cluster; the data stays", down);
  CLI::App* status_command = add("status", "Show the processes of the cluster", status);
  status_command->add_flag("--json", arguments->json, "Print JSON");
  status_command->footer(
      "Exit status:\n"
      "  0  all processes run\n"
      "  1  failure\n"
      "  2  wrong options or arguments\n"
      "  4  a process does not run, or there is no local cluster");
}

}  // namespace cairn
