#include "fs/csi/controller/volume_directory.h"

#include "common/base/quantity.h"

namespace cairn::csi_driver {
namespace {

constexpr uint32_t kVolumeMode = 0700;

// The masters would accept the time, and then keep removed files only up to the limit.
Result<void> check_trash_limit(const MountedDirectory& parent, uint64_t trash_ms) {
  const Result<TreeInfoReply> settings = parent.settings();
  if (!settings) return settings.error();
  const uint64_t limit_ms = settings->trash_limit_ms.value_or(0);
  if (limit_ms == 0 || trash_ms <= limit_ms) return {};
  return Error(ErrorCode::kPermission,
               "the trash time is limited to " + duration_text(limit_ms) +
                   " here: lower the class's parameter 'trashTime', or use 'cairn trash limit'");
}

}  // namespace

Result<MountedDirectory> create_volume_directory(const MountedDirectory& parent, const std::string& name, Amount limits,
                                                 std::optional<uint64_t> trash_ms) {
  const CreateTreeOp tree{.name = name, .mode = kVolumeMode, .limits = {.hard = limits}, .trash_ms = trash_ms};
  Result<void> done = trash_ms ? check_trash_limit(parent, *trash_ms) : Result<void>();
  if (done) done = parent.apply(tree);
  if (!done) return done.error();
  return parent.below(name);
}

}  // namespace cairn::csi_driver
