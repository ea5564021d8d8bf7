// The parts of `cairn snapshot` that are about locks (docs/locked-snapshots.md).
#pragma once

#include <string>

#include "fs/cli/commands.h"

namespace cairn {

// Adds `lock` and `unlock`.
void add_snapshot_lock_commands(CLI::App& snapshot, Action& action);
// `snapshot list --locked`. `path` may be empty; otherwise it chooses the cluster. Returns the exit status.
int show_locked_snapshots(const std::string& path, const std::string& masters, bool json);
// Prints on standard error when the lock of the snapshot at `path` ends, because "36m" are not months.
void report_lock(const std::string& path, const Result<uint64_t>& left_ms);

}  // namespace cairn
