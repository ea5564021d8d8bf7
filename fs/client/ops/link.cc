#include <utility>

#include "fs/client/ops/mutation.h"

namespace cairn::ops {

Task<Result<Entry>> link(Client& client, InodeId inode, InodeId new_parent, std::string new_name, RequestId request) {
  Result<void> allowed = writable(client);
  if (!allowed) co_return allowed.error();
  std::string name = new_name;
  std::vector<NameChange> names{{new_parent, name, true, inode}};
  LinkOp op{inode, new_parent, std::move(new_name)};
  Result<MutationReply> reply = co_await change_names(client, std::move(op), std::move(names), request, inode);
  if (!reply) co_return reply.error();
  co_return client.view.entry(new_parent, name, reply->attributes);
}

}  // namespace cairn::ops
