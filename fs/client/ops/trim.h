// Frees the data that a truncation has cut off inside a chunk (docs/internals/protocol.md, "Truncation").
#pragma once

#include <cstdint>

#include "fs/client/client.h"

namespace cairn::ops {

// Call this after the masters have set the file's size. `before` and `now`: its attributes, of which `before` may be
// outdated. The work continues in the background.
void trim_after_truncation(Client& client, const Attributes& before, const Attributes& now);

}  // namespace cairn::ops
