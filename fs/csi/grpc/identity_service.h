// CSI's Identity service: the driver's name, and whether it can work. Any thread. `layout` must outlive it.
#pragma once

#include <string>
#include <utility>

#include "fs/csi/csi.grpc.pb.h"
#include "fs/csi/layout.h"

namespace cairn::csi_driver {

class IdentityService final : public csi::v1::Identity::Service {
 public:
  IdentityService(std::string driver, const Layout& layout) : driver_(std::move(driver)), layout_(layout) {}

  grpc::Status GetPluginInfo(grpc::ServerContext* context, const csi::v1::Empty* request,
                             csi::v1::PluginInfo* response) override;
  grpc::Status GetPluginCapabilities(grpc::ServerContext* context, const csi::v1::Empty* request,
                                     csi::v1::PluginCapabilities* response) override;
  grpc::Status Probe(grpc::ServerContext* context, const csi::v1::Empty* request,
                     csi::v1::ProbeResponse* response) override;

 private:
  const std::string driver_;
  const Layout& layout_;
};

}  // namespace cairn::csi_driver
