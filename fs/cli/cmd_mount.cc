// cairn mount, umount, sync.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <poll.h>
#include <pwd.h>
#include <ranges>
#include <sstream>
#include <string>
#include <sys/mount.h>
#include <unistd.h>

#include "common/base/printable.h"
#include "common/base/version.h"
#include "common/http/http_client.h"
#include "common/runtime/posix_disk.h"
#include "common/runtime/real_world.h"
#include "common/runtime/task_group.h"
#include "fs/cli/cluster_files.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/masters.h"
#include "fs/cli/mount_copies.h"
#include "fs/cli/mount_namespace.h"
#include "fs/cli/mount_tools.h"
#include "fs/cli/mount_words.h"
#include "fs/cli/output.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/mount/mount_registry.h"
#include "fs/mount/run_mount.h"

namespace cairn {

namespace {

constexpr int kSuccessorWaitMs = 5000;

struct MountArguments {
  MountOptions options;                   // those that the parser sets directly
  std::vector<std::string> option_lists;  // of -o
  std::string log_level = "info";
  std::string mount_namespace, take_over;
  bool sloppy = false;
  bool fake = false;
};

// The options with which the watchdog executes `cairn mount` again.
std::vector<std::string> repeated_options(const MountArguments& arguments) {
  const MountOptions& typed = arguments.options;
  std::vector<std::string> words{"--log-level=" + arguments.log_level};
  for (const std::string& list : arguments.option_lists)
    words.push_back("-o," + list);  // the comma keeps an empty list, or one that begins with '-', a value
  if (!typed.subdir.empty()) words.push_back("--subdir=" + typed.subdir);
  if (!typed.hold.empty()) words.push_back("--hold=" + typed.hold);
  if (typed.foreground) words.emplace_back("--foreground");
  if (arguments.sloppy) words.emplace_back("--sloppy");
  return words;
}

std::string host_name() {
  char name[256] = {};
  return ::gethostname(name, sizeof name - 1) == 0 ? name : "";
}

// A mount in the background changes its working directory. The processes that replace it get the options as they were
// typed, so they find the preferred directory through the environment.
void make_absolute(std::vector<std::string>& tls_folders) {
  for (std::string& folder : tls_folders | std::views::reverse) {
    if (folder.empty() || folder.starts_with('/')) continue;
    std::error_code ignored;
    folder = std::filesystem::absolute(folder, ignored);
    if (std::filesystem::exists(folder, ignored)) ::setenv("CAIRN_TLS_DIR", folder.c_str(), 1);
  }
}

int mount(const MountArguments& arguments) {
  MountOptions options = arguments.options;
  std::string source = options.source.starts_with("cairn#") ? options.source.substr(6) : options.source;
  Result<std::vector<Address>> masters = parse_masters(source);
  if (!masters) return complain("mount", masters.error(), kExitUsage);
  options.client.masters = *masters;
  options.client.host = host_name();
  options.client.cache_entries = default_cache_entries();
  options.client.write_buffer_bytes = default_write_buffer_bytes();
  options.client.program = "cairn mount " + std::string(version());
  options.client.access_times = AccessTimeRule::kRelative;
  options.client.names_local = true;
  options.tls = client_tls_settings();
  options.tls_folders = client_tls_folders(*masters);
  options.log_level = log_level_of(arguments.log_level);
  for (const std::string& list : arguments.option_lists) {
    std::istringstream in(list);
    for (std::string option; std::getline(in, option, ',');) {
      Result<void> taken = take_mount_option(options, option);
      if (!taken && !arguments.sloppy) return complain("mount", taken.error(), kExitUsage);
    }
  }
  make_absolute(options.tls_folders);
  options.arguments = repeated_options(arguments);
  if (!options.restart) options.hold.clear();
  if (!arguments.take_over.empty()) {
    Result<Succession> succession = parse_succession(arguments.take_over);
    if (!succession) return complain("mount", succession.error(), kExitUsage);
    options.succession = std::move(*succession);
  }
  if (arguments.fake) return kExitOk;
  if (arguments.mount_namespace.empty()) return run_mount(std::move(options));
  Result<int> mounted = mount_in_namespace(arguments.mount_namespace, arguments.options.mountpoint,
                                           [&options](const std::string& mountpoint) {
                                             options.mountpoint = mountpoint;
                                             return run_mount(options);
                                           });
  return mounted ? *mounted : complain("mount", mounted.error());
}

Task<int> sync_mount(RealWorld& world, MountRecord record) {
  const TimePoint deadline = world.clock().now() + std::chrono::minutes(6);
  Result<HttpAnswer> answer = co_await ask_http(world, control_address(record), "/sync", deadline);
  // The process that follows a dead one has all its data.
  TaskGroup pauses(world.executor(), world.clock());
  while (!answer && !is_alive(record.process) && is_served(record) && world.clock().now() < deadline) {
    (void)co_await pauses.sleep_for(std::chrono::milliseconds(50));
    answer = co_await ask_http(world, control_address(record), "/sync", deadline);
  }
  if (!answer) co_return complain("sync " + record.mountpoint, answer.error());
  if (answer->status != 200) co_return complain("sync " + record.mountpoint + ": " + answer->body);
  co_return kExitOk;
}

// For a mount whose process does not belong to this user, or has died.
int complain_unsynced(const KernelMount& mount) {
  std::string what = "sync " + mount.mountpoint + ": not synced: ";
  if (mount.user == ::geteuid())
    return complain(what + "the mount's process has died, or its run file is not in " + mount_run_folder());
  const passwd* user = ::getpwuid(mount.user);
  std::string name = user != nullptr ? user->pw_name : fmt::format("user {}", mount.user);
  return complain(what + "it is a mount of " + name + ", and only this user can sync it");
}

int sync(const std::string& path) {
  std::unique_ptr<Disk> disk = make_posix_disk();
  Result<std::vector<MountRecord>> records = list_mounts(*disk);
  if (!records) return complain("sync", records.error());
  std::vector<KernelMount> others = mounts_without_record(kernel_mounts(), *records);
  if (!path.empty()) {
    Result<KernelMount> on = mount_of(path);
    std::optional<MountRecord> record = on ? record_of(*on) : std::nullopt;
    if (on && !record) return complain_unsynced(*on);
    Result<MountRecord> unmounted = find_mount(*disk, path);  // it may still be writing back data
    if (!record && !unmounted) return complain("sync " + path, unmounted.error());
    records = std::vector<MountRecord>{record ? std::move(*record) : std::move(*unmounted)};
    others.clear();
  }
  int status = kExitOk;
  for (const MountRecord& record : *records)
    status = std::max(status, run_on_loop(sync_mount, record));
  for (const KernelMount& mount : others)
    status = complain_unsynced(mount);
  return status;
}

// Does nothing if no mount of this user has the device.
int sync_device(Disk& disk, uint32_t device_minor) {
  for (const MountRecord& record : list_mounts(disk).value_or(std::vector<MountRecord>())) {
    if (!record.left && record.device_minor == device_minor) return run_on_loop(sync_mount, record);
  }
  return kExitOk;
}

// The process serves the copies until they are unmounted too.
int leave_to_copies(const MountRecord& record, const std::vector<std::string>& copies) {
  const int synced = run_on_loop(sync_mount, record);
  if (synced != kExitOk) return synced;
  const std::string text = fmt::format("unmounted {}, and its data is durable; the filesystem is still mounted on {}",
                                       record.mountpoint, fmt::join(copies, ", "));
  std::fprintf(stderr, "cairn: %s\n", printable(text).c_str());
  return kExitOk;
}

// The kernel has unmounted it. Waits while the process writes back data.
int wait_until_ended(Disk& disk, const MountRecord& record) {
  constexpr int kLookEveryMs = 50, kReportEveryMs = 5000;
  const std::string what = "umount " + record.mountpoint;
  for (int waited_ms = kLookEveryMs; is_alive(record.process); waited_ms += kLookEveryMs) {
    ::poll(nullptr, 0, kLookEveryMs);
    if (waited_ms % kReportEveryMs != 0) continue;
    if (Result<void> runs = check_not_stopped(record); !runs)
      return complain(what + ": unmounted, but its data may not be durable: " + runs.error().context);
    const std::vector<std::string> copies = find_mount_copies(record.device_minor);
    // The kernel reuses the number of a device that is gone.
    Result<MountRecord> now = find_mount(disk, record.mountpoint);
    if (!copies.empty() && now && now->process == record.process && !now->left) return leave_to_copies(record, copies);
    std::fprintf(stderr, "cairn: writing dirty data; %d s\n", waited_ms / 1000);
  }
  Result<std::string> left = unwritten_at_end(disk, record);
  if (left && !left->empty()) return complain(what + ": some data could not be written: " + *left);
  return kExitOk;
}

}  // namespace

int unmount(const std::string& mountpoint) {
  std::unique_ptr<Disk> disk = make_posix_disk();
  Result<MountRecord> record = find_mount(*disk, mountpoint);
  // The watchdog is replacing the process, or the new one cannot write its run file.
  for (int waited_ms = 0; record && !is_alive(record->process); waited_ms += 20) {
    ::poll(nullptr, 0, 20);
    record = find_mount(*disk, mountpoint);
    if (record && waited_ms >= kSuccessorWaitMs) record->process = record->guardian;
  }
  std::string target = record ? record->mountpoint : mountpoint;
  const std::vector<KernelMount> mounts = kernel_mounts();
  const auto place = std::ranges::find(mounts, target, &KernelMount::mountpoint);
  const bool mounted = place != mounts.end();
  if (mounted && record && record->device_minor == 0) record->device_minor = place->device_minor;
  if (!mounted && !record) return complain("umount " + mountpoint + ": not a Cairn mount");
  // A bind mount may be the last place of its filesystem.
  if (const int synced = mounted && !record ? sync_device(*disk, place->device_minor) : kExitOk; synced != kExitOk)
    return synced;
  if (mounted && ::umount2(target.c_str(), 0) != 0) {
    Error error = errno_error("umount " + target);
    if (error.code == ErrorCode::kBusy)
      return complain("umount " + target + ": target is busy; 'lsof " + target + "' lists the open files");
    if (error.code != ErrorCode::kPermission) return complain("umount " + target, error);
    Result<void> unmounted = fusermount(target, "-u");
    if (!unmounted) return complain("umount " + target, unmounted.error());
  }
  return record ? wait_until_ended(*disk, *record) : kExitOk;
}

int mount_in_background(const std::string& masters, const std::string& mountpoint) {
  return mount({.options = {.mountpoint = mountpoint, .source = masters}});
}

void add_mount_commands(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<MountArguments>();
  MountOptions& options = arguments->options;
  CLI::App* command = app.add_subcommand("mount", "Mount a cluster on a directory");
  command->add_option("masters", options.source, "Addresses of the masters: HOST:PORT[,HOST:PORT]")->required();
  command->add_option("mountpoint", options.mountpoint, "An existing directory")->required();
  command
      ->add_option("-o", arguments->option_lists,
                   "Mount options, separated by commas, such as ro,noatime,cache=1GiB; docs/mount.md (in packages "
                   "/usr/share/doc/cairn/mount.md) lists all of them")
      ->take_all();
  command->add_option("--subdir", options.subdir, "Mount this directory of the cluster instead of all of it");
  CLI::Option* foreground = command->add_flag("-f,--foreground", options.foreground, "Run in the foreground");
  command
      ->add_option("-N,--namespace", arguments->mount_namespace,
                   "Mount in this mount namespace: the id of a process in it, or its file")
      ->excludes(foreground);
  command
      ->add_option("--hold", options.hold,
                   "Keep the mount when this command ends: the socket of 'cairn hold', or 'systemd'")
      ->needs(foreground);
  command->add_flag("--mkdir", options.makes_mountpoint, "Create the mountpoint if it does not exist");
  CLI::Option* take_over = command->add_option("--take-over", arguments->take_over)->group("");  // for the watchdog
  command->add_flag("--only-check", options.only_check)->needs(take_over)->group("");
  command->add_flag("--sloppy", arguments->sloppy, "Ignore unknown mount options (mount(8)'s -s)");
  command->add_flag("--fake", arguments->fake, "Check the arguments and mount nothing (mount(8)'s -f)");
  command->add_option("--log-file", options.log_file, "Log file (default: next to the mount's run file)");
  command->add_option("--log-level", arguments->log_level, "debug, info, warning or error")
      ->check(CLI::IsMember({"debug", "info", "warning", "error"}));
  command->footer(
      "Examples:\n"
      "  cairn mount host1,host2,host3 /mnt/cairn\n"
      "  cairn mount host1 /mnt/projects --subdir projects -o ro,noatime");
  set_action(*command, action, [arguments] { return mount(*arguments); });

  auto target = std::make_shared<std::string>();
  CLI::App* umount_command = app.add_subcommand("umount", "Unmount, and wait until all data is durable");
  umount_command->add_option("mountpoint", *target, "Directory of the mount")->required();
  set_action(*umount_command, action, [target] { return unmount(*target); });

  auto synced = std::make_shared<std::string>();
  CLI::App* sync_command = app.add_subcommand("sync", "Make all data written through a mount durable");
  sync_command->add_option("mountpoint", *synced, "Directory of the mount (default: all mounts of this machine)");
  set_action(*sync_command, action, [synced] { return sync(*synced); });
}

}  // namespace cairn
