#include "fs/admin/setup/join.h"

#include <cctype>
#include <cstdio>
#include <filesystem>
#include <fmt/format.h>
#include <grp.h>
#include <memory>
#include <netdb.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/config.h"
#include "common/http/http_client.h"
#include "common/runtime/data_place.h"
#include "common/runtime/task_group.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/admin/trees/mounted_directory.h"
#include "fs/mount/exec_arguments.h"

namespace cairn {

namespace {

namespace stdfs = std::filesystem;

constexpr uint16_t kChunkserverPort = 9410;
constexpr Duration kUpLimit = std::chrono::seconds(60);
constexpr Duration kGroupLimit = std::chrono::minutes(10);
constexpr const char* kConfigFolder = "/etc/cairn/";
constexpr const char* kDataFolder = "/var/lib/cairn";

// Runs a program that writes to our standard output.
Result<void> run_program(std::vector<std::string> words) {
  const std::vector<char*> argv = argument_pointers(words);
  const pid_t child = ::fork();
  if (child < 0) return errno_error("starting " + words.front());
  if (child == 0) {
    ::execvp(argv[0], argv.data());
    ::_exit(127);
  }
  int status = 0;
  ::waitpid(child, &status, 0);
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return {};
  return Error(ErrorCode::kIo, fmt::format("'{}' failed", fmt::join(words, " ")));
}

// The address from which this machine reaches the masters.
Result<std::string> own_address(const std::vector<Address>& masters) {
  for (const Address& master : masters) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_DGRAM;
    addrinfo* found = nullptr;
    if (::getaddrinfo(master.host_or_path.c_str(), std::to_string(master.port).c_str(), &hints, &found) != 0) continue;
    std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(found, &::freeaddrinfo);
    for (const addrinfo* to = found; to != nullptr; to = to->ai_next) {
      const int fd = ::socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
      sockaddr_storage own{};
      socklen_t size = sizeof own;
      char text[NI_MAXHOST];
      // Connecting a datagram socket sends nothing.
      const bool known =
          fd >= 0 && ::connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
          ::getsockname(fd, reinterpret_cast<sockaddr*>(&own), &size) == 0 &&
          ::getnameinfo(reinterpret_cast<sockaddr*>(&own), size, text, sizeof text, nullptr, 0, NI_NUMERICHOST) == 0;
      if (fd >= 0) ::close(fd);
      if (known) return own.ss_family == AF_INET6 ? "[" + std::string(text) + "]" : std::string(text);
    }
  }
  return Error(ErrorCode::kNotFound,
               "no route to the masters at " + to_text(masters) + ": specify this machine's address with --address");
}

// Adds the default port if --address has none.
Result<std::string> address_here(const JoinOptions& options, const std::vector<Address>& masters, uint16_t port) {
  if (parse_address(options.address)) return options.address;
  Result<std::string> host = options.address.empty() ? own_address(masters) : options.address;
  if (!host) return host;
  const std::string address = fmt::format("{}:{}", *host, port);
  if (!parse_address(address))
    return Error(ErrorCode::kInvalid, "'" + options.address + "' is not a valid address: use HOST or HOST:PORT");
  return address;
}

// All addresses of this machine, IPv4 or IPv6.
std::string listen_on(const std::string& address) {
  return fmt::format("{}:{}", address.starts_with('[') ? "[::]" : "0.0.0.0", parse_address(address)->port);
}

bool can_write(const passwd& user, const std::string& folder) {
  const pid_t child = ::fork();
  if (child == 0) {
    const bool is_user = ::setgroups(0, nullptr) == 0 && ::setgid(user.pw_gid) == 0 && ::setuid(user.pw_uid) == 0;
    ::_exit(is_user && ::access(folder.c_str(), W_OK) == 0 ? 0 : 1);
  }
  int status = 0;
  return child > 0 && ::waitpid(child, &status, 0) == child && status == 0;
}

Result<void> give_to_servers(const std::string& folder) {
  const passwd* user = ::getpwnam("cairn");
  if (user == nullptr)
    return Error(ErrorCode::kNotFound,
                 "the user 'cairn' does not exist: install the package cairn, or run systemd-sysusers");
  std::error_code failed;
  stdfs::create_directories(folder, failed);
  if (failed) return errno_error("making " + folder, failed);
  if (::chown(folder.c_str(), user->pw_uid, user->pw_gid) != 0) return errno_error("chown of " + folder);
  if (can_write(*user, folder)) return {};
  return Error(ErrorCode::kAccess, folder +
                                       ": the user 'cairn' cannot write there. Check the modes of the directories "
                                       "above it: namei -m " +
                                       folder);
}

// An error if the chunkserver's unit, with the administrator's changes, hides the directory from the chunkserver.
Result<void> check_visible(const std::string& folder) {
  std::optional<HiddenPlace> place = place_units_hide(folder);
  if (!place) return {};
  const std::string show = "systemctl show --value --property=" + place->setting + " cairn-chunkserver 2>/dev/null";
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> output(::popen(show.c_str(), "re"), ::pclose);
  char value[16] = "";
  const bool known = output && std::fgets(value, sizeof value, output.get()) != nullptr && value[0] != '\n';
  if (!known || std::string_view(value).starts_with("no")) return {};
  return hidden_from_service(folder, *place);
}

struct DataDirectories {
  std::vector<std::string> all, labels;  // in the format of the configuration
};

// Creates a directory on each disk. Not the mount point itself: it also exists while the disk is not mounted.
// "DISK=LABEL" assigns a label.
Result<DataDirectories> make_directories(const std::vector<std::string>& disks, const JoinReport& report) {
  struct stat root{};
  (void)::stat("/", &root);
  if (disks.empty()) {
    const std::string folder = std::string(kDataFolder) + "/chunks";
    Result<void> made = give_to_servers(folder);
    if (!made) return made.error();
    struct stat status{};
    if (::stat(folder.c_str(), &status) == 0 && status.st_dev == root.st_dev)
      report.warning("data will be stored in " + folder +
                     ", on the system disk; to use other disks: cairn join --force --disk DIRECTORY");
    return DataDirectories{.all = {folder}, .labels = {}};
  }
  DataDirectories out;
  for (const std::string& named : disks) {
    struct stat status{};
    const size_t at = ::stat(named.c_str(), &status) == 0 ? std::string::npos : named.rfind('=');
    const std::string disk = named.substr(0, at);
    if (::stat(disk.c_str(), &status) != 0 || !S_ISDIR(status.st_mode))
      return Error(ErrorCode::kNotFound, disk + " is not a directory: create it, and mount the disk there");
    if (status.st_dev == root.st_dev) report.step("note: " + disk + " is on the system disk");
    out.all.push_back(stdfs::absolute(disk).lexically_normal() / "cairn");
    Result<void> made = check_data_place(out.all.back());
    if (made) made = check_visible(out.all.back());
    if (made) made = give_to_servers(out.all.back());
    if (!made) return made.error();
    if (at != std::string::npos) out.labels.push_back(out.all.back() + named.substr(at));
  }
  return out;
}

Result<void> start_unit(const std::string& unit, const JoinReport& report) {
  if (!stdfs::exists("/run/systemd/system"))
    return Error(ErrorCode::kNotSupported,
                 "systemd is not running: the configuration is complete, start " + unit + " by hand");
  report.step("starting " + unit);
  return run_program({"systemctl", "enable", "--now", unit});
}

// Waits until the server reports that it is healthy.
Task<Result<void>> wait_healthy(RealWorld& world, uint16_t port) {
  const TimePoint until = world.clock().now() + kUpLimit;
  const Address address{.host_or_path = "127.0.0.1", .port = port};
  TaskGroup pauses(world.executor(), world.clock());
  while (true) {
    Result<HttpAnswer> answer =
        co_await ask_http(world, address, "/health", world.clock().now() + std::chrono::seconds(2));
    if (answer && answer->status == 200) co_return Result<void>();
    Result<void> slept = co_await pauses.sleep_for(std::chrono::milliseconds(200));
    if (!slept || world.clock().now() >= until)
      co_return answer ? Error(ErrorCode::kTimeout, answer->body) : answer.error();
  }
}

// ---------------------------------------------------------------- each role

Result<void> join_chunkserver(const JoinOptions& options, const std::vector<Address>& masters,
                              const JoinReport& report) {
  Result<std::string> address = address_here(options, masters, kChunkserverPort);
  if (!address) return address.error();
  Result<DataDirectories> directories = make_directories(options.disks, report);
  if (!directories) return directories.error();
  std::vector<std::string> texts;
  for (const Address& master : masters)
    texts.push_back(to_text({master}));
  std::string config = fmt::format(
      "# Made by cairn join. Every key: /usr/share/doc/cairn/config/chunkserver.toml\n"
      "[chunkserver]\nlisten = \"{}\"\nadvertise = {}\nmasters = {}\nhttp = \"127.0.0.1:{}\"\n",
      listen_on(*address), toml_text(*address), toml_list(texts), kChunkserverPort + 1);
  if (!options.domain.empty()) config += "domain = " + toml_text(options.domain) + "\n";
  if (!options.labels.empty()) config += "labels = " + toml_list(options.labels) + "\n";
  config += "[store]\ndirectories = " + toml_list(directories->all) + "\n";
  if (!directories->labels.empty()) config += "labels = " + toml_list(directories->labels) + "\n";
  Result<void> done = write_file(std::string(kConfigFolder) + "chunkserver.toml", config, 0644, options.force);
  if (done) done = start_unit("cairn-chunkserver", report);
  if (done) done = run_on_loop(wait_healthy, kChunkserverPort + 1);
  if (done) report.step("the chunkserver " + *address + " is up");
  return done;
}

// Uses the certificate that was just installed; commands would use one of an administrator or a client.
template <class Request>
Task<Result<void>> ask_as_master(RealWorld& world, std::vector<Address> masters, Request request, Duration limit,
                                 Duration attempt) {
  Result<std::shared_ptr<Credentials>> used = use_tls(world, client_tls_settings(), PeerRole::kMaster, {});
  if (!used) co_return used.error();
  auto reply = co_await ask_masters(world, std::move(masters), std::move(request), limit, attempt);
  co_return reply ? Result<void>() : reply.error();
}

Result<void> join_master(const JoinOptions& options, const std::vector<Address>& masters, const JoinReport& report) {
  Result<std::string> address = address_here(options, masters, kMasterPort);
  if (!address) return address.error();
  std::vector<Address> others;
  for (const Address& master : masters)
    if (master != *parse_address(*address)) others.push_back(master);
  const bool there = !others.empty() && run_on_loop(ask_as_master<MasterStatusRequest>, others, MasterStatusRequest{},
                                                    kAskLimit, kMasterAttempt);
  const bool first = masters.front() == *parse_address(*address);
  if (!there && !first)
    return Error(ErrorCode::kUnavailable, "no master answers at " + to_text(others) + ": run 'cairn join' on " +
                                              to_text({masters.front()}) + " first, which creates the cluster");
  const std::string config = fmt::format(
      "# Made by cairn join. Every key: /usr/share/doc/cairn/config/master.toml\n"
      "[master]\nfolder = \"{}/master\"\nlisten = \"{}\"\nadvertise = {}\nhttp = \"127.0.0.1:{}\"\n",
      kDataFolder, listen_on(*address), toml_text(*address), kMasterPort + 1);
  const std::string path = std::string(kConfigFolder) + "master.toml";
  Result<void> done = give_to_servers(kDataFolder);
  if (done) done = write_file(path, config, 0644, options.force);
  if (done) done = run_program({"cairn-master", "--config", path, "--prepare", there ? "--join" : "--init"});
  if (done) done = start_unit("cairn-master", report);
  if (done && there) {
    report.step("adding it to the other masters");
    done = run_on_loop(ask_as_master<AddMasterRequest>, others, AddMasterRequest{.address = *address}, kGroupLimit,
                       std::chrono::seconds(30));
  }
  if (done) report.step("the master " + *address + " is up" + (there ? "" : ": it created a new cluster"));
  return done;
}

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

Result<void> join_client(const JoinOptions& options, const std::vector<Address>& masters, const JoinReport& report) {
  if (options.mountpoint.empty()) {
    report.step("done; mount the cluster with 'cairn mount " + to_text(masters) + " DIRECTORY'");
    return {};
  }
  const std::string config = "CAIRN_MASTERS=" + to_text(masters) + "\n";
  Result<void> done = write_file(std::string(kConfigFolder) + "mount.conf", config, 0644, true);
  if (done) done = start_unit(mount_unit(options.mountpoint), report);
  if (done) report.step("mounted on " + options.mountpoint);
  return done;
}

}  // namespace

Result<void> join_cluster(const JoinToken& token, const JoinOptions& options, const JoinReport& report) {
  Result<std::vector<Address>> masters = parse_masters(token.masters);
  if (!masters) return masters.error();
  if (::geteuid() != 0)
    return Error(ErrorCode::kPermission, "must run as root: it writes to /etc/cairn and starts a systemd unit");
  Result<void> done = take_certificate(token, kSystemTlsFolder, options.force);
  if (done && token.role == PeerRole::kMaster) done = join_master(options, *masters, report);
  if (done && token.role == PeerRole::kChunkserver) done = join_chunkserver(options, *masters, report);
  if (done && token.role == PeerRole::kClient) done = join_client(options, *masters, report);
  if (done && token.role == PeerRole::kAdmin) report.step("done; 'cairn status' shows the cluster");
  return done;
}

}  // namespace cairn
