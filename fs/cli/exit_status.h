// Exit statuses of `cairn`, for scripts: docs/monitoring.md.
#pragma once

namespace cairn {

inline constexpr int kExitOk = 0;
inline constexpr int kExitFailed = 1;    // a message on standard error gives the reason
inline constexpr int kExitUsage = 2;     // wrong options or arguments
inline constexpr int kExitDegraded = 3;  // `cairn status`: something needs attention; `ok-to-stop`: not now
inline constexpr int kExitNotRunning =
    4;  // `cairn status`: no master leads; `cairn local status`: not all programs run
inline constexpr int kExitGap = 5;  // `cairn watch`: changes are missing

// `cairn fsck` returns a sum of these, as fsck(8) does.
inline constexpr int kExitCorrected = 1;    // errors were found, and all of them corrected
inline constexpr int kExitUncorrected = 4;  // errors are left
inline constexpr int kExitNotChecked = 8;   // the check failed, or a chunkserver could not be compared
inline constexpr int kExitFsckUsage = 16;   // wrong options or arguments; 2 would mean "reboot"

}  // namespace cairn
