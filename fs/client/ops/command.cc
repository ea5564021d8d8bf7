// Requests of the commands for trash, snapshots and quotas (fs/fuse/tree_ioctl.h).
#include <utility>

#include "common/namespace/operations.h"
#include "common/proto/codec.h"
#include "fs/client/ops/mutation.h"

namespace cairn::ops {

namespace {
constexpr char kNoAdminCause[] = "this mount has the option noadmin";

template <class Request>
Task<Result<std::string>> ask_for_user(Client& client, InodeId directory, User user, std::string message) {
  Result<Request> request = decode<Request>(message);
  if (!request) co_return request.error();
  request->directory = directory;
  // In spite of `noadmin`, administrators may list claims, because they may change them. They may also find the lists
  // of changes below a directory, and paths, because `-o inotify` needs them.
  bool is_exempt = false;
  if constexpr (std::is_same_v<Request, TreeInfoRequest>) is_exempt = request->claims && !request->subtrees;
  if constexpr (std::is_same_v<Request, ChangeListsRequest>) is_exempt = request->below || request->path_below;
  const bool is_demoted = user.admin && client.options.no_admin && !is_exempt;
  if (is_demoted) user.admin = false;
  if constexpr (requires { request->user; }) request->user = std::move(user);
  // The answer must include what programs on this mount have just done.
  if constexpr (std::is_same_v<Request, AccountsRequest>)
    (void)co_await sync_all(client, client.for_writers.deadline());
  (void)co_await client.journal.wait_told({}, client.for_writers.deadline());
  auto reply = co_await client.master.ask(std::move(*request));
  if (is_demoted && reply.failed_with(ErrorCode::kPermission))
    co_return Error(ErrorCode::kPermission, reply.error().context + "; " + kNoAdminCause);
  if (!reply) co_return reply.error();
  if constexpr (std::is_same_v<Request, TreeInfoRequest>) {
    if (is_demoted) reply->restriction = kNoAdminCause;
  }
  co_return encode(*reply);
}

Task<Result<std::string>> read_changes(Client& client, InodeId directory, User user, std::string message) {
  Result<ReadChangesRequest> request = decode<ReadChangesRequest>(message);
  if (!request) co_return request.error();
  request->directory = directory;
  request->user = std::move(user);
  const Result<ReadChangesReply> reply = co_await client.change_reads.read(std::move(*request));
  if (!reply) co_return reply.error();
  co_return encode(*reply);
}

// The states of a file's replicas, for a mirror.
Task<Result<std::string>> ask_about_replicas(Client& client, InodeId file, User user, std::string message) {
  if (!user.admin || client.options.no_admin) co_return Error(ErrorCode::kPermission);
  Result<InfoRequest> request = decode<InfoRequest>(message);
  if (!request) co_return request.error();
  request->inode = file;
  const Result<InfoReply> reply = co_await client.master.ask(*request);
  if (!reply) co_return reply.error();
  co_return encode(*reply);
}

// A claim affects only a directory that the caller has open, and the owner of a file may use its trash.
Result<void> limit_without_admin(const MetaOp& op, User& user) {
  if (std::holds_alternative<ClaimOp>(op)) return {};
  user.admin = false;
  if (std::holds_alternative<RestoreTrashOp>(op) || std::holds_alternative<PurgeTrashOp>(op)) return {};
  return Error(ErrorCode::kPermission, std::string(kNoAdminCause) + ": use another mount");
}

Task<Result<std::string>> change_for_user(Client& client, InodeId directory, User user, std::string message,
                                          RequestId request) {
  Result<MetaOp> op = decode<MetaOp>(message);
  if (!op) co_return op.error();
  if (!user_in(*op)) co_return Error(ErrorCode::kInvalid, "commands cannot ask for this operation");
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly, "the mount is read-only");
  if (client.options.no_admin) {
    if (Result<void> allowed = limit_without_admin(*op, user); !allowed) co_return allowed.error();
  }
  *user_in(*op) = std::move(user);
  auto set_directory = [directory](auto& one) {
    if constexpr (requires { one.directory; }) one.directory = directory;
  };
  std::visit(set_directory, *op);
  std::vector<NameChange> names;
  for (const NameUse& name : describe(*op).names)
    names.push_back({name.directory, std::string(name.name), true, {}});
  Result<MutationReply> reply = MutationReply();
  if (std::optional<KeptEffect> earlier = client.effects.take_earlier(request)) {
    reply = co_await earlier_reply(client, *earlier);
  } else if (names.empty()) {
    reply = co_await client.master.mutate(std::move(*op), request, client.handles.author(request));
    if (reply) client.effects.changed(request, *reply);
  } else {
    reply = co_await change_names(client, std::move(*op), names, request);
  }
  // The kernel has not made this change, so it still has the directory's old attributes and listing.
  for (NameChange& name : names) {
    if (client.view.kernel()) co_await client.view.kernel()->forget_name(name.directory, std::move(name.name));
  }
  if (!reply) co_return reply.error();
  if (client.view.kernel() && reply->attributes.inode)
    co_await client.view.kernel()->forget_attributes(reply->attributes.inode);
  co_return encode(*reply);
}
}  // namespace

Task<Result<std::string>> command(Client& client, InodeId directory, User user, uint16_t method, std::string message,
                                  RequestId request) {
  switch (method) {
    case Method<TreeInfoRequest>::kId:
      return ask_for_user<TreeInfoRequest>(client, directory, std::move(user), std::move(message));
    case Method<ListTrashRequest>::kId:
      return ask_for_user<ListTrashRequest>(client, directory, std::move(user), std::move(message));
    case Method<AccountsRequest>::kId:
      return ask_for_user<AccountsRequest>(client, directory, std::move(user), std::move(message));
    case Method<RatesRequest>::kId:
      return ask_for_user<RatesRequest>(client, directory, std::move(user), std::move(message));
    case Method<SnapshotChangesRequest>::kId:
      return ask_for_user<SnapshotChangesRequest>(client, directory, std::move(user), std::move(message));
    case Method<MirrorInfoRequest>::kId:
      return ask_for_user<MirrorInfoRequest>(client, directory, std::move(user), std::move(message));
    case Method<ChangeListsRequest>::kId:
      return ask_for_user<ChangeListsRequest>(client, directory, std::move(user), std::move(message));
    case Method<ReadChangesRequest>::kId:
      return read_changes(client, directory, std::move(user), std::move(message));
    case Method<InfoRequest>::kId:
      return ask_about_replicas(client, directory, std::move(user), std::move(message));
    case Method<MutateRequest>::kId:
      return change_for_user(client, directory, std::move(user), std::move(message), request);
    default:
      return client.FileSystem::command(directory, std::move(user), method, std::move(message), request);
  }
}

}  // namespace cairn::ops
