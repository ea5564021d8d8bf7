#include "fs/csi/node/node_volumes.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <sys/statvfs.h>

#include "common/base/log.h"
#include "fs/csi/node/claim_lock.h"
#include "fs/csi/node/group_acls.h"
#include "fs/csi/node/volume_group.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn::csi_driver {
namespace {

constexpr std::chrono::milliseconds kSyncWait(10'000), kProbeWait(1800);
constexpr char kRemoved[] = "the volume's directory was removed";

VolumeState probe_volume(const std::string& target, bool writes) {
  struct statvfs space{};
  if (::statvfs(target.c_str(), &space) != 0) {
    if (errno == ENOTCONN)
      return {.trouble = "the node has lost its Cairn mount: delete the pod, so that it gets a new one"};
    if (errno == ESTALE || errno == ENOENT) return {.trouble = kRemoved};
    return {.trouble = errno_error("the volume").context + ": see the log of the node's mount"};
  }
  const uint64_t block = space.f_frsize;
  VolumeState state{.bytes = {space.f_blocks * block, (space.f_blocks - space.f_bfree) * block, space.f_bavail * block},
                    .inodes = {space.f_files, space.f_files - space.f_ffree, space.f_favail}};
  const Result<MountedDirectory> directory = MountedDirectory::open(target, nullptr);
  const Result<TreeInfoReply> settings = directory ? directory->settings() : directory.error();
  if (settings.failed_with(ErrorCode::kStale)) {
    state.trouble = kRemoved;
  } else if (!settings) {
    state.trouble = settings.error().context + ": see the log of the node's mount";
  } else if (writes && settings->claim && !settings->claim->own) {
    state.trouble = "the volume has moved to " + settings->claim->host + ", so this pod cannot write: delete it";
  }
  return state;
}

}  // namespace

// Several ids can lead to one directory.
Result<OperationLocks::Lock> NodeVolumes::lock_directory(const MountedDirectory& content) {
  const Result<uint64_t> inode = inode_of(content);
  if (!inode) return inode.error();
  return locks_.take({"directory " + std::to_string(*inode)});
}

Result<void> NodeVolumes::prepare_writing(const std::string& volume, const MountedDirectory& content,
                                          const VolumeUse& use, bool published) const {
  Result<void> claimed;
  if (use.writers != Writers::kAll) {
    claimed = claims_.take(volume, content);
  } else if (!is_static(volume) && !use.created_for_all && !published) {
    claimed = claims_.share(volume, content);
  }
  // A restarted kubelet repeats the call while the pod runs. Its files must keep their groups and modes then.
  if (!claimed || is_static(volume) || published) return claimed;
  const Result<MountedDirectory> directory = layout_.open_volume(volume);
  if (!directory) return directory.error();
  // Running pods can make the removal fail. The volume has worked with the ACLs, so the new pod starts anyway.
  Result<bool> has_acls = may_have_group_acls(*directory, use.group.has_value());
  if (has_acls && *has_acls) {
    const Result<void> removed = remove_group_acls(*directory);
    has_acls = removed ? Result<bool>(false) : removed.error();
  }
  if (!has_acls && !has_acls.failed_with(ErrorCode::kNotSupported)) {
    log_warning("csi.acls_kept", "volume={} error={}", cairn::quoted(volume),
                cairn::quoted(has_acls.error().message()));
  }
  return use.group ? give_to_group(*directory, *use.group, !has_acls || *has_acls) : Result<void>();
}

// The claim is taken here, and not when the volume is staged: a node that was cut off may have lost it since.
Result<void> NodeVolumes::publish(const std::string& volume, const std::string& target, const VolumeUse& use) {
  // The target comes first. Otherwise unpublish() could overtake a call that has timed out, whose bind would then stay.
  const Result<OperationLocks::Lock> place = locks_.take({target}, std::chrono::seconds(0));
  const Result<OperationLocks::Lock> lock = place ? locks_.take({"volume " + volume}) : place.error();
  const Result<MountedDirectory> content = lock ? layout_.open_content(volume) : lock.error();
  const Result<OperationLocks::Lock> alone = content ? lock_directory(*content) : content.error();
  if (!alone) return alone.error();
  BindOptions options = use.options;
  options.read_only = options.read_only || use.writers == Writers::kNone;

  std::vector<KernelMount> others = binds_of(content->descriptor());
  const std::optional<KernelMount> there = mount_at(target);
  const bool published =
      there && std::erase_if(others, [&](const KernelMount& bind) { return bind.id == there->id; }) > 0;
  if (there && !published && is_dead_mount(target)) {
    if (Result<void> removed = remove_bind(target); !removed) return removed;
  } else if (there && (!published || there->read_only != options.read_only)) {
    return Error(ErrorCode::kExists, target + " has another volume, or other options");
  }
  if (use.needs_hard_mount && !published && !is_on_hard_mount("/proc/self/fd/" + std::to_string(content->descriptor())))
    return Error(ErrorCode::kBusy,
                 "the volume needs a hard mount, but the node's mount is soft: set the chart's value mount.hard");
  std::erase_if(others, [this](const KernelMount& bind) { return layout_.is_mountpoint(bind.mountpoint); });
  if (use.writers == Writers::kOnePod && !published && !others.empty())
    return Error(ErrorCode::kBusy,
                 "only one pod may use the volume, and it is published at " + others.front().mountpoint);

  const Result<ClaimLock> until_bound = ClaimLock::for_publishing(lock_file_);
  if (!until_bound) return until_bound.error();
  Result<void> done = options.read_only ? Result<void>() : prepare_writing(volume, *content, use, published);
  return done && !published ? bind_directory(content->descriptor(), target, options) : done;
}

// The node may be switched off next, so the data should be durable.
Result<void> NodeVolumes::unpublish(const std::string& target) {
  const Result<OperationLocks::Lock> lock = locks_.take({target});
  if (!lock) return lock.error();
  if (const std::optional<KernelMount> bind = mount_at(target); bind && !bind->read_only) {
    const auto sync = [target] {
      const Result<MountedDirectory> directory = MountedDirectory::open(target, nullptr);
      return directory ? directory->sync() : directory.error();
    };
    const Result<void> synced =
        syncs_.run(target, kSyncWait, sync).value_or(Error(ErrorCode::kTimeout, "the mount keeps the data"));
    if (!synced)
      log_warning("csi.not_synced", "path={} error={}", cairn::quoted(target), cairn::quoted(synced.error().message()));
  }
  return remove_bind(target);
}

Result<void> NodeVolumes::leave(const std::string& volume) {
  const Result<OperationLocks::Lock> lock = locks_.take({"volume " + volume});
  const Result<MountedDirectory> content = lock ? layout_.open_content(volume) : lock.error();
  if (content.failed_with(ErrorCode::kNotFound) || content.failed_with(ErrorCode::kInvalid)) return {};
  const Result<OperationLocks::Lock> alone = content ? lock_directory(*content) : content.error();
  return alone ? claims_.give_up(volume, *content) : alone.error();
}

Result<VolumeState> NodeVolumes::state_of(const std::string& target) {
  const std::optional<KernelMount> bind = mount_at(target);
  if (!bind) return Error(ErrorCode::kNotFound, "no volume is published at " + target);
  const auto probe = [target, writes = !bind->read_only] { return probe_volume(target, writes); };
  return probes_.run(target, kProbeWait, probe)
      .value_or(VolumeState{.trouble = "the masters or the node's mount do not answer: see 'cairn status'"});
}

}  // namespace cairn::csi_driver
