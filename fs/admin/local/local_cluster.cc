#include "fs/admin/local/local_cluster.h"

#include <algorithm>
#include <arpa/inet.h>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <fstream>
#include <netinet/in.h>
#include <poll.h>
#include <sstream>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utility>

#include "common/base/config.h"
#include "common/base/error_words.h"
#include "common/proto/methods.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/owned_file.h"
#include "fs/admin/cluster/ask_masters.h"
#include "fs/admin/cluster/master_group.h"
#include "fs/admin/local/start_daemon.h"
#include "fs/admin/run_on_loop.h"
#include "fs/admin/setup/cluster_files.h"
#include "fs/admin/setup/config_file.h"

extern char** environ;

namespace cairn {

namespace {

namespace stdfs = std::filesystem;
constexpr int kVersion = 2;
constexpr int kVersionWithLink = 3;  // releases up to 0.2.0 do not create the link in socket addresses
constexpr Duration kStartLimit = 60s;
constexpr Duration kProgressPeriod = 5s;
constexpr Duration kLocalLimit = std::chrono::seconds(2);
constexpr Duration kVoterLimit = std::chrono::minutes(5);
constexpr Duration kMasterStart = 10s;
constexpr int kStopSeconds = 20;
constexpr const char* kLoopback = "127.0.0.1:";
constexpr const char* kUnix = "unix:";

// For waiting on other processes. Needs no event loop.
void pause_ms(int ms) {
  ::poll(nullptr, 0, ms);
}

Result<uint16_t> free_port() {
  const OwnedFile fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!fd) return errno_error("socket");
  sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof address;
  bool bound = ::bind(fd.fd(), reinterpret_cast<sockaddr*>(&address), size) == 0 &&
               ::getsockname(fd.fd(), reinterpret_cast<sockaddr*>(&address), &size) == 0;
  if (!bound) return errno_error("bind");
  return ntohs(address.sin_port);
}

Result<void> write_text(const std::string& path, const std::string& text) {
  std::ofstream out(path, std::ios::trunc);
  out << text;
  out.close();
  if (!out) return errno_error("writing " + path);
  return {};
}

std::string last_lines(const std::string& path, size_t count) {
  std::ifstream in(path);
  std::vector<std::string> lines;
  for (std::string line; std::getline(in, line);)
    lines.push_back(line);
  std::string out;
  for (size_t i = lines.size() > count ? lines.size() - count : 0; i < lines.size(); ++i)
    out += (out.empty() ? "" : "; ") + lines[i];
  return out;
}

std::optional<ProcessId> read_pid(const std::string& path) {
  std::ifstream in(path);
  ProcessId process;
  if (!(in >> process.pid >> process.start_time)) return std::nullopt;
  return is_alive(process) ? std::optional(process) : std::nullopt;
}

std::string server_name(size_t i) {
  return "chunkserver-" + std::to_string(i + 1);
}

// Whether sockets in that directory can have addresses. The path must be short enough for the kernel (unix(7)), and
// must not contain characters that end an address in lists or configuration files.
bool fits_a_socket(const std::string& folder) {
  constexpr size_t kLongestName = sizeof("/run/chunkserver-64.sock");  // including the zero at the end
  return folder.size() + kLongestName <= sizeof(sockaddr_un::sun_path) &&
         folder.find_first_of(",\"\\\n\r\t ") == std::string::npos;
}

template <class Request>
auto ask_and_wait(const std::vector<Address>& masters, const Request& request, Duration limit, Duration attempt) {
  return run_on_loop(ask_masters<Request>, masters, request, limit, attempt);
}

}  // namespace

Result<std::string> find_program(const std::string& name) {
  std::error_code failed;
  stdfs::path self = stdfs::read_symlink("/proc/self/exe", failed);
  if (!failed && ::access((self.parent_path() / name).c_str(), X_OK) == 0) return (self.parent_path() / name).string();
  const char* path = std::getenv("PATH");
  std::istringstream folders(path != nullptr ? path : "");
  for (std::string folder; std::getline(folders, folder, ':');) {
    std::string candidate = folder + "/" + name;
    if (::access(candidate.c_str(), X_OK) == 0) return stdfs::absolute(candidate, failed).string();
  }
  return Error(ErrorCode::kNotFound, name + " not found: it is neither next to cairn nor in PATH");
}

std::string default_local_folder() {
  if (::geteuid() == 0) return "/var/lib/cairn/local";
  const char* data = std::getenv("XDG_DATA_HOME");
  if (data != nullptr && data[0] != '\0') return std::string(data) + "/cairn";
  const char* home = std::getenv("HOME");
  return std::string(home != nullptr ? home : "/tmp") + "/.local/share/cairn";
}

Result<LocalCluster> LocalCluster::load(const std::string& folder) {
  if (folder.contains('\n'))
    return Error(ErrorCode::kInvalid, folder + ": use a directory without a newline in its path");
  std::ifstream in(folder + "/local.conf");
  if (!in) return Error(ErrorCode::kNotFound, folder + ": no local cluster found; create one with 'cairn local up'");
  LocalCluster cluster;
  cluster.place_ = {.directory = folder};
  int version = 0;
  for (std::string line; std::getline(in, line);) {
    size_t equals = line.find('=');
    if (equals == std::string::npos) continue;
    std::string key = line.substr(0, equals);
    std::string value = line.substr(equals + 1);
    if (key == "version") version = std::atoi(value.c_str());
    if (key == "master") cluster.masters_.push_back(value);
    if (key == "chunkserver") cluster.servers_.push_back(value);
    if (key == "home") cluster.place_.home = value;
    if (key == "link") cluster.place_.link = value;
  }
  if (version < kVersion || version > kVersionWithLink) {
    return Error(ErrorCode::kNotSupported,
                 fmt::format("{}/local.conf: version {} is not supported; this program supports {} to {}", folder,
                             version, kVersion, kVersionWithLink));
  }
  if (cluster.masters_.empty() || cluster.servers_.empty())
    return Error(ErrorCode::kCorrupt, folder + "/local.conf: addresses are missing");
  ClusterPlace& place = cluster.place_;
  if (place.home.empty()) place.home = find_home(folder);
  std::error_code failed;
  if (stdfs::equivalent(place.home, folder, failed)) place.directory = place.home;  // same directory
  Result<void> alone = refuse_copy(place);
  if (!alone) return alone.error();
  return cluster;
}

Result<LocalCluster> LocalCluster::load_or_make(const std::string& folder, uint32_t chunkservers, bool tcp) {
  Result<LocalCluster> there = load(folder);
  if (there || there.code() != ErrorCode::kNotFound) return there;
  std::error_code failed;
  for (const char* sub : {"config", "log", "run"}) {
    stdfs::create_directories(folder + "/" + sub, failed);
    if (failed) return errno_error("creating " + folder + "/" + sub, failed);
  }
  Result<void> certificates = make_local_certificates(folder + "/tls");
  if (!certificates) return certificates.error();
  LocalCluster cluster;
  cluster.place_ = {.directory = folder, .home = folder, .link = link_for(local_cluster_id(folder))};
  tcp = tcp || !fits_a_socket(cluster.place_.link);
  Result<std::string> master = cluster.new_address(master_name(0), tcp);
  if (!master) return master.error();
  cluster.masters_.push_back(*master);
  while (cluster.servers_.size() < chunkservers) {
    Result<std::string> address = cluster.new_address(server_name(cluster.servers_.size()), tcp);
    if (!address) return address.error();
    cluster.servers_.push_back(*address);
  }
  Result<void> written = cluster.write_configs();
  if (written) written = cluster.write_conf();
  if (!written) return written.error();
  return cluster;
}

bool LocalCluster::on_tcp() const {
  return !masters_.front().starts_with(kUnix);
}

// A socket next to the first master's, or a free port that this cluster does not use yet.
Result<std::string> LocalCluster::new_address(const std::string& name, bool tcp) const {
  if (!tcp && masters_.empty()) return kUnix + place_.link + "/" + name + ".sock";
  if (!tcp) return masters_.front().substr(0, masters_.front().rfind('/') + 1) + name + ".sock";
  for (;;) {
    Result<uint16_t> port = free_port();
    if (!port) return port.error();
    std::string address = kLoopback + std::to_string(*port);
    if (std::ranges::find(masters_, address) == masters_.end() &&
        std::ranges::find(servers_, address) == servers_.end())
      return address;
  }
}

Result<void> LocalCluster::grow_masters(uint32_t masters) {
  if (masters_.size() >= masters) return {};
  while (masters_.size() < masters) {
    Result<std::string> address = new_address(master_name(masters_.size()), on_tcp());
    if (!address) return address.error();
    masters_.push_back(*address);
    Result<void> config = write_master_config(masters_.size() - 1);
    if (!config) return config;
  }
  return write_conf();
}

Result<void> LocalCluster::write_conf() const {
  const bool linked = masters_.front().starts_with(kUnix + place_.link + "/");
  std::string text = fmt::format("version={}\n", linked ? kVersionWithLink : kVersion);
  for (const std::string& address : masters_)
    text += fmt::format("master={}\n", address);
  for (const std::string& address : servers_)
    text += fmt::format("chunkserver={}\n", address);
  text += fmt::format("home={}\nlink={}\n", place_.home, place_.link);
  std::string path = folder() + "/local.conf";
  Result<void> written = write_text(path + ".new", text);
  if (written && std::rename((path + ".new").c_str(), path.c_str()) != 0) return errno_error("writing " + path);
  return written;
}

std::string LocalCluster::masters() const {
  return fmt::format("{}", fmt::join(masters_, ","));
}

bool LocalCluster::has_mount(const KernelMount& mount) const {
  Result<Cluster> mounted = cluster_of(mount);
  if (mounted && mounted->id) return mounted->id == local_cluster_id(folder());
  Result<std::vector<Address>> own = parse_masters(masters());
  return mounted && own && std::ranges::find_first_of(mounted->masters, *own) != mounted->masters.end();
}

Result<void> LocalCluster::write_master_config(size_t i) const {
  const std::string name = master_name(i);
  std::string text = fmt::format(
      "# A master of the local cluster. All keys: cairn-master --example-config\n"
      "[master]\nfolder = {}\nlisten = {}\n\n[cluster]\nexpected_servers = {}\n\n"
      "[snapshots]\nlock_max = \"90d\"\n\n[log]\nfile = {}\n",
      toml_text(folder() + "/" + name), toml_text(masters_[i]), servers_.size(), toml_text(log_file(name)));
  return write_text(config_file(name), text);
}

// Written only once, so that the user's changes are kept.
Result<void> LocalCluster::write_configs() const {
  Result<void> written = write_master_config(0);
  for (size_t i = 0; written && i < servers_.size(); ++i) {
    const std::string name = server_name(i), chunks = fmt::format("{}/chunks-{}", folder(), i + 1);
    // Each chunkserver is its own failure domain: on one machine, there is nothing else to spread replicas over.
    std::string text = fmt::format(
        "# Chunkserver {} of the local cluster. All keys: cairn-chunkserver --example-config\n"
        "[chunkserver]\nlisten = {}\nmasters = [{}]\ndomain = {}\n\n[store]\ndirectories = [{}]\n"
        "disk_shared_by = {}  # 1 if this directory gets a disk of its own\n\n[log]\nfile = {}\n",
        i + 1, toml_text(servers_[i]), toml_text(masters_[0]), toml_text(name), toml_text(chunks), servers_.size(),
        toml_text(log_file(name)));
    written = write_text(config_file(name), text);
    // Chunkservers do not create their directories, because the disk for one might not be mounted.
    std::error_code failed;
    stdfs::create_directories(chunks, failed);
    if (written && failed) written = Error(from_errno(failed.value()), "creating the directories of the chunkservers");
  }
  return written;
}

Result<void> LocalCluster::compress(const ReportStep& report) {
  if (Result<void> own = claim(); !own) return own;
  for (size_t i = 0; i < servers_.size(); ++i) {
    const std::string name = server_name(i);
    Result<ConfigFile> config = ConfigFile::load(config_file(name), "");
    if (config) config->extend_list("store.compress", {"all"});
    const Result<bool> changed = config ? config->save() : config.error();
    if (!changed) return changed.error();
    if (*changed && read_pid(pid_file(name)))
      report(name + " begins to compress after 'cairn local down' and 'cairn local up'");
  }
  return {};
}

std::vector<LocalCluster::Program> LocalCluster::programs() const {
  std::vector<Program> out;
  const auto add = [&](const std::string& name, const char* binary, const std::string& address) {
    out.push_back({.name = name,
                   .binary = binary,
                   .address = address,
                   .log_file = log_file(name),
                   .process = read_pid(pid_file(name))});
  };
  for (size_t i = 0; i < masters_.size(); ++i)
    add(master_name(i), "cairn-master", masters_[i]);
  for (size_t i = 0; i < servers_.size(); ++i)
    add(server_name(i), "cairn-chunkserver", servers_[i]);
  return out;
}

bool LocalCluster::has_metadata(size_t first) const {
  std::error_code ignored;
  for (size_t i = first; i < masters_.size(); ++i)
    if (stdfs::exists(folder() + "/" + master_name(i) + "/identity", ignored)) return true;
  return false;
}

Result<void> LocalCluster::check_metadata() const {
  std::error_code ignored;
  if (has_metadata(0) || !stdfs::exists(folder() + "/chunks-1/IDENTITY", ignored)) return {};
  std::string servers;
  for (const std::string& server : servers_)
    servers += " --server " + server;
  return Error(ErrorCode::kNotFound,
               fmt::format("the metadata in {0}/master is lost, but the chunkservers still have the files. To restore "
                           "it, run 'cairn rescue --directory {0}/master --address {1}{2}', then 'cairn local up'. To "
                           "begin an empty cluster, delete {0}",
                           folder(), masters_.front(), servers));
}

Result<void> LocalCluster::start(const Program& program) const {
  Result<std::string> binary = find_program(program.binary);
  if (!binary) return binary.error();
  std::vector<std::string> arguments = {*binary, "--config", config_file(program.name)};
  if (program.binary == "cairn-master") {
    // The first master creates a new cluster only if no other master has metadata. Otherwise it has lost its directory,
    // and waits until the others add it again.
    arguments.push_back(program.name == "master" && !has_metadata(1) ? "--init" : "--join");
  } else if (masters_.size() > 1) {
    // The file names only the first master: it is older than the others, and belongs to the user.
    arguments.insert(arguments.end(), {"--set", "chunkserver.masters=" + masters()});
  }
  const std::string errors = folder() + "/log/" + program.name + ".err";
  const Result<pid_t> pid = start_daemon(std::move(arguments), errors);
  if (!pid) return pid.error();
  std::optional<ProcessId> process = find_process(*pid);
  if (!process) return Error(ErrorCode::kUnavailable, program.name + " ended immediately: " + last_lines(errors, 3));
  return write_text(pid_file(program.name), fmt::format("{} {}\n", process->pid, process->start_time));
}

// Creates the link if there is none, and adapts the configuration after `mv`.
Result<void> LocalCluster::claim() {
  const std::string from = place_.home;
  if (place_.moved()) {
    const std::vector<Program> all = programs();
    if (std::ranges::any_of(all, [](const Program& program) { return program.process.has_value(); })) {
      return Error(ErrorCode::kBusy,
                   folder() + " was moved from " + from +
                       " while its programs ran: stop them first, with 'cairn local down --directory " + folder() +
                       "'");
    }
  }
  const bool linked = !place_.link.empty();
  if (!linked) place_.link = link_for(local_cluster_id(folder()));
  Result<void> claimed = claim_place(place_);
  if (!claimed || (linked && !place_.moved())) return claimed;
  if (place_.moved()) {
    // Releases up to 0.2.0 have socket addresses without the link.
    const std::string sockets = kUnix + from + "/run/";
    if (masters_.front().starts_with(sockets) && masters_.size() > 1) {
      return Error(ErrorCode::kInvalid, "the masters of " + folder() + " have addresses in " + from +
                                            ": move the directory back, or create a link (ln -s " + folder() + " " +
                                            from + ")");
    }
    Result<void> moved = move_paths(folder(), from + "/run", place_.link);
    if (moved) moved = move_paths(folder(), from, folder());
    if (!moved) return moved;
    for (std::vector<std::string>* addresses : {&masters_, &servers_}) {
      for (std::string& address : *addresses)
        if (address.starts_with(sockets)) address.replace(0, sockets.size(), kUnix + place_.link + "/");
    }
    place_.home = folder();
  }
  return write_conf();
}

Result<void> LocalCluster::up(uint32_t masters, const ReportStep& report) {
  Result<void> ready = claim();
  if (ready) ready = grow_masters(masters);
  if (!ready) return ready;
  // Creates certificates that are missing, such as the administrator's.
  if (stdfs::exists(folder() + "/tls/ca.key")) {
    Result<void> certificates = make_local_certificates(folder() + "/tls");
    if (!certificates) return certificates;
  }
  for (const std::string& address : masters_)
    remember_certificates(address, folder() + "/tls");
  const Result<void> sound = check_metadata();
  for (const Program& program : programs()) {
    if (program.process || (!sound && program.binary == "cairn-master")) continue;
    report("starting " + program.name + " on " + program.address);
    Result<void> started = start(program);
    if (!started) return started;
  }
  if (!sound) return sound;  // `cairn rescue` needs the chunkservers
  Result<void> there = wait_for_servers(report);
  if (!there || masters_.size() == 1) return there;
  return add_masters(report);
}

Result<void> LocalCluster::wait_for_servers(const ReportStep& report) const {
  Result<std::vector<Address>> addresses = parse_masters(masters());
  if (!addresses) return addresses.error();
  const TimePoint began = boot_time_now();
  for (Duration next_progress = kProgressPeriod;;) {
    Result<StatusReply> status = ask_and_wait(*addresses, StatusRequest{}, kLocalLimit, kMasterAttempt);
    const size_t alive = status ? static_cast<size_t>(std::ranges::count_if(status->servers, &ServerStatus::alive)) : 0;
    if (alive >= servers_.size()) return {};
    if (status.failed_with(ErrorCode::kProtocol))
      return Error(ErrorCode::kProtocol, "another release runs there: run 'cairn local down', and then try again");
    for (const Program& program : programs()) {
      ::waitpid(-1, nullptr, WNOHANG);  // reap programs that have ended: they are our children
      if (program.process && !is_zombie(program.process->pid)) continue;
      return Error(ErrorCode::kUnavailable, program.name +
                                                " ended: " + last_lines(folder() + "/log/" + program.name + ".err", 3) +
                                                "; see " + program.log_file);
    }
    const Duration waited = boot_time_now() - began;
    if (waited >= kStartLimit) {
      const std::string why = status ? "" : ". The master's answer: " + in_words(status.error());
      return Error(ErrorCode::kTimeout, fmt::format("{} of {} chunkservers came up within {} s; see {}/log{}", alive,
                                                    servers_.size(), kStartLimit / 1s, folder(), why));
    }
    if (waited >= next_progress) {
      report(fmt::format("waiting for the chunkservers: {} of {} are up", alive, servers_.size()));
      next_progress = waited + kProgressPeriod;
    }
    pause_ms(100);
  }
}

// Adds one at a time: each is a voter before the next one is added.
Result<void> LocalCluster::add_masters(const ReportStep& report) const {
  Result<std::vector<Address>> addresses = parse_masters(masters());
  if (!addresses) return addresses.error();
  SeenGroup group;
  auto answers = [&group](const Address& address) {
    return std::ranges::any_of(
        group.masters, [&](const SeenMaster& master) { return master.says && master.address == to_text({address}); });
  };
  // A master that was just started may not listen yet.
  for (const TimePoint until = boot_time_now() + kMasterStart; boot_time_now() < until;) {
    group = run_on_loop(look_at_masters, *addresses);
    if (std::ranges::all_of(*addresses, answers)) break;
    pause_ms(100);
  }
  for (const Address& address : *addresses) {
    std::string name = to_text({address});
    auto voter = std::ranges::find_if(
        group.masters, [&](const SeenMaster& master) { return master.address == name && master.is_voter(); });
    // This member has lost its directory and will not return: a new master at the same address waits to be added.
    bool emptied = std::ranges::any_of(group.masters, [&](const SeenMaster& master) {
      return master.address == name && master.says && !master.member;
    });
    if (voter != group.masters.end() && !(emptied && !voter->says)) continue;
    if (voter != group.masters.end()) {
      report("the master on " + name + " lost its directory: removing the former master");
      auto removed =
          ask_and_wait(*addresses, RemoveMasterRequest{.master = voter->member->master}, kVoterLimit, kVoterLimit);
      if (!removed) return removed.error().in("removing the former master on " + name);
    }
    report("adding the master on " + name);
    auto added = ask_and_wait(*addresses, AddMasterRequest{.address = to_string(address)}, kVoterLimit, kVoterLimit);
    if (!added) return added.error().in("adding the master on " + name);
  }
  return {};
}

bool LocalCluster::can_serve() const {
  constexpr size_t kMinCopies = 2;
  size_t masters = 0, servers = 0;
  for (const Program& program : programs()) {
    if (program.process) ++(program.binary == "cairn-master" ? masters : servers);
  }
  return masters > masters_.size() / 2 && servers >= std::min(kMinCopies, servers_.size());
}

void LocalCluster::down(const ReportStep& report) {
  std::vector<Program> running;
  for (Program& program : programs()) {
    if (program.process) running.push_back(std::move(program));
  }
  // Chunkservers first: the masters need not react to that.
  std::ranges::reverse(running);
  for (const Program& program : running) {
    report("stopping " + program.name);
    ::kill(program.process->pid, SIGTERM);
  }
  for (const Program& program : running) {
    for (int waited_ms = 0; is_alive(*program.process) && waited_ms < kStopSeconds * 1000; waited_ms += 50)
      pause_ms(50);
    if (is_alive(*program.process)) {
      report(fmt::format("{} did not stop within {} s: killing it", program.name, kStopSeconds));
      ::kill(program.process->pid, SIGKILL);
      for (int waited_ms = 0; is_alive(*program.process) && waited_ms < 5000; waited_ms += 50)
        pause_ms(50);
    }
    std::error_code ignored;
    stdfs::remove(pid_file(program.name), ignored);
  }
}

}  // namespace cairn
