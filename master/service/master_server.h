// MasterServer: one master with its state, log, services and HTTP pages. The program and the simulator both use it.
//
// Loop thread only. Await stop() before destroying it; otherwise the effect is that of a crash, which the simulator
// uses.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/base/config.h"
#include "common/runtime/world.h"
#include "master/chunks/chunks.h"
#include "master/core/machine_adapter.h"
#include "master/leases/footprint.h"

namespace cairn {

struct MasterSettings {
  std::string folder;  // data directory: identity, log, state, checkpoints
  std::string listen = "127.0.0.1:9400";
  std::string advertise;      // address for other machines; empty: same as `listen`
  std::string http_listen;    // empty: no HTTP
  bool make_cluster = false;  // create a cluster if the directory is empty
  ClusterId cluster;          // of this master's certificate; zero without one: a new cluster gets a random id
  bool join = false;          // if the directory is empty, wait to be added to a group
  std::vector<std::string> group;  // all masters: this one joins them, or creates the cluster; empty: it does neither
  Duration finalize_after = std::chrono::days(7);  // of all servers running this release
  Duration election_timeout = std::chrono::milliseconds(500);
  Duration heartbeat = std::chrono::milliseconds(50);
  uint32_t expected_servers = 0;
  uint8_t default_goal = 3;
  uint8_t default_min_copies = 2;
  Duration session_time = std::chrono::seconds(10);
  Duration session_grace = std::chrono::hours(1);  // for silent mounts; 0: no session lapses
  Duration delete_grace = std::chrono::seconds(60);
  Duration certificate_warning = std::chrono::days(30);  // before a certificate ends
  Duration snapshot_lock_max{};                          // 0: snapshots cannot be locked
  uint64_t inodes_max = uint64_t{1} << 40;  // in practice, the masters' disks are the limit
  uint64_t change_lists_bytes = 4ull << 30;  // of all lists of changes together
  uint64_t leases_max = 10'000'000;         // shared ones, of all mounts together
  uint64_t log_reserve_bytes = 256ull << 20;
  uint64_t checkpoint_log_bytes = 64ull << 20;  // the most that must be applied again after a reboot
  uint64_t log_segment_bytes = 64ull << 20;
  uint64_t log_trailing_entries = 10'000;  // kept from before a checkpoint, for masters that have fallen behind
  uint64_t verify_first_bytes = 128ull << 20;  // see ReplicatedLogOptions
  MachineAdapterOptions state;
  ChunkOptions chunks;
  FootprintOptions footprints;  // only tests change them
  std::string program;
  std::vector<ConfigValue> configured;  // for shared_settings()
  uint32_t connections_max = 4096;
  // Called with all revoked certificates whenever there are new ones. May be empty.
  std::function<void(std::vector<RevokedName>)> on_revoked;
  // Called when the log's disk or the state machine has failed: the process must end. Default: abort().
  std::function<void(const Error&)> on_fatal;
};

class MasterServer {
 public:
  static Task<Result<std::unique_ptr<MasterServer>>> start(World& world, MasterSettings settings);
  ~MasterServer();
  Task<void> stop();

  Address address() const;
  // Whether machine() and log() can be used. Not while the master waits to be added to a group, or reopens its
  // directory.
  bool open() const;
  Machine& machine();
  ReplicatedLog& log();

 private:
  struct Impl;
  explicit MasterServer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace cairn
