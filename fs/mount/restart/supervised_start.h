// The waits of `cairn mount --stay`, before it has a watchdog. A supervisor such as the kubelet restarts a program
// immediately only once, so the command avoids exiting. For a process without threads.
//
// Both block SIGTERM and SIGINT, which process 1 of a container would otherwise ignore. They return false after one.
#pragma once

#include "fs/mount/restart/mount_keeper.h"

namespace cairn {

// Waits a moment before the next attempt to start.
bool pause_before_retry();

// For a command that has handed its mount over. Waits as long as another regular `cairn mount` serves it.
bool wait_until_needed(MountKeeper& keeper);

}  // namespace cairn
