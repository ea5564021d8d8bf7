#include "master/trees/writer_search.h"

#include <algorithm>
#include <utility>

#include "master/namespace/lost_since_dump.h"

namespace cairn {

namespace {
constexpr uint32_t kOpenChunksPerRead = 4096;  // a live mount with so many counts as a writer
}  // namespace

// This does not wait, so no request can turn into a lease unseen.
std::map<SessionId, std::vector<InodeId>> WriterSearch::held_by(const std::set<SessionId>& mounts,
                                                                std::set<SessionId>& unread) const {
  std::vector<std::pair<size_t, SessionId>> by_leases;
  for (SessionId session : mounts) {
    if (const size_t count = kept_.leases.exclusive_of(session)) by_leases.emplace_back(count, session);
  }
  std::ranges::sort(by_leases);
  std::map<SessionId, std::vector<InodeId>> held;
  size_t total = 0;
  for (const auto& [count, session] : by_leases) {
    total += count;
    if (total > kSearchedLeasesMax) {
      unread.insert(session);
    } else {
      held[session] = kept_.leases.exclusive_inodes_of(session);
    }
  }
  for (const auto& [inode, session] : kept_.recalls.page_slots())
    held[session].push_back(inode);
  for (const auto& [number, request] : kept_.writers.under_way()) {
    std::vector<InodeId>& inodes = held[request.session];
    inodes.insert(inodes.end(), request.inodes.begin(), request.inodes.end());
  }
  std::erase_if(held, [&](const auto& one) { return !mounts.contains(one.first) || unread.contains(one.first); });
  return held;
}

// Granted chunks do not count: a mount writes them only under a lease.
Task<Result<bool>> WriterSearch::has_open_chunk(TreeScope scope, SessionId session, Writer writer) {
  for (ChunkId after;;) {
    auto ask = [session, after](Machine& machine) { return machine.open_chunks(session, after, kOpenChunksPerRead); };
    const Result<std::vector<ChunkEntry>> open = co_await core_.read_blocking(ask);
    if (!open) co_return open.error();
    const bool has_more = open->size() == kOpenChunksPerRead;
    if (has_more && writer == Writer::kAlive) co_return true;
    std::vector<InodeId> files;
    for (const ChunkEntry& entry : *open) {
      if (is_lost_since_dump(core_.machine(), entry.chunk)) continue;
      if (entry.chunk.refs > 0 && !(writer == Writer::kRecoverable && chunks_.cannot_recover(entry.chunk.owner)))
        files.push_back(entry.chunk.owner);
    }
    Result<bool> found = false;
    if (!files.empty()) found = co_await contains_any(&core_, scope, std::move(files));
    if (!found || *found || !has_more) co_return found;
    after = open->back().id;
  }
}

// A mount keeps its chunks open for a while after it has lowered its lease, and would continue in them. They are read
// last, because a mount gets them through a lease or a request.
Task<Result<std::set<SessionId>>> WriterSearch::find(TreeScope scope, std::set<SessionId> mounts) {
  if (scope.is_everything()) co_return mounts;
  std::set<SessionId> found;
  std::map<SessionId, std::vector<InodeId>> held = held_by(mounts, found);
  for (auto& [session, inodes] : held) {
    const Result<bool> inside = co_await contains_any(&core_, scope, std::move(inodes));
    if (!inside) co_return inside.error();
    if (*inside) found.insert(session);
  }
  const Result<std::vector<SessionId>> holders =
      co_await core_.read_blocking([](Machine& machine) { return machine.sessions_with_open_chunks(); });
  if (!holders) co_return holders.error();
  for (SessionId session : *holders) {
    if (found.contains(session) || !mounts.contains(session)) continue;
    const Result<bool> writes = co_await has_open_chunk(scope, session, Writer::kAlive);
    if (!writes) co_return writes.error();
    if (*writes) found.insert(session);
  }
  co_return found;
}

Task<Result<bool>> WriterSearch::awaits_recovery(TreeScope scope, bool also_stuck) {
  for (SessionId session : core_.machine().ended_sessions()) {
    const Result<bool> open =
        co_await has_open_chunk(scope, session, also_stuck ? Writer::kEnded : Writer::kRecoverable);
    if (!open || *open) co_return open;
  }
  co_return false;
}

}  // namespace cairn
