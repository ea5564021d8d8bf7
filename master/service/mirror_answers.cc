#include "master/service/mirror_answers.h"

#include <utility>

#include "master/namespace/mirror/mirror_reads.h"
#include "master/namespace/mirror/snapshot_changes.h"

namespace cairn {

Task<Result<SnapshotChangesReply>> answer_snapshot_changes(MasterCore& core, ClientRights& rights,
                                                           SnapshotChangesRequest request, RpcConnection& connection) {
  if (const ClientRights::ClientRef client = rights.restricted(connection)) ClientRights::limit(*client, request.user);
  return core.read([request = std::move(request)](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) { return read_snapshot_changes(records, request); });
  });
}

Task<Result<MirrorInfoReply>> answer_mirror_info(MasterCore& core, ClientRights& rights, MirrorInfoRequest request,
                                                 RpcConnection& connection, uint64_t lock_max_ms) {
  if (const ClientRights::ClientRef client = rights.restricted(connection)) ClientRights::limit(*client, request.user);
  const int64_t now = core.world().clock().wall().ns;
  return core.read([=, request = std::move(request), cluster = core.cluster()](Machine& machine, ReadMode mode) {
    Result<MirrorInfoReply> info = machine.read(
        mode, [&](const RecordReader& records) { return read_mirror_info(records, request, cluster, now); });
    if (!info) return info;
    info->upgraded = true;
    info->lock_max_ms = lock_max_ms;
    for (MirrorPin& pin : info->pins) {
      if (!machine.session(pin.session)) pin.session = {};
    }
    return info;
  });
}

}  // namespace cairn
