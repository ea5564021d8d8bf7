// The output about the group of masters, and the warnings that follow it.
#pragma once

#include "fs/admin/cluster/master_group.h"

namespace cairn {

void print_masters(const SeenGroup& group);
void print_warnings(const std::vector<Warning>& warnings);
}  // namespace cairn
