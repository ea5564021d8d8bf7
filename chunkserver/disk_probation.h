// DiskProbation decides when a data directory may be used again after it was given up, because its disk hung or was too
// slow (docs/decisions/053-disks-return.md). It outlives the restarts of a ChunkServer.
//
// Pure: time is an argument. Event-loop thread only.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "chunkserver/store/chunk_store.h"
#include "common/runtime/backoff.h"

namespace cairn {

class DiskProbation {
 public:
  // For a directory that is given up again within kForgivenAfter of its return. Otherwise there is no pause.
  static constexpr Backoff kPauses{30s, std::chrono::hours(1)};
  static constexpr Duration kForgivenAfter = std::chrono::minutes(30);

  void begin(const GivenUpDisk& disk, TimePoint now);
  // `took`: nothing if the probe has failed.
  void probed(const std::string& folder, std::optional<Duration> took, TimePoint now);
  bool contains(const std::string& folder) const { return out_.contains(folder); }
  // False for a directory that is not on probation.
  bool has_passed(const std::string& folder) const { return contains(folder) && out_.at(folder).passed; }
  // Lets each directory pass whose last probe has succeeded, however slowly.
  void pass_all_that_respond();
  // Ends the probation of the directories that have passed. Returns the others, each with the reason.
  std::map<std::string, std::string> release_passed(TimePoint now);

 private:
  struct Out {
    GivenUpDisk disk;
    TimePoint not_before;
    std::optional<TimePoint> normal_since = {};
    bool responds = false;
    bool passed = false;
  };
  struct History {
    TimePoint forgiven_at{};
    Backoff pauses = kPauses;
  };

  std::map<std::string, Out> out_;
  std::map<std::string, History> histories_;
};

}  // namespace cairn
