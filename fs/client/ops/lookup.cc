#include <utility>

#include "common/namespace/snapshot_inodes.h"
#include "fs/client/client.h"

namespace cairn::ops {

namespace {
// For lookup_again(): how long a file is held open, how many files at most, and how often the lookup is repeated if the
// name is removed meanwhile.
constexpr Duration kOpenableTime = std::chrono::seconds(2);
constexpr size_t kOpenableMax = 1024;
constexpr int kLookupsMax = 20;
constexpr Duration kAbandonedChangePoll = std::chrono::milliseconds(10);

// Looks in the cache, under the directory's lease or the inode's. Inode 0: the name does not exist. No value: unknown.
std::optional<InodeId> known_name(Client& client, InodeId parent, const std::string& name) {
  if (client.names.changing(parent, name)) return std::nullopt;
  Inode* directory = client.inodes.find(parent);
  std::optional<InodeId> there;
  if (directory && client.leases.usable(*directory)) there = client.names.find(parent, name);
  // `.snapshots` is in no listing.
  if (there && !*there && name == kSnapshotsName && (directory->edition == 0 || directory->attributes.has_snapshots))
    there.reset();
  if (there) client.leases.used(*directory);
  return there ? there : client.names.placed(parent, name);
}

// The change of a killed program may still wait at the masters. Its next run must not use the name before that.
Task<Result<void>> wait_for_abandoned_change(Client& client, InodeId parent, std::string name) {
  const Deadline deadline = client.master.request_deadline();
  Result<void> slept;
  while (slept && client.master.any_abandoned() && client.names.changing(parent, name)) {
    if (client.master.patience().is_over(deadline))
      co_return Error(ErrorCode::kIo, "the masters did not answer an earlier change of this name in time");
    slept = co_await client.tasks.sleep_for(kAbandonedChangePoll);
  }
  co_return slept;
}

Task<void> release_later(Client& client, HandleId handle, Inode& inode) {
  Result<void> slept;
  while (slept && client.world.clock().now() < inode.file->openable_until)
    slept = co_await client.tasks.sleep_until(inode.file->openable_until);
  inode.file->openable_until = {};
  --client.looked_up_again;
  co_await release(client, handle);
}
}  // namespace

Task<Result<Entry>> lookup(Client& client, InodeId parent, std::string name) {
  if (name.size() > kMaxNameBytes) co_return Error(ErrorCode::kNameTooLong);  // also if the cache has all names
  client.snapshot_reads.note(parent);
  if (client.master.any_abandoned()) {
    const Result<void> settled = co_await wait_for_abandoned_change(client, parent, name);
    if (!settled) co_return settled.error();
  }
  if (client.tree_ahead.expects(parent)) co_await client.tree_ahead.enter(parent, TreeAhead::Visit::kLookup);
  std::optional<InodeId> there = known_name(client, parent, name);
  const Inode* directory = client.inodes.find(parent);
  bool leased = directory && directory->edition != 0 && client.leases.usable(*directory);
  Names::Ask ask = Names::Ask::kOne;
  if (!there && leased && name != kSnapshotsName)
    ask = client.names.ask(parent, directory->attributes.size, client.leases.tenure(*directory),
                           client.master.round_trip());
  if (ask != Names::Ask::kOne) {
    // The program waits for this, because its own changes would make a concurrent listing outdated.
    co_await list_all(client, parent, ask == Names::Ask::kAll);
    if (ask == Names::Ask::kAll) client.tree_ahead.note_listed(parent, TreeAhead::Visit::kLookup);
    there = known_name(client, parent, name);
  }
  if (there && !*there) co_return Entry{};
  const Attributes* attributes = there ? client.view.known(*there) : nullptr;
  if (attributes) co_return client.view.entry(parent, name, *attributes);
  LookupRequest request{.parent = parent,
                        .name = name,
                        .names_since = client.names.known_at(parent),
                        .chunks = client.small_files.wants_layouts()};
  auto reply = co_await client.master.ask(std::move(request));
  if (!reply) co_return reply.error();
  if (reply->parent.inode) {
    bool granted = client.leases.granted(parent, reply->parent_lease);
    if (granted && reply->names_known) client.names.changed_since(reply->parent, reply->changed_names);
    const bool listed = in_snapshot(parent) || !in_snapshot(reply->attributes.inode);
    if (granted && listed) client.names.looked_up(reply->parent, name, reply->attributes.inode);
    client.view.hear(reply->parent, reply->parent_lease);
  }
  if (!reply->attributes.inode) co_return Entry{};
  if (reply->attributes.type != FileType::kDirectory) client.names.saw(parent, name, reply->attributes.inode);
  const bool cached = client.view.hear(reply->attributes, reply->lease);
  if (cached) client.names.placed(parent, name, reply->attributes);
  Inode* inode = client.inodes.find(reply->attributes.inode);
  if (cached && reply->only_chunk)
    inode->heard_only_chunk(reply->attributes, std::move(*reply->only_chunk), client.world.clock().now());
  bool has_target = !reply->symlink_target.empty() && inode && client.leases.usable(*inode);
  if (has_target) inode->heard_target(std::move(reply->symlink_target));
  co_await client.view.learn_and_forget_pages(reply->attributes);
  co_return client.view.entry(parent, name, reply->attributes);
}

// The masters keep a deleted file while a mount has it open, so this opens it for a while. Only a program that was too
// late once pays for this, and no removal waits for it.
Task<Result<Entry>> lookup_again(Client& client, InodeId parent, std::string name) {
  Result<Entry> entry = Entry{};
  for (int attempt = 0; attempt < kLookupsMax; ++attempt) {
    entry = co_await lookup(client, parent, name);
    InodeId id = entry ? entry->attributes.inode : InodeId();
    if (!id || entry->attributes.type == FileType::kDirectory) break;
    const TimePoint until = client.world.clock().now() + kOpenableTime;
    const Inode* known = client.inodes.find(id);
    bool held = known && known->file && known->file->openable_until != TimePoint{};
    if (held) known->file->openable_until = until;
    if (held || client.looked_up_again >= kOpenableMax) break;
    Result<FileSystem::Opened> opened = co_await open(client, id, {.no_atime = true}, 0);
    if (opened) {
      Handles::Handle& handle = *client.handles.find(opened->handle);
      handle.record.erase();  // the kernel does not get it, so a later process would never close it
      Inode& inode = handle.inode;
      bool first = std::exchange(inode.file->openable_until, until) == TimePoint{};
      client.looked_up_again += first ? 1 : 0;
      if (first) client.tasks.spawn(release_later(client, opened->handle, inode));
      if (!first) co_await release(client, opened->handle);  // another thread was faster
    }
    if (!opened.failed_with(ErrorCode::kStale)) break;
  }
  if (entry) entry->valid_for = entry->name_valid_for = {};  // others may have changed it since
  co_return entry;
}

}  // namespace cairn::ops
