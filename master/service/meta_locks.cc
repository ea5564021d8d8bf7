#include "master/service/meta_locks.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/namespace/operations.h"

namespace cairn {

Task<Result<void>> MetaLocks::prepare(SessionId session, InodeId inode, LockRequests::Interest& interest,
                                      TimePoint deadline) {
  interest = locks_.interest(inode, session);
  Result<void> reclaimed = co_await sessions_.wait_known(session, inode, InodeUse::kRead, deadline);
  if (!reclaimed) co_return reclaimed;
  Result<void> handed_over = co_await recalls_.wait_written(inode, session, deadline);
  if (!handed_over) co_return handed_over;
  co_return sessions_.check(session);
}

Task<Result<MutationReply>> MetaLocks::change(MutateRequest request, TimePoint deadline) {
  const SessionId session = request.session;
  const Description what = describe(request.op);
  const InodeId inode = what.inodes[0].inode;
  LockRequests::Interest interest;
  // Answers to recalls wait for operations that only remove or report locks, so these must not wait for other sessions.
  auto may_conflict = [&] {
    return what.locks == LockChange::kSet ||
           (what.locks == LockChange::kReport && leases_.exclusive_holder(inode) != session);
  };
  Result<void> able;
  if (may_conflict()) able = co_await sessions_.wait_known(session, inode, InodeUse::kRead, deadline);
  if (able && may_conflict()) able = co_await prepare(session, inode, interest, deadline);
  std::optional<uint64_t> locker;
  if (const auto* set = std::get_if<SetLockOp>(&request.op); set && able && what.locks == LockChange::kSet) {
    FileLock wanted = set->lock;
    wanted.session = session;
    locker = wanted.owner;
    able = co_await locks_.need_silent_holders(inode, wanted, deadline);
    if (able) co_await locks_.wait_for_turns(inode, std::move(wanted));
  }
  if (!able) co_return able.error();
  LockRequests::Interest release = locker ? LockRequests::Interest() : locks_.releasing(inode);
  Result<MutationReply> reply = co_await core_.propose_for<MutationReply>(std::move(request), what.frees_space);
  release.reset();
  if (what.locks != LockChange::kRemove) locks_.end_turns(inode, session, locker);
  locks_.changed(inode);
  if (!reply) co_return reply;
  reply->leased_elsewhere =
      std::ranges::any_of(leases_.holders(inode), [&](const auto& holder) { return holder.session != session; });
  const bool takes_turns = lockers_.note(inode, session, core_.world().clock().now());
  reply->locked_elsewhere = locks_.locked_elsewhere(inode, session) || (takes_turns && reply->leased_elsewhere);
  co_return reply;
}

Task<Result<TestLockReply>> MetaLocks::test(TestLockRequest request, TimePoint deadline) {
  LockRequests::Interest interest;
  Result<void> able = co_await prepare(request.session, request.inode, interest, deadline);
  if (!able) co_return able.error();
  request.lock.session = request.session;
  Result<void> right = check_lock(request.lock);
  if (right) right = co_await locks_.need_silent_holders(request.inode, request.lock, deadline);
  if (!right) co_return right.error();
  auto ask = [inode = request.inode](Machine& machine, ReadMode) -> Result<InodeLocks> { return machine.locks(inode); };
  Result<InodeLocks> locks = co_await core_.read(ask);
  if (!locks) co_return locks.error();
  co_return TestLockReply{.conflict = locks->conflict(request.lock)};
}

Task<Result<WaitLockReply>> MetaLocks::wait(WaitLockRequest request, TimePoint deadline) {
  const bool known =
      sessions_.has_said(request.session) && sessions_.unreported().knows(request.inode, InodeUse::kRead);
  Result<void> able = co_await sessions_.wait_known(request.session, request.inode, InodeUse::kRead, deadline);
  if (!able) co_return able.error();
  // The request may have been cancelled while it waited for reports. Otherwise the client asks again.
  if (!known) co_return WaitLockReply{.place = request.place};
  Result<WaitLockReply> reply = co_await locks_.wait(std::move(request), deadline);
  co_return reply;
}

Task<Result<EmptyReply>> MetaLocks::cancel(CancelWaitRequest request) {
  locks_.cancel(request);
  co_return EmptyReply{};
}

}  // namespace cairn
