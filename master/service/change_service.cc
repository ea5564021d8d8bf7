#include "master/service/change_service.h"

#include <utility>
#include <variant>

#include "master/changes/directory_path.h"
#include "master/changes/list_status.h"

namespace cairn {
namespace {

// A reader only learns what it could also list. So unlike other commands, it is mapped by each export separately.
ExportedTops map_reader(const ClientRights::ClientRef& client, ReadChangesRequest& request) {
  request.local_user = request.user;
  const bool replays = std::exchange(request.for_all_users, false) && request.user.admin;
  if (!client) return std::nullopt;
  const ClientAccess& access = ClientRights::access_of(*client);
  ExportedTops exports(std::in_place);
  for (const auto& [top, rule] : access.rules()) {
    (*exports)[top] = {.user = mapped_user(acts_as(rule), request.user),
                       .for_all_users = replays && rule.squash == ExportRule::Squash::kRoot};
  }
  const std::optional<ActsAs> as = access.acts_as();
  request.for_all_users = replays && as && as->squash == ExportRule::Squash::kRoot;
  request.user = access.mapped(std::move(request.user));
  return exports;
}

}  // namespace

void ChangeService::complete(MutateRequest& request, const RpcConnection& connection) const {
  const bool has_lists = core_.machine().counters().trees.change_lists > 0;
  request.certificate = has_lists ? connection.certificate_name() : std::string();
  if (auto* set = std::get_if<SetChangeListOp>(&request.op)) set->total_max_bytes = total_max_bytes_;
}

Task<Result<ChangeListsReply>> ChangeService::describe(ChangeListsRequest request, const RpcConnection& connection) {
  const ClientRights::ClientRef client = rights_.restricted(connection);
  if (request.path_below) return find_path(std::move(request), client);
  if (client) ClientRights::limit(*client, request.user);
  return describe_change_lists(&core_, std::move(request));
}

Task<Result<ChangeListsReply>> ChangeService::find_path(ChangeListsRequest request, ClientRights::ClientRef client) {
  ReadChangesRequest reader{.user = request.user, .for_all_users = true};
  const ExportedTops exports = map_reader(client, reader);
  Result<ChangeListsReply> reply = co_await core_.read([request, reader, exports](Machine& machine, ReadMode mode) {
    return machine.read(mode, [&](const RecordReader& records) {
      return find_directory_path(records, request, ReaderRights(reader, exports));
    });
  });
  co_return reply;
}

// The exports may change while the reader waits. It then repeats its request.
Task<Result<ReadChangesReply>> ChangeService::read(ReadChangesRequest request, RpcRequest rpc) {
  const ClientRights::ClientRef client = rights_.restricted(*rpc.connection);
  ExportedTops exports = map_reader(client, request);
  Result<ReadChangesReply> reply = co_await readers_.read(std::move(request), std::move(exports), rpc.deadline);
  if (client != rights_.restricted(*rpc.connection)) co_return Error(ErrorCode::kAgain, "the exports have changed");
  co_return reply;
}

}  // namespace cairn
