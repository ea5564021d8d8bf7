#include "tests/sim/progress_check.h"

#include <fmt/format.h>

#include "fs/client/client.h"

namespace cairn {

std::string ProgressCheck::check(bool is_calm) {
  for (size_t mount = 0; mount < cluster_.mounts(); ++mount) {
    const auto* client = static_cast<const Client*>(cluster_.file_system(mount));
    if (client == nullptr) continue;
    for (const Inode* inode : client->files.written()) {
      const ExclusiveLease& lease = inode->writer()->lease();
      Writer& known = writers_[{mount, inode->id()}];
      if (lease.grants() < known.grants) known = {};  // a new writer counts from 0
      uint64_t& grants = grants_[inode->id()];
      grants += lease.grants() - std::exchange(known.grants, lease.grants());
      const uint64_t generation = inode->writer()->generation();
      const bool has_written = std::exchange(known.generation, generation) != generation;
      if (has_written || !is_calm || !lease.is_awaited()) known.waits_since.reset();
      if (lease.is_awaited() && !known.waits_since) known.waits_since = grants;
      if (const uint64_t passed = grants - known.waits_since.value_or(grants);
          passed > kGrantsPerMountMax * cluster_.mounts())
        return fmt::format("a call on mount{} still waits after {} grants of inode {}", mount, passed,
                           inode->id().value);
    }
  }
  return {};
}

}  // namespace cairn
