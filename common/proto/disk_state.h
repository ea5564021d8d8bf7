// Parses the texts in a chunkserver's report about a disk. Pure.
#pragma once

#include <cstdint>
#include <string_view>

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

// From best to worst.
enum class SmartVerdict : uint8_t {
  kPassed,
  kUnknown,
  kTemperature,   // the disk is too warm or too cold, and reports nothing else
  kIndexFailing,  // only a disk of store.index fails
  kFailing,
};

// Beginnings of DiskReport::smart.
inline constexpr const char* kSmartTemperature = "temperature out of range";
inline constexpr const char* kSmartOfIndex = "index disk ";

// Any other text is a failure: ATA and NVMe disks report "failed!", but SCSI disks name the cause instead.
inline SmartVerdict smart_verdict(std::string_view smart) {
  if (smart.starts_with("passed")) return SmartVerdict::kPassed;
  if (smart.empty() || smart.starts_with("unknown")) return SmartVerdict::kUnknown;
  if (smart.starts_with(kSmartTemperature)) return SmartVerdict::kTemperature;
  return smart.starts_with(kSmartOfIndex) ? SmartVerdict::kIndexFailing : SmartVerdict::kFailing;
}

}  // namespace cairn
