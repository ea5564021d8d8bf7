// Translates CSI's volume capabilities: how a pod wants to use a volume. Pure.
#pragma once

#include <string>

#include "fs/csi/csi.pb.h"
#include "fs/csi/node/node_volumes.h"

namespace cairn::csi_driver {

using Capabilities = google::protobuf::RepeatedPtrField<csi::v1::VolumeCapability>;
using Context = google::protobuf::Map<std::string, std::string>;

// kInvalid for block devices, other filesystems, and unknown modes, options or groups.
Result<VolumeUse> parse_capability(const csi::v1::VolumeCapability& capability);
// Checks them all. Returns the most writers that one of them allows.
Result<Writers> parse_capabilities(const Capabilities& capabilities);

// The kubelet passes only the first access mode of a volume. So its context names the widest one.
void set_writers(Context& context, Writers writers);
Writers writers_in(const Context& context);
// The context also has the class's parameter `hard`.
void set_needs_hard_mount(Context& context);
bool needs_hard_mount(const Context& context);

}  // namespace cairn::csi_driver
