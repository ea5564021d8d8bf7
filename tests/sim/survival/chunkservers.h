// Chunkservers runs the chunkservers of a Layout, and causes their faults. Unlike those of SimCluster, several can
// share a machine or a disk. It also knows which data directories can be read, and what they hold.
//
// One thread. Destroy it before the cluster. Only stop() runs the simulation.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/survival/ground_truth.h"
#include "tests/sim/survival/layout.h"
#include "tests/sim/survival/watched_store.h"
#include "tests/support/sim_cluster.h"

namespace cairn::survival {

using Numbers = std::set<size_t>;  // of chunkservers

// A data directory, and what it holds.
struct Holder {
  Place place;
  const StoreWatch* store = nullptr;
  std::string folder;
};

class Chunkservers {
 public:
  Chunkservers(SimCluster& cluster, DiskSpeed speed, uint64_t reserve_bytes)
      : cluster_(cluster), speed_(speed), reserve_bytes_(reserve_bytes) {}
  ~Chunkservers();

  // Also starts it. Returns its number.
  size_t add(const ServerPlan& plan);
  // Does nothing if it runs, was destroyed, or has none of its disks.
  void start(size_t number);
  // Like SIGTERM. Returns when the processes have ended.
  void stop(const Numbers& numbers);
  // A machine loses power if all its chunkservers are among these. The others are killed.
  void crash(const Numbers& numbers);
  // A crash after which it never starts again.
  void destroy(size_t number);
  // Its chunkservers keep running, and notice it immediately. Returns them.
  Numbers pull_disk(size_t disk);
  // Changes the size of its disks, so that writers find this much space on them together. The chunkserver must serve.
  void shrink_disks(size_t number, uint64_t free_bytes);
  void restore_disks(size_t number);

  // These four restart the chunkservers concerned, or start them.
  void put_back_disk(size_t disk);
  void add_directory(size_t number, size_t disk);
  void drop_directories(size_t number, size_t disk);  // of a pulled disk, unless it has no other
  void set_domain(size_t number, std::string domain);

  // The masters have accepted these commands.
  void set_draining(size_t number, bool draining) { servers_[number].draining = draining; }
  void set_in_maintenance(size_t number, bool in_maintenance) { servers_[number].in_maintenance = in_maintenance; }
  void set_removed(size_t number) { servers_[number].removed = true; }

  Numbers all() const;  // that were not removed
  Numbers running() const;
  bool is_draining(size_t number) const { return servers_[number].draining; }
  bool is_in_maintenance(size_t number) const { return servers_[number].in_maintenance; }
  bool has_shrunk(size_t number) const { return servers_[number].has_shrunk; }
  // By the chunkserver's own count. With disks that have shrunk, no space is free unless the chunkserver serves.
  DiskSpace space(size_t number) const;
  bool is_registered(size_t number) const { return has_registered(servers_[number]); }
  bool have_all_registered() const;  // that run
  std::string address(size_t number) const;
  // All their data directories, whether they can be read or not.
  std::vector<Place> places(const Numbers& numbers) const;
  SimNode& node(size_t number) const { return *servers_[number].node; }
  std::vector<MemoryDisk*> filesystems(const Place& place) const;  // one for each data directory
  std::set<size_t> pulled_disks() const;
  // Grows whenever a disk gains or loses a chunk.
  uint64_t changes() const { return changes_; }

  std::vector<Holder> holders() const;
  // The data directories that can be read.
  std::vector<Place> readable() const;
  // Also the directories that were lost so recently that the masters cannot know it, unless `reported` shows that they
  // do. Nullopt: a chunkserver is just restarting, and they may know its previous process or its new one.
  std::optional<std::vector<Place>> readable_or_undiscovered(const std::vector<ServerStatus>& reported) const;

 private:
  struct Directory {
    Directory(SimNode& node, size_t disk_in, uint64_t& changes);
    const size_t disk;
    const std::string mountpoint;
    MemoryDisk& memory;
    StoreWatch watch;
    std::optional<TimePoint> pulled_at;
    bool configured = true;
  };
  struct Server {
    SimNode* node = nullptr;
    size_t machine = 0;
    std::string domain;
    bool has_label = false, draining = false, destroyed = false, removed = false;
    bool in_maintenance = false, has_shrunk = false;
    std::deque<Directory> directories;
    TimePoint ended_at{};  // its last process
  };

  void mount(Server& server, size_t disk);
  void restart(size_t number);
  static bool has_registered(const Server& server);
  bool is_recent(TimePoint time) const;
  Place place(size_t number, const Directory& directory) const;

  SimCluster& cluster_;
  const DiskSpeed speed_;
  const uint64_t reserve_bytes_;  // of each disk
  uint64_t changes_ = 0;
  std::map<size_t, uint64_t> boots_;  // by machine
  std::deque<Server> servers_;
};

}  // namespace cairn::survival
