#include "master/service/change_service.h"

#include <utility>
#include <variant>

#include "master/changes/directory_path.h"
#include "master/changes/list_status.h"

namespace cairn {
namespace {

Result<void> map_reader(const ClientRights::ClientRef& client, ReadChangesRequest& request) {
  request.local_user = request.user;
  const std::optional<ActsAs> as = client ? ClientRights::acts_as(*client) : std::nullopt;
  request.for_all_users = request.for_all_users && request.user.admin && as && as->squash == ExportRule::Squash::kRoot;
  if (client) ClientRights::limit(*client, request.user);
  if (request.user.uid == kUnknownUser && !request.user.admin)
    return Error(ErrorCode::kPermission,
                 "this client's exports map you to different users: use a client whose exports all map you alike");
  return {};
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
  return describe_change_lists(&core_, client ? nullptr : &sessions_, std::move(request));
}

Task<Result<ChangeListsReply>> ChangeService::find_path(ChangeListsRequest request, ClientRights::ClientRef client) {
  ReadChangesRequest reader{.user = request.user, .for_all_users = true};
  if (const Result<void> mapped = map_reader(client, reader); !mapped) co_return mapped.error();
  Result<ChangeListsReply> reply = co_await core_.read([request, reader](Machine& machine, ReadMode mode) {
    return machine.read(
        mode, [&](const RecordReader& records) { return find_directory_path(records, request, ReaderRights(reader)); });
  });
  co_return reply;
}

// The exports may change while the reader waits. It then repeats its request.
Task<Result<ReadChangesReply>> ChangeService::read(ReadChangesRequest request, RpcRequest rpc) {
  const ClientRights::ClientRef client = rights_.restricted(*rpc.connection);
  if (const Result<void> mapped = map_reader(client, request); !mapped) co_return mapped.error();
  ExportedTops exports = client ? ExportedTops(ClientRights::exported(*client)) : std::nullopt;
  Result<ReadChangesReply> reply = co_await readers_.read(std::move(request), std::move(exports), rpc.deadline);
  if (client != rights_.restricted(*rpc.connection)) co_return Error(ErrorCode::kAgain, "the exports have changed");
  co_return reply;
}

}  // namespace cairn
