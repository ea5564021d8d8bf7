#include <algorithm>
#include <utility>

#include "common/namespace/attribute_changes.h"
#include "common/namespace/snapshot_inodes.h"
#include "fs/client/ops/local_changes.h"
#include "fs/client/ops/mutation.h"

namespace cairn::ops {

namespace {
// <linux/fs.h>: RENAME_NOREPLACE, RENAME_EXCHANGE, RENAME_WHITEOUT
constexpr uint32_t kRenameNoReplace = 1;
constexpr uint32_t kRenameExchange = 2;
constexpr uint32_t kRenameWhiteout = 4;

bool lacks_data_on_disk(const Inode* inode) {
  return inode && (inode->losses.has_lost_data() || (inode->writer() && inode->writer()->dirty()));
}

// A file that replaces another one must be on disk first, or a crash could leave neither the old content nor the new.
Task<Result<void>> write_what_replaces(Client& client, InodeId parent, std::string name, InodeId new_parent,
                                       std::string new_name, RequestId request) {
  // These two checks only save lookups.
  if (client.names.find(new_parent, new_name) == InodeId()) co_return Result<void>();
  if (!client.names.find(parent, name) && client.inodes.with_losses().empty() &&
      std::ranges::none_of(client.files.written(), lacks_data_on_disk))
    co_return Result<void>();
  const Result<InodeId> moved = co_await inode_named(client, parent, std::move(name));
  if (!moved) co_return moved.error();
  Inode* inode = client.inodes.find(*moved);
  if (!lacks_data_on_disk(inode)) co_return Result<void>();
  Using use(*inode);
  const Result<InodeId> replaced = co_await inode_named(client, new_parent, std::move(new_name));
  if (!replaced) co_return replaced.error();
  if (!*replaced) co_return Result<void>();
  Result<void> synced;
  if (inode->writer()) synced = co_await inode->writer()->sync();
  if (client.master.is_abandoned(request)) co_return Error(ErrorCode::kInterrupted);  // the next call needs the error
  if (inode->losses.has_lost_data() && client.inodes.take_data_loss(*inode) && synced)
    synced = Error(ErrorCode::kIo, "written data of the new file was lost");
  co_return synced;
}
}  // namespace

Task<Result<void>> rename(Client& client, InodeId parent, std::string name, InodeId new_parent, std::string new_name,
                          uint32_t flags, Remover by, RequestId request) {
  if (client.options.read_only) co_return Error(ErrorCode::kReadOnly);
  bool known = (flags & ~(kRenameNoReplace | kRenameExchange | kRenameWhiteout)) == 0;
  if (!known || ((flags & kRenameExchange) != 0 && flags != kRenameExchange))
    co_return Error(ErrorCode::kInvalid, "unsupported rename flags");
  if (new_name == kSnapshotsName) {  // the masters could refuse a local rename only afterwards
    const Result<AttributesView> directory = co_await get_attributes(client, new_parent);
    Result<void> shown = directory ? check_hides_no_snapshots(directory->attributes, new_name) : directory.error();
    if (!shown) co_return shown;
  }
  const bool exchange = (flags & kRenameExchange) != 0;
  Result<void> written;
  if ((flags & kRenameNoReplace) == 0)
    written = co_await write_what_replaces(client, parent, name, new_parent, new_name, request);
  if (written && exchange) written = co_await write_what_replaces(client, new_parent, new_name, parent, name, request);
  if (!written) co_return written;
  bool trash = client.escrow.rules().trash;
  if (trash) trash = co_await client.charges.complete_for_trash(new_parent, new_name);
  RenameOp op{.parent = parent,
              .name = std::move(name),
              .new_parent = new_parent,
              .new_name = std::move(new_name),
              .no_replace = (flags & kRenameNoReplace) != 0,
              .exchange = exchange,
              .holders = keepers(client),
              .whiteout = (flags & kRenameWhiteout) != 0,
              .by = by.user};
  bool stays = exchange || op.whiteout;  // the old name still exists afterwards
  std::vector<NameChange> names{{parent, op.name, stays, {}}, {new_parent, op.new_name, true, {}}};
  std::vector<NameChange> both = names;
  Result<MutationReply> reply = co_await change_names(client, std::move(op), std::move(names), request);
  if (!reply) co_return reply.error();
  client.origins.named(reply->attributes.inode, new_parent, both[1].name);
  if (exchange) client.origins.named(reply->replaced.inode, parent, both[0].name);
  // If both names refer to the same file, rename(2) does nothing, and both stay.
  bool file = reply->attributes.type != FileType::kDirectory;
  if (stays || (file && reply->attributes.nlink > 1)) {
    for (const NameChange& change : both)
      client.view.forget_name(change.directory, change.name);
  }
  client.names.forget_listing(reply->attributes.inode);  // ".." may have changed
  client.names.forget_listing(reply->replaced.inode);
  if (reply->replaced.inode && !exchange) client.files.removed(reply->replaced, trash);
  co_return Result<void>();
}

}  // namespace cairn::ops
