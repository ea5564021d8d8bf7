// Tells the kubelet the driver's name and socket, so that nodes need no sidecar. Any thread.
#pragma once

#include <string>
#include <utility>

#include "fs/csi/registration.grpc.pb.h"

namespace cairn::csi_driver {

class RegistrationService final : public pluginregistration::Registration::Service {
 public:
  // `socket`: its path as the kubelet sees it.
  RegistrationService(std::string driver, std::string socket)
      : driver_(std::move(driver)), socket_(std::move(socket)) {}

  grpc::Status GetInfo(grpc::ServerContext* context, const pluginregistration::Empty* request,
                       pluginregistration::PluginInfo* response) override;
  grpc::Status NotifyRegistrationStatus(grpc::ServerContext* context, const pluginregistration::Status* request,
                                        pluginregistration::Empty* response) override;

 private:
  const std::string driver_;
  const std::string socket_;
};

}  // namespace cairn::csi_driver
