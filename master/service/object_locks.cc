#include "master/service/object_locks.h"

namespace cairn {

Task<Result<void>> ObjectLocks::lock_names(std::vector<Name> names, Held& held, TimePoint deadline) {
  auto locked = co_await names_.lock(std::move(names), core_.world().clock(), deadline);
  if (!locked) co_return locked.error();
  held.names = std::move(*locked);
  co_return Result<void>();
}

Task<Result<void>> ObjectLocks::lock_inodes(std::vector<InodeId> inodes, Held& held, TimePoint deadline) {
  auto locked = co_await inodes_.lock(std::move(inodes), core_.world().clock(), deadline);
  if (!locked) co_return locked.error();
  held.inodes = std::move(*locked);
  co_return Result<void>();
}

Task<Result<Attributes>> ObjectLocks::find(InodeId parent, std::string name) {
  auto ask = [parent, name](Machine& machine, ReadMode mode) { return machine.lookup(parent, name, mode); };
  Result<EntryReply> entry = co_await core_.read(std::move(ask));
  if (entry.failed_with(ErrorCode::kNotLeader) || entry.failed_with(ErrorCode::kUnavailable)) co_return entry.error();
  co_return entry ? entry->attributes : Attributes{};
}

}  // namespace cairn
