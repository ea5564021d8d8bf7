// Finds the entries of the trash that were already gone when the removal of their directory began. Restoring them would
// mix different instants: an old journal, for example, makes a database undo its last transaction
// (docs/decisions/024-removals.md). Pure.
#pragma once

#include <string>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

// Returns those of ListTrashReply::parents that have one of the `entries` below them, with their paths. An earlier
// version of the listed directory has the empty path.
std::vector<TrashEntry> name_parents(const std::vector<TrashEntry>& entries, const std::vector<TrashEntry>& parents);

// Erases from `entries`, and keeps their order:
// - what was removed below a directory before the removal of that directory began
// - what a program removed under a lock, unless together with its directory, or unless it is one of the `named` paths
//
// The directories are those among `entries`, and `parents` (name_parents()). Paths are those of TrashEntry.
void erase_older_entries(std::vector<TrashEntry>& entries, const std::vector<TrashEntry>& parents,
                         const std::vector<std::string>& named);

}  // namespace cairn
