// Gives a volume to a pod's fsGroup. Blocking; any thread.
#pragma once

#include <cstdint>

#include "fs/admin/trees/mounted_directory.h"

namespace cairn::csi_driver {

// Lets the group read and write all files of the volume, also later ones. Visits the files only if the volume had
// another group before. `volume` is its own directory.
Result<void> give_to_group(const MountedDirectory& volume, uint32_t group);

}  // namespace cairn::csi_driver
