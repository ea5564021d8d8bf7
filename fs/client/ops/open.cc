#include "common/namespace/snapshot_inodes.h"
#include "fs/client/ops/local_changes.h"
#include "fs/client/ops/mutation.h"

namespace cairn::ops {

namespace {
Task<Result<void>> open_at_master(Client& client, InodeId id, OpenFlagsFs flags) {
  auto reply = co_await client.master.ask(OpenRequest{.inode = id, .write = flags.write});
  if (!reply) co_return reply.error();
  client.view.hear(reply->attributes, reply->lease);
  // Of a file that only a previous process has opened, the content in the kernel's pages is unknown.
  if (Inode& inode = client.inodes.get(id); !inode.file && client.leases.may_be_void(inode))
    client.view.drop_old_pages(inode);
  client.files.counted(client.inodes.open_file(reply->attributes));
  co_await client.view.learn_and_forget_pages(reply->attributes);
  co_return Result<void>();
}

// Whether a READ request is likely to follow the open, and the file's layout can be cached until then.
bool will_read(const Client& client, const Inode& inode, OpenFlagsFs flags) {
  const bool in_kernel = inode.file && inode.file->pages_given;
  return flags.read && !flags.write && !flags.truncate && !in_kernel && !inode.writer() && inode.attributes.size > 0 &&
         client.leases.usable(inode);
}

Task<void> prefetch_layout(Client& client, InodeId id) {
  Inode& inode = client.inodes.get(id);
  Using use(inode);
  co_await client.files.reader(inode).prefetch_layout();
}

// Whether the client's exports permit reading. The kernel has checked the caller's own permissions.
bool may_surely_read(const Client& client, const Attributes& file) {
  const Actor* actor = client.master.actor();
  return client.master.knows_actor() && (!actor || (file.no_xattrs && actor->may(file, nullptr, kMayRead)));
}

// Whether the masters need not know that the file is open here. Other mounts cannot remove its last name without a
// recall of the lease, and this mount reports the open file before it answers one or returns the lease. If this mount
// removes the name, the masters keep the file until the kernel has forgotten it (keepers()).
bool may_be_untold(Client& client, const Inode& inode, OpenFlagsFs flags) {
  if (!client.view.kernel() || inode.counted != Counted::kNo || !client.leases.usable(inode)) return false;
  if (client.journal.usable() && client.leases.may_change(inode)) return true;
  return !flags.write && !flags.truncate && client.view.known(inode.id()) && may_surely_read(client, inode.attributes);
}

Task<Result<void>> open_under_session(Client& client, Inode& inode, OpenFlagsFs flags, RequestId request) {
  // A file that is opened only for writing will soon be written. If other mounts write it, too, take the lease now:
  // they then get a single recall, instead of one for their latest changes and another for the lease.
  bool contended = flags.write && !flags.read && inode.file && client.leases.last_recall(inode) != 0;
  if (contended && !client.leases.exclusive(inode))
    (void)co_await client.files.writer(inode).take_lease();  // if this fails, the open continues without it
  if (client.files.counted_open(inode) && client.view.known(inode.id())) {
    // The master counts it as open here, and it has not changed: no request is needed.
  } else if (may_be_untold(client, inode, flags)) {
    (void)client.inodes.file_of(inode);
    co_await client.view.learn_and_forget_pages(inode.attributes);
  } else {
    client.inodes.keep(inode);
    if (will_read(client, inode, flags)) client.tasks.spawn(prefetch_layout(client, inode.id()));  // in one round trip
    Result<void> told = co_await open_at_master(client, inode.id(), flags);
    if (!told) co_return told;
  }
  if (!flags.truncate) co_return Result<void>();
  // Also for an empty file, because this changes its times.
  Result<AttributesView> cut = co_await set_attributes(client, inode.id(), {.size = 0, .request = request});
  if (cut) (void)client.inodes.take_data_loss(inode);
  co_return cut ? Result<void>() : Result<void>(cut.error());
}
}  // namespace

// The master's list of open files determines whether a file without names is deleted. Neither a close that arrives
// after this open, nor a new leader that receives the list during it, may remove the inode from that list.
Task<Result<FileSystem::Opened>> open(Client& client, InodeId id, OpenFlagsFs flags, RequestId request) {
  const bool changes = flags.write || flags.truncate;
  if (changes && (client.options.read_only || in_snapshot(id))) co_return Error(ErrorCode::kReadOnly);
  const Author by = client.handles.author(request);
  if (const Result<void> free = changes ? client.handles.check_fence(by) : Result<void>(); !free)
    co_return free.error();
  client.snapshot_reads.note(id);
  Inode& inode = client.inodes.get(id);
  Using use(inode);
  if (!flags.write) co_await client.small_files.wait_for(id);
  co_await client.files.wait_closed(inode);
  // The kernel may not know yet that the file is deleted.
  if (client.files.gone(inode)) co_return Error(ErrorCode::kStale, "the file was removed");
  LocalFiles::Opening opening(inode);
  // If the session was replaced, the file must be opened again.
  for (SessionId session; session != client.master.session();) {
    session = client.master.session();
    Result<void> done = co_await open_under_session(client, inode, flags, request);
    if (done) continue;
    client.files.not_opened(inode);
    co_return done.error();
  }
  const bool begins_anew = flags.truncate || (flags.write && !(inode.writer() && inode.writer()->open()));
  if (begins_anew && inode.losses.begin_again()) client.inodes.keep(inode);
  client.files.opened(inode, flags.write);
  if (flags.write) client.origins.opened(inode, request);
  FileSystem::Opened opened{.handle = client.handles.add(inode, flags, by.job, request),
                            .attributes = client.view.seen(inode.attributes)};
  // Programs can read the kernel's cached pages without a request, so opening the file only for reading counts as a
  // read.
  if (!flags.write && !flags.no_atime && opened.attributes.size > 0) {
    // Without cached pages, a READ request follows. An invalidation at the same time could make the kernel keep
    // outdated attributes.
    bool has_pages = inode.file->pages_given || client.leases.exclusive(inode);
    client.view.note_read(opened.attributes, has_pages);
    opened.attributes = client.view.seen(inode.attributes);
  }
  co_return opened;
}

Task<void> open_early(Client& client, Inode& inode) {
  if (client.files.counted_open(inode) || may_be_untold(client, inode, {.read = true})) co_return;
  Result<void> told;
  {
    const LocalFiles::Opening opening(inode);
    client.inodes.keep(inode);
    told = co_await open_at_master(client, inode.id(), {.read = true});
  }
  if (!told) co_return client.files.not_opened(inode);
  client.files.opened(inode, false);
  client.files.closed(inode, false);
}

Task<void> tell_open(Client& client, Inode& inode) {
  Using use(inode);
  client.files.report_begins(inode);
  auto reply = co_await client.master.ask(OpenRequest{.inode = inode.id(), .is_open = true});
  if (!reply) co_return client.files.report_failed(inode.id());  // the lease then ends with the session
  if (client.files.counted_open(inode)) co_return;
  client.files.counted(inode);
  if (!client.files.in_use(inode)) client.files.not_opened(inode);  // it was closed meanwhile
}

Result<HandleId> opened_by_create(Client& client, InodeId id, OpenFlagsFs flags) {
  Inode* inode = client.inodes.find(id);
  if (!inode || !inode->file) return Error(ErrorCode::kStale, "inode " + to_string(id) + " was not created here");
  inode->file->here_only = client.leases.exclusive(*inode);
  client.files.counted(*inode);
  client.files.opened(*inode, flags.write);
  return client.handles.add(*inode, flags, inode->file->creator);
}

Task<void> release(Client& client, HandleId id) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return;
  co_await client.locks.release_handle(handle->inode.id(), id);
  handle = client.handles.find(id);
  if (!handle) co_return;
  Inode& inode = handle->inode;
  bool write = handle->flags.write;
  client.handles.remove(id);
  client.files.closed(inode, write);
  if (write && !inode.writer()->open()) client.closes.closed(inode);
}

}  // namespace cairn::ops
