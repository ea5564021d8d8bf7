#include <algorithm>

#include "common/runtime/backoff.h"
#include "fs/client/client.h"

namespace cairn::ops {

namespace {
// Pause between attempts, if the lease was recalled before it arrived.
constexpr Backoff kLeasePauses(1ms, 50ms);
constexpr int kLeaseRounds = 10;

// Whether data that is read now is valid until a recall.
bool covered(const Client& client, const Inode& inode) {
  return client.leases.shared(inode) || client.leases.reads_as_before(inode);
}

// Gets the attributes that belong to the current content, with a lease if possible.
Task<Result<void>> prepare_read(Client& client, Inode& inode, RequestId request = 0) {
  Backoff pauses = kLeasePauses;
  const bool is_command = client.options.mountpoint.empty();  // those get no leases for reading
  const int rounds = is_command || inode.file->reads_unleased ? 1 : kLeaseRounds;
  for (int round = 0; round < rounds; ++round) {
    // A lease of the previous process comes without attributes.
    if (covered(client, inode) && inode.attributes.change != 0) {
      client.leases.used(inode);
      break;
    }
    if (round > 0) {
      Result<void> slept = co_await client.tasks.sleep_for(pauses.next());
      if (!slept) co_return slept;
    }
    auto reply = co_await client.master.ask_until(GetAttributesRequest{.inode = inode.id()},
                                                  client.master.request_deadline(request));
    if (!reply) co_return reply.error();
    client.view.hear(reply->attributes, reply->lease);
    // Do not wait for this: the kernel has locked the page of this very READ request, and the data read now is new.
    if (client.view.learn(reply->attributes, false)) client.view.forget_pages(inode.id());
  }
  inode.file->reads_unleased = !covered(client, inode);  // other mounts keep changing it: read the current data
  co_return Result<void>();
}
}  // namespace

Task<Result<Payload>> read(Client& client, HandleId id, uint64_t offset, uint32_t size, RequestId request) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  bool no_atime = handle->flags.no_atime;
  Inode& inode = handle->inode;
  Using use(inode);
  while (inode.file->hold_reads && client.leases.recalling(inode))
    (void)co_await client.leases.wait_news(kNever);
  Result<void> prepared = co_await prepare_read(client, inode, request);
  if (!prepared) co_return prepared.error();
  // Not earlier: new attributes would then invalidate the pages of this very request, and the kernel would repeat it.
  inode.file->pages_given = true;
  Attributes seen = client.view.seen(inode.attributes);
  if (!no_atime) client.view.note_read(seen, false);
  if (offset >= seen.size) co_return Payload{};
  uint32_t within = static_cast<uint32_t>(std::min<uint64_t>(size, seen.size - offset));
  const auto entry = inode.file->reads.insert(inode.file->reads.end(), client.world.clock().now());
  Result<Payload> data = co_await client.files.reader(inode).read(offset, within, seen.size, request);
  inode.file->reads.erase(entry);
  // Without a lease, no recall would invalidate the kernel's pages.
  if (!covered(client, inode)) client.view.forget_pages(inode.id());
  co_return data;
}

Task<Result<Warmed>> warm(Client& client, HandleId id, uint64_t offset, WallTime began) {
  if (!client.disk_cache.enabled()) co_return Warmed::kNoCache;
  Handles::Handle* handle = client.handles.find(id);
  if (!handle || !handle->flags.read) co_return Error(ErrorCode::kBadHandle);
  Inode& inode = handle->inode;
  const Using use(inode);
  if (inode.writer() && !inode.writer()->open()) (void)co_await inode.writer()->seal();
  const Result<AttributesView> file = co_await get_attributes(client, inode.id());
  if (!file) co_return file.error();
  if (offset >= file->attributes.size) co_return Warmed::kPresent;
  began.ns = std::min(began.ns, client.world.clock().wall().ns);
  Result<Warmed> warmed = co_await client.files.reader(inode).warm(offset, began);
  // By now the chunk may be sealed, or a cache that was removed may have been created again.
  if (warmed && (*warmed == Warmed::kChanging || *warmed == Warmed::kFailing))
    warmed = co_await client.files.reader(inode).warm(offset, began);
  co_return warmed;
}

Task<Result<uint64_t>> seek(Client& client, HandleId id, uint64_t offset, bool data) {
  Handles::Handle* handle = client.handles.find(id);
  if (!handle) co_return Error(ErrorCode::kBadHandle);
  Inode& inode = handle->inode;
  Using use(inode);
  Result<void> prepared = co_await prepare_read(client, inode);
  if (!prepared) co_return prepared.error();
  // Dirty pages of a mapping are data, too, so make the kernel write them.
  bool written = inode.writer() && inode.writer()->open();
  if (written && client.view.kernel()) co_await client.view.kernel()->forget_pages(inode.id());
  if (inode.writer() && inode.writer()->dirty()) {
    Result<void> sent = co_await inode.writer()->flush();
    if (!sent) co_return sent.error();
  }
  uint64_t end = client.view.seen(inode.attributes).size;
  if (offset >= end) co_return Error(ErrorCode::kBeyondEnd);
  Result<uint64_t> found = co_await client.files.reader(inode).seek(offset, end, data);
  if (found && data && *found == end) co_return Error(ErrorCode::kBeyondEnd);
  co_return found;
}

Task<Result<std::vector<ChunkLocation>>> layout(Client& client, InodeId inode, uint64_t first, uint32_t count) {
  auto reply = co_await client.master.ask(GetLayoutRequest{.inode = inode, .first_index = first, .count = count});
  if (!reply) co_return reply.error();
  co_return std::move(reply->chunks);
}

Task<Result<FileSystem::ChunkRanges>> data_ranges(Client& client, HandleId handle, uint64_t index) {
  Handles::Handle* found = client.handles.find(handle);
  if (found == nullptr) co_return Error(ErrorCode::kBadHandle);
  Inode& inode = found->inode;
  const Using use(inode);
  Result<DataRanges> ranges = co_await client.files.reader(inode).data_ranges(index);
  co_return ranges;
}

}  // namespace cairn::ops
