// The system calls that create a sync gate (sync_gate.h). Nothing appears in a mount table, or in /dev.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/runtime/owned_file.h"

namespace cairn {

// The only file of the gate's FUSE filesystem. `losetup` shows this name.
inline constexpr std::string_view kGateFileName = "cairn-sync-gate";
inline constexpr uint32_t kGateRequestBytesMax = 64 * 1024;  // the largest page of memory

struct GateFilesystem {
  OwnedFile connection;  // does not block
  OwnedFile abort;       // its control file
  OwnedFile root;
};
// Sends no request.
Result<GateFilesystem> mount_gate_filesystem();

// Returns an envelope (gate_files.h) with a loop device on the filesystem's file. The device disappears with its last
// user. Another thread must serve the connection meanwhile.
Result<OwnedFile> attach_loop_device(OwnedFile root, int abort);

// Mounts a FUSE filesystem without a mountpoint, on `block_device` unless that is -1. Returns its root.
Result<OwnedFile> mount_private_fuse(int connection, int block_device = -1);
// Opens a control file of that filesystem's connection.
Result<OwnedFile> open_control_of(int root, const char* name);

// Returns a directory in which the relative path `name` is the block device. The mount table shows a mount's source as
// it was given, so the source need not look like a device.
Result<OwnedFile> name_device(int device, const std::string& name);
// Drops masters from the end of a mount's source until it can be such a name.
std::string source_as_name(std::string source);

}  // namespace cairn
