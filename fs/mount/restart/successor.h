// What a new `cairn mount` does before it takes over a mount that exists. Call both before any thread exists.
#pragma once

#include <optional>

#include "fs/mount/restart/mount_keeper.h"
#include "fs/mount/run_mount.h"

namespace cairn {

// Checks that this program can read the mount's state, has a certificate, and reaches its masters. Changes nothing.
// Afterwards, threads may exist.
Result<void> check_successor(const MountOptions& options, int memory);

// Gets the mount from the keeper. If it is still served, its process first hands it over. No value: the keeper has
// none.
Result<std::optional<Succession>> take_held_mount(const MountOptions& options, MountKeeper& keeper);

}  // namespace cairn
