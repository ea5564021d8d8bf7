// SimCluster is a complete Cairn cluster in one process, on the simulated world: masters, chunkservers and mounts, the
// same classes as in the real programs.
//
//   SimCluster cluster(seed, {.chunkservers = 3});
//   ASSERT_TRUE(cluster.start());
//   Result<Entry> made = cluster.run(0, [](FileSystem& fs) { return fs.create(kRootInode, "x", 0644, {}); });
//
// One thread. Every call that waits has a limit in simulated time. Reaching it fails the test.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "chunkserver/server.h"
#include "common/base/units.h"
#include "common/sim/sim_world.h"
#include "fs/client/file_system.h"
#include "master/service/master_server.h"

namespace cairn {

// The user of a mount's file system in the same process: the FUSE side.
class MountUser {
 public:
  virtual ~MountUser() = default;
  // The process crashes: stop everything that the file system still does for this object. The file system is destroyed
  // next, then this object.
  virtual void abandon() = 0;
};

struct SimClusterOptions {
  // In the initial group. 0: three if there are several mounts, else one. Round trips between masters change the order
  // in which mounts get their replies and recalls, so a scene with several mounts needs a reason for one master.
  size_t masters = 0;
  size_t spare_masters = 0;  // machines for further masters
  size_t chunkservers = 3;
  size_t mounts = 1;
  SimOptions simulator;
  uint64_t chunkserver_disk_bytes = 8ull << 30;
  // Maximum errors of each machine's clocks, in both directions; the errors are drawn from the seed.
  int64_t drift_ppm_max = 0;
  Duration wall_error_max = Duration::zero();
  // Directory, address and store are filled in. The log segments are small, because filling segments of the default
  // size with zeros would take most of a short simulation's time.
  MasterSettings master = {.log_segment_bytes = kMiB};
  ChunkServerSettings server;  // directories, address and stores are filled in
  std::vector<std::string> domains;  // of the first chunkservers
  ClientOptions client;
  // Each mount has an additional node for its machine's kernel and applications, with the same clock. The test starts
  // them.
  bool kernels = false;
  std::function<void(size_t mount, ClientOptions&)> before_mount;  // called for each process of a mount
  std::function<std::unique_ptr<MountUser>(size_t mount, World&, FileSystem&)> on_mount;
};

class SimCluster {
 public:
  SimCluster(uint64_t seed, SimClusterOptions options = {});
  // One of several clusters in a simulator, which must outlive it. The names of its nodes begin with `prefix`.
  SimCluster(Simulator& simulator, std::string prefix, SimClusterOptions options);
  ~SimCluster();

  // Starts everything. Returns true when one master leads a group of all masters, all chunkservers are registered, and
  // all mounts have a session.
  bool start();
  Simulator& simulator() { return simulator_; }
  SimNode& add_node(const std::string& name, SimNodeOptions options = {}) {
    return simulator_.add_node(prefix_ + name, options);
  }
  SimNode& master(size_t i = 0) { return *masters_[i].node; }
  SimNode& server(size_t i) { return *servers_[i]; }
  SimNode& mount_node(size_t i) { return *mounts_[i]; }
  SimNode& kernel_node(size_t i) { return *kernels_[i]; }
  size_t masters() const { return masters_.size(); }  // including spare ones
  size_t servers() const { return servers_.size(); }
  size_t mounts() const { return mounts_.size(); }

  // These start a node again after a crash. A mount has no state, unless before_mount() adds one.
  void start_master(size_t i = 0);
  void start_server(size_t i);
  void start_mount(size_t i);
  bool wait_for_mount(size_t i, Duration limit = std::chrono::seconds(60));
  // Null before the mount has a session, and after a crash.
  FileSystem* file_system(size_t i);
  MasterServer* master_server(size_t i = 0);
  ChunkServer* chunk_server(size_t i);
  size_t registered_servers();

  // ---- the disks of a chunkserver
  // It begins with disk 0, for the directory /data. Returns the number N of the new disk, for /diskN/data, which the
  // chunkserver uses from its next start on. `capacity_bytes` 0: chunkserver_disk_bytes.
  size_t add_disk(size_t i, uint64_t capacity_bytes = 0);
  size_t disks(size_t i) { return servers_[i]->disks().size(); }
  // Pulls a disk out, or puts it back with its data. A chunkserver that runs is killed and started again, because its
  // store would still answer from memory. Without any disk, it stays down until the test starts it.
  void set_disk_lost(size_t i, size_t disk, bool lost);
  // The chunkserver gives the disk up, and takes it back, only with `server.store.watched`.
  void hang_disk(size_t i, size_t disk, Duration time) {
    servers_[i]->disks().at(disk).hang_until(simulator_.now() + time);
  }

  // ---- the group of masters
  // True for members, and for masters that are being added; false for removed ones. A program that starts gets the
  // addresses of all wanted masters.
  bool wanted(size_t i) const { return masters_[i].wanted; }
  std::vector<size_t> wanted_masters() const;
  std::vector<Address> addresses() const;  // of the wanted masters
  std::optional<size_t> leading_master();  // the one with the highest term, if there are two
  // These refer to the leading master. While none leads, they refer to master 0, which is the first leader.
  SimNode& leader() { return master(leader_index()); }
  std::string leader_address() { return to_string(address_of(leader_index())); }
  Machine& machine();  // that master must be running
  void restart_leader(Crash kind);
  // These affect all wanted masters, so that no election ends the fault.
  void pause_masters();
  void resume_masters();
  void crash_masters(Crash kind);
  void start_masters();
  void block_masters(SimNode& node);     // in both directions
  void block_masters_to(SimNode& node);  // the masters still receive the node's messages
  // Like `cairn master add` and `cairn master remove`, from a separate machine: asks the leader again until it has
  // succeeded. An added master starts with an empty directory.
  Task<void> add_master(size_t i);
  Task<void> remove_master(size_t i);
  // Like `cairn master transfer`, once. Without an id, to the master with the most complete log.
  Task<void> transfer_leadership(MasterId to);
  // SIGTERM: the master stops when it is ready. Call crash() if it does not.
  void stop_master(size_t i);
  // Gives a master that was removed or never started a new disk.
  void wipe_master(size_t i);
  // All masters lose their disks. Only `successor` stays wanted: fill its directory /master, and start it.
  void lose_masters(size_t successor);
  // The administrator's machine, which has no faults. Only exists with several masters.
  SimNode& administrator() { return *administrator_; }
  // Error of a master whose log or state has failed, which must never happen; empty: none.
  const std::string& fatal() const { return fatal_; }
  void forget_fatal() { fatal_.clear(); }  // for tests that damage a master

  // Runs an operation on mount `i`. Returns nothing if it does not finish within the limit, or if the mount crashes.
  template <class T>
  std::optional<T> run(size_t i, std::function<Task<T>(FileSystem&)> operation,
                       Duration limit = std::chrono::seconds(120)) {
    auto result = std::make_shared<std::optional<T>>();
    FileSystem* fs = file_system(i);
    if (!fs) return std::nullopt;
    mounts_[i]->spawn(drive<T>(fs, std::move(operation), result));
    simulator_.run_until([&] { return result->has_value() || !mounts_[i]->running(); }, limit);
    return *result;
  }

 private:
  struct Master {
    SimNode* node = nullptr;
    bool wanted = false;
  };
  template <class T>
  static Task<void> drive(FileSystem* fs, std::function<Task<T>(FileSystem&)> operation,
                          std::shared_ptr<std::optional<T>> result) {
    T value = co_await operation(*fs);
    result->emplace(std::move(value));
  }
  void add_nodes();
  SimNodeOptions node_options(SimNodeOptions options = {});  // adds errors of the clocks
  Address address_of(size_t i) const;
  size_t leader_index() { return leading_master().value_or(0); }
  bool make_group();
  Task<void> add_all_masters(std::shared_ptr<bool> done);

  SimClusterOptions options_;
  std::unique_ptr<Simulator> own_simulator_;  // null if it is shared
  Simulator& simulator_;
  std::string prefix_;
  std::vector<Master> masters_;
  std::vector<SimNode*> servers_;
  std::set<std::pair<size_t, size_t>> lost_disks_;  // chunkserver and disk
  std::vector<SimNode*> mounts_;
  std::vector<SimNode*> kernels_;
  SimNode* administrator_ = nullptr;
  bool group_made_ = false;  // from now on, an empty directory must not become a new cluster
  std::string fatal_;
};

}  // namespace cairn
