// run_holder implements `cairn hold`: a small process that keeps mounts alive while no `cairn mount` runs for them,
// for example while a container is replaced. It has a copy of their MountFiles, and never reads a request.
//
// Watchdogs send these messages (socket_messages.h), and stay connected while they have the mount:
//   look MOUNTPOINT           answer: "none"; or with the files "served MINOR [standby]" or "waiting MINOR"
//   claim MOUNTPOINT          answer: "yours handed over", "yours abandoned" or "refused REASON". First, a
//                             watchdog that still has the mount gets "yield", and must disconnect
//   adopt MOUNTPOINT          like "claim", from a standby: refused if a watchdog has the mount
//   keep MINOR MOUNTPOINT     with the files
//   ready ARGUMENTS           its process is ready. Arguments for a standby's `cairn mount`, each ending with a NUL
//   bye                       answers "stopping": it does not rely on this `cairn hold` any more, and disconnects
//   left                      the sender has handed the mount over, and disconnects
//   release                   the mount has ended
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/runtime/clock.h"

namespace cairn {

struct HolderOptions {
  std::string socket;
  Duration patience{};   // ends a mount that has had no watchdog for so long, so that programs get errors
  bool standby = false;  // starts a `cairn mount` for each mount that has no watchdog
  Duration stay{};       // after SIGTERM, waits at most so long until other watchdogs have all mounts
};

// Returns after SIGTERM or SIGINT. Call it before any thread exists.
Result<void> run_holder(const HolderOptions& options);

}  // namespace cairn
