#include "fs/fuse/caches/moved_name.h"

#include <algorithm>

namespace cairn {

TimePoint end_cover_by_inode(const Clock& clock, const FileSystem& file_system, KernelInode& directory,
                             std::string_view name) {
  const NameTimeout timeout = directory.names().timeout_of(name);
  if (timeout.until <= std::max(clock.now(), timeout.in_directory)) return {};
  if (!file_system.keeps_lease(directory.id())) return timeout.until;
  directory.name_needs_directory(name);
  return {};
}

MovedName::MovedName(const Clock& clock, const FileSystem& file_system, KernelInodes& inodes, Place from, Place to)
    : clock_(clock),
      file_system_(file_system),
      from_(from),
      to_(to),
      had_directory_(file_system.keeps_lease(to.directory.id())) {
  const bool is_quiet = had_directory_ && to.directory.name_time(KernelInode::kNameTime) > Duration::zero();
  const DirectoryNames& names = from.directory.names();
  // With an unlisted timeout, the kernel's name may belong to another inode.
  const InodeId moved = clock.now() >= names.unlisted().until ? names.inode_of(from.name) : InodeId();
  if (!is_quiet && moved && file_system.keeps_lease(moved)) covering_.emplace(inodes.get(moved));
  may_move();
}

void MovedName::may_move() const {
  from_.directory.name_may_move(from_.name, to_.directory, to_.name, covering_ ? &**covering_ : nullptr);
}

// If a lease from the beginning has ended since, its recall has waited for the timeout.
TimePoint MovedName::uncovered_until() const {
  const DirectoryNames& names = to_.directory.names();
  const TimePoint until = names.timeout_of(to_.name).with(names.unlisted()).until;
  const bool is_covered = covering_ || had_directory_ || file_system_.keeps_lease(to_.directory.id());
  if (is_covered || until <= clock_.now()) return {};
  const InodeRecall recall(InodeRef(from_.directory), InodeRecall::kNames);  // the next names there get no timeouts
  return until;
}

}  // namespace cairn
