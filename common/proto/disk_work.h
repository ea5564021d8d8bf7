// Tells a busy chunkserver from a slow one, by the work that its disks report (docs/decisions/044-busy-disks.md). Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "common/proto/messages.h"

namespace cairn {

enum class Diagnosis : uint8_t {
  kIdle,  // its disks do not explain a delay
  kBusy,  // requests wait for each other
  kSlow,  // a disk hangs, or is much slower than it should be
};

// `others`: recent reports of any servers. A hard disk is not compared with them, because they may have flash.
inline Diagnosis diagnose(const DiskWork& own, std::span<const DiskWork> others) {
  constexpr uint64_t kTimesFaster = 10;
  const auto outdoes = [&own](const DiskWork& other) {
    return 2 * uint64_t{other.jobs} >= own.jobs && kTimesFaster * other.busy_us < own.busy_us;
  };
  if (own.stuck) return Diagnosis::kSlow;
  if (!own.busy) return Diagnosis::kIdle;
  return own.hard_disk || std::ranges::none_of(others, outdoes) ? Diagnosis::kBusy : Diagnosis::kSlow;
}

}  // namespace cairn
