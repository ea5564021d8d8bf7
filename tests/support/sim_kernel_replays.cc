// SimKernel: inotify's events, and the calls of a mount's replayer.
#include <fcntl.h>
#include <sys/stat.h>

#include "common/base/check.h"
#include "tests/support/sim_kernel_parts.h"

namespace cairn {
namespace {

std::string absolute_path(const ReplayCall::Path& path) {
  return path.directory.substr(1) + (path.name.empty() ? "" : '/' + path.name);
}

}  // namespace

Task<int> SimKernel::watch(std::string path) {
  const Sys<InodePtr> held = co_await hold(path);
  if (!held) co_return held.error;
  if (!held.value->events) held.value->events.emplace();
  watches_[path] = held.value;
  co_return 0;
}

std::vector<InodeId> SimKernel::watched() const {
  std::vector<InodeId> inodes;
  inodes.reserve(watches_.size());
  for (const auto& [path, inode] : watches_)
    inodes.emplace_back(inode->number);
  return inodes;
}

void SimKernel::raise(Inode& directory, const std::string& name, bool exists) {
  if (directory.events) (*directory.events)[name] = exists;
}

std::map<std::string, bool> SimKernel::last_events() const {
  std::map<std::string, bool> events;
  for (const auto& [path, inode] : watches_) {
    for (const auto& [name, exists] : inode->events.value_or(std::map<std::string, bool>()))
      events[path + '/' + name] = exists;
  }
  return events;
}

Task<void> SimKernel::replay(ReplayCall call, std::string ticket, uint32_t thread) {
  CHECK(process_);
  auto done = std::make_shared<Promise<bool>>(*process_);
  Future<bool> returned = done->future();
  tasks_.spawn(run_replay(std::move(call), std::move(ticket), thread, std::move(done)));
  (void)co_await std::move(returned);
}

Task<void> SimKernel::run_replay(ReplayCall call, std::string ticket, uint32_t thread,
                                 std::shared_ptr<Promise<bool>> done) {
  const uint64_t deaths = deaths_;
  co_await pause();
  replayers_.insert(thread);
  const std::string name = with_name(bytes_of(fuse_getxattr_in{.size = 4}), std::string(kReplayTicketXattr) + ticket);
  const Answer accepted = co_await ask(FUSE_GETXATTR, FUSE_ROOT_ID, name, {}, thread);
  int error = accepted.error;
  const bool goes_aside = error == 0 && !call.aside.empty();
  if (goes_aside) {
    const int found =
        co_await mkdir_once(absolute_path({call.new_name().directory, call.aside}), 0, thread << kLookBits);
    if (found != EEXIST) error = EIO;
  }
  const bool is_aside = goes_aside && error == 0;
  if (error == 0) error = co_await replay_once(call, thread << kLookBits);
  if (error == ESTALE) error = co_await replay_once(call, (thread << kLookBits) | kRevalidate);
  if (is_aside) (void)co_await walk(absolute_path(call.new_name()), thread << kLookBits);
  if (error == 0) replayed_.push_back(call.kind);
  if (deaths == deaths_) done->set(true);
}

Task<int> SimKernel::replay_once(const ReplayCall& call, uint32_t look) {
  using Kind = ReplayCall::Kind;
  const std::string path = absolute_path(call.at);
  if (call.kind == Kind::kMove) return rename_once(path, absolute_path(call.to), look);
  if (call.kind <= Kind::kCreateDirectory) return mkdir_once(path, call.kind == Kind::kCreateFile ? S_IFREG : 0, look);
  if (call.kind <= Kind::kRemoveDirectory) return remove_once(path, call.kind == Kind::kRemoveDirectory, look);
  return replay_at_name(call, look);
}

Task<int> SimKernel::replay_at_name(ReplayCall call, uint32_t look) {
  const Walk at = co_await walk_to_parent(absolute_path({call.at.directory, "-"}), look);
  if (at.error != 0) co_return at.error;
  Sys<InodePtr> inode{.value = at.directory};
  if (!call.at.name.empty()) inode = co_await look_up(at.directory, call.at.name, look);
  if (!inode) co_return inode.error;
  if (call.kind == ReplayCall::Kind::kCloseWrite && inode.value->number != call.opens.value) co_return EIO;
  const int error = co_await replay_on_inode(call.kind, inode.value, look);
  if (error != 0) co_return error;
  // An event of a name that a program has removed meanwhile is like one of an open file without a name.
  const auto named = at.directory->names.find(call.at.name);
  const bool was_removed = at.directory->events && at.directory->events->contains(call.at.name) &&
                           (named == at.directory->names.end() || named->second->inode != inode.value);
  if (!call.at.name.empty() && !was_removed) raise(*at.directory, call.at.name, true);
  if (call.at.name.empty() && at.directory->events) at.directory->events.emplace();
  co_return 0;
}

Task<int> SimKernel::replay_on_inode(ReplayCall::Kind kind, InodePtr inode, uint32_t look) {
  if (kind == ReplayCall::Kind::kModify) {
    const int error = co_await set_inode(inode, {.valid = FATTR_MTIME | FATTR_MTIME_NOW}, look);
    co_return error;
  }
  if (kind == ReplayCall::Kind::kAttributes) {
    const RwLock::Hold lock = co_await RwLock::exclusive(inode->lock);
    const std::string body = with_name(std::string(FUSE_COMPAT_SETXATTR_IN_SIZE, '\0'), "system.cairn.replayed");
    const Answer answer = co_await ask(FUSE_SETXATTR, inode->number, body, {}, caller_of(look));
    invalidate_attributes(*inode);
    co_return answer.error;
  }
  const Answer opened =
      co_await ask(FUSE_OPEN, inode->number, bytes_of(fuse_open_in{.flags = O_WRONLY}), {}, caller_of(look));
  if (opened.error != 0) co_return opened.error;
  const auto out = opened.as<fuse_open_out>();
  if ((out.open_flags & FOPEN_KEEP_CACHE) == 0) co_await drop_pages(inode, 0, UINT64_MAX);
  (void)co_await ask(FUSE_RELEASE, inode->number, bytes_of(fuse_release_in{.fh = out.fh, .flags = O_WRONLY}));
  co_return 0;
}

}  // namespace cairn
