// cairn mount, umount, sync.
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <ranges>
#include <string>
#include <unistd.h>

#include "common/base/version.h"
#include "common/runtime/resource_limits.h"
#include "fs/admin/cluster/masters.h"
#include "fs/admin/mounts/mount_namespace.h"
#include "fs/admin/mounts/unmount.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/admin/trees/mounted_directory.h"
#include "fs/cli/commands.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/mount_words.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"
#include "fs/mount/cache_folder.h"
#include "fs/mount/run_mount.h"

namespace cairn {

namespace {

struct MountArguments {
  MountOptions options;                   // those that the parser sets directly
  std::vector<std::string> option_lists;  // of -o
  std::string log_level = "info";
  std::string mount_namespace, take_over;
  uint32_t stay_s = 0;
  bool sloppy = false;
  bool fake = false;
};

// The options with which the watchdog executes `cairn mount` again.
std::vector<std::string> repeated_options(const MountArguments& arguments) {
  const MountOptions& typed = arguments.options;
  std::vector<std::string> words{"--log-level=" + arguments.log_level};
  // The comma keeps an empty list, or one that begins with '-', a value.
  for (const std::string& list : arguments.option_lists)
    words.push_back("-o," + list);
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

// Another certificate may have wider exports.
void warn_if_without_certificate(const std::string& tls_folder) {
  if (find_tls_files(tls_folder, PeerRole::kClient)) return;
  complain("warning: tls_dir '" + tls_folder +
           "' has no client.crt: the mount uses the next certificate that it finds, with that one's exports");
}

// A cache that does not work is no reason to do without the mount, so this does not access its disk, which may hang. A
// process that takes over is never refused.
Result<void> check_cache(const MountOptions& options) {
  const DiskCacheOptions& cache = options.client.disk_cache;
  if (options.succession) return {};
  if (!cache.folder.empty()) return check_cache_place(cache.folder, options.mountpoint);
  if (cache.bytes == DiskCacheOptions().bytes) return {};
  return Error(ErrorCode::kInvalid, "cache_size needs cache_dir; for the cache in memory, use cache=SIZE");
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
  options.client.read_ahead_bytes = default_read_ahead_bytes();
  options.client.threads = default_io_threads();
  options.client.program = "cairn mount " + std::string(version());
  options.client.access_times = AccessTimeRule::kRelative;
  options.client.hard = true;
  options.wants_gate = options.chooses_names = true;
  options.tls = client_tls_settings();
  options.tls_folders = client_tls_folders(*masters);
  const size_t default_tls_folders = options.tls_folders.size();
  options.log_level = log_level_of(arguments.log_level);
  if (const char* domain = std::getenv("CAIRN_MOUNT_DOMAIN")) {
    const Result<void> taken = take_mount_option(options, "domain=" + std::string(domain));
    if (!taken) return complain("mount", taken.error().in("CAIRN_MOUNT_DOMAIN"), kExitUsage);
  }
  if (const char* hard = std::getenv("CAIRN_MOUNT_HARD"); hard != nullptr && *hard != '\0') {
    options.client.hard = std::string_view(hard) == "1";
    options.chose_hardness = true;
    if (!options.client.hard && std::string_view(hard) != "0")
      return complain("mount: CAIRN_MOUNT_HARD must be 1 or 0", kExitUsage);
  }
  for (const std::string& list : arguments.option_lists) {
    for (const std::string_view option : split_mount_options(list)) {
      Result<void> taken = take_mount_option(options, option);
      if (!taken && !arguments.sloppy) return complain("mount", taken.error(), kExitUsage);
    }
  }
  // Not an option, because options are passed on to a standby, whose program may be too old to know it.
  if (const char* http = std::getenv("CAIRN_MOUNT_HTTP"); http != nullptr && *http != '\0') {
    const Result<Address> address = parse_address(http);
    if (!address) return complain("mount", address.error().in("CAIRN_MOUNT_HTTP"), kExitUsage);
    options.http = *address;
  }
  make_absolute(options.tls_folders);
  options.arguments = repeated_options(arguments);
  if (!options.restart) options.hold.clear();
  options.stay = std::chrono::seconds(arguments.stay_s);
  if (arguments.stay_s > 0 && (options.hold.empty() || options.hold == "systemd"))
    return complain("mount: --stay needs the socket of 'cairn hold', and a mount that can restart", kExitUsage);
  if (!arguments.take_over.empty()) {
    Result<Succession> succession = parse_succession(arguments.take_over);
    if (!succession) return complain("mount", succession.error(), kExitUsage);
    options.succession = std::move(*succession);
  }
  if (arguments.fake) return kExitOk;
  // A process that takes over has the list of the previous one, and the certificates may be on its own mount.
  if (options.tls.mode != "off" && !options.succession) {
    if (source == options.source) options.source = "cairn#" + to_text(*masters);  // for /proc/mounts
    options.client.masters = with_recalled_masters(*masters, options.tls_folders);
  }
  if (options.tls_folders.size() > default_tls_folders && options.tls.mode != "off" && !options.succession)
    warn_if_without_certificate(options.tls_folders.front());
  if (Result<void> cached = check_cache(options); !cached) return complain("mount", cached.error(), kExitUsage);
  if (arguments.mount_namespace.empty()) return run_mount(std::move(options));
  Result<int> mounted = mount_in_namespace(arguments.mount_namespace, arguments.options.mountpoint,
                                           [&options](const std::string& mountpoint) {
                                             options.mountpoint = mountpoint;
                                             return run_mount(options);
                                           });
  return mounted ? *mounted : complain("mount", mounted.error());
}

int sync(const std::string& path) {
  int status = kExitOk;
  sync_mounts(path, [&status](const Error& error) { status = complain(error.context); });
  return status;
}

int sync_directory(const std::string& path) {
  const Result<MountedDirectory> directory = MountedDirectory::open(path, nullptr);
  const Result<void> synced = directory ? directory->sync() : directory.error();
  return synced ? kExitOk : complain_about("sync", path, synced.error());
}

}  // namespace

int unmount(const std::string& mountpoint) {
  Result<Unmounted> done = unmount_and_wait(mountpoint, [](const std::string& line) { complain(line); });
  if (!done) return complain(done.error().context);
  if (done->copies.empty()) return kExitOk;
  return complain(fmt::format("unmounted {}, and its data is durable; the filesystem is still mounted on {}",
                              done->mountpoint, fmt::join(done->copies, ", ")),
                  kExitOk);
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
  CLI::Option* hold =
      command
          ->add_option("--hold", options.hold,
                       "Keep the mount when this command ends: the socket of 'cairn hold', or 'systemd'")
          ->needs(foreground);
  add_typed_option(
      *command, "--stay", arguments->stay_s, parse_timeout_s, "DURATION",
      "Wait this long for 'cairn hold', at the start and after SIGTERM; keep running after a handover (1s to 1d)")
      ->needs(hold);
  command->add_flag("--idle", options.is_idle)->needs(hold)->group("");        // for the watchdog
  command->add_flag("--standby", options.is_standby)->needs(hold)->group("");  // for `cairn hold`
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
  CLI::Option* place =
      sync_command->add_option("mountpoint", *synced, "Directory of the mount (default: all mounts of this machine)");
  const CLI::Option* tree = sync_command->add_flag("--tree")
                                ->description("Only this directory; for any user, also in a container")
                                ->needs(place);
  set_action(*sync_command, action, [synced, tree] { return *tree ? sync_directory(*synced) : sync(*synced); });
}

}  // namespace cairn
