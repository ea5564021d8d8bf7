// `cairn join` for a client, with or without a mount.
#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fmt/format.h>
#include <sys/statvfs.h>

#include "common/base/shell_word.h"
#include "common/runtime/data_place.h"
#include "fs/admin/cluster/masters.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/admin/setup/join_rules.h"
#include "fs/admin/setup/role_join.h"
#include "fs/admin/trees/mounted_directory.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn {

namespace {

namespace stdfs = std::filesystem;

// Escapes the path as `systemd-escape --path` does (systemd.unit(5)).
std::string mount_unit(const std::string& mountpoint) {
  const std::string path = without_trailing_slashes(stdfs::absolute(mountpoint).lexically_normal()).relative_path();
  std::string name;
  for (const char c : path) {
    const bool plain =
        std::isalnum(static_cast<uint8_t>(c)) != 0 || c == ':' || c == '_' || (c == '.' && !name.empty());
    name += c == '/' ? "-" : plain ? std::string(1, c) : fmt::format("\\x{:02x}", static_cast<uint8_t>(c));
  }
  return "cairn-mount@" + name;
}

// On such a mountpoint, the unit would fail and restart without end.
Result<void> check_mountpoint(const std::string& mountpoint) {
  std::error_code ignored;
  const std::string path = without_trailing_slashes(mountpoint);
  const stdfs::file_status status = stdfs::symlink_status(path, ignored);
  if (stdfs::is_symlink(status)) {
    return Error(ErrorCode::kInvalid,
                 mountpoint + " is a symbolic link: use its target, " + stdfs::read_symlink(path, ignored).string());
  }
  if (!stdfs::exists(status) || stdfs::is_directory(status)) return {};
  return Error(ErrorCode::kNotDirectory, mountpoint + " is not a directory: choose another mountpoint");
}

// The mount continues its list with the one next to its certificate, which has the token's masters. So one common
// address is enough.
Result<std::string> wanted_mount_conf(const RoleJoin& join, std::string text) {
  const std::vector<std::string> masters = addresses_in(to_text(join.masters));
  const std::vector<std::string> listed = mount_masters(text);
  if (listed.empty() || (join.installs && std::ranges::find_first_of(listed, masters) == listed.end()))
    text = with_mount_masters(text, masters);
  return join.options.domain.empty() ? Result<std::string>(text) : with_mount_domain(text, join.options.domain);
}

// The unit also mounts if no master answers.
Result<void> check_mount_works(const std::string& mountpoint) {
  struct statvfs space{};
  if (::statvfs(mountpoint.c_str(), &space) != 0)
    return errno_error(mountpoint + " is mounted, but does not work (see 'cairn doctor')");
  if (is_cairn_type(filesystem_of(stdfs::absolute(mountpoint)))) return {};
  return Error(ErrorCode::kBusy, fmt::format("the mount on {} was detached, or another filesystem covers it: run "
                                             "\"systemctl restart '{}'\" when it is idle",
                                             mountpoint, mount_unit(mountpoint)));
}

}  // namespace

Result<void> check_client(const RoleJoin& join, const std::vector<ConfigFile>& servers) {
  const std::string& mountpoint = join.options.mountpoint;
  Result<void> fits = check_mountpoint(mountpoint);
  if (const Result<std::string> text = wanted_mount_conf(join, ""); fits && !text) fits = text.error();
  for (const ConfigFile& server : servers) {
    if (fits && !mountpoint.empty()) fits = check_hides_no_data(mountpoint, server);
  }
  return fits;
}

Result<std::string> join_as_client(RoleJoin& join) {
  const JoinOptions& options = join.options;
  const std::string path = std::string(kConfigFolder) + "/mount.conf";
  if (options.mountpoint.empty()) {
    if (const Result<void> installed = join.install_certificate(); !installed) return installed.error();
    if (std::error_code ignored; stdfs::exists(path, ignored))
      return std::string("done; the mounts use the client's certificate");
    const std::string option = options.domain.empty() ? "" : " -o " + shell_word("domain=" + options.domain);
    return "done; mount the cluster with 'cairn mount " + to_text(join.masters) + " DIRECTORY" + option + "'";
  }
  const Result<std::string> before = read_if_exists(path);
  const Result<std::string> text = before ? wanted_mount_conf(join, *before) : before;
  if (!text) return text.error();
  Result<void> done;
  if (*text != *before) {
    join.changed = true;
    done = write_file(path, *text, 0644, true);
  }
  if (done) done = join.install_certificate();
  if (!done) return done.error();
  done = join.start(SystemdUnit(mount_unit(options.mountpoint)), path);
  if (done) done = check_mount_works(options.mountpoint);
  if (!done) return done.error();
  return "mounted on " + options.mountpoint;
}

}  // namespace cairn
