#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/namespace/attribute_changes.h"
#include "fs/client/client.h"

namespace cairn::ops {

namespace {
// Syncs what was just written if the file has the flag S, which is like opening it with O_SYNC (kSyncedXattr).
Task<Result<void>> sync_if_wanted(Client& client, HandleId id, InodeId inode, RequestId request, StillWanted wanted) {
  Result<std::vector<std::string>> names = co_await list_xattr(client, inode);
  if (!names) co_return names.error();
  if (std::ranges::find(*names, kSyncedXattr) == names->end()) co_return Result<void>();
  Result<void> synced = co_await fsync(client, id, false, request, std::move(wanted));
  co_return synced;
}

// Without an offset, appends. Returns the offset of the data.
Task<Result<uint64_t>> write_new(Client& client, Author by, std::optional<uint64_t> offset, Buffer data,
                                 StillWanted wanted, RequestId request) {
  const HandleId id = by.handle;
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  Inode& inode = handle->inode;
  Using use(inode);
  FileWriter& writer = client.files.writer(inode);
  std::optional<SpaceShares::Taken> space = writer.space().try_take(writer.write_offset(offset), data.size());
  if (!space) {
    const ExclusiveLease::Writing writing(writer.lease());  // so that a new grant outlasts the round trip
    Result<SpaceShares::Taken> taken = co_await writer.space().take(writer.write_offset(offset), data.size(), request);
    if (!taken) co_return taken.error();
    space = std::move(*taken);
  }
  if (writer.must_decode(offset, data.size())) {
    const Result<void> decoded = co_await writer.decode(offset, data.size(), request);
    if (!decoded) co_return decoded.error();
  }
  if (!client.handles.find(id)) co_return Error(ErrorCode::kBadHandle);
  if (wanted && !wanted()) co_return Error(ErrorCode::kInterrupted);  // other users of the handle need its errors
  Result<void> unseen = client.handles.report(by);
  if (!unseen) co_return unseen.error();
  const Result<Semaphore::Permit> admitted = co_await writer.admit(FileWriter::Change::kWrite, request);
  if (!admitted) co_return admitted.error();
  Result<uint64_t> at = 0;
  const StillWanted allowed = [&] { return client.handles.may_change(by, wanted, unseen); };
  bool is_free = client.gate.is_open() && !client.escrow.any_limits();
  if (is_free) {
    const ChangeGate::Inside inside(client.gate);
    const StillWanted still_free = [&] {  // the first quota does not wait for a silent mount
      is_free = !client.escrow.any_limits();
      return is_free && allowed();
    };
    at = co_await writer.write(offset, data, still_free, request);
  }
  if (!is_free) {
    auto end = [&](uint64_t size) { return offset.value_or(size) + data.size(); };
    auto write = [&](const StillWanted& paid) { return writer.write(offset, data, paid, request); };
    at = co_await client.charges.change_content(inode, end, allowed, write);
  }
  if (!unseen) at = unseen.error();
  bool heard = !wanted || wanted();
  if (!at && heard) client.handles.write_returns(id);
  if (!at || inode.attributes.no_xattrs) co_return at;
  Result<void> synced = co_await sync_if_wanted(client, id, inode.id(), request, std::move(wanted));
  if (!synced) co_return synced.error();
  co_return at;
}

// For a request of which a previous process has already written a part, or everything.
Task<Result<uint64_t>> write_rest(Client& client, HandleId id, std::optional<uint64_t> offset, Buffer data,
                                  StillWanted wanted, KeptEffect earlier) {
  if (earlier.lost != 0) {
    const Error lost = session_ended(ErrorCode::kIo);
    if (!wanted || wanted()) client.handles.write_returns(id);
    co_return lost;
  }
  Result<void> done;
  if (earlier.bytes < data.size()) {
    if (offset) *offset += earlier.bytes;
    Buffer rest = data.slice(earlier.bytes, data.size() - earlier.bytes);
    const Author by = client.handles.author(earlier.request, id);
    Result<uint64_t> at = co_await write_new(client, by, offset, std::move(rest), std::move(wanted), earlier.request);
    if (!at) done = at.error();
  } else {
    done = co_await sync_if_wanted(client, id, InodeId(earlier.inode), earlier.request, std::move(wanted));
  }
  co_return done ? Result<uint64_t>(earlier.second) : done.error();
}

Task<Result<uint64_t>> write_at(Client& client, HandleId id, std::optional<uint64_t> offset, Buffer data,
                                StillWanted wanted, RequestId request) {
  if (std::optional<KeptEffect> earlier = client.effects.take_earlier(request))
    return write_rest(client, id, offset, std::move(data), std::move(wanted), *earlier);
  return write_new(client, client.handles.author(request, id), offset, std::move(data), std::move(wanted), request);
}

// For dirty pages that do not reach the file's writer. The kernel does not send them again.
Error pages_lost(Client& client, InodeId inode, uint64_t offset, Error error) {
  client.for_writers.lost(inode, WriterShared::Lost::kPages);
  log_warning("client.pages_not_written", "inode={} offset={} error={}", inode, offset, quoted(error.message()));
  return error;
}

// Fails for dirty pages whose job is fenced, or whose lease has ended without dropping them. Other mounts may have
// written there since.
Result<void> check_pages(Client& client, Inode& inode, HandleId id, uint64_t offset) {
  if (const Result<void> free = client.handles.check_fence({.handle = id}); !free) {
    if (inode.attributes.nlink > 0) client.inodes.lose_data(inode);
    // The kernel uses one handle for the stores of all jobs: the last one that has mapped the file.
    client.handles.data_lost(inode.id(), {}, client.handles.find(id)->first_after_fence);
    log_warning("client.pages_not_written", "inode={} offset={} error={}", inode.id(), offset, quoted("fenced"));
    return free;
  }
  if (client.kernel_reset.pending()) return pages_lost(client, inode.id(), offset, session_ended(ErrorCode::kIo));
  if (!inode.pages_void) return {};
  return pages_lost(client, inode.id(), offset, {ErrorCode::kIo, "the lease has ended while this mount was silent"});
}

// The kernel lets root keep the set-id bits in a write, but an export that maps users grants no such right.
Task<Result<void>> clear_set_id_of_guest(Client& client, Inode& inode) {
  Attributes cleared = inode.attributes;
  clear_set_id(cleared);
  if (cleared.mode == inode.attributes.mode) co_return Result<void>();
  const Result<AttributesView> changed = co_await set_attributes(client, inode.id(), {.clear_set_id = true});
  if (!changed) co_return changed.error();
  if (client.view.kernel()) co_await client.view.kernel()->forget_attributes(inode.id());
  co_return Result<void>();
}

// A commit does not change a ctime that is in the future, so backups that compare it would miss the write.
bool needs_touch(Client& client, Inode& inode) {
  return !client.files.writer(inode).uncommitted() &&
         inode.attributes.ctime > client.master.now() + MasterClock::kStandsStillMax.count();
}
}  // namespace

// The handle's errors are left alone unless a program waits for the result of a write (`wanted`).
Task<Result<Attributes>> prepare_write(Client& client, HandleId id, StillWanted wanted) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  const Author by{.handle = id};
  const Result<void> unseen = !wanted || wanted() ? client.handles.report(by) : client.handles.check_fence(by);
  if (!unseen) co_return unseen.error();
  Inode& inode = handle->inode;
  Using use(inode);
  Result<void> leased;
  if (!client.view.known(inode.id())) leased = co_await client.files.writer(inode).take_lease();
  if (leased && client.master.actor()) leased = co_await clear_set_id_of_guest(client, inode);
  if (leased && needs_touch(client, inode)) {
    const Result<AttributesView> touched = co_await set_attributes(client, inode.id(), {.mtime_now = true});
    if (!touched) leased = touched.error();
  }
  if (leased) co_return inode.attributes;
  if (!wanted || wanted()) client.handles.write_returns(id);
  co_return leased.error();
}

Task<Result<void>> write(Client& client, HandleId id, uint64_t offset, Buffer data, StillWanted wanted,
                         RequestId request) {
  const Handles::Handle* handle = client.handles.find(id);
  const bool at_end = handle && handle->flags.append;
  std::optional<uint64_t> where = at_end ? std::nullopt : std::optional(offset);
  Result<uint64_t> at = co_await write_at(client, id, where, std::move(data), std::move(wanted), request);
  co_return at ? Result<void>() : Result<void>(at.error());
}

Task<Result<void>> write_for_copy(Client& client, Author by, uint64_t offset, Buffer data, StillWanted wanted) {
  const Result<uint64_t> at = co_await write_new(client, by, offset, std::move(data), std::move(wanted), 0);
  co_return at ? Result<void>() : Result<void>(at.error());
}

Task<Result<uint64_t>> append(Client& client, HandleId id, Buffer data, StillWanted wanted, RequestId request) {
  return write_at(client, id, std::nullopt, std::move(data), std::move(wanted), request);
}

Task<Result<void>> write_pages(Client& client, HandleId id, uint64_t offset, Buffer data, RequestId request) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  Inode& inode = handle->inode;
  if (const Result<void> current = check_pages(client, inode, id, offset); !current) co_return current;
  Using use(inode);
  if (FileWriter& writer = client.files.writer(inode); writer.must_decode(offset, data.size())) {
    const Result<void> decoded = co_await writer.decode_for_pages(offset, data.size(), request);
    if (!decoded) co_return decoded;
  }
  if (const bool urgent = client.leases.recalling(inode); !client.gate.is_open(urgent)) {
    Result<void> open = co_await client.gate.wait_open(client.for_writers.deadline(request), urgent);
    if (!open) co_return pages_lost(client, inode.id(), offset, open.error());
  }
  if (!client.handles.find(id)) co_return Error(ErrorCode::kBadHandle);
  const ChangeGate::Inside inside(client.gate);
  // The session may have ended during the waits.
  if (const Result<void> current = check_pages(client, inode, id, offset); !current) co_return current;
  client.files.writer(inode).will_change(client.handles.author(0, id));
  Result<void> written = co_await client.files.writer(inode).write_pages(offset, std::move(data), request);
  co_return written;  // the kernel reports errors to programs that sync
}

}  // namespace cairn::ops
