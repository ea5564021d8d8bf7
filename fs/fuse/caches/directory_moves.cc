#include "fs/fuse/caches/directory_moves.h"

#include <algorithm>
#include <utility>

namespace cairn {

namespace {
// A thread that has changed names within this time may want the locks again.
constexpr Duration kActiveTime = std::chrono::seconds(1);
// How long such a thread needs to take a lock that has become free.
constexpr Duration kLockTime = std::chrono::milliseconds(20);
// How long the thread of the LOOKUP needs to move the directory, unless its next request proves that it is done.
constexpr Duration kMoveTime = std::chrono::milliseconds(20);
constexpr Duration kPollPeriod = std::chrono::microseconds(200);
// Limits all waits: a change of names may itself wait for a master or for another mount.
constexpr Duration kWaitMax = std::chrono::seconds(1);
}  // namespace

DirectoryMoves::DirectoryMoves(World& world, KernelInodes& inodes)
    : clock_(world.clock()), inodes_(inodes), moved_(world.executor()) {}

// ---------------------------------------------------------------- threads that change names

DirectoryMoves::Changer* DirectoryMoves::find(int thread) {
  Changer& changer = place_of(thread);
  return thread != 0 && changer.thread == thread ? &changer : nullptr;
}

void DirectoryMoves::request_comes(int thread) {
  if (thread == mover_) moving_until_ = {};
}

void DirectoryMoves::change_begins(int thread, InodeId from, InodeId to) {
  if (thread != 0) place_of(thread) = {.thread = thread, .from = from, .to = to, .under_way = true};
}

void DirectoryMoves::change_ends(int thread) {
  Changer* changer = find(thread);
  if (!changer) return;
  changer->under_way = false;
  changer->active = clock_.now();
}

void DirectoryMoves::name_is_missing(int thread, InodeId directory) {
  const Changer* changer = find(thread);
  const bool known = changer && (changer->from == directory || changer->to == directory);
  if (thread == 0 || known) return;
  place_of(thread) = {
      .thread = thread, .from = directory, .to = directory, .asked_since = true, .active = clock_.now()};
}

// ---------------------------------------------------------------- their next request

bool DirectoryMoves::must_wait(int thread, InodeId directory) {
  Changer* changer = find(thread);
  if (!changer) return false;
  const bool first = !std::exchange(changer->asked_since, true);
  const bool changes_it = directory == changer->from || directory == changer->to;
  if (changes_it) changer->active = clock_.now();  // the LOOKUP for its next change: it already holds the lock
  // Only the first request after a change certainly comes before the thread takes a lock.
  return first && !changes_it && moving();
}

Task<void> DirectoryMoves::wait_for_move(int thread) {
  for (const TimePoint end = clock_.now() + kWaitMax; moving() && clock_.now() < end;) {
    if (Changer* changer = find(thread)) changer->waits = true;
    (void)co_await moved_.wait_until(clock_, clock_.now() + kPollPeriod);
  }
  if (Changer* changer = find(thread)) changer->waits = false;
}

// ---------------------------------------------------------------- moving a directory

InodeId DirectoryMoves::moves_from(InodeId found, InodeId directory) {
  const KernelInode* known = inodes_.find(found);
  if (!known || known->lookups() == 0) return {};
  const TimePoint now = clock_.now();
  if (InodeId from = known->parent(); from && from != directory) {
    moves_.at(next_move_++ % moves_.size()) = {.directory = found, .from = from, .until = now + kActiveTime};
    return from;
  }
  auto again = std::ranges::find_if(moves_, [=](const Move& one) { return one.directory == found && now < one.until; });
  return again == moves_.end() ? InodeId() : again->from;
}

bool DirectoryMoves::locks_are_free(int thread, InodeId old_parent) const {
  const TimePoint now = clock_.now();
  TimePoint released{};
  bool wanted = false;
  for (const Changer& changer : changers_) {
    const bool locks = changer.from != changer.to || changer.from == old_parent;
    if (!locks || changer.thread == 0 || changer.thread == thread) continue;
    if (changer.under_way) return false;
    released = std::max(released, changer.active);
    wanted = wanted || (!changer.waits && now < changer.active + kActiveTime);
  }
  return !wanted || now >= released + kLockTime;
}

Task<void> DirectoryMoves::wait_for_locks(int thread, InodeId old_parent) {
  ++lookups_;
  for (const TimePoint end = clock_.now() + kWaitMax; !locks_are_free(thread, old_parent) && clock_.now() < end;)
    (void)co_await moved_.wait_until(clock_, clock_.now() + kPollPeriod);
  --lookups_;
  mover_ = thread;
  last_move_ = clock_.now();
  moving_until_ = last_move_ + kMoveTime;
}

}  // namespace cairn
