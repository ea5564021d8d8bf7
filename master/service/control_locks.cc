// ControlService: shows what blocks a file: locks, leases, and operations under way.
#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/log.h"
#include "master/access/file_paths.h"
#include "master/service/control_service.h"

namespace cairn {

namespace {
constexpr size_t kLocksMax = 4096;  // in one answer
constexpr uint32_t kWritingChunksMax = 64;
constexpr Duration kHoldersHear = std::chrono::seconds(2);  // for sessions to learn that their locks will be broken
constexpr uint32_t kLayoutMax = 4096;
}  // namespace

Task<Result<void>> ControlService::gather_locks(InodeId inode, TimePoint deadline) {
  Result<void> reclaimed = co_await unreported_.wait_known(inode, InodeUse::kRead, deadline);
  if (!reclaimed) co_return reclaimed;
  Result<void> gathered = co_await recalls_.wait_written(inode, SessionId(), deadline);
  co_return gathered;
}

std::vector<LockInfo> ControlService::locks_of(InodeId inode) const {
  std::vector<LockInfo> all;
  InodeLocks locks = core_.machine().locks(inode);
  for (const FileLock& lock : locks.all())
    all.push_back({.inode = inode, .lock = lock, .waits = false});
  for (const FileLock& lock : locks_.waiting(inode))
    all.push_back({.inode = inode, .lock = lock, .waits = true});
  return all;
}

std::vector<SessionName> ControlService::names_of(const std::set<SessionId>& sessions) const {
  std::vector<SessionName> names;
  for (SessionId id : sessions) {
    Result<SessionRecord> session = core_.machine().session(id);
    if (session) names.push_back({.session = id, .host = session->host, .mountpoint = session->mountpoint});
  }
  return names;
}

Task<Result<ListLocksReply>> ControlService::list_locks(ListLocksRequest request, RpcRequest rpc) {
  Result<void> allowed = co_await may_see(request.inode, rpc);
  if (!allowed) co_return allowed.error();
  std::vector<InodeId> inodes{request.inode};
  // Asking a silent mount would end its session. So the list lacks the locks that only this mount knows.
  const bool is_silent = lapses_.has_lapsed(leases_.exclusive_holder(request.inode).value_or(SessionId())) ||
                         (!unreported_.knows(request.inode, InodeUse::kRead) && unreported_.only_lapsed());
  if (request.inode && !is_silent) {
    LockRequests::Interest interest = locks_.interest(request.inode, SessionId());
    Result<void> gathered = co_await gather_locks(request.inode, rpc.deadline);
    if (!gathered) co_return gathered.error();
  } else if (!request.inode) {
    inodes = core_.machine().locked_inodes(InodeId(), kLocksMax);
    std::vector<InodeId> waited_for = locks_.waited_for();
    inodes.insert(inodes.end(), waited_for.begin(), waited_for.end());
    std::ranges::sort(inodes);
    inodes.erase(std::ranges::unique(inodes).begin(), inodes.end());
  }
  ListLocksReply reply;
  std::set<SessionId> sessions;
  for (InodeId inode : inodes) {
    for (LockInfo& lock : locks_of(inode)) {
      reply.more = reply.locks.size() == kLocksMax;
      if (reply.more) break;
      sessions.insert(lock.lock.session);
      reply.locks.push_back(std::move(lock));
    }
  }
  reply.sessions = names_of(sessions);
  // A path would show the names above a client's export.
  if (!reply.locks.empty() && !rights_.restricted(*rpc.connection))
    reply.files = co_await find_paths(&core_, std::move(inodes), &locked_paths_);
  co_return reply;
}

Task<Result<BreakLocksReply>> ControlService::break_locks(BreakLocksRequest request, RpcRequest rpc) {
  LockRequests::Interest interest = locks_.interest(request.inode, SessionId());
  Result<void> gathered = co_await gather_locks(request.inode, rpc.deadline);
  if (!gathered) co_return gathered.error();
  BreakLocksReply reply;
  std::set<SessionId> sessions;
  const auto add = [&](const FileLock& lock) {
    reply.locks.push_back({.inode = request.inode, .lock = lock, .waits = false});
    sessions.insert(lock.session);
  };
  const InodeLocks before = core_.machine().locks(request.inode);
  std::ranges::for_each(before.all(), add);
  if (sessions.empty()) co_return reply;
  reply.sessions = names_of(sessions);
  // Only a recall tells a mount of this, and a new leader would not repeat it. So silent holders end first.
  for (SessionId session : sessions) {
    const Result<void> gone = co_await lapses_.wait_gone(session, "an administrator broke its locks", rpc.deadline);
    if (!gone) co_return gone.error();
  }
  // Inform the sessions before logging this: each then removes its own locks, even if another master leads by then.
  const auto tell = [&](SessionId session) {
    if (sessions_.check(session)) recalls_.locks_broken(session, request.inode);
  };
  std::ranges::for_each(sessions, tell);
  const TimePoint until = std::min(rpc.deadline, core_.world().clock().now() + kHoldersHear);
  for (SessionId session : sessions)
    (void)co_await recalls_.wait_own(session, request.inode, until);
  const auto was_there = [&](const FileLock& lock) {
    return std::ranges::find(before.all(), lock) != before.all().end();
  };
  const InodeLocks now = core_.machine().locks(request.inode);
  // If all these locks are gone, the present ones belong to clients that were waiting.
  if (std::ranges::any_of(now.all(), was_there)) {
    Result<BrokenLocks> broken = co_await core_.propose_for<BrokenLocks>(BreakLocks{request.inode}, true);
    if (!broken) co_return broken.error();
    // Sessions that have got a lock in the meantime must be informed, too.
    for (const FileLock& lock : broken->locks) {
      if (!was_there(lock)) add(lock);
      if (std::ranges::count(reply.sessions, lock.session, &SessionName::session) == 0)
        std::ranges::move(names_of({lock.session}), std::back_inserter(reply.sessions));
      if (recalls_.unanswered_for(lock.session, request.inode) == Duration::zero()) tell(lock.session);
    }
  }
  log_warning("master.locks_broken", "inode={} locks={}", request.inode, reply.locks.size());
  locks_.changed(request.inode);
  co_return reply;
}

// Waits for no other session, because one that does not answer may be the reason.
Task<Result<WhyReply>> ControlService::why(WhyRequest request, RpcRequest rpc) {
  Result<void> allowed = co_await may_see(request.inode, rpc);
  if (!allowed) co_return allowed.error();
  auto ask = [inode = request.inode](Machine& machine, ReadMode mode) { return machine.get_attributes(inode, mode); };
  Result<Attributes> attributes = co_await core_.read(ask);
  if (!attributes) co_return attributes.error();
  auto ask_layout = [inode = request.inode](Machine& machine, ReadMode mode) {
    return machine.layout(inode, 0, kLayoutMax, mode);
  };
  Result<std::vector<FileChunk>> chunks = std::vector<FileChunk>();
  if (attributes->type == FileType::kRegular) chunks = co_await core_.read(ask_layout);
  if (!chunks) co_return chunks.error();
  WhyReply reply;
  reply.attributes = *attributes;
  std::set<SessionId> sessions;
  for (const LeaseTable::Holder& holder : leases_.holders(request.inode)) {
    const Duration unanswered = recalls_.unanswered_for(holder.session, request.inode);
    reply.leases.push_back({.session = holder.session,
                            .exclusive = holder.exclusive,
                            .recalled = holder.recalled,
                            .recalled_ms = static_cast<uint64_t>(unanswered / 1ms)});
    reply.locks_are_local = reply.locks_are_local || holder.exclusive;
    sessions.insert(holder.session);
  }
  for (const LeaseTable::Changing& change : leases_.changing(request.inode)) {
    reply.changes.push_back(
        {.session = change.by, .kind = change.touched.kind, .name = change.touched.name, .unanswered = change.pending});
    sessions.insert(change.by);
  }
  reply.locks = locks_of(request.inode);
  for (const LockInfo& lock : reply.locks)
    sessions.insert(lock.lock.session);
  reply.open = open_files_.holders(request.inode);
  sessions.insert(reply.open.begin(), reply.open.end());
  for (const FileChunk& chunk : *chunks) {
    if (chunk.chunk.state == ChunkState::kOpen && reply.writing.size() < kWritingChunksMax)
      reply.writing.push_back(chunk.id);
  }
  reply.sessions = names_of(sessions);
  co_return reply;
}

}  // namespace cairn
