#include "fs/admin/mounts/mount_tools.h"

#include <algorithm>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <string_view>
#include <utility>
#include <vector>

#include "common/runtime/posix_disk.h"

namespace cairn {

namespace {

// The fields of the last line with `event` from a process.
std::optional<std::string_view> last_line_of(std::string_view log, std::string_view event, pid_t process) {
  const std::string end = fmt::format(" pid={}", process);
  for (size_t at = log.rfind(event); at != log.npos && at > 0; at = log.rfind(event, at - 1)) {
    std::string_view line = log.substr(at + event.size());
    line = line.substr(0, line.find('\n'));
    if (line.ends_with(end)) return line.substr(0, line.size() - end.size());
  }
  return std::nullopt;
}

}  // namespace

Result<KernelMount> mount_with_device(const struct statx& file, const std::string& path) {
  const std::vector<KernelMount> mounts = kernel_mounts();
  auto found = std::ranges::find(mounts, device_number_of(file), &KernelMount::device_number);
  if (found == mounts.end()) return Error(ErrorCode::kNotFound, path + " is not on a Cairn mount");
  return *found;
}

Result<KernelMount> mount_of(const std::string& path) {
  std::filesystem::path part = path.empty() ? "." : path;
  struct statx found{};
  // Requests only the device, which needs neither an answer from the mount nor permissions.
  while (::statx(AT_FDCWD, part.c_str(), AT_STATX_DONT_SYNC, 0, &found) != 0) {
    if (part == "." || part == part.root_path()) return errno_error(path);
    part = part.has_parent_path() ? part.parent_path() : ".";
  }
  return mount_with_device(found, path);
}

std::optional<MountRecord> record_of(const KernelMount& mount) {
  Result<std::vector<MountRecord>> records = list_mounts(*make_posix_disk());
  if (!records) return std::nullopt;
  for (const KernelMount& place : kernel_mounts()) {
    if (place.device_number != mount.device_number) continue;
    auto record = std::ranges::find_if(
        *records, [&](const MountRecord& one) { return !one.left && one.mountpoint == place.mountpoint; });
    if (record != records->end()) return std::move(*record);
  }
  return std::nullopt;
}

// A watchdog that runs replaces or ends a stopped process.
Result<void> check_not_stopped(const MountRecord& record) {
  if (!is_stopped(record.guardian.pid) || !is_stopped(record.process.pid)) return {};
  return Error(ErrorCode::kBusy, fmt::format("the mount's processes are stopped; continue them with 'kill -CONT {} {}'",
                                             record.guardian.pid, record.process.pid));
}

Result<std::string> unwritten_at_end(Disk& disk, const MountRecord& record) {
  if (record.log_file.empty()) return std::string();
  Result<std::string> log = read_file(disk, record.log_file);
  if (!log) return log.error();
  // fs/mount/mount_process.cc logs what was left, then how it ended. The next mount at the same place may already write
  // to the same log.
  std::optional<std::string_view> ended = last_line_of(*log, " mount.ended ", record.process.pid);
  if (!ended) return Error(ErrorCode::kIo, "the mount's process has died; see " + record.log_file);
  if (ended->contains("clean=true")) return std::string();
  std::optional<std::string_view> reason = last_line_of(*log, " mount.not_flushed ", record.process.pid);
  return reason ? std::string(*reason) : "see " + record.log_file;
}

}  // namespace cairn
