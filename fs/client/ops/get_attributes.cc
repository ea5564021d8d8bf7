#include "fs/client/client.h"

namespace cairn::ops {

Task<Result<AttributesView>> get_attributes(Client& client, InodeId id) {
  const Inode* inode = client.inodes.find(id);
  if (inode && client.files.gone(*inode)) co_return Error(ErrorCode::kStale, "the file was removed");
  if (const Attributes* attributes = client.view.known(id))
    co_return AttributesView{.attributes = client.view.seen(*attributes), .valid_for = client.view.left(id)};
  auto reply = co_await client.master.ask(GetAttributesRequest{.inode = id});
  if (!reply) {
    client.view.forget_attributes(id);
    co_return reply.error();
  }
  client.view.hear(reply->attributes, reply->lease);
  co_await client.view.learn_and_forget_pages(reply->attributes);
  // If the file was deleted meanwhile, its unwritten data may have been discarded, and these attributes would be wrong.
  // After this error the kernel looks the name up again.
  inode = client.inodes.find(id);
  bool in_use = inode && client.files.in_use(*inode);
  if ((inode && client.files.gone(*inode)) || (reply->attributes.nlink == 0 && !in_use))
    co_return Error(ErrorCode::kStale, "the file was removed");
  Attributes seen = client.view.seen(reply->attributes);
  co_return AttributesView{.attributes = seen, .valid_for = client.view.left_of(seen)};
}

}  // namespace cairn::ops
