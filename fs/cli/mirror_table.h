// The table of mirrors, for `cairn status` and `cairn mirror status`.
#pragma once

#include <vector>

#include "common/proto/messages.h"

namespace cairn {

void print_mirrors(const std::vector<MirrorStatus>& mirrors);

}  // namespace cairn
