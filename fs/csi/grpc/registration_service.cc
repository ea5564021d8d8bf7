#include "fs/csi/grpc/registration_service.h"

#include "common/base/log.h"

namespace cairn::csi_driver {

grpc::Status RegistrationService::GetInfo(grpc::ServerContext*, const pluginregistration::Empty*,
                                          pluginregistration::PluginInfo* response) {
  response->set_type("CSIPlugin");
  response->set_name(driver_);
  response->set_endpoint(socket_);
  response->add_supported_versions("1.0.0");
  return grpc::Status::OK;
}

grpc::Status RegistrationService::NotifyRegistrationStatus(grpc::ServerContext*,
                                                           const pluginregistration::Status* request,
                                                           pluginregistration::Empty*) {
  if (request->plugin_registered()) {
    log_info("csi.registered", "driver={}", cairn::quoted(driver_));
  } else {  // the kubelet tries again
    log_error("csi.not_registered", "driver={} error={}", cairn::quoted(driver_), cairn::quoted(request->error()));
  }
  return grpc::Status::OK;
}

}  // namespace cairn::csi_driver
