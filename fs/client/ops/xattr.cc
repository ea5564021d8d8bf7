#include <algorithm>
#include <utility>

#include "fs/client/ops/mutation.h"

namespace cairn::ops {

namespace {
// For a request about an inode with cached attributes: the answer belongs to them if the lease was held all the time.
class AskedWhileKnown {
 public:
  AskedWhileKnown(Client& client, InodeId id) : client_(client), id_(id) {
    const Attributes* known = client_.view.known(id);
    if (!known) return;
    change_ = known->change;
    recall_ = client_.leases.last_recall(*client_.inodes.find(id));
  }
  uint64_t change() const { return change_; }
  // The inode. Null: the answer does not belong to the attributes that are cached now.
  Inode* still() const {
    if (change_ == 0 || !client_.view.known(id_)) return nullptr;
    Inode* inode = client_.inodes.find(id_);
    return client_.leases.last_recall(*inode) == recall_ ? inode : nullptr;
  }

 private:
  Client& client_;
  InodeId id_;
  uint64_t change_ = 0;
  uint64_t recall_ = 0;
};

// Whether the inode certainly lacks the attribute. Most files have none, and programs ask for some repeatedly (the
// kernel and `cp -a`, for ACLs).
Task<Result<bool>> is_known_without(Client& client, InodeId id, const std::string& name) {
  if (!client.view.known(id)) co_return false;
  Result<std::vector<std::string>> names = co_await list_xattr(client, id);
  if (!names) co_return names.error();
  co_return std::ranges::find(*names, name) == names->end();
}
}  // namespace

Task<Result<std::vector<std::string>>> list_xattr(Client& client, InodeId id) {
  const Attributes* known = client.view.known(id);
  if (known && known->no_xattrs) co_return std::vector<std::string>();
  const std::vector<std::string>* names = known ? client.inodes.find(id)->xattrs() : nullptr;
  if (names) co_return *names;
  AskedWhileKnown asked(client, id);
  auto reply = co_await client.master.ask(ListXattrRequest{.inode = id});
  if (!reply) co_return reply.error();
  if (Inode* inode = asked.still()) inode->heard_xattrs(asked.change(), reply->names);
  co_return std::move(reply->names);
}

Task<Result<std::string>> get_xattr(Client& client, InodeId id, std::string name) {
  Result<bool> none = co_await is_known_without(client, id, name);
  if (!none) co_return none.error();
  if (*none) co_return Error(ErrorCode::kNoData);
  const std::string* value = client.view.known(id) ? client.inodes.find(id)->xattr(name) : nullptr;
  if (value) co_return *value;
  AskedWhileKnown asked(client, id);
  GetXattrRequest request{.inode = id, .name = name};
  auto reply = co_await client.master.ask(std::move(request));
  if (!reply) co_return reply.error();
  if (Inode* inode = asked.still()) inode->heard_xattr(asked.change(), name, reply->value);
  co_return std::move(reply->value);
}

Task<Result<void>> set_xattr(Client& client, SetXattrOp op, RequestId request) {
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly);
  InodeId inode = op.inode;
  std::string name = op.name;
  const Attributes* before = client.view.known(inode);
  bool first = !client.effects.has_earlier(request) && before && before->no_xattrs && op.acl == AclKind::kNone;
  Result<MutationReply> reply =
      co_await change_inode(client, std::move(op), inode, request, client.handles.author(request));
  if (!reply) co_return reply.error();
  client.view.learn(reply->attributes, true);
  // If the change was made here, the names are already known.
  const bool news = first && client.view.known(inode) && !client.inodes.find(inode)->xattrs();
  if (news) client.inodes.find(inode)->heard_xattrs(reply->attributes.change, {name});
  co_return Result<void>();
}

Task<Result<void>> remove_xattr(Client& client, RemoveXattrOp op, RequestId request) {
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly);
  InodeId inode = op.inode;
  Result<bool> none = false;
  if (!client.effects.has_earlier(request)) none = co_await is_known_without(client, inode, op.name);
  if (!none) co_return none.error();
  if (*none) co_return Error(ErrorCode::kNoData);
  Result<MutationReply> reply =
      co_await change_inode(client, std::move(op), inode, request, client.handles.author(request));
  if (!reply) co_return reply.error();
  client.view.learn(reply->attributes, true);
  co_return Result<void>();
}

}  // namespace cairn::ops
