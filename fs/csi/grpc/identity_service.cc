#include "fs/csi/grpc/identity_service.h"

#include "common/base/version.h"

namespace cairn::csi_driver {

grpc::Status IdentityService::GetPluginInfo(grpc::ServerContext*, const csi::v1::Empty*,
                                            csi::v1::PluginInfo* response) {
  response->set_name(driver_);
  response->set_vendor_version(std::string(version()));
  return grpc::Status::OK;
}

grpc::Status IdentityService::GetPluginCapabilities(grpc::ServerContext*, const csi::v1::Empty*,
                                                    csi::v1::PluginCapabilities* response) {
  response->add_capabilities()->mutable_service()->set_type(csi::v1::PluginCapabilities::CONTROLLER_SERVICE);
  response->add_capabilities()->mutable_volume_expansion()->set_type(csi::v1::PluginCapabilities::ONLINE);
  return grpc::Status::OK;
}

grpc::Status IdentityService::Probe(grpc::ServerContext*, const csi::v1::Empty*, csi::v1::ProbeResponse* response) {
  response->mutable_ready()->set_value(layout_.is_mounted());
  return grpc::Status::OK;
}

}  // namespace cairn::csi_driver
