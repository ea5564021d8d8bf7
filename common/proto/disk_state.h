// Parses the texts in a chunkserver's report about a disk. Pure.
#pragma once

#include <cstdint>

#include "common/proto/messages.h"

namespace cairn {

enum class DiskState : uint8_t {
  kUnknown,  // a state of a later version
  kOk,       // the only state in which the disk gets new chunks
  kDraining,
  kEmpty,  // it was drained
  kFailed,
};

inline DiskState disk_state(const DiskReport& disk) {
  if (disk.state == "ok") return DiskState::kOk;
  if (disk.state == "draining") return DiskState::kDraining;
  if (disk.state == "empty") return DiskState::kEmpty;
  return disk.state == "failed" ? DiskState::kFailed : DiskState::kUnknown;
}

// ATA and NVMe disks report "failed!", but SCSI disks name the cause instead.
inline bool fails_smart(const DiskReport& disk) {
  return !disk.smart.empty() && !disk.smart.starts_with("passed") && !disk.smart.starts_with("unknown");
}

}  // namespace cairn
