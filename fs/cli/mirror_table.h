// The table of mirrors, for `cairn status` and `cairn mirror status`.
#pragma once

#include <vector>

#include "common/proto/messages.h"

namespace cairn {

void print_mirrors(const std::vector<MirrorStatus>& mirrors);
// A note for each directory. It is not a warning, because that history may be wanted.
void print_leftover_states(const std::vector<LeftoverStates>& directories);

}  // namespace cairn
