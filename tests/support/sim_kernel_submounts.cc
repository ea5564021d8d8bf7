// SimKernel: other filesystems that are mounted on directories of this one.
#include "tests/support/sim_kernel_parts.h"

namespace cairn {

Task<int> SimKernel::mount_on(std::string path) {
  const Sys<InodePtr> point = co_await walk(path, 0);
  if (!point) co_return point.error;
  // The name may have been dropped during the walk.
  for (InodePtr at = point.value; at != root_; at = at->parent.lock()) {
    const InodePtr parent = at->parent.lock();
    const DentryPtr dentry = at->dentry.lock();
    if (!parent || !dentry || !parent->names.contains(dentry->name)) co_return ENOENT;
  }
  point.value->mounted = std::move(path);
  co_return 0;
}

bool SimKernel::has_submounts(const Inode& inode) {
  return !inode.mounted.empty() || std::ranges::any_of(inode.names, [](const auto& entry) {
    return entry.second->inode && has_submounts(*entry.second->inode);
  });
}

// detach_mounts()
void SimKernel::unmount_below(Inode& inode) {
  if (!inode.mounted.empty()) unmounted_.push_back(std::exchange(inode.mounted, {}));
  for (const auto& [name, dentry] : inode.names) {
    if (dentry->inode) unmount_below(*dentry->inode);
  }
}

}  // namespace cairn
