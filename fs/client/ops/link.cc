#include <utility>

#include "fs/client/ops/mutation.h"

namespace cairn::ops {

Task<Result<Entry>> link(Client& client, InodeId inode, InodeId new_parent, std::string new_name, RequestId request) {
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly);
  std::vector<NameChange> names{{new_parent, new_name, true, inode}};
  LinkOp op{inode, new_parent, new_name};
  Result<MutationReply> reply = co_await change_names(client, std::move(op), std::move(names), request, inode);
  if (!reply) co_return reply.error();
  client.origins.named(inode, new_parent, new_name);
  co_return client.view.entry(new_parent, new_name, reply->attributes);
}

}  // namespace cairn::ops
