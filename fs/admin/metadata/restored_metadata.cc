#include "fs/admin/metadata/restored_metadata.h"

#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

namespace {

constexpr Duration kMetadataLimit = std::chrono::seconds(15);
constexpr uint32_t kPage = 4096;

}  // namespace

Task<Result<RestoreStatusReply>> check_restored_metadata(RealWorld& world, Cluster cluster) {
  Result<RestoreStatusReply> all =
      co_await ask_masters(world, cluster, RestoreStatusRequest{.count = kPage}, kMetadataLimit);
  if (!all) co_return all;
  for (size_t last = all->chunks.size(); last == kPage;) {
    RestoreStatusRequest next{.after = all->chunks.back().chunk, .count = kPage};
    Result<RestoreStatusReply> more = co_await ask_masters(world, cluster, next, kMetadataLimit);
    if (!more) co_return more;
    last = more->chunks.size();
    all->chunks.insert(all->chunks.end(), more->chunks.begin(), more->chunks.end());
  }
  co_return all;
}

Task<Result<void>> accept_restored_metadata(RealWorld& world, Cluster cluster) {
  Result<EmptyReply> accepted = co_await ask_masters(world, std::move(cluster), AcceptRestoreRequest{}, kMetadataLimit);
  co_return accepted ? Result<void>() : accepted.error();
}

}  // namespace cairn
