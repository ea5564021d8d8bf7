// The arithmetic of the codes: Reed-Solomon over GF(2^8) with a Cauchy matrix, computed by ISA-L. Pure; thread-safe.
#pragma once

#include <span>

#include "common/base/buffer.h"
#include "common/coding/code.h"

namespace cairn {

struct KnownPart {
  uint8_t number = 0;
  Buffer bytes;
};

// Computes a range of any part from the same range of others. `known` has `code.data` different parts, with ranges of
// equal size.
Buffer compute_part(const Code& code, std::span<const KnownPart> known, uint8_t wanted);

}  // namespace cairn
