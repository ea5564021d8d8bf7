// Describes the mounts whose sessions have lapsed, for `cairn status` and `cairn ok-to-stop`. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/proto/messages.h"

namespace cairn {

// One line for each of the first few: since when it is silent, and what it keeps.
std::vector<std::string> silent_mount_lines(const StatusReply& status);

}  // namespace cairn
