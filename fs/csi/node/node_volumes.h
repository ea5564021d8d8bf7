// NodeVolumes gives the pods of one node their volumes, as bind mounts of the node's Cairn mount. It has no state but
// the kernel's list of mounts, and that of VolumeClaims.
//
// Any thread. Blocking. It must live until the process ends, like `layout`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "fs/csi/layout.h"
#include "fs/csi/node/bind_mount.h"
#include "fs/csi/node/bounded_calls.h"
#include "fs/csi/node/volume_claims.h"
#include "fs/csi/operation_locks.h"

namespace cairn::csi_driver {

// The pods that may write to a volume at the same time. Later values allow more.
enum class Writers : uint8_t { kNone, kOnePod, kOneNode, kAll };

struct VolumeUse {
  Writers writers = Writers::kAll;
  BindOptions options;
  std::optional<uint32_t> group;  // the pod's fsGroup
  bool created_for_all = false;   // the volume was created as ReadWriteMany, so a claim is not the driver's
  bool needs_hard_mount = false;
};

struct VolumeState {
  struct Amount {
    uint64_t total = 0, used = 0, available = 0;
  };
  Amount bytes, inodes;
  std::string trouble;  // with the remedy; empty: none
};

class NodeVolumes {
 public:
  // `lock_file` is that of the ClaimLock.
  NodeVolumes(const Layout& layout, std::string lock_file)
      : layout_(layout), lock_file_(std::move(lock_file)), claims_(layout, lock_file_) {}

  // kBusy if another node or pod is the volume's only writer; kExists if `target` has another volume or other options.
  Result<void> publish(const std::string& volume, const std::string& target, const VolumeUse& use);
  // Succeeds within seconds even if no master answers. The mount then keeps the unwritten data.
  Result<void> unpublish(const std::string& target);
  // No pod of this node uses the volume any more. Another node may become its writer once the data is durable.
  Result<void> leave(const std::string& volume);
  // Answers within 2 s. kNotFound if nothing is published there.
  Result<VolumeState> state_of(const std::string& target);

 private:
  Result<OperationLocks::Lock> lock_directory(const MountedDirectory& content);
  Result<void> prepare_writing(const std::string& volume, const MountedDirectory& content, const VolumeUse& use,
                               bool published) const;

  const Layout& layout_;
  const std::string lock_file_;
  const VolumeClaims claims_;
  OperationLocks locks_;
  BoundedCalls<Result<void>> syncs_;
  BoundedCalls<VolumeState> probes_;
};

}  // namespace cairn::csi_driver
