#include "fs/admin/setup/join.h"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fmt/format.h>
#include <grp.h>
#include <memory>
#include <netdb.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/shell_word.h"
#include "common/http/http_client.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/data_place.h"
#include "common/runtime/folder_owner.h"
#include "common/runtime/task_group.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/cluster/master_group.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/admin/setup/join_rules.h"
#include "fs/admin/setup/systemd_unit.h"
#include "fs/admin/trees/mounted_directory.h"

namespace cairn {

namespace {

namespace stdfs = std::filesystem;

constexpr Duration kUpLimit = std::chrono::seconds(60);
constexpr Duration kGroupLimit = std::chrono::minutes(10);
constexpr Duration kLookAgain = std::chrono::milliseconds(200);
constexpr const char* kConfigFolder = "/etc/cairn";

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
      if (!known) continue;
      const std::string host = own.ss_family == AF_INET6 ? "[" + std::string(text) + "]" : std::string(text);
      // Debian's /etc/hosts maps the machine's own name to a loopback address. Other machines need the name.
      const bool is_own_name =
          is_loopback_address(fmt::format("{}:{}", host, master.port)) && !is_loopback_address(to_text({master}));
      return is_own_name ? master.host_or_path : host;
    }
  }
  return Error(ErrorCode::kNotFound,
               "no route to the masters at " + to_text(masters) + ": specify this machine's address with --address");
}

// Adds the default port if --address has none. Empty: the configuration keeps its address.
Result<std::string> address_here(const JoinOptions& options, bool has_address, const std::vector<Address>& masters,
                                 uint16_t port) {
  if (options.address.empty() && has_address) return std::string();
  if (parse_address(options.address)) return options.address;
  Result<std::string> host = options.address.empty() ? own_address(masters) : options.address;
  if (!host) return host;
  const std::string address = fmt::format("{}:{}", *host, port);
  if (!parse_address(address))
    return Error(ErrorCode::kInvalid, "'" + options.address + "' is not a valid address: use HOST or HOST:PORT");
  return address;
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

// For a server's directory on a disk that has outlived its system, where the user `cairn` may have had another id.
Result<void> give_with_files(const std::string& folder) {
  const Result<void> given = give_to_servers(folder);
  return given ? FolderOwner(folder).give() : given;
}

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
  if (filesystem_of(folder) == "fuse.cairn")
    return Error(ErrorCode::kInvalid, folder + " is on a mount of Cairn: mount the disk or the cluster elsewhere");
  Result<void> fits = check_disk_is_mounted(folder);
  if (fits) fits = check_data_place(folder);
  return fits ? check_visible(folder) : fits;
}

// Adds the data directory for "DISK" or "DISK=LABEL". It is not the mount point itself, which also exists while the
// disk is not mounted. DISK may also be one of the directories that are `used` already.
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
  const std::string folder = known != used.end() ? *known : (disk / "cairn").string();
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
      co_return answer ? Error(ErrorCode::kTimeout, answer->body) : answer.error();
  }
}

Task<Result<void>> connect_to(RealWorld& world, Address address) {
  const auto stream = co_await world.plain_transport().connect(std::move(address), world.clock().now() + kAskLimit);
  co_return stream ? Result<void>() : stream.error();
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

Task<Result<SeenGroup>> look_as_master(RealWorld& world, std::vector<Address> masters) {
  Result<std::shared_ptr<Credentials>> used = use_tls(world, client_tls_settings(), PeerRole::kMaster, {});
  if (!used) co_return used.error();
  SeenGroup group = co_await look_at_masters(world, std::move(masters));
  co_return group;
}

// Waits until a master leads and the one at `own` answers. Returns whether that one is a voter.
Task<Result<bool>> wait_for_group(RealWorld& world, std::vector<Address> masters, Address own) {
  Result<std::shared_ptr<Credentials>> used = use_tls(world, client_tls_settings(), PeerRole::kMaster, {});
  if (!used) co_return used.error();
  const std::string address = to_text({own});
  masters.insert(masters.begin(), own);  // a master with several addresses appears with the first
  const TimePoint until = world.clock().now() + kUpLimit;
  TaskGroup pauses(world.executor(), world.clock());
  while (true) {
    const SeenGroup group = co_await look_at_masters(world, masters);
    const auto self = std::ranges::find_if(
        group.masters, [&address](const SeenMaster& master) { return master.address == address && master.says; });
    if (self != group.masters.end() && group.is_removed(*self)) {
      co_return Error(ErrorCode::kConflict, "the master " + address +
                                                " was removed, or has the data of another group: stop it, empty its "
                                                "directory, and join again");
    }
    if (self != group.masters.end() && group.leader)
      co_return self->is_voter() && self->member->master == self->says->master;
    Result<void> slept = co_await pauses.sleep_for(kLookAgain);
    if (slept && world.clock().now() < until) continue;
    co_return Error(ErrorCode::kUnavailable,
                    self == group.masters.end()
                        ? "the master does not answer at " + address + ": see 'journalctl -u cairn-master'"
                        : "the master " + address + " runs, but no master leads: see 'cairn master status'");
  }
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

// All units share mount.conf, so the existing ones would change too. Returns whether it has written the file.
Result<bool> make_new_mount_hard(const SystemdUnit& unit) {
  const std::string folder = "/etc/systemd/system/" + unit.name() + ".service.d";
  const std::string path = folder + "/cairn-hard.conf";
  std::error_code failed;
  if (unit.enabled() || unit.has_process() || stdfs::exists(path, failed)) return false;
  stdfs::create_directories(folder, failed);
  const Result<void> written =
      write_file(path,
                 "# Made by cairn join: calls wait for servers that are down. Remove this file "
                 "for a soft mount.\n[Service]\nEnvironment=CAIRN_MOUNT_HARD=1\n",
                 0644, true);
  if (!written) return written.error();
  return true;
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

// As the package does. Without the directory's group, the servers could not read their keys.
Result<void> restore_tls_folder() {
  if (::access(std::string(kSystemTlsFolder).c_str(), F_OK) == 0 || ::getgrnam("cairn") == nullptr) return {};
  return run_program({"install", "-d", "-m", "2755", "-g", "cairn", std::string(kSystemTlsFolder)});
}

Result<void> check_server_is_installed(PeerRole role) {
  if (role != PeerRole::kMaster && role != PeerRole::kChunkserver) return {};
  const std::string name = fmt::format("cairn-{}", to_string(role));
  if (SystemdUnit(name).property("LoadState") != "not-found") return {};
  return Error(ErrorCode::kNotFound, fmt::format("{0}.service does not exist: install the package {0}", name));
}

// One run of `cairn join`. Each role checks everything that it can before it changes anything.
class Join {
 public:
  Join(const JoinToken& token, std::vector<Address> masters, bool install, const JoinOptions& options,
       const JoinReport& report)
      : token_(token), masters_(std::move(masters)), install_(install), options_(options), report_(report) {}

  // These return the outcome, for the last line of the output.
  Result<std::string> as_chunkserver();
  Result<std::string> as_master();
  Result<std::string> as_client();
  Result<std::string> as_admin();
  bool changed() const { return changed_; }

 private:
  static Result<ConfigFile> load_config(const std::string& role);
  Result<WantedChunkserver> wanted_chunkserver(const ConfigFile& config) const;
  Result<void> make_directory(const std::string& folder) const;
  Result<std::string> chunkserver_outcome(const std::string& address) const;
  Result<bool> must_create_cluster(const Address& own, const std::vector<Address>& others, bool had_data) const;
  Result<void> install_certificate();
  Result<void> save(const ConfigFile& config);
  Result<void> start(const SystemdUnit& unit, const std::string& config_path);

  const JoinToken& token_;
  const std::vector<Address> masters_;
  const bool install_;  // the token is new to this machine. Otherwise its list of masters may be outdated
  const JoinOptions& options_;
  const JoinReport& report_;
  bool changed_ = false;
};

Result<ConfigFile> Join::load_config(const std::string& role) {
  return ConfigFile::load(fmt::format("{}/{}.toml", kConfigFolder, role),
                          fmt::format("# Made by cairn join. Every key: /usr/share/doc/cairn/config/{}.toml\n", role),
                          role == "master" ? "master.folder" : "");
}

Result<void> Join::install_certificate() {
  if (!install_) return {};
  changed_ = true;
  return take_certificate(token_, kSystemTlsFolder);
}

Result<void> Join::save(const ConfigFile& config) {
  const Result<bool> written = config.save();
  if (!written) return written.error();
  changed_ = changed_ || *written;
  return {};
}

Result<void> Join::start(const SystemdUnit& unit, const std::string& config_path) {
  if (unit.started_before_change_of(config_path)) {
    report_.warning(fmt::format(
        "{0} has changed since {1} started, and takes effect at its next start: run 'systemctl restart {1}' when {2}",
        config_path, unit.name(), token_.role == PeerRole::kClient ? "it is idle" : "'cairn ok-to-stop' allows it"));
  }
  const bool active = unit.active();
  if (active && unit.enabled()) return {};
  if (!active) report_.step("starting " + unit.name());
  const Result<void> started = unit.enable_and_start();
  changed_ = changed_ || !active || unit.enabled();
  return started;
}

Result<WantedChunkserver> Join::wanted_chunkserver(const ConfigFile& config) const {
  const Result<std::string> address = address_here(options_, !config.is_new(), masters_, kChunkserverPort);
  if (!address) return address.error();
  WantedChunkserver wanted{.address = *address, .domain = options_.domain, .labels = united({}, options_.labels)};
  for (const std::string& disk : options_.disks) {
    const Result<void> added = add_disk(disk, config.list("store.directories"), wanted);
    if (!added) return added.error();
  }
  if (options_.disks.empty() && config.list("store.directories").empty())
    wanted.directories = {std::string(kServerDataFolder) + "/chunks"};
  if (options_.index.empty()) return wanted;
  wanted.index = (stdfs::absolute(options_.index) / "cairn-index").lexically_normal().string();
  if (wanted.index == config.text("store.index")) return wanted;
  if (const Result<void> fits = check_new_directory(wanted.index); !fits) return fits.error();
  report_.warning("if the disk below " + wanted.index +
                  " fails, all hard disks of this chunkserver are lost with it: use a mirror (RAID 1). See "
                  "hard-disks.md");
  return wanted;
}

Result<void> Join::make_directory(const std::string& folder) const {
  const bool has_data = ::access((folder + "/IDENTITY").c_str(), F_OK) == 0;
  const Result<void> made = has_data ? give_with_files(folder) : give_to_servers(folder);
  if (!made || !is_on_system_disk(folder)) return made;
  if (options_.disks.empty()) {
    report_.warning("data will be stored in " + folder +
                    ", on the system disk; administration.md explains how to add disks and remove this one");
  } else {
    report_.step("note: " + folder + " is on the system disk");
  }
  return {};
}

// The chunkserver is healthy even if its machine has another address by now. Behind NAT, the right address may not
// answer from here either, so --address overrules this check.
Result<std::string> Join::chunkserver_outcome(const std::string& address) const {
  const Result<Address> parsed = parse_address(address);
  if (!parsed || run_on_loop(connect_to, *parsed)) return "the chunkserver " + address + " is up";
  const std::string silent = "the chunkserver runs, but this machine cannot reach it at " + address;
  if (!options_.address.empty()) return silent + "; 'cairn status' shows whether the masters can";
  return Error(
      ErrorCode::kUnavailable,
      silent +
          ". If the machine's address has changed, run 'systemctl stop cairn-chunkserver', and repeat 'cairn "
          "join' with --force --address NEW_ADDRESS. If it is right, as behind NAT, confirm it with --address");
}

Result<std::string> Join::as_chunkserver() {
  Result<ConfigFile> config = load_config("chunkserver");
  if (!config) return config.error();
  const Result<WantedChunkserver> wanted = wanted_chunkserver(*config);
  if (!wanted) return wanted.error();
  const std::vector<std::string> used = config->list("store.directories");
  const bool has_new_index = !wanted->index.empty() && wanted->index != config->text("store.index");
  const SystemdUnit unit("cairn-chunkserver");
  Result<void> done = configure_chunkserver(*config, *wanted);
  if (done) done = check_changes(*config, unit.name(), options_.force, unit.has_process());
  if (install_ || config->list("chunkserver.masters").empty())
    config->extend_list("chunkserver.masters", addresses_in(to_text(masters_)));
  if (done && options_.compress && std::ranges::count(config->list("store.compress"), "all") == 0) {
    config->extend_list("store.compress", {"all"});
    if (unit.has_process())
      report_.warning("compression begins with the next start: when 'cairn ok-to-stop' allows it, restart " +
                      unit.name());
  }
  // A used directory that is missing must stay so: its disk is not mounted.
  for (const std::string& folder : wanted->directories) {
    if (done && std::ranges::find(used, folder) == used.end()) done = make_directory(folder);
  }
  if (done && has_new_index) done = give_with_files(wanted->index);
  if (done) done = save(*config);
  if (done) done = install_certificate();
  if (done) done = start(unit, config->path());
  const Result<Address> http = parse_address(config->text("chunkserver.http"));
  if (done && http) done = run_on_loop(wait_healthy, *http);
  if (!done) return done.error();
  return chunkserver_outcome(configured_address(*config, "chunkserver"));
}

// For a master without data. Its unit is enabled or runs only if it `had_data`, because that is the last step of a
// join.
Result<bool> Join::must_create_cluster(const Address& own, const std::vector<Address>& others, bool had_data) const {
  const bool answered = !others.empty() && run_on_loop(ask_as_master<MasterStatusRequest>, others,
                                                       MasterStatusRequest{}, kAskLimit, kMasterAttempt);
  if (answered) return false;
  const Result<SeenGroup> group = run_on_loop(look_as_master, others);
  if (!group) return group.error();
  if (const Result<void> alone = check_no_cluster(*group); !alone) return alone.error();
  if (options_.existing) {
    return Error(
        ErrorCode::kUnavailable,
        "no other master of the token's list (" + to_text(masters_) +
            ") answers: check the network, and the file 'masters' of the certificate authority. If all masters "
            "are lost, see recovery.md");
  }
  if (own != masters_.front()) {
    return Error(ErrorCode::kUnavailable,
                 "no master answers at " + to_text(others) + ": run 'cairn join' on " + to_text({masters_.front()}) +
                     " first, which creates the cluster. If that is this machine, add --address " +
                     to_text({masters_.front()}));
  }
  if (!had_data) return true;
  return Error(ErrorCode::kUnavailable,
               "this master has lost its data, and no other master answers: mount its disk, start the other masters, "
               "or see recovery.md. To create an empty cluster instead, first run 'systemctl disable --now "
               "cairn-master'");
}

Result<std::string> Join::as_master() {
  Result<ConfigFile> config = load_config("master");
  if (!config) return config.error();
  const Result<std::string> wanted =
      address_here(options_, !configured_address(*config, "master").empty(), masters_, kMasterPort);
  if (!wanted) return wanted.error();
  const SystemdUnit unit("cairn-master");
  Result<void> done = configure_master(*config, *wanted);
  if (done) done = check_changes(*config, unit.name(), options_.force, unit.has_process());
  if (!done) return done.error();
  const std::string address = configured_address(*config, "master");
  const Result<Address> own = parse_address(address);
  if (!own) return own.error().in(config->path() + ": master.advertise");
  done = install_certificate();  // needed to ask the other masters
  if (!done) return done.error();
  std::vector<Address> others = masters_;
  std::erase(others, *own);
  const bool prepared = master_is_prepared(*config);
  if (!prepared) done = check_disk_is_mounted(config->text("master.folder"));
  if (!done) return done.error();
  if (!prepared && unit.active()) {
    return Error(ErrorCode::kBusy, "the master runs, but has no data in " + config->text("master.folder") +
                                       ": run 'systemctl stop cairn-master', and join again");
  }
  const bool had_data = unit.enabled() || unit.has_process();
  const Result<bool> creates = prepared ? Result<bool>(false) : must_create_cluster(*own, others, had_data);
  if (!creates) return creates.error();
  if (config->is_new()) done = give_to_servers(kServerDataFolder);
  if (done && config->is_new() && prepared) done = give_with_files(config->text("master.folder"));
  if (done) done = save(*config);
  if (done && (!prepared || !unit.has_process())) {  // also completes an interrupted preparation
    changed_ = true;
    done = run_program({"cairn-master", "--config", config->path(), "--prepare", *creates ? "--init" : "--join"});
  }
  if (done) done = start(unit, config->path());
  if (!done) return done.error();
  const Result<bool> votes = run_on_loop(wait_for_group, others, *own);
  if (!votes) return votes.error();
  if (!*votes) {
    changed_ = true;
    report_.step("adding it to the other masters");
    others.push_back(*own);
    // After the loss of its directory, the group still lists this master under its former id.
    const AddMasterRequest request{.address = address, .replace = true};
    done = run_on_loop(ask_as_master<AddMasterRequest>, others, request, kGroupLimit, std::chrono::seconds(30));
    if (!done) return done.error();
  }
  return "the master " + address + " is up" + (*creates ? ": it created a new cluster" : "");
}

Result<std::string> Join::as_client() {
  if (const Result<void> usable = check_mountpoint(options_.mountpoint); !usable) return usable.error();
  const std::string path = std::string(kConfigFolder) + "/mount.conf";
  const Result<std::string> before = read_if_exists(path);
  if (!before) return before.error();
  const bool mounts = !options_.mountpoint.empty();
  const bool has_masters = ("\n" + *before).contains("\nCAIRN_MASTERS=");
  Result<std::string> text = *before;
  if (install_ || !has_masters) text = with_mount_masters(*before, addresses_in(to_text(masters_)));
  if (!options_.domain.empty()) text = with_mount_domain(*text, options_.domain);
  if (!text) return text.error();
  Result<void> done;
  for (const char* role : {"master", "chunkserver"}) {
    const Result<ConfigFile> server = load_config(role);
    if (done && mounts && server) done = check_hides_no_data(options_.mountpoint, *server);
  }
  if (done && mounts && *text != *before) {
    changed_ = true;
    done = write_file(path, *text, 0644, true);
  }
  if (done) done = install_certificate();
  if (done && mounts) {
    const SystemdUnit unit(mount_unit(options_.mountpoint));
    const Result<bool> is_new = make_new_mount_hard(unit);
    changed_ = changed_ || is_new.value_or(false);
    done = is_new ? start(unit, path) : is_new.error();
  }
  if (!done) return done.error();
  if (!mounts) {
    const std::string option = options_.domain.empty() ? "" : " -o " + shell_word("domain=" + options_.domain);
    return "done; mount the cluster with 'cairn mount " + to_text(masters_) + " DIRECTORY" + option + "'";
  }
  // The unit also mounts if no master answers.
  struct statvfs space{};
  if (::statvfs(options_.mountpoint.c_str(), &space) != 0)
    return errno_error(options_.mountpoint + " is mounted, but does not work (see 'cairn doctor')");
  if (filesystem_of(stdfs::absolute(options_.mountpoint)) != "fuse.cairn") {
    return Error(ErrorCode::kBusy, fmt::format("the mount on {} was detached, or another filesystem covers it: run "
                                               "\"systemctl restart '{}'\" when it is idle",
                                               options_.mountpoint, mount_unit(options_.mountpoint)));
  }
  return "mounted on " + options_.mountpoint;
}

Result<std::string> Join::as_admin() {
  const Result<void> done = install_certificate();
  if (!done) return done.error();
  return std::string("done; 'cairn status' shows the cluster");
}

}  // namespace

Result<void> join_cluster(const JoinToken& token, const JoinOptions& options, const JoinReport& report) {
  Result<std::vector<Address>> masters = parse_masters(token.masters);
  if (!masters) return masters.error();
  if (::geteuid() != 0)
    return Error(ErrorCode::kPermission, "must run as root: it writes to /etc/cairn and starts a systemd unit");
  if (const Result<void> installed = check_server_is_installed(token.role); !installed) return installed;
  const Result<CertificateChoice> choice = choose_certificate(token, kConfigFolder, options.force, wall_time_now());
  if (!choice) return choice.error();
  if (!choice->note.empty()) report.step("note: " + choice->note);
  if (const Result<void> restored = restore_tls_folder(); !restored) return restored;
  Join join(token, std::move(*masters), choice->install, options, report);
  const Result<std::string> outcome = token.role == PeerRole::kMaster        ? join.as_master()
                                      : token.role == PeerRole::kChunkserver ? join.as_chunkserver()
                                      : token.role == PeerRole::kClient      ? join.as_client()
                                                                             : join.as_admin();
  if (!outcome) return outcome.error();
  report.step(*outcome + (join.changed() ? "" : "; nothing changed"));
  return {};
}

}  // namespace cairn
