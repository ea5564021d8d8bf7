// ServersByLabel runs the chunkservers of one cairn-chunkserver process: one ChunkServer for each set of labels that
// its data directories have, so usually just one. The masters treat them as separate servers, so that placement, free
// space, balancing and repair are correct for each kind of disk. They share the pages /metrics and /health.
//
// A ChunkServer whose only disk has failed is restarted until the disk works: it may only have been full or
// disconnected. One that runs without some of its disks is restarted when such a disk becomes usable. One whose disks
// were moved here from a server that is still running is restarted as a new server, and keeps their chunks
// (docs/administration.md, "Move a disk to another machine"). A disk that hung or was slow must pass DiskProbation
// first.
//
// Event-loop thread only. Call start() once, and await stop() before destroying it, even if start() failed. The World
// must outlive it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "chunkserver/disk_probation.h"
#include "chunkserver/server.h"
#include "common/http/http_server.h"
#include "common/runtime/task_group.h"

namespace cairn {

// Splits `settings` into one per set of labels. The first has the directories without labels of their own, if there are
// any, and listens on `settings.listen`; the port of each further one is kPortsApart higher. `directory_labels`:
// "DIRECTORY=LABEL". Returns kInvalid if a label or a port is invalid.
inline constexpr uint16_t kPortsApart = 10;
Result<std::vector<ChunkServerSettings>> split_by_labels(const ChunkServerSettings& settings,
                                                         const std::vector<std::string>& directory_labels);

class ServersByLabel {
 public:
  // `http_listen`: address for /metrics and /health; empty: none. `on_fatal`: called once, if a server cannot continue.
  ServersByLabel(World& world, std::vector<ChunkServerSettings> settings, std::string http_listen,
                 std::function<void(const Error&)> on_fatal);

  // A missing or broken disk only disables its own server, if there are others.
  Task<Result<void>> start();
  Task<void> stop();
  // In the order of the settings. Null while it does not run. A restart destroys it.
  ChunkServer* server(size_t number = 0) const { return parts_[number]->server.get(); }

 private:
  struct Part {
    ChunkServerSettings settings;
    std::unique_ptr<ChunkServer> server;  // null while the server does not run
    bool starting = false;
    Error why_not{ErrorCode::kOverload, "it is starting"};
    DiskProbation probation = {};
    std::map<std::string, TimePoint> not_before = {};  // for failed directories that have returned before
    std::set<std::string> returned_full = {};          // those whose disks were nearly full then
  };
  Task<Result<void>> start(Part& part);
  Task<void> watch_disks();
  // Restarts the server when a directory that it runs without becomes usable again.
  Task<void> take_disks_back(Part& part);
  Task<void> end_pauses_of_full_disks(Part& part, BlockingPool& pool);
  // Returns a directory that is usable again. kNotFound.
  Task<Result<std::string>> find_usable(Part& part, BlockingPool& pool);
  // Probes the directories that are on probation, or all. Waits for as long as one hangs.
  Task<void> probe(Part& part, BlockingPool& pool, bool all);
  // If `why` is kExists, starts it as a new server.
  Task<void> start_again(Part& part, Error why);
  void failed(Part& part, const Error& error);
  Result<void> serve_pages();
  Result<void> check_all(Result<void> (ChunkServer::*check)() const) const;

  World& world_;
  std::string http_listen_;
  std::function<void(const Error&)> on_fatal_;
  std::vector<std::unique_ptr<Part>> parts_;
  std::optional<HttpServer> http_;
  TaskGroup tasks_;
};

}  // namespace cairn
