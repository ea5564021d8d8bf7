#include "fs/fuse/name_recalls.h"

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

#include "common/base/log.h"

namespace cairn {

using NameCall = KernelInode::NameCall;

namespace {
constexpr Duration kExpiredPause = std::chrono::seconds(1);
}

NameRecalls::NameRecalls(World& world, KernelNotifications& kernel, Notifications& notifications, KernelInodes& inodes,
                         OpenDirectories& directories)
    : clock_(world.clock()),
      kernel_(kernel),
      notifications_(notifications),
      inodes_(inodes),
      directories_(directories),
      epochs_(
          world.metrics().counter("cairn_fuse_epochs_total", "number of times that all cached names were invalidated")),
      calls_(world.executor()) {}

void NameRecalls::probe() {
  inodes_.set_epoch(kernel_.advance_epoch() == 0);
}

void NameRecalls::advance() {
  epochs_.add();
  int answer = kernel_.advance_epoch();
  if (answer != 0 && answer != -ENODEV && answer != -ENOTCONN && answer != -EPERM) {
    log_warning("fuse.epoch_failed", "errno={}", -answer);
  }
}

// During one of this mount's own changes, the notification would wait for the directory's lock, and all other users of
// the directory would wait behind it.
bool NameRecalls::would_block(const KernelInode& directory) const {
  return directory.changing() || directory.name_call() == NameCall::kLeftAlone;
}

Task<void> NameRecalls::drop(InodeRef directory, std::string name) {
  while (clock_.now() < directory->names_until() && !notifications_.tasks().stop_requested()) {
    if (would_block(*directory) || notifications_.many_left()) {
      bool done = co_await drop_otherwise(directory, directory->names_until());
      if (done) co_return;
    } else {
      std::optional<int> answer = co_await try_name(directory, name, false);
      if (answer) co_return;
    }
  }
  if (!inodes_.has_epoch()) notifications_.tasks().spawn(drop_expired(std::move(directory), std::move(name)));
}

// The timeout of the name has expired, but until the next lookup the kernel still keeps the file, whose last name this
// may have been. This runs in the background. With an epoch, Notifier::drop_removed() does it when a file is removed.
Task<void> NameRecalls::drop_expired(InodeRef directory, std::string name) {
  while (would_block(*directory) || notifications_.many_left()) {
    Result<void> slept = co_await notifications_.tasks().sleep_for(kExpiredPause);
    if (!slept) co_return;
  }
  (void)co_await try_name(directory, std::move(name), false);
}

Task<void> NameRecalls::drop_all(InodeRef directory) {
  bool done = false;
  while (!done && clock_.now() < directory->names_until() && !notifications_.tasks().stop_requested())
    done = co_await drop_otherwise(directory, directory->names_until());
}

Task<void> NameRecalls::expire_name_of(InodeRef inode) {
  const KernelInode::Place place = inode->place();
  const bool inherited = clock_.now() < inodes_.inherited_names_until() && &*inode != &inodes_.root();
  if (!place.directory && inherited && inode->lookups() > 0) {
    begin_all();
    co_await finish_all();
  }
  if (!place.directory) co_return;
  InodeRef directory = inodes_.get(place.directory);
  bool there = !place.several && (kernel_.expires_names() || !inode->is_directory());
  const TimePoint until = directory->names_until();  // the name gets no new timeout from now on
  while (clock_.now() < until && !notifications_.tasks().stop_requested()) {
    if (!there || would_block(*directory) || notifications_.many_left()) {
      bool done = co_await drop_otherwise(directory, until);
      if (done) co_return;
    } else {
      std::optional<int> answer = co_await try_name(directory, place.name, true);
      if (answer && *answer != -ENOENT) co_return;
      there = !answer;  // ENOENT: it may have been renamed
    }
  }
}

Task<void> NameRecalls::drop_names_of(InodeRef inode) {
  std::vector<KernelInode::Place> names = inode->earlier_names();
  names.push_back(inode->place());
  for (const KernelInode::Place& place : names) {
    if (!place.directory || place.several || notifications_.many_left()) continue;
    InodeRef directory = inodes_.get(place.directory);
    if (!would_block(*directory)) (void)co_await try_name(directory, place.name, false);
  }
}

Task<bool> NameRecalls::wait_for_lock(InodeRef directory, std::string name) {
  // Since 6.19, the kernel takes no lock for a name that it does not know.
  if (notifications_.many_left() || !kernel_.expires_names()) co_return false;
  std::optional<int> answer = co_await try_name(std::move(directory), std::move(name), true);
  co_return answer == 0;
}

Task<bool> NameRecalls::drop_otherwise(InodeRef directory, TimePoint until) {
  if (inodes_.has_epoch()) {
    co_await drop_by_epoch(directory);
    co_return true;
  }
  TimePoint end = std::min(until, clock_.now() + notifications_.options().patience);
  Result<void> slept = co_await notifications_.tasks().sleep_until(end);
  co_return !slept;
}

Task<std::optional<int>> NameRecalls::try_name(InodeRef directory, std::string name, bool expire) {
  const NotifierOptions& options = notifications_.options();
  while (directory->name_call() == NameCall::kAwaited)
    co_await calls_.wait();
  if (would_block(*directory)) co_return std::nullopt;
  directory->set_name_call(NameCall::kAwaited);
  Notifications::CallPtr call = notifications_.send(
      {.kind = Notification::Kind::kEntry, .inode = directory->id(), .name = std::move(name), .expire = expire});
  const TimePoint end = clock_.now() + options.long_patience;
  std::optional<int> answer;
  for (bool behind_a_request = false; !answer && !behind_a_request;) {
    answer = co_await notifications_.answer_within(call, options.patience);
    TimePoint now = clock_.now();
    bool over = now >= end || now >= directory->names_until();
    behind_a_request = Notifications::begun(call) && (over || directory->changing());
  }
  directory->set_name_call(answer ? NameCall::kNone : NameCall::kLeftAlone);
  if (!answer) notifications_.leave(call, [directory] { directory->set_name_call(NameCall::kNone); });
  calls_.notify_all();
  co_return answer;
}

// The kernel treats an answer to READDIRPLUS that it has not yet processed as if it came after the epoch. So the epoch
// advances a second time: for this recall after the longest time that the kernel needs, and also when the handle's next
// request shows that the answer was processed.
Task<void> NameRecalls::drop_by_epoch(InodeRef directory) {
  advance();
  if (!directories_.plus_under_way(&*directory)) {
    if (!directories_.plus_under_way(nullptr)) inodes_.names_forgotten();
    co_return;
  }
  directories_.wait_for_proof(&*directory);
  for (;;) {
    std::optional<TimePoint> given = directories_.plus_under_way(&*directory);
    if (!given || clock_.now() >= *given + KernelInode::kTakenWithin) break;
    Result<void> slept = co_await notifications_.tasks().sleep_for(notifications_.options().patience);
    if (!slept) co_return;
  }
  advance();
}

void NameRecalls::begin_all() {
  if (!inodes_.has_epoch()) return;
  advance();
  directories_.wait_for_proof(nullptr);
}

Task<void> NameRecalls::finish_all() {
  if (!inodes_.has_epoch()) {
    (void)co_await notifications_.tasks().sleep_until(inodes_.all_names_until());
  } else if (directories_.plus_under_way(nullptr)) {
    Result<void> slept = co_await notifications_.tasks().sleep_for(KernelInode::kTakenWithin);
    if (slept) advance();
  }
}

}  // namespace cairn
