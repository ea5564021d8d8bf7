// The parts of `cairn snapshot` that are about locks (docs/locked-snapshots.md).
#pragma once

#include <string>

#include "fs/cli/commands.h"

namespace cairn {

// Adds `lock` and `unlock`.
void add_snapshot_lock_commands(CLI::App& snapshot, Action& action);
// `snapshot list --locked`. `path` may be empty; otherwise it chooses the cluster. Returns the exit status.
int show_locked_snapshots(const std::string& path, const std::string& masters, bool json);
// When a lock ends, by this machine's clock; "-" for none.
std::string lock_end_text(uint64_t locked_ms);

}  // namespace cairn
