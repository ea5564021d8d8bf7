#include "fs/mount/mount_registry.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <iterator>
#include <map>
#include <ranges>
#include <set>
#include <string_view>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "fs/fuse/leading_number.h"

namespace cairn {

namespace {

constexpr std::string_view kEnding = ".mount";
constexpr size_t kReadableBytes = 24;  // of the mountpoint, in file names: a socket's path has at most 107 bytes

// FNV-1a. Mountpoints with the same last component get different files.
uint64_t hash_of(std::string_view text) {
  uint64_t hash = 0xcbf29ce484222325;
  for (char c : text)
    hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  return hash;
}

std::string key_of(std::string_view mountpoint) {
  std::string readable;
  for (char c : mountpoint.substr(mountpoint.rfind('/') + 1)) {
    bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
    readable += plain ? c : '-';
  }
  return fmt::format("{}-{:016x}", readable.substr(0, kReadableBytes), hash_of(mountpoint));
}

// A path can contain a newline, but not a zero byte. So run files have the latter in its place.
std::string replaced(std::string_view text, char from, char to) {
  std::string out(text);
  std::ranges::replace(out, from, to);
  return out;
}

std::string to_text(const MountRecord& record) {
  const auto line = [](const std::string& path) { return replaced(path, '\n', '\0'); };
  return fmt::format(
      "mountpoint={}\nmasters={}\ncluster={}\npid={}\nstart_time={}\nguardian_pid={}\nguardian_start_time={}\n"
      "socket={}\nlog_file={}\nleft={:d}\nwatchdog_socket={}\ndevice_minor={}\ntls_folder={}\nmissing_features={}\n"
      "why_sync_names={}\n",
      line(record.mountpoint), record.masters, record.cluster, record.process.pid, record.process.start_time,
      record.guardian.pid, record.guardian.start_time, line(record.socket), line(record.log_file), record.left,
      line(record.watchdog_socket), record.device_number, line(record.tls_folder), record.missing_features,
      line(record.why_sync_names));
}

MountRecord from_text(std::string_view text, std::string path) {
  std::map<std::string, std::string, std::less<>> values;
  for (auto part : text | std::views::split('\n')) {
    std::string_view line(part);
    size_t equals = line.find('=');
    if (equals != line.npos) values.emplace(line.substr(0, equals), replaced(line.substr(equals + 1), '\0', '\n'));
  }
  return {.mountpoint = values["mountpoint"],
          .masters = values["masters"],
          .cluster = ClusterId(leading_number<uint64_t>(values["cluster"], 16)),
          .process = {leading_number<pid_t>(values["pid"]), leading_number<uint64_t>(values["start_time"])},
          .guardian = {leading_number<pid_t>(values["guardian_pid"]),
                       leading_number<uint64_t>(values["guardian_start_time"])},
          .socket = values["socket"],
          .log_file = values["log_file"],
          .path = std::move(path),
          .watchdog_socket = values["watchdog_socket"],
          .device_number = leading_number<uint32_t>(values["device_minor"]),
          .tls_folder = values["tls_folder"],
          .missing_features = values["missing_features"],
          .why_sync_names = values["why_sync_names"],
          .left = values["left"] == "1"};
}

}  // namespace

std::string absolute_mountpoint(const std::string& path) {
  std::error_code ignored;
  std::filesystem::path plain = std::filesystem::absolute(path, ignored).lexically_normal();
  if (!plain.has_filename()) plain = plain.parent_path();
  std::filesystem::path parent = std::filesystem::weakly_canonical(plain.parent_path(), ignored);
  return (parent / plain.filename()).string();
}

std::string mount_run_folder() {
  const char* given = std::getenv("CAIRN_RUN_DIR");
  if (given && *given) return given;
  if (::geteuid() == 0) return "/run/cairn/mounts";
  const char* runtime = std::getenv("XDG_RUNTIME_DIR");
  if (runtime && *runtime) return std::string(runtime) + "/cairn";
  // Not in /tmp, where another user could have created the directory before.
  const char* home = std::getenv("HOME");
  return std::string(home ? home : "") + "/.cache/cairn/mounts";
}

std::string watchdog_socket(pid_t watchdog) {
  // Processes in different PID namespaces can have the same id.
  const uint64_t started = find_process(watchdog).value_or(ProcessId{}).start_time;
  return fmt::format("{}/watchdog-{}-{}.sock", mount_run_folder(), watchdog, started);
}

bool is_served(const MountRecord& record) {
  return is_alive(record.process) || (!record.watchdog_socket.empty() && is_alive(record.guardian));
}

Result<std::vector<MountRecord>> list_mounts(Disk& disk) {
  std::vector<MountRecord> mounts;
  std::string folder = mount_run_folder();
  Result<std::vector<std::string>> names = disk.list(folder);
  if (names.failed_with(ErrorCode::kNotFound)) return mounts;
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!name.ends_with(kEnding)) continue;
    std::string path = folder + "/" + name;
    Result<std::string> text = read_file(disk, path);
    if (text.failed_with(ErrorCode::kNotFound)) continue;  // the mount has just ended
    if (!text) return text.error();
    MountRecord record = from_text(*text, path);
    if (is_served(record)) {
      mounts.push_back(std::move(record));
    } else {
      remove_mount_record(disk, record);
    }
  }
  return mounts;
}

Result<MountRecord> find_mount(Disk& disk, const std::string& mountpoint) {
  Result<std::vector<MountRecord>> mounts = list_mounts(disk);
  if (!mounts) return mounts.error();
  std::ranges::partition(*mounts, [](const MountRecord& record) { return !record.left; });
  std::string wanted = absolute_mountpoint(mountpoint);
  for (MountRecord& record : *mounts) {
    if (record.mountpoint == wanted) return std::move(record);
  }
  std::error_code failed;
  std::string followed = std::filesystem::canonical(mountpoint, failed).string();  // a symlink to the mountpoint
  for (MountRecord& record : *mounts) {
    if (!failed && record.mountpoint == followed) return std::move(record);
  }
  return Error(ErrorCode::kNotFound, wanted + " is not a Cairn mount with a running process");
}

std::vector<KernelMount> mounts_without_record(const std::vector<KernelMount>& mounts,
                                               const std::vector<MountRecord>& records) {
  std::set<uint32_t> recorded;  // devices: a mount may have several mountpoints (mount --bind)
  for (const KernelMount& mount : mounts) {
    if (std::ranges::find(records, mount.mountpoint, &MountRecord::mountpoint) != records.end())
      recorded.insert(mount.device_number);
  }
  std::vector<KernelMount> out;
  std::ranges::copy_if(mounts, std::back_inserter(out),
                       [&](const KernelMount& mount) { return !recorded.contains(mount.device_number); });
  return out;
}

void add_masters(std::vector<Address>& masters, std::string_view text) {
  for (auto part : text | std::views::split(',')) {
    Result<Address> master = parse_address(std::string_view(part));
    if (master && std::ranges::find(masters, *master) == masters.end()) masters.push_back(std::move(*master));
  }
}

MountRecord new_mount_record(const std::string& mountpoint, const std::string& masters) {
  std::string base = mount_run_folder() + "/" + key_of(mountpoint);
  return {.mountpoint = mountpoint,
          .masters = masters,
          .process = find_process(::getpid()).value_or(ProcessId{}),
          .guardian = find_process(::getppid()).value_or(ProcessId{}),
          .socket = base + ".sock",
          .log_file = base + ".log",
          .path = base + std::string(kEnding)};
}

MountRecord left_mount_record(const MountRecord& record) {
  MountRecord out = record;
  std::string base = fmt::format("{}/{}-{}", mount_run_folder(), key_of(record.mountpoint), record.process.pid);
  out.path = base + std::string(kEnding);
  out.socket = base + ".sock";
  out.watchdog_socket.clear();
  out.left = true;
  return out;
}

Result<void> write_mount_record(Disk& disk, const MountRecord& record) {
  Result<void> made = disk.make_folder(std::filesystem::path(record.path).parent_path().string());
  if (!made) return made;
  return write_file(disk, record.path, to_text(record));
}

void remove_mount_record(Disk& disk, const MountRecord& record) {
  for (const std::string& path : {record.path, record.socket, record.watchdog_socket}) {
    if (path.empty()) continue;
    Result<void> removed = disk.remove(path);
    if (!removed && removed.code() != ErrorCode::kNotFound) {
      log_warning("mount.stale_file", "path={} error={}", cairn::quoted(path),
                  cairn::quoted(removed.error().message()));
    }
  }
}

}  // namespace cairn
