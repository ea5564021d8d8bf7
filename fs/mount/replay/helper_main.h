// The program of a mount's helpers for inotify (helper_protocol.h).
#pragma once

namespace cairn {

// Carries out orders until the mount's process has ended. Returns the exit status.
int run_inotify_helper();

}  // namespace cairn
