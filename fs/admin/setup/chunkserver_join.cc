// `cairn join` for a chunkserver.
#include <algorithm>
#include <filesystem>
#include <sys/stat.h>
#include <unistd.h>

#include "common/http/http_client.h"
#include "common/runtime/data_place.h"
#include "common/runtime/task_group.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/admin/setup/join_rules.h"
#include "fs/admin/setup/role_join.h"
#include "fs/admin/trees/mounted_directory.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn {

namespace {

namespace stdfs = std::filesystem;

// An error if the chunkserver's unit, with the administrator's changes, hides the directory from the chunkserver.
Result<void> check_visible(const std::string& folder) {
  std::optional<HiddenPlace> place = place_units_hide(folder);
  if (!place) return {};
  const std::string value = SystemdUnit("cairn-chunkserver").property(place->setting);
  if (value.empty() || value.starts_with("no")) return {};
  return hidden_from_service(folder, *place);
}

bool is_on_system_disk(const std::string& path) {
  struct stat root{};
  struct stat status{};
  return ::stat("/", &root) == 0 && ::stat(path.c_str(), &status) == 0 && status.st_dev == root.st_dev;
}

// For a directory that will be created at the top of a disk.
Result<void> check_new_directory(const std::string& folder) {
  std::error_code ignored;
  const stdfs::path disk = stdfs::path(folder).parent_path();
  if (!stdfs::is_directory(disk, ignored))
    return Error(ErrorCode::kNotFound, disk.string() + " is not a directory: create it, and mount the disk there");
  if (is_cairn_type(filesystem_of(folder)))
    return Error(ErrorCode::kInvalid, folder + " is on a mount of Cairn: mount the disk or the cluster elsewhere");
  Result<void> fits = check_disk_is_mounted(folder);
  if (fits) fits = check_data_place(folder);
  return fits ? check_visible(folder) : fits;
}

// Adds the data directory for "DISK" or "DISK=LABEL". It is not the mount point itself, which also exists while the
// disk is not mounted. DISK may also be a data directory, or one of those that are `used` already.
Result<void> add_disk(const std::string& named, const std::vector<std::string>& used, WantedChunkserver& wanted) {
  std::error_code ignored;
  const size_t at = stdfs::exists(named, ignored) ? std::string::npos : named.rfind('=');
  if (named.empty() || at == 0 || at == named.size() - 1)
    return Error(ErrorCode::kInvalid, "'" + named + "' is not a valid disk: use DIRECTORY or DIRECTORY=LABEL");
  const stdfs::path disk = without_trailing_slashes(stdfs::absolute(named.substr(0, at)).lexically_normal());
  const auto is_meant = [&disk](const std::string& configured) {
    const stdfs::path path = without_trailing_slashes(stdfs::path(configured).lexically_normal());
    return path == disk || path == disk / "cairn";
  };
  const auto known = std::ranges::find_if(used, is_meant);
  const stdfs::path unknown = stdfs::exists(disk / "IDENTITY", ignored) ? disk : disk / "cairn";
  const std::string folder = known != used.end() ? *known : unknown.string();
  if (known == used.end()) {
    if (Result<void> fits = check_new_directory(folder); !fits) return fits;
  }
  wanted.directories = united(wanted.directories, {folder});
  if (at != std::string::npos) wanted.directory_labels = united(wanted.directory_labels, {folder + named.substr(at)});
  return {};
}

// Waits until the server reports that it is healthy.
Task<Result<void>> wait_healthy(RealWorld& world, Address address) {
  const TimePoint until = world.clock().now() + kUpLimit;
  if (address.host_or_path == "0.0.0.0") address.host_or_path = "127.0.0.1";
  if (address.host_or_path == "::") address.host_or_path = "::1";
  TaskGroup pauses(world.executor(), world.clock());
  while (true) {
    Result<HttpAnswer> answer =
        co_await ask_http(world, address, "/health", world.clock().now() + std::chrono::seconds(2));
    if (answer && answer->status == 200) co_return Result<void>();
    Result<void> slept = co_await pauses.sleep_for(kLookAgain);
    if (!slept || world.clock().now() >= until)
      co_return answer ? Error(ErrorCode::kTimeout, answer->body.substr(0, answer->body.find_last_not_of('\n') + 1))
                       : answer.error();
  }
}

Task<Result<void>> connect_to(RealWorld& world, Address address) {
  const auto stream = co_await world.plain_transport().connect(std::move(address), world.clock().now() + kAskLimit);
  co_return stream ? Result<void>() : stream.error();
}

Result<WantedChunkserver> wanted_chunkserver(const RoleJoin& join, const ConfigFile& config) {
  const Result<std::string> address = join.address_here(!config.is_new(), kChunkserverPort);
  if (!address) return address.error();
  WantedChunkserver wanted{
      .address = *address, .domain = join.options.domain, .labels = united({}, join.options.labels)};
  for (const std::string& disk : join.options.disks) {
    const Result<void> added = add_disk(disk, config.list("store.directories"), wanted);
    if (!added) return added.error();
  }
  if (join.options.disks.empty() && config.list("store.directories").empty())
    wanted.directories = {std::string(kServerDataFolder) + "/chunks"};
  if (join.options.index.empty()) return wanted;
  wanted.index = (stdfs::absolute(join.options.index) / "cairn-index").lexically_normal().string();
  if (wanted.index == config.text("store.index")) return wanted;
  if (const Result<void> fits = check_new_directory(wanted.index); !fits) return fits.error();
  join.report.warning("if the disk below " + wanted.index +
                      " fails, all hard disks of this chunkserver are lost with it: use a mirror (RAID 1). See "
                      "hard-disks.md");
  return wanted;
}

Result<void> make_data_directory(const RoleJoin& join, const std::string& folder) {
  const bool has_data = ::access((folder + "/IDENTITY").c_str(), F_OK) == 0;
  const Result<void> made = has_data ? give_with_files(folder) : give_to_servers(folder);
  if (!made || !is_on_system_disk(folder)) return made;
  if (join.options.disks.empty()) {
    join.report.warning(
        "data will be stored in " + folder +
        ", on the system disk; join.md explains how to add disks, and administration.md how to remove this one");
  } else {
    join.report.step("note: " + folder + " is on the system disk");
  }
  return {};
}

// The chunkserver is healthy even if its machine has another address by now. Behind NAT, the right address may not
// answer from here either, so --address overrules this check.
Result<std::string> chunkserver_outcome(const RoleJoin& join, const std::string& address) {
  const Result<Address> parsed = parse_address(address);
  if (!parsed || run_on_loop(connect_to, *parsed)) return "the chunkserver " + address + " is up";
  const std::string silent = "the chunkserver runs, but this machine cannot reach it at " + address;
  if (!join.options.address.empty()) return silent + "; 'cairn status' shows whether the masters can";
  return Error(
      ErrorCode::kUnavailable,
      silent +
          ". If the machine's address has changed, repeat 'cairn join' with --restart --address NEW_ADDRESS. If it is "
          "right, as behind NAT, confirm it with --address");
}

}  // namespace

Result<ConfigFile> plan_chunkserver(const RoleJoin& join) {
  Result<ConfigFile> config = load_server_config("chunkserver");
  if (!config) return config;
  const Result<WantedChunkserver> wanted = wanted_chunkserver(join, *config);
  if (!wanted) return wanted.error();
  const SystemdUnit unit("cairn-chunkserver");
  Result<void> done = configure_chunkserver(*config, *wanted);
  if (join.options.metrics) open_metrics(*config, "chunkserver", kChunkserverPort + 1);
  if (done) done = join.check_changes(*config, unit);
  if (!done) return done.error();
  // A running chunkserver learns new masters, so a renewal need not ask for a restart.
  const bool will_start = join.options.restart || !unit.has_process();
  if ((join.installs && will_start) || config->list("chunkserver.masters").empty())
    config->extend_list("chunkserver.masters", addresses_in(to_text(join.masters)));
  if (join.options.compress) config->extend_list("store.compress", {"all"});
  return config;
}

Result<std::string> join_as_chunkserver(RoleJoin& join, ConfigFile config) {
  const Result<ConfigFile> before = load_server_config("chunkserver");
  if (!before) return before.error();
  const std::vector<std::string> used = before->list("store.directories");
  Result<void> done;
  // A used directory that is missing must stay so: its disk is not mounted.
  for (const std::string& folder : config.list("store.directories")) {
    if (done && std::ranges::count(used, folder) == 0) done = make_data_directory(join, folder);
  }
  const std::string index = config.text("store.index");
  if (done && index != before->text("store.index")) done = give_with_files(index);
  if (done) done = join.save(config);
  if (done) done = join.install_certificate();
  if (done) done = join.start(SystemdUnit("cairn-chunkserver"), config.path());
  const Result<Address> http = parse_address(config.text("chunkserver.http"));
  if (done && http) done = run_on_loop(wait_healthy, *http);
  if (!done) return done.error();
  return chunkserver_outcome(join, configured_address(config, "chunkserver"));
}

}  // namespace cairn
