#include "fs/admin/cluster/finalize.h"

#include <utility>

#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

Task<Result<FinalizeReply>> finalize_upgrade(RealWorld& world, Cluster cluster) {
  Result<FinalizeReply> done = co_await ask_masters(world, std::move(cluster), FinalizeRequest{}, kAskLimit);
  if (done.failed_with(ErrorCode::kNotSupported))
    co_return Error(ErrorCode::kNotSupported, "the leader runs an older version than 0.7.0: upgrade the masters first");
  co_return done;
}

}  // namespace cairn
