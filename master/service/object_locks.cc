#include "master/service/object_locks.h"

#include <algorithm>

namespace cairn {

namespace {
constexpr Duration kPlaceKept = std::chrono::seconds(2);  // after a request's deadline; mounts repeat it immediately
}  // namespace

Task<Result<void>> ObjectLocks::lock_names(std::vector<Name> names, Held& held) {
  auto locked = co_await names_.lock(std::move(names), core_.world().clock(), held.deadline);
  if (!locked) co_return locked.error();
  held.names = std::move(*locked);
  co_return Result<void>();
}

void ObjectLocks::LeaveQueue::operator()(ObjectLocks* locks) const {
  if (locks->core_.world().clock().now() < deadline) locks->places_.erase(waiter);
}

TimePoint ObjectLocks::take_place(const std::vector<InodeId>& inodes, Held& held) {
  const TimePoint now = core_.world().clock().now();
  if (now >= next_expiry_) {
    std::erase_if(places_, [now](const auto& entry) { return entry.second.kept_until < now; });
    next_expiry_ = now + kPlaceKept;
  }
  if (std::ranges::none_of(inodes, [this](InodeId inode) { return inodes_.is_locked(inode); })) return now;
  const Waiter waiter(held.session, inodes.front());
  Place& place = places_.try_emplace(waiter, Place{.since = now}).first->second;
  place.kept_until = std::min(held.deadline, kNever - kPlaceKept) + kPlaceKept;
  if (!held.place) held.place = {this, LeaveQueue{.waiter = waiter, .deadline = held.deadline}};
  return place.since;
}

Task<Result<void>> ObjectLocks::lock_inodes(std::vector<InodeId> inodes, Held& held, TimePoint until) {
  const TimePoint since = take_place(inodes, held);
  auto locked = co_await inodes_.lock(std::move(inodes), core_.world().clock(), std::min(until, held.deadline), since);
  if (!locked) co_return locked.error();
  held.inodes = std::move(*locked);
  co_return Result<void>();
}

// The command that follows confirms that this master leads. During another round of the log, the next session could
// get the directory, again and again.
Task<Attributes> ObjectLocks::find(InodeId parent, std::string name) {
  auto ask = [parent, name](Machine& machine, ReadMode mode) { return machine.lookup(parent, name, mode); };
  const Result<EntryReply> entry = co_await core_.read_applied(std::move(ask));
  co_return entry ? entry->attributes : Attributes{};
}

}  // namespace cairn
