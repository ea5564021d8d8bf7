// cairn remount and cairn hold.
#include <algorithm>
#include <memory>
#include <string>
#include <unistd.h>
#include <vector>

#include "common/base/log.h"
#include "common/base/version.h"
#include "common/runtime/posix_disk.h"
#include "fs/admin/mounts/remount.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/mount/mount_registry.h"
#include "fs/mount/restart/holder.h"

namespace cairn {

namespace {

int remount(const MountRecord& record) {
  Result<Duration> pause = replace_mount_process(record);
  if (!pause) return complain("remount " + record.mountpoint + ": " + pause.error().context);
  print_line("{}: runs cairn {} after a pause of {} ms", record.mountpoint, version(),
             *pause / std::chrono::milliseconds(1));
  return kExitOk;
}

int remount_one(const std::string& path) {
  Result<MountRecord> record = find_mount(*make_posix_disk(), path);
  if (record && !record->left) return remount(*record);
  return complain("remount " + path + ": not the mountpoint of a Cairn mount of this user");
}

int remount_all() {
  Result<std::vector<MountRecord>> records = list_mounts(*make_posix_disk());
  if (!records) return complain("remount", records.error());
  std::ranges::sort(*records, {}, &MountRecord::mountpoint);
  int status = kExitOk;
  for (const MountRecord& record : *records) {
    if (!record.left) status = std::max(status, remount(record));
  }
  for (const KernelMount& mount : mounts_without_record(kernel_mounts(), *records)) {
    if (mount.user != ::geteuid()) print_line("{}: skipped; user {} must remount it", mount.mountpoint, mount.user);
  }
  return status;
}

struct HoldArguments {
  std::string socket;
  uint32_t timeout_s = 600;
  uint32_t stay_s = 0;
  bool standby = false;
};

int hold(const HoldArguments& arguments) {
  start_logging("cairn-hold", LogLevel::kInfo, "");
  Result<void> held = run_holder({.socket = arguments.socket,
                                  .patience = std::chrono::seconds(arguments.timeout_s),
                                  .standby = arguments.standby,
                                  .stay = std::chrono::seconds(arguments.stay_s)});
  return held ? kExitOk : complain("hold", held.error());
}

}  // namespace

void add_remount_commands(CLI::App& app, Action& action) {
  auto path = std::make_shared<std::string>();
  CLI::App* command = app.add_subcommand("remount", "Replace a mount's process with this program; files stay open");
  CLI::Option* mountpoint = command->add_option("mountpoint", *path, "Directory of the mount");
  CLI::Option* all =
      command->add_flag("--all")->description("Remount all mounts of this user on this machine")->excludes(mountpoint);
  command->footer(
      "Examples:\n"
      "  cairn remount /mnt/cairn\n"
      "  cairn remount --all");
  command->callback([path, all, &action] {
    if (path->empty() && all->count() == 0) throw CLI::RequiredError("a mountpoint or --all");
    action = [path] { return path->empty() ? remount_all() : remount_one(*path); };
  });

  auto arguments = std::make_shared<HoldArguments>();
  command = app.add_subcommand("hold", "Keep mounts alive while their containers are replaced");
  command->add_option("socket", arguments->socket, "Unix socket to listen on, for 'cairn mount --hold'")->required();
  add_typed_option(*command, "--timeout", arguments->timeout_s, parse_timeout_s, "DURATION",
                   "End a mount that has had no process for this long (1s to 1d; default: 10min)");
  command->add_flag("--standby", arguments->standby, "Serve a mount from here while no 'cairn mount' runs for it");
  add_typed_option(*command, "--stay", arguments->stay_s, parse_timeout_s, "DURATION",
                   "After SIGTERM, wait this long until a 'cairn mount' serves each mount (1s to 1d)");
  command->footer(
      "Examples:\n"
      "  cairn hold /run/cairn-hold/socket\n"
      "  cairn mount host1 /mnt/cairn --foreground --hold /run/cairn-hold/socket");
  set_action(*command, action, [arguments] { return hold(*arguments); });
}

}  // namespace cairn
