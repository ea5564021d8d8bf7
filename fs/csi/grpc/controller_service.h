// CSI's Controller service: checks and translates the calls of the sidecars.
//
// Any thread. It must live until the process ends, like `layout`.
#pragma once

#include "fs/csi/controller/reaper.h"
#include "fs/csi/controller/snapshots.h"
#include "fs/csi/controller/volumes.h"
#include "fs/csi/csi.grpc.pb.h"

namespace cairn::csi_driver {

class ControllerService final : public csi::v1::Controller::Service {
 public:
  explicit ControllerService(const Layout& layout) : layout_(layout) { reaper_.start(); }

  grpc::Status ControllerGetCapabilities(grpc::ServerContext* context, const csi::v1::Empty* request,
                                         csi::v1::ControllerCapabilities* response) override;
  grpc::Status CreateVolume(grpc::ServerContext* context, const csi::v1::CreateVolumeRequest* request,
                            csi::v1::CreateVolumeResponse* response) override;
  grpc::Status DeleteVolume(grpc::ServerContext* context, const csi::v1::DeleteRequest* request,
                            csi::v1::Empty* response) override;
  grpc::Status ValidateVolumeCapabilities(grpc::ServerContext* context, const csi::v1::ValidateRequest* request,
                                          csi::v1::ValidateResponse* response) override;
  grpc::Status ControllerExpandVolume(grpc::ServerContext* context, const csi::v1::ExpandRequest* request,
                                      csi::v1::ExpandResponse* response) override;
  grpc::Status CreateSnapshot(grpc::ServerContext* context, const csi::v1::CreateSnapshotRequest* request,
                              csi::v1::SnapshotEntry* response) override;
  grpc::Status DeleteSnapshot(grpc::ServerContext* context, const csi::v1::DeleteRequest* request,
                              csi::v1::Empty* response) override;
  grpc::Status ListSnapshots(grpc::ServerContext* context, const csi::v1::ListSnapshotsRequest* request,
                             csi::v1::ListSnapshotsResponse* response) override;

 private:
  Result<void> create_volume(const csi::v1::CreateVolumeRequest& request, csi::v1::Volume& volume);
  Result<void> list_snapshots(const csi::v1::ListSnapshotsRequest& request, csi::v1::ListSnapshotsResponse& response);

  const Layout& layout_;
  OperationLocks locks_;
  Snapshots snapshots_{layout_, locks_};
  Volumes volumes_{layout_, locks_, snapshots_};
  Reaper reaper_{layout_, locks_, snapshots_};
};

}  // namespace cairn::csi_driver
