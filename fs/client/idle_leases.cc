#include "fs/client/idle_leases.h"

#include <vector>

namespace cairn {

namespace {
// How long an exclusive lease is kept without changes. The second one applies if this mount changes names without
// asking the masters (Journal).
constexpr Duration kQuietTime = std::chrono::seconds(5);
constexpr Duration kExclusiveTime = std::chrono::seconds(60);
constexpr Duration kLowerPause = std::chrono::milliseconds(100);  // after lower_beside() has found nothing
constexpr size_t kLoweredAtOnceMax = 4096;                        // in one directory, for one recall
}  // namespace

// Lowers the inode's lease if possible. False: the lease is needed.
bool IdleLeases::lower_unused(Inode& inode) {
  bool needed = is_busy(inode) || files_.untold(inode);
  if (needed || !leases_.exclusive(inode)) return !needed;
  files_.not_here_only(inode);
  if (inode.writer()) {
    inode.writer()->lower_lease();
  } else {
    leases_.lower(inode);
  }
  return true;
}

// Another mount has begun to read a directory that this one held exclusively, and will probably continue with the
// inodes in it. Lowers their leases if they are not in use, many in one message, so that the other mount needs no
// recall for each.
void IdleLeases::lower_below(InodeId directory) {
  std::vector<InodeId> next{directory};
  while (!next.empty()) {
    InodeId id = next.back();
    next.pop_back();
    for (const InodeId child : names_.next_inodes(id, kLoweredAtOnceMax)) {
      Inode* inode = inodes_.find(child);
      if (!inode || !leases_.exclusive(*inode) || leases_.recalling(*inode)) continue;
      if (lower_unused(*inode) && inode->attributes.type == FileType::kDirectory) next.push_back(child);
    }
  }
}

// Another mount has begun to read a file, and will probably continue with others in the same directory, as `ls -l`
// does. Lowers the leases of those that are not in use, many in one message.
void IdleLeases::lower_beside(const Inode& file) {
  const InodeId directory = file.parent;
  const TimePoint now = world_.clock().now();
  auto& [last, when] = last_lowered_;
  if (!directory || (last == directory && now < when + kLowerPause)) return;
  last = directory;
  when = now;
  for (const InodeId child : names_.next_inodes(directory, kLoweredAtOnceMax)) {
    Inode* inode = inodes_.find(child);
    bool other = inode && inode != &file && inode->attributes.type != FileType::kDirectory;
    if (other && leases_.exclusive(*inode) && !leases_.recalling(*inode) && lower_unused(*inode)) last = {};
  }
}

void IdleLeases::lower_near(InodeId id) {
  const Inode* inode = inodes_.find(id);
  if (inode && inode->attributes.type != FileType::kDirectory) return lower_beside(*inode);
  lower_below(id);
}

bool IdleLeases::is_busy(const Inode& inode) const {
  return inode.in_journal || inode.uses > 0 || (inode.writer() && !inode.writer()->idle()) ||
         locks_.keeps_lease(inode.id());
}

void IdleLeases::lower_quiet() {
  // If this mount changes names without asking the masters, it keeps exclusive leases of closed files for longer,
  // because it may soon rename or remove them. When another mount reads the directory, lower_below() lowers them.
  bool names = journal_.usable();
  for (Inode* inode : files_.written()) {
    if (names && !inode->writer()->open()) continue;
    if (!inode->writer()->may_lower() || locks_.keeps_lease(inode->id()) || files_.untold(*inode)) continue;
    files_.not_here_only(*inode);
    inode->writer()->lower_lease();
  }
  for (InodeId id : locks_.forget_unused()) {
    Inode* inode = inodes_.find(id);
    if (!inode || inode->writer() || names) continue;
    files_.not_here_only(*inode);
    leases_.lower(*inode);
  }
  for (Inode* inode : leases_.quiet(names ? kExclusiveTime : kQuietTime)) {
    if (!lower_unused(*inode)) leases_.watch(*inode);  // its writer lowers it, or it is checked again
  }
}

}  // namespace cairn
