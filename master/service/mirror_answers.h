// Answers the reads of `cairn mirror`, `cairn send` and `cairn snapshot diff`. Loop thread only.
#pragma once

#include "master/access/client_rights.h"
#include "master/core/core.h"

namespace cairn {

Task<Result<SnapshotChangesReply>> answer_snapshot_changes(MasterCore& core, ClientRights& rights,
                                                           SnapshotChangesRequest request, RpcConnection& connection);
Task<Result<MirrorInfoReply>> answer_mirror_info(MasterCore& core, ClientRights& rights, MirrorInfoRequest request,
                                                 RpcConnection& connection, uint64_t lock_max_ms);

}  // namespace cairn
