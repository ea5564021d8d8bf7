#define FUSE_USE_VERSION 314

#include <algorithm>
#include <cerrno>
#include <fuse_lowlevel.h>
#include <string>
#include <utility>
#include <vector>

#include "common/namespace/snapshot_inodes.h"
#include "fs/fuse/ops/ops.h"

namespace cairn::fuse_ops {

namespace {

// Builds the answer to a READDIR or READDIRPLUS.
class Listing {
 public:
  Listing(const Reply& reply, const DirectoryPage& page, size_t size, bool plus)
      : request_(reply.request()), page_(page), bytes_(size, '\0'), plus_(plus) {}

  // Returns false if the entry does not fit.
  bool add(const std::string& name, const fuse_entry_param& param, uint64_t cookie) {
    char* at = bytes_.data() + used_;
    size_t room = bytes_.size() - used_;
    auto next = static_cast<off_t>(cookie);
    size_t needed = plus_ ? fuse_add_direntry_plus(request_, at, room, name.c_str(), &param, next)
                          : fuse_add_direntry(request_, at, room, name.c_str(), &param.attr, next);
    if (needed > room) return false;
    used_ += needed;
    return true;
  }
  // Adds only the entry's number and type. The kernel does not get a reference to the inode.
  bool add_bare(const std::string& name, InodeId inode, FileType type, uint64_t cookie) {
    fuse_entry_param param{};
    const auto shown = page_.shown_slots.find(snapshot_slot(inode));
    param.attr.st_ino = shown_number(inode, shown == page_.shown_slots.end() ? 0 : shown->second);
    param.attr.st_mode = file_type_bits(type);
    return add(name, param, cookie);
  }
  std::string_view bytes() const { return std::string_view(bytes_).substr(0, used_); }

 private:
  fuse_req* request_;
  const DirectoryPage& page_;
  std::string bytes_;
  size_t used_ = 0;
  bool plus_;
};

using OpenPtr = std::shared_ptr<OpenDirectory>;  // see OpenDirectories::find()

// Entries without attributes need these for d_ino. Only in `.snapshots` do they differ from the directory's own.
Task<void> find_shown_slots(Mount& mount, InodeId directory, DirectoryPage* page) {
  std::vector<InodeId> inodes{directory};
  for (const DirectoryEntry& entry : page->entries) {
    if (snapshot_slot(entry.inode) != snapshot_slot(directory)) inodes.push_back(entry.inode);
  }
  for (InodeId inode : inodes) {
    Result<AttributesView> view = co_await mount.file_system.get_attributes(inode);
    if (view) page->shown_slots[snapshot_slot(inode)] = view->attributes.shown_slot;
  }
}

Task<Result<DirectoryPage>> fetch(Mount& mount, InodeId directory, uint64_t after, bool plus) {
  if (in_snapshot(directory) && snapshot_slot(directory) == 0) plus = true;  // saves a request for each snapshot
  DirectoryPage page{.after = after, .plus = plus, .asked = mount.clock.now(), .moment = mount.inodes.moment()};
  Result<FileSystem::Listing> listing =
      co_await mount.file_system.read_directory(directory, after, mount.listing_entries_max, plus);
  if (!listing) co_return listing.error();
  page.entries = std::move(listing->entries);
  page.end = listing->end || page.entries.empty();
  page.parent = listing->parent;
  page.last_cookie = listing->last_cookie;
  page.valid_until = mount.clock.now() + listing->valid_for;
  if (in_snapshot(directory)) co_await find_shown_slots(mount, directory, &page);
  co_return page;
}

Task<void> read_ahead(Mount& mount, OpenPtr open, OpenDirectory::Ahead ahead, bool plus) {
  Result<DirectoryPage> page = co_await fetch(mount, open->inode().id(), ahead.after, plus);
  std::optional<DirectoryPage> read;
  if (page) read = std::move(*page);
  open->read_ahead(ahead.number, std::move(read));
  mount.listed_ahead.notify_all();
}

void give(Mount& mount, Reply reply, OpenDirectory& open, const DirectoryPage& page, uint64_t offset, size_t size,
          bool plus) {
  KernelInode& directory = open.inode();
  const TimePoint now = mount.clock.now();
  const bool names_changed = open.names_changed(page);
  Duration name_time =
      names_changed ? Duration::zero() : std::min(page.valid_until - now, mount.file_system.lease_left(directory.id()));
  Listing listing(reply, page, size, plus);
  bool fits = true;
  if (offset < kDotCookie) fits = listing.add_bare(".", directory.id(), FileType::kDirectory, kDotCookie);
  if (fits && offset < kDotDotCookie) {
    InodeId parent = page.parent && &directory != &mount.inodes.root() ? page.parent : directory.id();
    fits = listing.add_bare("..", parent, FileType::kDirectory, kDotDotCookie);
  }
  // The program looks at each entry, but the kernel asks without attributes. It switches to READDIRPLUS after it has
  // looked up a name that it does not know. A single entry makes it do so soon.
  const size_t most = !plus && offset > kDotDotCookie && open.looks_at_each() ? 1 : SIZE_MAX;
  std::vector<InodeId> told;
  size_t given = 0;
  size_t position = page.position_after(file_system_cookie(offset)).value_or(page.entries.size());
  for (; fits && given < most && position < page.entries.size(); ++position, ++given) {
    const DirectoryEntry& entry = page.entries[position];
    // The kernel would use outdated attributes as current ones, and would move a directory back to a previous name.
    // Other names may be sent without a timeout even if they are gone: looking up a name that the kernel knows does not
    // wait for a change of the directory that is under way.
    bool known = plus && entry.attributes && !mount.inodes.attributes_changed_since(entry.inode, page.moment) &&
                 !(names_changed && entry.type == FileType::kDirectory);
    if (!known) {
      fits = listing.add_bare(entry.name, entry.inode, entry.type, entry.cookie);
      continue;
    }
    InodeRef inode = mount.inodes.get(entry.inode);
    Answers::Told tells =
        mount.answers.to_tell(directory, *inode, *entry.attributes,
                              {.name = name_time, .attributes = mount.file_system.lease_left(entry.inode)});
    fits = listing.add(entry.name, to_entry_param(tells.attributes, tells.times), entry.cookie);
    if (!fits) continue;
    mount.answers.tells(directory, *inode, names_changed ? std::string_view() : entry.name, tells);
    told.push_back(entry.inode);
  }
  open.given(given);
  mount.answers.told_all();
  if (reply.bytes(listing.bytes())) return;
  for (InodeId inode : told)
    mount.answers.take_back(inode, 1);
}

}  // namespace

void open_directory(Mount& mount, Reply reply, InodeId directory) {
  uint64_t handle = mount.directories.open(mount.inodes.get(directory));
  fuse_file_info file{};
  file.fh = handle;
  if (!reply.opened(file)) mount.directories.release(handle);
}

void release_directory(Mount& mount, Reply reply, uint64_t handle) {
  mount.directories.release(handle);
  reply.error(0);
}

Task<void> fsync_directory(Mount& mount, Reply reply, InodeId directory) {
  Result<void> synced = co_await mount.file_system.fsync_directory(directory, reply.number());
  reply.result(synced);
}

Task<void> read_directory(Mount& mount, Reply reply, InodeId directory, uint64_t handle, uint64_t offset, size_t size,
                          bool plus) {
  OpenPtr open = mount.directories.find(handle);
  if (!open) {
    reply.error(EBADF);
    co_return;
  }
  const DirectoryPage* kept = open->page(offset, plus, mount.clock.now());
  while (!kept && offset != 0 && open->reading_ahead()) {
    co_await mount.listed_ahead.wait();
    kept = open->page(offset, plus, mount.clock.now());
  }
  if (kept) {
    give(mount, std::move(reply), *open, *kept, offset, size, plus);
    // A program that asks twice will probably read everything.
    std::optional<OpenDirectory::Ahead> ahead = open->begin_ahead();
    if (ahead) mount.tasks.spawn(read_ahead(mount, open, *ahead, plus));
    co_return;
  }
  Result<DirectoryPage> page = co_await fetch(mount, directory, file_system_cookie(offset), plus);
  if (!page) {
    // readdir(3) treats ENOENT as the end of the directory. A mount's root keeps its path after a removal, so programs
    // would take it for an empty filesystem.
    const bool is_root = directory == mount.inodes.root().id();
    reply.error(is_root ? page.error() : error_in_directory(open->inode(), page.error()));
    co_return;
  }
  const DirectoryPage& stored = open->store(std::move(*page), offset == 0);
  mount.directories.keep(handle);
  give(mount, std::move(reply), *open, stored, offset, size, plus);
}

}  // namespace cairn::fuse_ops
