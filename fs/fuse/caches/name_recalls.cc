#include "fs/fuse/caches/name_recalls.h"

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

namespace cairn {

using NameCall = KernelInode::NameCall;

NameRecalls::NameRecalls(World& world, KernelNotifications& kernel, Notifications& notifications, KernelInodes& inodes)
    : clock_(world.clock()), kernel_(kernel), notifications_(notifications), inodes_(inodes), calls_(world.executor()) {
  // Released versions have this metric, so it must exist.
  world.metrics().counter("cairn_fuse_epochs_total", "always 0");
}

// During one of this mount's own changes, the notification would wait for the directory's lock, and all other users of
// the directory would wait behind it.
bool NameRecalls::would_block(const KernelInode& directory) const {
  return directory.changing() || directory.name_call() == NameCall::kLeftAlone;
}

Task<void> NameRecalls::expire(InodeRef directory, std::string name, TimePoint at_most) {
  for (TimePoint not_before; !stopping();) {
    const TimePoint now = clock_.now();
    const NameTimeout listed = directory->names().timeout_of(name);
    const NameTimeout timeout = listed.with(directory->names().unlisted());
    if (now >= std::min(timeout.until, at_most)) co_return;
    if (!kernel_.expires_names() || would_block(*directory) || now < std::max(not_before, timeout.renewed)) {
      (void)co_await notifications_.tasks().sleep_until(
          std::min(timeout.until, now + notifications_.options().patience));
      continue;
    }
    const std::optional<int> answer = co_await try_name(directory, name, true);
    if (!answer) continue;
    // Since Linux 6.19, the kernel takes no lock for a name that it does not have. It may be about to add the name.
    if (*answer != -ENOENT || now >= timeout.applied) co_return directory->name_expired(name, listed);
    not_before = timeout.applied;
  }
}

Task<void> NameRecalls::expire_all_in(InodeRef directory) {
  for (std::string& name : directory->names().timed(clock_.now()))
    co_await expire(directory, std::move(name));
  if (const TimePoint until = directory->names().unlisted().until; clock_.now() < until)
    (void)co_await notifications_.tasks().sleep_until(until);
}

Task<void> NameRecalls::expire_names_of(InodeRef inode, TimePoint at_most) {
  for (bool any = true; any && !stopping() && clock_.now() < at_most;) {
    any = false;
    for (KernelInode::Place& place : inode->places()) {
      InodeRef directory = inodes_.get(place.directory);
      if (clock_.now() >= directory->names().timeout_of(place.name).until) continue;
      any = true;
      // This stops the timeouts of the other names in the tree for a while, so that `chown -R` seldom waits.
      directory->name_recalled(place.name);
      const InodeRecall recall(directory, InodeRecall::kNames);
      co_await expire(directory, std::move(place.name), at_most);
    }
  }
  if (clock_.now() < inode->unlisted_until())
    (void)co_await notifications_.tasks().sleep_until(inode->unlisted_until());
}

Task<void> NameRecalls::expire_everything() {
  // Short timeouts end before all of them could be ended.
  if (inodes_.all_names_until() > clock_.now() + KernelInode::kNameTime + KernelInode::kTakenWithin) {
    for (InodeId id : inodes_.all()) {
      InodeRef inode = inodes_.get(id);
      if (inode->covers_a_name()) co_await expire_names_of(inode);
      if (clock_.now() < inode->names().until()) co_await expire_all_in(std::move(inode));
    }
  } else {
    (void)co_await notifications_.tasks().sleep_until(inodes_.all_names_until());
  }
}

// A name that the kernel has received for another inode since is no longer among the places.
Task<void> NameRecalls::drop_names_of(InodeRef gone) {
  for (KernelInode::Place& place : gone->places()) {
    InodeRef directory = inodes_.get(place.directory);
    const bool idle = !would_block(*directory) && directory->name_call() == NameCall::kNone;
    if (idle && directory->names().inode_of(place.name) == gone->id())
      (void)co_await try_name(directory, std::move(place.name), false);
  }
}

Task<void> NameRecalls::drop_old_name(InodeRef moved) {
  const InodeRef directory = inodes_.get(moved->parent());
  const std::string name = moved->name();
  const NotifierOptions& options = notifications_.options();
  const TimePoint end = clock_.now() + options.long_patience;
  while (directory->name_call() != NameCall::kNone && clock_.now() < end)
    (void)co_await calls_.wait_until(clock_, clock_.now() + options.patience);
  if (directory->name_call() != NameCall::kNone) co_return;
  if (directory->names().inode_of(name) == moved->id()) (void)co_await try_name(directory, name, false);
}

Task<bool> NameRecalls::wait_for_lock(InodeRef directory, std::string name) {
  if (!kernel_.expires_names()) co_return false;
  const std::optional<int> answer = co_await try_name(std::move(directory), std::move(name), true);
  co_return answer == 0;  // since Linux 6.19, the kernel takes no lock for a name that it does not have
}

Task<std::optional<int>> NameRecalls::try_name(InodeRef directory, std::string name, bool expire) {
  const NotifierOptions& options = notifications_.options();
  while (directory->name_call() == NameCall::kAwaited)
    co_await calls_.wait();
  if (expire && would_block(*directory)) co_return std::nullopt;
  directory->set_name_call(NameCall::kAwaited);
  Notifications::CallPtr call = notifications_.send(
      {.kind = Notification::Kind::kEntry, .inode = directory->id(), .name = std::move(name), .expire = expire});
  const TimePoint end = clock_.now() + options.long_patience;
  std::optional<int> answer;
  for (bool behind_a_request = false; !answer && !behind_a_request;) {
    answer = co_await notifications_.answer_within(call, options.patience);
    TimePoint now = clock_.now();
    bool over = now >= end || now >= directory->names().until();
    behind_a_request = Notifications::begun(call) && (over || directory->changing());
  }
  directory->set_name_call(answer ? NameCall::kNone : NameCall::kLeftAlone);
  if (!answer) notifications_.leave(call, [directory] { directory->set_name_call(NameCall::kNone); });
  calls_.notify_all();
  co_return answer;
}

}  // namespace cairn
