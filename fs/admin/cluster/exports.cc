#include "fs/admin/cluster/exports.h"

#include "fs/admin/cluster/ask_masters.h"

namespace cairn {

namespace {

// The masters wait until mounts have written back data and dropped cached entries that the change affects.
constexpr Duration kExportLimit = std::chrono::seconds(30);

}  // namespace

Task<Result<ExportRules>> list_exports(RealWorld& world, Cluster cluster) {
  Result<SetExportReply> reply = co_await ask_masters(world, std::move(cluster), SetExportRequest{}, kAskLimit);
  if (!reply) co_return reply.error();
  co_return std::move(reply->rules);
}

Task<Result<SetExportReply>> add_export(RealWorld& world, Cluster cluster, ExportRule rule) {
  SetExportRequest request{.rule = std::move(rule)};
  return ask_masters(world, std::move(cluster), std::move(request), kExportLimit, kExportLimit);
}

Task<Result<SetExportReply>> remove_export(RealWorld& world, Cluster cluster, ExportRule rule) {
  SetExportRequest request{.rule = std::move(rule), .remove = true};
  return ask_masters(world, std::move(cluster), std::move(request), kExportLimit, kExportLimit);
}

}  // namespace cairn
