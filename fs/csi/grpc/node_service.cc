#include "fs/csi/grpc/node_service.h"

#include <algorithm>

#include "common/base/printable.h"
#include "fs/csi/grpc/capabilities.h"
#include "fs/csi/grpc/status.h"

namespace cairn::csi_driver {
namespace {

Result<void> require_target(const std::string& volume, const std::string& target) {
  Result<void> named = require_fields({{"volume id", volume}, {"target path", target}});
  if (!named || target.starts_with('/')) return named;
  return Error(ErrorCode::kInvalid, "the target path '" + target + "' is not absolute");
}

void add_usage(csi::v1::VolumeStats& stats, csi::v1::VolumeStats::Unit unit, const VolumeState::Amount& amount) {
  csi::v1::VolumeStats::Usage& usage = *stats.add_usage();
  usage.set_unit(unit);
  usage.set_total(static_cast<int64_t>(amount.total));
  usage.set_used(static_cast<int64_t>(amount.used));
  usage.set_available(static_cast<int64_t>(amount.available));
}

}  // namespace

grpc::Status NodeService::NodeGetInfo(grpc::ServerContext*, const csi::v1::Empty*, csi::v1::NodeInfo* response) {
  response->set_node_id(node_);
  return grpc::Status::OK;
}

grpc::Status NodeService::NodeGetCapabilities(grpc::ServerContext*, const csi::v1::Empty*,
                                              csi::v1::NodeCapabilities* response) {
  using Able = csi::v1::NodeCapabilities;
  for (const Able::Type type : {Able::STAGE_UNSTAGE_VOLUME, Able::GET_VOLUME_STATS, Able::VOLUME_CONDITION,
                                Able::SINGLE_NODE_MULTI_WRITER, Able::VOLUME_MOUNT_GROUP})
    response->add_capabilities()->mutable_rpc()->set_type(type);
  return grpc::Status::OK;
}

grpc::Status NodeService::NodeStageVolume(grpc::ServerContext*, const csi::v1::StageRequest* request, csi::v1::Empty*) {
  const Result<void> named =
      require_fields({{"volume id", request->volume_id()}, {"staging path", request->staging_target_path()}});
  const Result<VolumeUse> use = named ? parse_capability(request->volume_capability()) : named.error();
  const Result<MountedDirectory> content = use ? layout_.open_content(request->volume_id()) : use.error();
  return finish_call("NodeStageVolume", request->volume_id(), content ? Result<void>() : content.error());
}

grpc::Status NodeService::NodeUnstageVolume(grpc::ServerContext*, const csi::v1::VolumeAtPath* request,
                                            csi::v1::Empty*) {
  Result<void> done = require_fields({{"volume id", request->volume_id()}, {"staging path", request->path()}});
  if (done) done = volumes_.leave(request->volume_id());
  return finish_call("NodeUnstageVolume", request->volume_id(), done);
}

grpc::Status NodeService::NodePublishVolume(grpc::ServerContext*, const csi::v1::PublishRequest* request,
                                            csi::v1::Empty*) {
  Result<void> done = require_target(request->volume_id(), request->target_path());
  Result<VolumeUse> use = done ? parse_capability(request->volume_capability()) : done.error();
  if (use && request->staging_target_path().empty()) use = Error(ErrorCode::kBusy, "the request has no staging path");
  if (use) {
    use->writers = std::max(use->writers, writers_in(request->volume_context()));
    use->created_for_all = writers_in(request->volume_context()) == Writers::kAll;
    use->needs_hard_mount = needs_hard_mount(request->volume_context());
    use->options.read_only = use->options.read_only || request->readonly();
  }
  done = use ? volumes_.publish(request->volume_id(), request->target_path(), *use) : use.error();
  return finish_call("NodePublishVolume", request->volume_id(), done);
}

grpc::Status NodeService::NodeUnpublishVolume(grpc::ServerContext*, const csi::v1::VolumeAtPath* request,
                                              csi::v1::Empty*) {
  Result<void> done = require_target(request->volume_id(), request->path());
  if (done) done = volumes_.unpublish(request->path());
  return finish_call("NodeUnpublishVolume", request->volume_id(), done);
}

grpc::Status NodeService::NodeGetVolumeStats(grpc::ServerContext*, const csi::v1::VolumeAtPath* request,
                                             csi::v1::VolumeStats* response) {
  const Result<void> named = require_fields({{"volume id", request->volume_id()}, {"volume path", request->path()}});
  const Result<VolumeState> state = named ? volumes_.state_of(request->path()) : named.error();
  if (!state) return status_of(state.error());
  // The kubelet ignores a condition that comes without usage.
  add_usage(*response, csi::v1::VolumeStats::BYTES, state->bytes);
  add_usage(*response, csi::v1::VolumeStats::INODES, state->inodes);
  response->mutable_volume_condition()->set_abnormal(!state->trouble.empty());
  response->mutable_volume_condition()->set_message(state->trouble.empty() ? "the volume works"
                                                                           : printable(state->trouble));
  return grpc::Status::OK;
}

}  // namespace cairn::csi_driver
