#include "fs/mount/replay/watch_scan.h"

#include <array>
#include <cerrno>
#include <climits>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <optional>
#include <ranges>
#include <string>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/fuse/kernel_mount.h"
#include "fs/fuse/leading_number.h"

namespace cairn {
namespace {

constexpr int kHexadecimal = 16;
constexpr uint64_t kFanotifyReportsHandles = 0x600;  // FAN_REPORT_FID and FAN_REPORT_DIR_FID

// Returns the errno that has ended the listing, or 0.
int each_entry(const std::filesystem::path& directory, const auto& visit) {
  std::error_code failed;
  for (std::filesystem::directory_iterator entry(directory, failed), end; !failed && entry != end;
       entry.increment(failed))
    visit(entry->path());
  return failed.value();
}

int each_process(const auto& visit) {
  return each_entry("/proc", [&](const std::filesystem::path& process) {
    if (leading_number<uint32_t>(process.filename().native()) != 0) visit(process);
  });
}

// No value after an error, which errno then has.
std::optional<std::string> target_of_link(const std::filesystem::path& link) {
  std::array<char, PATH_MAX> target;
  const ssize_t bytes = ::readlink(link.c_str(), target.data(), target.size());
  if (bytes < 0) return std::nullopt;
  return std::string(target.data(), static_cast<size_t>(bytes));
}

bool is_shortage(int error) {
  return error == EMFILE || error == ENFILE || error == ENOMEM;
}

// Sends no request to any filesystem.
bool leads_to_device(const std::filesystem::path& link, uint32_t device_number) {
  struct statx found{};
  return ::statx(AT_FDCWD, link.c_str(), AT_STATX_DONT_SYNC, 0, &found) == 0 &&
         device_number_of(found) == device_number;
}

}  // namespace

// A line is like "inotify wd:1 ino:2a sdev:4b mask:fce" or "fanotify ino:2a sdev:4b mflags:0 mask:2". The major number
// of a FUSE mount is 0. A fanotify listener that gets descriptors does not count, because it cannot open ghosts.
void add_watches(std::string_view fdinfo, uint32_t device_number, std::vector<uint64_t>& inodes) {
  for (const auto part : std::views::split(fdinfo, '\n')) {
    const std::string_view line(part);
    const auto number_after = [line](std::string_view key) {
      const size_t at = line.find(key);
      return at == std::string_view::npos ? 0 : leading_number<uint64_t>(line.substr(at + key.size()), kHexadecimal);
    };
    if (line.starts_with("fanotify flags:") && (number_after(" flags:") & kFanotifyReportsHandles) == 0) return;
    if (number_after(" sdev:") == device_number && number_after(" ino:") != 0) inodes.push_back(number_after(" ino:"));
  }
}

// Other errors than a shortage are normal, because processes come and go. A process that has just ended gives EACCES.
Result<WatchScan> scan_watches(uint32_t device_number) {
  WatchScan found;
  int shortage = 0;
  const auto check = [&](int error, const std::filesystem::path& process) {
    if (is_shortage(error)) shortage = error;
    if ((error == EACCES || error == EPERM) && found.refused_process == 0 && ::access(process.c_str(), F_OK) == 0)
      found.refused_process = leading_number<uint32_t>(process.filename().native());
  };
  const auto scan_process = [&](const std::filesystem::path& process) {
    const auto scan_descriptor = [&](const std::filesystem::path& descriptor) {
      const std::optional<std::string> target = target_of_link(descriptor);
      if (!target) check(errno, process);
      if (target != "anon_inode:inotify" && target != "anon_inode:[fanotify]") return;
      std::ifstream file(process / "fdinfo" / descriptor.filename());
      if (!file) check(errno, process);
      std::string fdinfo;
      std::getline(file, fdinfo, '\0');
      add_watches(fdinfo, device_number, found.inodes);
      if (!found.inodes.empty() && found.inodes.back() != 0) found.inodes.push_back(0);
    };
    check(each_entry(process / "fd", scan_descriptor), process);
  };
  check(each_process(scan_process), {});
  if (shortage != 0) return errno_error("the search for watches in /proc", {shortage, std::generic_category()});
  return found;
}

// Bind mounts and containers show other paths. There, each directory of the mount with the same name counts.
bool is_directory_in_use(const std::string& mountpoint, uint32_t device_number, const std::string& directory) {
  const std::filesystem::path path = (std::filesystem::path(mountpoint) / directory).lexically_normal();
  const std::string inside = path.native() + '/', in_mount = mountpoint + '/';
  const std::string component = '/' + path.filename().native() + '/';
  bool is_used = false;
  const auto look_at = [&](const std::filesystem::path& link) {
    const std::string target = target_of_link(link).value_or("") + '/';
    if (target.starts_with(inside)) is_used = true;
    if (!target.starts_with(in_mount) && target.contains(component) && leads_to_device(link, device_number))
      is_used = true;
  };
  const int error = each_process([&](const std::filesystem::path& process) {
    if (is_used) return;
    for (const char* link : {"cwd", "root", "exe"})
      look_at(process / link);
    if (is_shortage(each_entry(process / "fd", look_at))) is_used = true;
  });
  return is_used || error != 0;
}

}  // namespace cairn
