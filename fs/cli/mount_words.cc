#include "fs/cli/mount_words.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <fmt/format.h>
#include <optional>

#include "common/base/quantity.h"
#include "common/base/units.h"
#include "common/runtime/resource_limits.h"
#include "fs/cli/exit_status.h"
#include "fs/cli/typed_values.h"

namespace cairn {

namespace {

// Options of mount(8) itself, and options that describe what a Cairn mount always does (access times are written
// lazily). Unsupported options, such as sync, mand, remount and nosymfollow, are refused.
constexpr std::array kWithoutEffect = {
    "defaults", "rw",       "auto",       "noauto", "_netdev", "nofail", "nouser",
    "async",    "lazytime", "nolazytime", "silent", "loud",    "nomand", "noiversion",
};

// mount(8) has a pair of options for each rule about access times. The default is relatime.
bool take_access_times(MountOptions& mount, std::string_view option) {
  constexpr std::array kRelative = {"atime", "relatime", "norelatime", "nostrictatime"};
  if (option == "diratime" || option == "nodiratime") {
    mount.client.directory_access_times = option == "diratime";
    return true;
  }
  if (option == "noatime") {
    mount.client.access_times = AccessTimeRule::kNever;
  } else if (option == "strictatime") {
    mount.client.access_times = AccessTimeRule::kStrict;
  } else if (std::ranges::find(kRelative, option) != kRelative.end()) {
    mount.client.access_times = AccessTimeRule::kRelative;
  } else {
    return false;
  }
  mount.no_atime = option == "noatime";
  return true;
}

// Memory for everything that the mount knows about one file: see bench/results.md, "Memory of a mount".
constexpr uint64_t kBytesPerEntry = 1 * kKiB;
constexpr uint64_t kCacheMinBytes = 1 * kMiB;
constexpr uint64_t kCacheDefaultMinBytes = 64 * kMiB;
constexpr uint64_t kCacheDefaultMaxBytes = 1 * kGiB;  // a million leases: as many as a master gives one session
constexpr uint64_t kPartOfMachine = 32;
constexpr uint64_t kWriteBufferPart = 8;
constexpr uint64_t kWriteBufferMinBytes = 8 * kMiB;
constexpr uint64_t kWriteBufferMaxBytes = 32 * kGiB;  // see StateMemory::create()
constexpr uint64_t kReadAheadPart = 16;
constexpr size_t kHostBytesMax = 253;

uint64_t cache_entries_for(uint64_t memory_bytes) {
  return std::max(memory_bytes, kCacheMinBytes) / kBytesPerEntry;
}

bool is_without_effect(std::string_view option) {
  // TLS encrypts file data with both values of tls_data.
  return option.empty() || option == "tls_data=encrypted" || option == "tls_data=authenticated" ||
         option.starts_with("x-") || option.starts_with("X-") || option.starts_with("comment=") ||
         std::ranges::find(kWithoutEffect, option) != kWithoutEffect.end();
}

Error bad_option(std::string_view option, std::string_view remedy) {
  return Error(ErrorCode::kInvalid, fmt::format("mount option '{}': {}", option, remedy));
}

// Parses an option "name=SIZE".
Result<uint64_t> bytes_of(std::string_view option, uint64_t least, uint64_t most = UINT64_MAX) {
  Result<uint64_t> bytes = parse_typed_bytes(option.substr(option.find('=') + 1));
  if (!bytes || (*bytes == 0 && least > 0)) return bad_option(option, "use a size such as 256MiB");
  if (*bytes < least) return bad_option(option, "use at least " + format_size(least));
  if (*bytes > most) return bad_option(option, "use at most " + format_size(most));
  return bytes;
}

bool is_timeout_option(std::string_view option) {
  return option.starts_with("master_timeout=") || option.starts_with("mount_timeout=");
}

// Parses an option "name=DURATION".
Result<Duration> seconds_of(std::string_view option) {
  const Result<uint32_t> seconds = parse_timeout_s(option.substr(option.find('=') + 1));
  if (!seconds) return bad_option(option, seconds.error().context);
  return std::chrono::seconds(*seconds);
}

Result<void> take_bytes(uint64_t& to, std::string_view option, uint64_t least, uint64_t most = UINT64_MAX) {
  Result<uint64_t> bytes = bytes_of(option, least, most);
  if (!bytes) return bytes.error();
  to = *bytes;
  return {};
}

bool is_selinux_option(std::string_view option) {
  constexpr std::array kNames = {"context=", "fscontext=", "defcontext=", "rootcontext="};
  return std::ranges::any_of(kNames, [option](const char* name) { return option.starts_with(name); });
}

// The kernel gets the label in quotes, so that its commas cannot begin further options.
Result<void> take_selinux_option(MountOptions& mount, std::string_view option) {
  const std::string_view name = option.substr(0, option.find('=') + 1);
  std::string_view label = option.substr(name.size());
  if (label.size() >= 2 && label.starts_with('"') && label.ends_with('"')) label = label.substr(1, label.size() - 2);
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view("_:.,-").contains(static_cast<char>(c));
  };
  if (!label.contains(':') || !std::ranges::all_of(label, is_plain))
    return bad_option(option, "use an SELinux label such as system_u:object_r:container_file_t:s0");
  std::erase_if(mount.selinux_options, [name](const std::string& earlier) { return earlier.starts_with(name); });
  mount.selinux_options.push_back(fmt::format("{}\"{}\"", name, label));
  return {};
}

// Options that decide which copies the mount reads.
Result<void> take_nearness(ClientOptions& client, std::string_view option) {
  const std::string_view value = option.substr(option.find('=') + 1);
  if (option.starts_with("reads=")) {
    client.reads_near = value == "near";
    return value == "near" || value == "spread" ? Result<void>() : bad_option(option, "use reads=near or reads=spread");
  }
  client.domain = value;
  if (value.size() <= kDomainBytesMax) return {};
  return bad_option(option, fmt::format("use at most {} bytes, such as room-1/rack-2", kDomainBytesMax));
}

// Options for the memory, threads and disk that the mount uses.
Result<void> take_resource(ClientOptions& client, std::string_view option) {
  if (option.starts_with("read_ahead=")) return take_bytes(client.read_ahead_bytes, option, 0);
  if (option.starts_with("write_buffer="))
    return take_bytes(client.write_buffer_bytes, option, kWriteBufferMinBytes, kWriteBufferMaxBytes);
  if (option.starts_with("cache_size="))
    return take_bytes(client.disk_cache.bytes, option, kDiskCacheBytesMin, kDiskCacheBytesMax);
  if (option.starts_with("cache_dir=")) {
    client.disk_cache.folder = option.substr(option.find('=') + 1);
    return client.disk_cache.folder.starts_with('/') ? Result<void>() : bad_option(option, "use an absolute path");
  }
  if (option.starts_with("cache=")) {
    Result<uint64_t> bytes = bytes_of(option, 1);
    if (!bytes) return bytes.error();
    client.cache_entries = cache_entries_for(*bytes);
    return {};
  }
  if (option.starts_with("threads=")) {
    client.threads = parse_decimal<uint32_t>(option.substr(option.find('=') + 1)).value_or(0);
    if (client.threads >= 1 && client.threads <= kIoThreadsMax) return {};
    return bad_option(option, fmt::format("use 1 to {}", kIoThreadsMax));
  }
  return Error(ErrorCode::kInvalid, "unknown mount option '" + std::string(option) + "'");
}

}  // namespace

uint64_t default_cache_entries() {
  return cache_entries_for(part_of_memory(kPartOfMachine, kCacheDefaultMinBytes, kCacheDefaultMaxBytes));
}

uint64_t default_read_ahead_bytes() {
  return part_of_memory(kReadAheadPart, kWriteBufferMinBytes, ClientOptions().read_ahead_bytes);
}

uint64_t default_write_buffer_bytes() {
  return part_of_memory(kWriteBufferPart, kWriteBufferMinBytes, ClientOptions().write_buffer_bytes);
}

std::vector<std::string_view> split_mount_options(std::string_view list) {
  std::vector<std::string_view> options;
  while (!list.empty()) {
    const size_t value = list.find('=') + 1;
    const bool quoted = is_selinux_option(list) && list.substr(value).starts_with('"');
    const size_t end = std::min(list.find(',', quoted ? list.find('"', value + 1) : 0), list.size());
    options.push_back(list.substr(0, end));
    list.remove_prefix(std::min(end + 1, list.size()));
  }
  return options;
}

Result<void> take_mount_option(MountOptions& mount, std::string_view option) {
  if (option == "rw") {
    mount.client.read_only = false;
  } else if (option == "ro") {
    mount.client.read_only = true;
  } else if (option == "nosuid" || option == "suid") {
    mount.no_suid = option == "nosuid";
  } else if (option == "nodev" || option == "dev") {
    mount.no_dev = option == "nodev";
  } else if (option == "noexec" || option == "exec") {
    mount.no_exec = option == "noexec";
  } else if (option == "user" || option == "users") {
    mount.no_suid = mount.no_dev = mount.no_exec = true;  // implied, unless a later option overrides it (mount(8))
  } else if (option == "owner" || option == "group") {
    mount.no_suid = mount.no_dev = true;
  } else if (option.starts_with("subdir=")) {
    mount.subdir = option.substr(7);
  } else if (option == "allow_other" || option == "no_allow_other") {
    mount.allow_other = option == "allow_other";
  } else if (is_timeout_option(option)) {
    Result<Duration> seconds = seconds_of(option);
    if (!seconds) return seconds.error();
    (option.starts_with("mount") ? mount.client.connect_timeout : mount.client.request_timeout) = *seconds;
  } else if (option == "hard" || option == "soft") {
    mount.client.hard = option == "hard";
    mount.chose_hardness = true;
  } else if (option == "mount_anyway" || option == "nomount_anyway") {
    mount.client.mount_anyway = option == "mount_anyway";
  } else if (option == "names=local" || option == "names=sync" || option == "dirsync") {
    mount.client.names_local = option == "names=local";
    mount.chooses_names = false;
  } else if (option == "jobs=groups" || option == "jobs=handles") {
    mount.client.jobs_are_handles = option == "jobs=handles";
  } else if (option == "gate" || option == "nogate") {
    mount.wants_gate = option == "gate";
  } else if (option == "admin" || option == "noadmin") {
    mount.client.no_admin = option == "noadmin";
  } else if (option.starts_with("host=")) {
    mount.client.host = option.substr(5);
    if (mount.client.host.empty() || mount.client.host.size() > kHostBytesMax)
      return bad_option(option, "use a name of 1 to 253 bytes");
  } else if (option.starts_with("domain=") || option.starts_with("reads=")) {
    return take_nearness(mount.client, option);
  } else if (option == "restart" || option == "norestart") {
    mount.restart = option == "restart";
  } else if (option == "inotify" || option == "inotify=all") {
    mount.inotify = option == "inotify" ? InotifyMode::kWatched : InotifyMode::kAll;
  } else if (option == "noinotify") {
    mount.inotify = InotifyMode::kOff;
  } else if (option == "acl" || option == "noacl") {
    mount.kernel.acls = option == "acl";
  } else if (option == "kernel=6.1") {
    // These features need Linux 6.16, 6.18 and 6.6.
    mount.kernel.checks_setattr = mount.kernel.prune = mount.kernel.direct_mmap = false;
    // These need 6.2 and 6.12. O_TMPFILE came with 6.1.
    mount.kernel.expire_only = mount.kernel.idmap = false;
  } else if (option == "tls=auto" || option == "tls=on" || option == "tls=off") {
    mount.tls.mode = option.substr(4);
  } else if (option.starts_with("tls_dir=")) {
    mount.tls_folders.insert(mount.tls_folders.begin(), std::string(option.substr(8)));
  } else if (is_selinux_option(option)) {
    return take_selinux_option(mount, option);
  } else if (!take_access_times(mount, option) && !is_without_effect(option)) {
    return take_resource(mount.client, option);
  }
  return {};
}

std::vector<std::string> mount_helper_arguments(const std::vector<std::string>& arguments) {
  std::vector<std::string> out = {"mount"};
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    bool flags =
        argument.size() > 1 && argument[0] == '-' && argument.find_first_not_of("sfnv", 1) == std::string::npos;
    const bool has_value = i + 1 < arguments.size();
    if ((argument == "-o" || argument == "-N") && has_value) {
      out.push_back(argument);
      out.push_back(arguments[++i]);  // a value, even if it starts with '-'
    } else if (argument == "-t" && has_value) {
      ++i;  // Cairn has no subtypes
    } else if (flags) {
      if (argument.find('s') != std::string::npos) out.emplace_back("--sloppy");
      if (argument.find('f') != std::string::npos) out.emplace_back("--fake");
    } else {
      out.push_back(argument);
    }
  }
  return out;
}

int mount_helper_status(int status) {
  constexpr int kIncorrectInvocation = 1;  // mount(8), "exit status"
  constexpr int kMountFailure = 32;
  if (status == kExitOk) return 0;
  return status == kExitUsage ? kIncorrectInvocation : kMountFailure;
}

}  // namespace cairn
