#include "fs/csi/grpc/capabilities.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "common/base/quantity.h"

namespace cairn::csi_driver {
namespace {

constexpr char kWritersKey[] = "writers";
constexpr char kHardKey[] = "hard";
constexpr std::array<std::string_view, 4> kWritersNames{"none", "pod", "node", "all"};  // by Writers

Result<Writers> writers_of(csi::v1::VolumeCapability::Mode mode) {
  using Capability = csi::v1::VolumeCapability;
  switch (mode) {
    case Capability::SINGLE_NODE_READER_ONLY:
    case Capability::MULTI_NODE_READER_ONLY:
      return Writers::kNone;
    case Capability::SINGLE_NODE_SINGLE_WRITER:
      return Writers::kOnePod;
    case Capability::SINGLE_NODE_WRITER:
    case Capability::SINGLE_NODE_MULTI_WRITER:
    case Capability::MULTI_NODE_SINGLE_WRITER:
      return Writers::kOneNode;
    case Capability::MULTI_NODE_MULTI_WRITER:
      return Writers::kAll;
    default:
      return Error(ErrorCode::kInvalid, "the volume capability has no known access mode");
  }
}

}  // namespace

Result<VolumeUse> parse_capability(const csi::v1::VolumeCapability& capability) {
  if (capability.has_block())
    return Error(ErrorCode::kInvalid, "Cairn has no block volumes: use volumeMode Filesystem");
  if (!capability.has_mount()) return Error(ErrorCode::kInvalid, "the request has no volume capability for a mount");
  const csi::v1::VolumeCapability::Mount& mount = capability.mount();
  if (!mount.fs_type().empty() && mount.fs_type() != "cairn")
    return Error(ErrorCode::kInvalid, "a volume cannot have the filesystem '" + mount.fs_type() + "': remove fsType");
  const Result<Writers> writers = writers_of(capability.access_mode().mode());
  const Result<BindOptions> options =
      writers ? parse_bind_options({mount.mount_flags().begin(), mount.mount_flags().end()}) : writers.error();
  if (!options) return options.error();
  const std::optional<uint32_t> group = parse_decimal<uint32_t>(mount.volume_mount_group());
  if (!mount.volume_mount_group().empty() && group.value_or(UINT32_MAX) == UINT32_MAX)
    return refuse_text(mount.volume_mount_group(), "is not the number of a group");
  return VolumeUse{.writers = *writers, .options = *options, .group = group};
}

Result<Writers> parse_capabilities(const Capabilities& capabilities) {
  if (capabilities.empty()) return Error(ErrorCode::kInvalid, "the request has no volume capabilities");
  Writers most = Writers::kNone;
  for (const csi::v1::VolumeCapability& capability : capabilities) {
    const Result<VolumeUse> use = parse_capability(capability);
    if (!use) return use.error();
    most = std::max(most, use->writers);
  }
  return most;
}

void set_writers(Context& context, Writers writers) {
  context[kWritersKey] = kWritersNames.at(static_cast<size_t>(writers));
}

void set_needs_hard_mount(Context& context) {
  context[kHardKey] = "true";
}

bool needs_hard_mount(const Context& context) {
  const auto value = context.find(kHardKey);
  return value != context.end() && value->second == "true";
}

Writers writers_in(const Context& context) {
  const auto value = context.find(kWritersKey);
  const auto* name = value == context.end() ? kWritersNames.end() : std::ranges::find(kWritersNames, value->second);
  return name == kWritersNames.end() ? Writers::kNone : static_cast<Writers>(name - kWritersNames.begin());
}

}  // namespace cairn::csi_driver
