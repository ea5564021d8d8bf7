#include "fs/admin/cluster/finalize.h"

#include <utility>

#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

Task<Result<FinalizeReply>> finalize_upgrade(RealWorld& world, Cluster cluster) {
  return ask_masters(world, std::move(cluster), FinalizeRequest{}, kAskLimit);
}

}  // namespace cairn
