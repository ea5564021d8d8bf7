#include "fs/mount/user_mount.h"

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <ranges>
#include <sstream>
#include <sys/stat.h>
#include <unistd.h>

namespace cairn {

namespace {

constexpr const char* kFuseConf = "/etc/fuse.conf";
constexpr const char* kUsualHelper = "/usr/bin/fusermount3";  // libfuse tries this first, then PATH

// The helper that libfuse will call; empty if there is none.
std::string find_helper() {
  if (::access(kUsualHelper, X_OK) == 0) return kUsualHelper;
  const char* path = std::getenv("PATH");
  std::istringstream folders(path != nullptr ? path : "");
  for (std::string folder; std::getline(folders, folder, ':');) {
    std::string program = folder + "/fusermount3";
    if (::access(program.c_str(), X_OK) == 0) return program;
  }
  return {};
}

Result<void> check_helper() {
  std::string helper = find_helper();
  if (helper.empty())
    return Error(ErrorCode::kNotFound, "fusermount3 not found, so only root can mount: install the package fuse3");
  struct stat found{};
  bool as_root = ::stat(helper.c_str(), &found) == 0 && found.st_uid == 0 && (found.st_mode & S_ISUID) != 0;
  if (as_root) return {};
  return Error(ErrorCode::kPermission,
               helper + " has no set-uid bit, so only root can mount: reinstall the package fuse3");
}

}  // namespace

bool allows_allow_other(std::string_view fuse_conf) {
  constexpr std::string_view kBlanks = " \t\r";
  for (auto part : fuse_conf | std::views::split('\n')) {
    std::string_view line(part);
    line = line.substr(0, line.find('#'));
    size_t first = line.find_first_not_of(kBlanks);
    if (first == line.npos) continue;
    line = line.substr(first, line.find_last_not_of(kBlanks) - first + 1);
    if (line == "user_allow_other") return true;
  }
  return false;
}

Result<void> check_user_mount(const std::string& mountpoint, bool allow_other) {
  if (::geteuid() == 0) return {};
  Result<void> helper = check_helper();
  if (!helper) return helper;
  struct stat found{};
  if (::stat(mountpoint.c_str(), &found) != 0) return errno_error("mountpoint " + mountpoint);
  if (::access(mountpoint.c_str(), W_OK) != 0)
    return Error(ErrorCode::kPermission,
                 "mountpoint " + mountpoint + ": ordinary users can mount only on directories that they can write to");
  if ((found.st_mode & S_ISVTX) != 0 && found.st_uid != ::getuid())
    return Error(ErrorCode::kPermission,
                 "mountpoint " + mountpoint + " has the sticky bit and belongs to another user");
  if (!allow_other) return {};
  std::ifstream file(kFuseConf);
  std::string text{std::istreambuf_iterator<char>(file), {}};
  if (allows_allow_other(text)) return {};
  return Error(
      ErrorCode::kPermission,
      std::string("ordinary users can use allow_other only if root adds the line user_allow_other to ") + kFuseConf);
}

}  // namespace cairn
