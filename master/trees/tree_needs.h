// TreeNeeds: what must be prepared before the leader proposes an operation with Description::about_trees.
// Trees::prepare() acts on it.
//
// A pure function; any thread.
#pragma once

#include <cstdint>

#include "common/namespace/operations.h"

namespace cairn {

struct TreeNeeds {
  // How the operation passes the SnapshotGate. All except kSkip need the complete name index.
  enum class Gate : uint8_t {
    kSkip,
    kEnter,
    kFreezeTree,       // also freezes the mounts that write below `tree`
    kFreezeRecovered,  // likewise, and fails if a dead writer's chunk there is not recovered
    kFreezeAll,        // except the silent mounts that write nothing below `tree`
  };

  Gate gate = Gate::kSkip;
  InodeId tree = {};
  bool changes_snapshots = false;  // of `tree`
  bool operator==(const TreeNeeds&) const = default;
};

TreeNeeds tree_needs(const MetaOp& op);

}  // namespace cairn
