// PlacementAudit checks whether the copies or parts of a chunk are as far apart as the chunkservers allow. It assumes
// that every chunkserver has free space. A plain value.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "master/check/metadata_check.h"
#include "master/namespace/records.h"
#include "master/placement/repair_plan.h"

namespace cairn {

class PlacementAudit {
 public:
  // `labels`: the cluster's, in the order in which goals number them.
  PlacementAudit(const std::vector<std::pair<ServerId, ServerRecord>>& servers, const std::vector<std::string>& labels,
                 const std::optional<AnsweringServers>& answering);
  // Describes the copies or parts that are closer together than necessary. Empty if there are none, and for a goal with
  // a label if the servers' labels are unknown.
  std::string fault_of(const ChunkRecord& chunk) const;

 private:
  std::string fault_of_parts(const ChunkRecord& record) const;

  std::map<ServerId, ServerRecord> servers_;
  const bool knows_labels_;
  RepairRules rules_;
};

}  // namespace cairn
