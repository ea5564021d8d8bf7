// run_holder implements `cairn hold`: a small process that keeps mounts alive while no `cairn mount` runs for them,
// for example while a container is replaced. It has a copy of their MountFiles, and never reads a request.
//
// Watchdogs send these messages (socket_messages.h), and stay connected while they have the mount:
//   look MOUNTPOINT           answer: "none", or "served MINOR" or "waiting MINOR" with the files
//   claim MOUNTPOINT          answer: "yours handed over", "yours abandoned" or "refused REASON". First, a
//                             watchdog that still has the mount gets "yield", and must disconnect
//   keep MINOR MOUNTPOINT     with the files
//   left                      the sender has handed the mount over, and disconnects
//   release                   the mount has ended
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/runtime/clock.h"

namespace cairn {

// Returns after SIGTERM or SIGINT. Ends a mount that has had no watchdog for `patience`, so that programs get errors.
// Call it before any thread exists.
Result<void> run_holder(const std::string& socket, Duration patience);

}  // namespace cairn
