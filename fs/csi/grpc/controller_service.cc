#include "fs/csi/grpc/controller_service.h"

#include <string_view>

#include "common/base/quantity.h"
#include "fs/csi/grpc/capabilities.h"
#include "fs/csi/grpc/status.h"

namespace cairn::csi_driver {
namespace {

constexpr std::string_view kTokenPrefix = "from:";

Result<SizeRange> parse_range(const csi::v1::CapacityRange& range) {
  const int64_t least = range.required_bytes(), most = range.limit_bytes();
  if (least < 0 || most < 0 || (most != 0 && most < least))
    return Error(ErrorCode::kInvalid, "the capacity range is negative, or its limit is below the required size");
  return SizeRange{.least = static_cast<uint64_t>(least), .most = static_cast<uint64_t>(most)};
}

void describe_snapshot(const VolumeSnapshot& snapshot, csi::v1::SnapshotEntry& entry) {
  constexpr int64_t kNanoseconds = 1'000'000'000;
  csi::v1::Snapshot& out = *entry.mutable_snapshot();
  out.set_snapshot_id(snapshot.id);
  out.set_source_volume_id(snapshot.volume);
  out.set_size_bytes(static_cast<int64_t>(snapshot.bytes));
  out.mutable_creation_time()->set_seconds(snapshot.created_ns / kNanoseconds);
  out.mutable_creation_time()->set_nanos(static_cast<int32_t>(snapshot.created_ns % kNanoseconds));
  out.set_ready_to_use(true);
}

}  // namespace

Result<void> ControllerService::create_volume(const csi::v1::CreateVolumeRequest& request, csi::v1::Volume& volume) {
  const csi::v1::ContentSource& source = request.volume_content_source();
  Result<void> valid = require_fields({{"name", request.name()}});
  if (valid && request.has_volume_content_source())
    valid = require_fields({{"source id", source.has_snapshot() ? source.snapshot().id() : source.volume().id()}});
  if (valid && !request.mutable_parameters().empty())
    valid = Error(ErrorCode::kInvalid, "Cairn has no mutable parameters: remove the claim's VolumeAttributesClass");
  const Result<Writers> writers = valid ? parse_capabilities(request.volume_capabilities()) : valid.error();
  const Result<SizeRange> size = writers ? parse_range(request.capacity_range()) : writers.error();
  if (!size) return size.error();
  const Result<SizedVolume> made =
      volumes_.create({.name = request.name(),
                       .size = *size,
                       .parameters = {request.parameters().begin(), request.parameters().end()},
                       .from_snapshot = source.snapshot().id(),
                       .from_volume = source.volume().id()});
  if (!made) return made.error();
  volume.set_volume_id(made->id);
  volume.set_capacity_bytes(static_cast<int64_t>(made->bytes));
  set_writers(*volume.mutable_volume_context(), *writers);
  const Result<ClassParameters> parsed =
      parse_class_parameters({request.parameters().begin(), request.parameters().end()});
  if (parsed && parsed->hard) set_needs_hard_mount(*volume.mutable_volume_context());
  if (request.has_volume_content_source()) *volume.mutable_content_source() = source;
  return {};
}

Result<void> ControllerService::list_snapshots(const csi::v1::ListSnapshotsRequest& request,
                                               csi::v1::ListSnapshotsResponse& response) {
  const std::string& token = request.starting_token();
  if (request.max_entries() < 0) return Error(ErrorCode::kInvalid, "the number of entries is negative");
  if (!token.empty() && !token.starts_with(kTokenPrefix))
    return Error(ErrorCode::kAgain, "the starting token is not valid");
  const std::string first = token.empty() ? "" : token.substr(kTokenPrefix.size());
  const Result<std::vector<std::string>> ids =
      request.snapshot_id().empty() ? snapshots_.names() : std::vector{request.snapshot_id()};
  if (!ids) return ids.error();
  for (const std::string& id : *ids) {
    if (id < first) continue;
    const Result<VolumeSnapshot> snapshot = snapshots_.find(id);
    if (!snapshot && snapshot.code() != ErrorCode::kNotFound) return snapshot.error();
    if (!snapshot || (!request.source_volume_id().empty() && snapshot->volume != request.source_volume_id())) continue;
    if (request.max_entries() > 0 && response.entries_size() == request.max_entries()) {
      response.set_next_token(std::string(kTokenPrefix) + id);
      break;
    }
    describe_snapshot(*snapshot, *response.add_entries());
  }
  return {};
}

grpc::Status ControllerService::ControllerGetCapabilities(grpc::ServerContext*, const csi::v1::Empty*,
                                                          csi::v1::ControllerCapabilities* response) {
  using Able = csi::v1::ControllerCapabilities;
  for (const Able::Type type : {Able::CREATE_DELETE_VOLUME, Able::CREATE_DELETE_SNAPSHOT, Able::LIST_SNAPSHOTS,
                                Able::CLONE_VOLUME, Able::EXPAND_VOLUME, Able::SINGLE_NODE_MULTI_WRITER})
    response->add_capabilities()->mutable_rpc()->set_type(type);
  return grpc::Status::OK;
}

grpc::Status ControllerService::CreateVolume(grpc::ServerContext*, const csi::v1::CreateVolumeRequest* request,
                                             csi::v1::CreateVolumeResponse* response) {
  const Result<void> done = create_volume(*request, *response->mutable_volume());
  if (!done) reaper_.wake();
  return finish_call("CreateVolume", request->name(), done);
}

grpc::Status ControllerService::DeleteVolume(grpc::ServerContext*, const csi::v1::DeleteRequest* request,
                                             csi::v1::Empty*) {
  Result<void> done = require_fields({{"volume id", request->id()}});
  if (done) done = volumes_.remove(request->id());
  reaper_.wake();
  return finish_call("DeleteVolume", request->id(), done);
}

grpc::Status ControllerService::ValidateVolumeCapabilities(grpc::ServerContext*,
                                                           const csi::v1::ValidateRequest* request,
                                                           csi::v1::ValidateResponse* response) {
  Result<void> done = require_fields({{"volume id", request->volume_id()}});
  const Result<Writers> supported = parse_capabilities(request->volume_capabilities());
  if (done && request->volume_capabilities().empty()) done = supported.error();
  const Result<MountedDirectory> content = done ? layout_.open_content(request->volume_id()) : done.error();
  if (!content) return status_of(content.error());
  const Result<ClassParameters> valid =
      supported ? parse_class_parameters({request->parameters().begin(), request->parameters().end()})
                : supported.error();
  if (valid) {
    *response->mutable_confirmed()->mutable_volume_context() = request->volume_context();
    *response->mutable_confirmed()->mutable_volume_capabilities() = request->volume_capabilities();
    *response->mutable_confirmed()->mutable_parameters() = request->parameters();
  } else {
    response->set_message(valid.error().context);
  }
  return grpc::Status::OK;
}

grpc::Status ControllerService::ControllerExpandVolume(grpc::ServerContext*, const csi::v1::ExpandRequest* request,
                                                       csi::v1::ExpandResponse* response) {
  const Result<void> named = require_fields({{"volume id", request->volume_id()}});
  Result<SizeRange> size = named ? parse_range(request->capacity_range()) : named.error();
  if (size && size->least + size->most == 0) size = Error(ErrorCode::kInvalid, "the request has no capacity range");
  const Result<uint64_t> bytes = size ? volumes_.expand(request->volume_id(), *size) : size.error();
  response->set_capacity_bytes(static_cast<int64_t>(bytes.value_or(0)));
  return finish_call("ControllerExpandVolume", request->volume_id(), bytes ? Result<void>() : bytes.error());
}

grpc::Status ControllerService::CreateSnapshot(grpc::ServerContext*, const csi::v1::CreateSnapshotRequest* request,
                                               csi::v1::SnapshotEntry* response) {
  Result<void> valid = require_fields({{"name", request->name()}, {"source volume id", request->source_volume_id()}});
  Result<uint64_t> lock_ms = uint64_t{0};
  for (const auto& [key, value] : request->parameters()) {
    if (key == "lock") {
      lock_ms = parse_typed_duration_ms(value);
    } else if (!is_added_by_kubernetes(key)) {
      valid = Error(ErrorCode::kInvalid, "remove the snapshot class's parameter '" + key + "'");
    }
  }
  if (!lock_ms) valid = lock_ms.error().in("the snapshot class's parameter 'lock'");
  const Result<VolumeSnapshot> snapshot =
      valid ? snapshots_.create(request->name(), request->source_volume_id(), *lock_ms) : valid.error();
  if (snapshot) describe_snapshot(*snapshot, *response);
  return finish_call("CreateSnapshot", request->name(), snapshot ? Result<void>() : snapshot.error());
}

grpc::Status ControllerService::DeleteSnapshot(grpc::ServerContext*, const csi::v1::DeleteRequest* request,
                                               csi::v1::Empty*) {
  Result<void> done = require_fields({{"snapshot id", request->id()}});
  if (done) done = snapshots_.remove(request->id());
  reaper_.wake();
  return finish_call("DeleteSnapshot", request->id(), done);
}

grpc::Status ControllerService::ListSnapshots(grpc::ServerContext*, const csi::v1::ListSnapshotsRequest* request,
                                              csi::v1::ListSnapshotsResponse* response) {
  return status_of(list_snapshots(*request, *response));
}

}  // namespace cairn::csi_driver
