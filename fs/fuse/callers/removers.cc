#include "fs/fuse/callers/removers.h"

#include <utility>

#include "fs/fuse/callers/own_users.h"

namespace cairn {

namespace {
// Reading /proc for each file would slow `rm -r` down by a third.
constexpr Duration kThreadKnownFor = std::chrono::milliseconds(5);
}  // namespace

Removers::Thread& Removers::find(uint32_t thread) {
  if (auto known = recent_.find(thread); known != recent_.end()) return known->second;
  const auto earlier = older_.find(thread);
  const Thread state = earlier == older_.end() ? Thread() : earlier->second;
  if (recent_.size() == kThreadsKept) older_ = std::exchange(recent_, {});
  return recent_[thread] = state;
}

Removers::Thread& Removers::identify(uint32_t thread) {
  Thread& state = find(thread);
  if (clock_.now() < state.known_until) return state;
  const std::optional<CallerInfo::Identity> who = callers_.identity(static_cast<int>(thread));
  state.process = who ? who->process : 0;
  state.user = who ? std::optional(own_users().outside(who->uid)) : std::nullopt;
  state.known_until = clock_.now() + kThreadKnownFor;
  return state;
}

void Removers::changes_file(uint32_t thread) {
  find(thread).changed = ++moment_;
}

// Only the thread's own changes count. Otherwise a thread that saves files would split the removal of another thread.
void Removers::opens_directory(uint32_t thread) {
  const Thread own = identify(thread);
  Thread& process = find(own.process);
  if (own.changed > process.opened) ++process.removals;
  process.opened = ++moment_;
}

void Removers::locks(uint32_t thread, InodeId directory) {
  find(thread).locked_in = directory;
}

// With FUSE_ALLOW_IDMAP the request has no user, and only /proc knows.
Remover Removers::removes(const Caller& caller, InodeId directory) {
  const Thread own = identify(caller.pid);
  Remover remover{.user = caller.uid != kUnknownUser ? caller.uid : own.user};
  if (own.process == 0) return remover;
  remover.removal = uint64_t{find(own.process).removals} << 32 | own.process;
  remover.under_lock = own.locked_in == directory;
  remover.writes_files = own.changed != 0;
  return remover;
}

}  // namespace cairn
