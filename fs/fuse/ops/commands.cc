#include <algorithm>
#include <cstddef>
#include <cstring>
#include <linux/capability.h>
#include <memory>
#include <unistd.h>
#include <utility>

#include "common/proto/codec.h"
#include "common/proto/methods.h"
#include "fs/fuse/callers/own_users.h"
#include "fs/fuse/ops/ops.h"
#include "fs/fuse/tree_ioctl.h"

namespace cairn::fuse_ops {
namespace {

// The ordinary user who runs this mount could send the masters anything, so that user counts as an administrator. The
// mount's exports limit them all.
User user_of(Mount& mount, const Caller& caller, const CommandProofs::Proven& proven) {
  const auto thread = static_cast<int>(caller.pid);
  User user{.uid = caller.uid, .gid = caller.gid};
  if (const std::optional<CallerInfo::Identity> who = mount.callers.identity(thread)) {
    user = {.uid = own_users().outside(who->uid), .gid = own_groups().outside(who->gid)};
    for (uint32_t group : who->groups)
      user.groups.push_back(own_groups().outside(group));
    user.admin = mount.callers.has_capability(thread, CAP_SYS_ADMIN) || (who->uid != 0 && who->uid == ::geteuid());
  } else if (proven.admin) {
    user = {.uid = 0, .gid = 0, .admin = true};
  } else {
    const uint32_t uid = proven.user ? proven.user->uid : caller.uid;
    user.admin = uid != 0 && uid == own_users().outside(::geteuid());
  }
  // An idmapped mount also maps the other groups, but the kernel does not report them.
  if (proven.user && *proven.user != Ownership{.uid = user.uid, .gid = user.gid})
    return {.uid = proven.user->uid, .gid = proven.user->gid, .admin = user.admin};
  return user;
}

Error lacks_proof(const std::string& question) {
  return Error(ErrorCode::kPermission,
               "the mount cannot tell " + question + ": use a cairn command of the mount's version");
}

// Returns the request with what only the mount knows of its reader. Root in a container can list each directory, so it
// sees all changes.
Result<std::string> describe_reader(Mount& mount, int thread, const std::string& message, User& user) {
  Result<ReadChangesRequest> request = decode<ReadChangesRequest>(message);
  if (!request) return request.error();
  const std::optional<CallerInfo::Identity> who = mount.callers.identity(thread);
  request->for_all_users = false;
  request->groups_unknown =
      !who || own_users().outside(who->uid) != user.uid || own_groups().outside(who->gid) != user.gid;
  user.admin = user.admin || (!request->groups_unknown && (mount.callers.has_capability(thread, CAP_DAC_OVERRIDE) ||
                                                           mount.callers.has_capability(thread, CAP_DAC_READ_SEARCH)));
  return encode(*request);
}

// A path may begin above the caller's root.
bool asks_for_path(uint16_t method, const std::string& message) {
  if (method != Method<ChangeListsRequest>::kId) return false;
  const Result<ChangeListsRequest> request = decode<ChangeListsRequest>(message);
  return request && request->path_below;
}

// The directories that a request changes.
std::vector<InodeId> changed_directories(InodeId directory, uint16_t method, const std::string& message) {
  if (method != Method<MutateRequest>::kId) return {};
  const Result<MetaOp> op = decode<MetaOp>(message);
  const auto* restore = op ? std::get_if<RestoreTrashOp>(&*op) : nullptr;
  if (restore) return {directory, restore->new_parent};
  return {directory};
}

Task<Result<std::string>> run_command(Mount& mount, InodeId directory, Caller caller, CommandProofs::Proven proven,
                                      uint16_t method, std::string message) {
  User user = user_of(mount, caller, proven);
  if (MountActivity::answers(method)) {
    if (!user.admin && user.uid == kUnknownUser) co_return lacks_proof("which user you are");
    co_return mount.activity.answer(method, message, directory, user, caller.pid);
  }
  if (!mount.file_system.began_earlier(caller.request)) {
    std::vector<InodeId> changed = changed_directories(directory, method, message);
    const bool needs_user =
        !changed.empty() || method == Method<ListTrashRequest>::kId || method == Method<ReadChangesRequest>::kId;
    if (needs_user && user.uid == kUnknownUser) co_return lacks_proof("which user you are");
    for (InodeId writable : proven.writable)
      std::erase(changed, writable);
    // With this capability, the caller could make any mount writable.
    if (!changed.empty() && !mount.callers.has_capability(static_cast<int>(caller.pid), CAP_SYS_ADMIN))
      co_return lacks_proof("whether you may change this directory");
  }
  if (asks_for_path(method, message)) co_return Error(ErrorCode::kPermission, "only the mount may ask for paths");
  if (method == Method<ReadChangesRequest>::kId) {
    Result<std::string> described = describe_reader(mount, static_cast<int>(caller.pid), message, user);
    if (!described) co_return described;
    message = std::move(*described);
  }
  Result<std::string> answer =
      co_await mount.file_system.command(directory, std::move(user), method, std::move(message), caller.request);
  co_return answer;
}

}  // namespace

void get_unknown_caller(Mount& mount, Reply reply, const Caller& caller, size_t size) {
  if (caller.uid != kUnknownUser || mount.callers.identity(static_cast<int>(caller.pid))) {
    reply.error(ENODATA);
  } else if (size == 0) {
    reply.xattr_size(0);
  } else {
    reply.bytes({});
  }
}

Task<void> sync_tree(Mount& mount, Reply reply, InodeId directory) {
  const Result<void> synced = co_await mount.file_system.sync_tree(directory);
  if (synced) {
    reply.ioctl(nullptr, 0);
  } else {
    reply.error(synced.error());
  }
}

Task<void> warm(Mount& mount, Reply reply, InodeId inode, uint64_t handle, WarmIoctl request) {
  const Result<Warmed> warmed = co_await mount.file_system.warm(handle, request.offset, WallTime{request.began_ns});
  if (mount.throttle.is_on()) co_await mount.throttle.read(&reply, inode, kMiB);
  if (warmed) {
    request.result = *warmed;
    reply.ioctl(&request, sizeof request);
  } else {
    reply.error(warmed.error());
  }
}

Task<void> command(Mount& mount, Reply reply, InodeId directory, Caller caller, std::string argument) {
  auto io = std::make_unique<TreeIoctl>();
  std::memcpy(io.get(), argument.data(), std::min(argument.size(), sizeof(TreeIoctl)));
  if (MountActivity::answers(io->method) || io->method == Method<ReadChangesRequest>::kId) reply.do_not_count();
  ProofTicket ticket;
  std::string message(io->bytes.data(), std::min<size_t>(io->length, io->bytes.size() - sizeof ticket));
  std::memcpy(&ticket, io->bytes.data() + message.size(), sizeof ticket);
  const std::optional<CommandProofs::Proven> proven = mount.proofs.take(ticket, caller);
  if (!proven && !mount.file_system.began_earlier(caller.request)) {
    reply.error(kProofsLost);
    co_return;
  }
  Result<std::string> answer = co_await run_command(mount, directory, caller, proven.value_or(CommandProofs::Proven()),
                                                    io->method, std::move(message));
  if (answer && answer->size() > io->bytes.size()) answer = Error(ErrorCode::kTooBig, "the answer is too long");
  const std::string& bytes = answer ? *answer : answer.error().context;
  io->error = answer ? 0 : static_cast<uint16_t>(answer.code());
  io->length = static_cast<uint32_t>(bytes.copy(io->bytes.data(), io->bytes.size()));
  reply.ioctl(io.get(), offsetof(TreeIoctl, bytes) + io->length);
}

}  // namespace cairn::fuse_ops
