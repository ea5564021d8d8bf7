// Absences takes chunkservers and single disks away, and brings them back with the data that they had.
//
// One thread. Its functions run the simulation.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/recovery/scene.h"

namespace cairn::recovery {

class Absences {
 public:
  explicit Absences(Scene& scene) : scene_(scene) {}

  // For the counts of returns, as in "before the acceptance".
  void set_stage(std::string stage) { stage_ = std::move(stage); }
  std::vector<size_t> running() const;
  // The stopped chunkservers that can return.
  std::vector<size_t> away() const;
  bool is_lost(size_t server) const { return server == lost_; }

  void take_one();
  // Takes away the disks that have a file's newest data.
  void take_newest(Data data);
  void stop_server(size_t server);
  // One of the stopped chunkservers never returns.
  void lose_one();

  void return_one();
  void return_server(size_t server);
  void return_all();

 private:
  void pull_disk(size_t server, size_t disk);
  void return_disk(size_t server);
  void wait_for_stores();

  Scene& scene_;
  std::string stage_;
  std::map<size_t, size_t> pulled_;  // at most one disk of each chunkserver
  std::optional<size_t> lost_;
};

}  // namespace cairn::recovery
