// What `cairn status` reports about locked snapshots. The warnings follow from the state, so they have none of their
// own, and do not depend on how a change came about.
#pragma once

#include <vector>

#include "master/trees/tree_warnings.h"

namespace cairn {

// A few sentences for each of: directories that lock less than they did or should, and the space that locks hold in a
// full cluster.
std::vector<Warning> lock_warnings(const RecordReader& records, const TreeSituation& situation);

}  // namespace cairn
