#include <utility>

#include "common/base/log.h"
#include "fs/client/ops/mutation.h"

namespace cairn::ops {

namespace {
CreateOp new_inode(InodeId parent, std::string name, uint32_t mode, const Caller& caller) {
  return {.parent = parent,
          .name = std::move(name),
          .mode = mode & ~(caller.umask & 0777),
          .uid = caller.uid,
          .gid = caller.gid,
          .masked = mode & caller.umask & 0777};
}

// As on ext4, new files and directories inherit the directory's chattr(1) flags (kSyncedXattr).
Task<void> inherit_synced(Client& client, InodeId parent, Attributes made) {
  Inode& directory = client.inodes.get(parent);
  Using use(directory);
  if (made.type != FileType::kDirectory && made.type != FileType::kRegular) co_return;
  Result<std::string> letters = co_await get_xattr(client, parent, std::string(kSyncedXattr));
  if (letters && made.type == FileType::kRegular) std::erase(*letters, 'D');
  if (!letters || letters->empty()) co_return;
  Result<void> set = co_await set_xattr(
      client, {.inode = made.inode, .name = std::string(kSyncedXattr), .value = std::move(*letters)}, 0);
  if (!set) log_warning("client.synced_not_inherited", "inode={} error={}", made.inode, quoted(set.error().message()));
}

Task<Result<Entry>> make(Client& client, CreateOp op, Caller caller) {
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly);
  bool open = op.open;
  bool directory = op.type == FileType::kDirectory;
  InodeId parent = op.parent;
  std::string name = op.name;
  std::vector<NameChange> names;
  if (!op.unnamed) names.push_back({op.parent, op.name, true, {}});
  Result<MutationReply> reply = co_await change_names(client, std::move(op), std::move(names), caller.request);
  if (!reply) co_return reply.error();
  InodeId made = reply->attributes.inode;
  bool leased = open ? client.leases.granted_exclusive(made, reply->lease, !reply->locked_elsewhere)
                     : client.leases.granted(made, reply->lease);
  if (directory && leased) client.names.made_directory(reply->attributes);
  if (open) {
    Inode& file = client.inodes.open_file(reply->attributes);
    (void)client.files.writer(file);
    file.file->creator = client.jobs.of_request(caller.request);
    client.origins.opened(file, caller.request, parent, name);
  }
  if (!client.inodes.get(parent).attributes.no_xattrs) co_await inherit_synced(client, parent, reply->attributes);
  co_return client.view.entry(parent, name, reply->attributes);
}
}  // namespace

Task<Result<Entry>> create(Client& client, InodeId parent, std::string name, uint32_t mode, Caller caller) {
  CreateOp op = new_inode(parent, std::move(name), mode, caller);
  op.open = true;
  return make(client, std::move(op), caller);
}

Task<Result<Entry>> create_unnamed(Client& client, InodeId parent, uint32_t mode, Caller caller) {
  CreateOp op = new_inode(parent, {}, mode, caller);
  op.open = op.unnamed = true;
  return make(client, std::move(op), caller);
}

Task<Result<Entry>> make_node(Client& client, InodeId parent, std::string name, FileType type, uint32_t mode,
                              uint32_t rdev, Caller caller) {
  CreateOp op = new_inode(parent, std::move(name), mode, caller);
  op.type = type;
  op.rdev = rdev;
  return make(client, std::move(op), caller);
}

Task<Result<Entry>> make_symlink(Client& client, InodeId parent, std::string name, std::string target, Caller caller) {
  caller.umask = 0;
  CreateOp op = new_inode(parent, std::move(name), 0777, caller);
  op.type = FileType::kSymlink;
  op.symlink_target = target;
  Result<Entry> made = co_await make(client, std::move(op), caller);
  Inode* inode = made ? client.inodes.find(made->attributes.inode) : nullptr;
  if (inode && client.leases.usable(*inode)) inode->heard_target(std::move(target));
  co_return made;
}

}  // namespace cairn::ops
