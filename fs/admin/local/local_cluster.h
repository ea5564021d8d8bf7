// LocalCluster is a whole cluster on this machine, in one directory. Its masters and chunkservers are ordinary
// processes. They use Unix sockets, where the kernel identifies the peer and nothing needs encryption, or TCP on
// loopback.
//
// The directory contains local.conf (the addresses, which never change), config/*.toml, tls/ (its certificates, which
// the servers find next to their data), master/, master-2/ and so on, chunks-N/, log/, run/*.pid and run/*.sock.
// Blocking; for commands.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "fs/admin/local/cluster_place.h"
#include "fs/admin/progress.h"
#include "fs/fuse/kernel_mount.h"
#include "fs/mount/process_id.h"

namespace cairn {

// /var/lib/cairn/local for root, otherwise ~/.local/share/cairn.
std::string default_local_folder();
// Finds a program next to this one or in $PATH.
Result<std::string> find_program(const std::string& name);

class LocalCluster {
 public:
  // kNotFound if there is no local cluster in the directory; kNotSupported if a later version of Cairn created it;
  // kExists if it is a copy of another one (cluster_place.h).
  static Result<LocalCluster> load(const std::string& folder);
  // Loads the cluster, or creates one with one master. `tcp`: a new cluster uses free loopback ports instead of Unix
  // sockets. It also does so if ClusterPlace::link is too long for a socket's path, or has characters that an address
  // cannot have.
  static Result<LocalCluster> load_or_make(const std::string& folder, uint32_t chunkservers, bool tcp);

  struct Program {
    std::string name;    // "master", "master-2", "chunkserver-1"
    std::string binary;  // "cairn-master"
    std::string address;
    std::string log_file;
    std::optional<ProcessId> process;  // if it runs
  };
  const std::string& folder() const { return place_.directory; }
  // The addresses of all masters, in the format of --master.
  std::string masters() const;
  size_t master_count() const { return masters_.size(); }
  bool on_tcp() const;
  bool has_mount(const KernelMount& mount) const;
  std::vector<Program> programs() const;
  // Whether enough masters and chunkservers run for a mount to write its data.
  bool can_serve() const;

  // Turns compression on in the configuration of each chunkserver.
  Result<void> compress(const ReportStep& report);
  // Starts the programs that do not run, and waits until the cluster and all its chunkservers answer. Then adds masters
  // to the group that are not yet in it. If the cluster has fewer than `masters`, creates more. Errors name the program
  // that did not start, with the last lines of its output.
  Result<void> up(uint32_t masters, const ReportStep& report);
  // Sends SIGTERM, and SIGKILL after 20 s.
  void down(const ReportStep& report);

 private:
  Result<void> claim();
  // Adds addresses and configurations until there are `masters` of them.
  Result<void> grow_masters(uint32_t masters);
  Result<void> write_configs() const;
  Result<void> write_master_config(size_t i) const;
  Result<void> write_conf() const;
  Result<std::string> new_address(const std::string& name, bool tcp) const;
  static std::string master_name(size_t i) { return i == 0 ? "master" : "master-" + std::to_string(i + 1); }
  // Whether master `first` or a later one has metadata on disk.
  bool has_metadata(size_t first) const;
  // Returns an error if all masters have lost their directories: a new one would create an empty cluster on the old
  // chunks.
  Result<void> check_metadata() const;
  Result<void> start(const Program& program) const;
  Result<void> wait_for_servers(const ReportStep& report) const;
  Result<void> add_masters(const ReportStep& report) const;
  std::string config_file(const std::string& name) const { return folder() + "/config/" + name + ".toml"; }
  std::string log_file(const std::string& name) const { return folder() + "/log/" + name + ".log"; }
  std::string pid_file(const std::string& name) const { return folder() + "/run/" + name + ".pid"; }

  ClusterPlace place_;
  std::vector<std::string> masters_;  // addresses
  std::vector<std::string> servers_;
};

}  // namespace cairn
