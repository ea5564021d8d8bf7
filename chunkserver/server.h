// ChunkServer combines the parts of one chunkserver: its stores, the chunk protocol and the connection to its masters.
// The real program (servers_by_label.h) and the simulator use the same class.
//
// Event-loop thread only. Call start() once, and await stop() before destroying it, even if start() failed. Destroying
// it without stop() is a crash, which the simulator relies on. The World must outlive it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "chunkserver/agent/disk_facts.h"
#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/data_folders.h"
#include "chunkserver/store/disks/scrubber.h"
#include "common/base/metrics.h"
#include "common/base/units.h"
#include "common/runtime/world.h"

namespace cairn {

inline constexpr std::string_view kAllFolders = "all";

struct ChunkServerSettings {
  std::vector<std::string> folders;  // data directories
  FolderRules folder_rules;          // which of them may be created
  std::string listen = "127.0.0.1:9410";
  std::string advertise;             // address for other machines; empty: the same as `listen`
  std::vector<std::string> masters;  // addresses
  std::string domain;                // failure domain; empty: not configured
  std::vector<std::string> labels;   // labels that files can prefer
  std::vector<std::string> kinds;    // "DIRECTORY=hdd" or "DIRECTORY=flash", instead of what `disks_below` finds
  std::vector<std::string> compress;  // the directories that compress their data, or kAllFolders
  std::string index;                 // a directory on flash for the indexes of hard disks; empty: none
  int64_t disk_shared_by = 1;        // chunkservers that use these disks; each reports its share of the space
  StoreOptions store;                // for each directory; its `folder` and `disk` are ignored
  ScrubberOptions scrubber;
  uint64_t connection_memory_bytes = 64 * kMiB;
  uint32_t connections_max = 4096;
  std::string program;  // "cairn-chunkserver 0.8.0"
  // Set if the process runs further chunkservers, for disks with other labels: the ids of those that have started.
  std::optional<std::vector<ServerId>> others_here;
  // As in ServerAgentOptions.
  std::function<DiskFacts(const std::string& folder)> disk_facts;
  // Finds the filesystem and the physical disks of a directory; blocking. If it is empty, they are unknown.
  std::function<DisksBelow(const std::string& folder)> disks_below;
  // Receives the names whose certificates the masters have revoked. May be empty.
  std::function<void(std::vector<RevokedName>)> on_revoked;
  // Called once, on the event loop, if the server cannot continue: it belongs to another cluster than its masters, or
  // (kExists) its disk was moved here from a server that is still running.
  std::function<void(const Error&)> on_fatal;
  // Of an earlier start in this process. The disks that have it in STATE may all be left out now.
  uint64_t last_incarnation = 0;
};

// kInvalid if an address is malformed, or if no master, no data directory or no reachable address is configured.
Result<void> check_settings(const ChunkServerSettings& settings);
// kInvalid unless each entry of `kinds` and `compress` names one of the directories, and `index` is outside of them.
Result<void> check_kinds(const ChunkServerSettings& settings);

class ChunkServer {
 public:
  // `settings` must pass check_settings().
  ChunkServer(World& world, ChunkServerSettings settings);
  ~ChunkServer();

  // Listens when it returns, but serves requests only after a master has answered. kBusy: the address or a directory is
  // in use. kWrongCluster: a directory belongs to another cluster (the message names both).
  Task<Result<void>> start();
  // Closes all connections, then makes all data durable.
  Task<void> stop();

  // Only valid after start().
  Address address() const;
  ServerId server() const;
  uint64_t incarnation() const;
  ChunkStore& store();
  // kOverload until a master has answered; kIo if a data directory has failed.
  Result<void> health() const;
  // Like health(), and the server has caught up: another one may stop now.
  Result<void> readiness() const;
  // Number of masters that have this server's current registration.
  size_t reported_to() const;
  // Updates the gauges for /metrics.
  void export_gauges(const Labels& labels);

 private:
  struct Parts;
  // The steps of start(), in order.
  Task<Result<void>> open_store();
  Result<void> listen();
  void start_agent();
  void start_disk_checks();

  World& world_;
  ChunkServerSettings settings_;
  std::unique_ptr<Parts> parts_;
};

}  // namespace cairn
