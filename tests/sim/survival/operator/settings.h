// OperatorSettings: whether a run has an operator, and the settings that then differ from the defaults. Pure.
#pragma once

#include <cstdint>
#include <memory>

#include "common/base/random.h"
#include "common/base/units.h"

namespace cairn::survival {

struct OperatorSettings {
  bool has_operator = false;
  uint8_t default_min_copies = 2;
  uint8_t min_copies_max = 2;  // of the root, and of other directories and files
  // Of each disk. A large reserve stands for much data: the disk can then be 95 % full, and have space for a chunk.
  uint64_t reserve_bytes = 256 * kMiB;
};

inline OperatorSettings draw_operator_settings(uint64_t seed) {
  const std::unique_ptr<Random> random = make_seeded_random(seed ^ 0x09e7a707);
  return {.has_operator = true,
          .default_min_copies = static_cast<uint8_t>(1 + random->below(3)),
          .min_copies_max = static_cast<uint8_t>(1 + random->below(4)),
          .reserve_bytes = random->chance(1, 2) ? 256 * kMiB : 2 * kGiB};
}

}  // namespace cairn::survival
