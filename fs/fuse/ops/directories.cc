#define FUSE_USE_VERSION 314

#include "fs/fuse/ops/directories.h"

#include <algorithm>
#include <cerrno>
#include <fuse_lowlevel.h>
#include <string>
#include <utility>
#include <vector>

namespace cairn {

namespace {

// Builds the answer to a READDIR or READDIRPLUS.
class Listing {
 public:
  Listing(const Reply& reply, size_t size, bool plus) : request_(reply.request()), bytes_(size, '\0'), plus_(plus) {}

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
    param.attr.st_ino = inode.value;
    param.attr.st_mode = file_type_bits(type);
    return add(name, param, cookie);
  }
  std::string_view bytes() const { return std::string_view(bytes_).substr(0, used_); }

 private:
  fuse_req* request_;
  std::string bytes_;
  size_t used_ = 0;
  bool plus_;
};

}  // namespace

DirectoryOps::DirectoryOps(World& world, FileSystem& file_system, KernelInodes& inodes, OpenDirectories& directories,
                           Notifier& notifier, Answers& answers, TaskGroup& tasks, uint32_t entries_max)
    : clock_(world.clock()),
      file_system_(file_system),
      inodes_(inodes),
      directories_(directories),
      notifier_(notifier),
      answers_(answers),
      tasks_(tasks),
      entries_max_(entries_max),
      ahead_(world.executor()) {}

void DirectoryOps::open(Reply reply, InodeId directory) {
  uint64_t handle = directories_.open(inodes_.get(directory));
  fuse_file_info file{};
  file.fh = handle;
  if (!reply.opened(file)) directories_.release(handle);
}

DirectoryOps::OpenPtr DirectoryOps::asked(uint64_t handle) {
  OpenPtr open = directories_.find(handle);
  if (open && open->plus_taken()) notifier_.listing_taken();
  return open;
}

void DirectoryOps::release(Reply reply, uint64_t handle) {
  asked(handle);
  directories_.release(handle);
  reply.error(0);
}

Task<void> DirectoryOps::fsync(Reply reply, InodeId directory) {
  Result<void> synced = co_await file_system_.fsync_directory(directory);
  reply.result(synced);
}

// ---------------------------------------------------------------- listings

Task<void> DirectoryOps::read(Reply reply, InodeId directory, uint64_t handle, uint64_t offset, size_t size,
                              bool plus) {
  OpenPtr open = asked(handle);
  if (!open) {
    reply.error(EBADF);
    co_return;
  }
  const DirectoryPage* kept = open->page(offset, plus, clock_.now());
  while (!kept && offset != 0 && open->reading_ahead()) {
    co_await ahead_.wait();
    kept = open->page(offset, plus, clock_.now());
  }
  if (kept) {
    give(std::move(reply), *open, *kept, offset, size, plus);
    // A program that asks twice will probably read everything.
    std::optional<OpenDirectory::Ahead> ahead = open->begin_ahead();
    if (ahead) tasks_.spawn(read_ahead(open, *ahead, plus));
    co_return;
  }
  Result<DirectoryPage> page = co_await fetch(directory, file_system_cookie(offset), plus);
  if (!page) {
    reply.error(error_in_directory(page.error()));  // readdir(3) treats ENOENT as the end of the directory
    co_return;
  }
  const DirectoryPage& stored = open->store(std::move(*page), offset == 0);
  directories_.keep(handle);
  give(std::move(reply), *open, stored, offset, size, plus);
}

Task<Result<DirectoryPage>> DirectoryOps::fetch(InodeId directory, uint64_t after, bool plus) {
  DirectoryPage page{.after = after, .plus = plus, .asked = clock_.now(), .moment = inodes_.moment()};
  Result<FileSystem::Listing> listing = co_await file_system_.read_directory(directory, after, entries_max_, plus);
  if (!listing) co_return listing.error();
  page.entries = std::move(listing->entries);
  page.end = listing->end || page.entries.empty();
  page.parent = listing->parent;
  page.last_cookie = listing->last_cookie;
  page.valid_until = clock_.now() + listing->valid_for;
  co_return page;
}

Task<void> DirectoryOps::read_ahead(OpenPtr open, OpenDirectory::Ahead ahead, bool plus) {
  Result<DirectoryPage> page = co_await fetch(open->inode().id(), ahead.after, plus);
  std::optional<DirectoryPage> read;
  if (page) read = std::move(*page);
  open->read_ahead(ahead.number, std::move(read));
  ahead_.notify_all();
}

void DirectoryOps::give(Reply reply, OpenDirectory& open, const DirectoryPage& page, uint64_t offset, size_t size,
                        bool plus) {
  KernelInode& directory = open.inode();
  const TimePoint now = clock_.now();
  const bool names_changed = open.names_changed(page);
  Duration name_time =
      names_changed ? Duration::zero() : std::min(page.valid_until - now, file_system_.lease_left(directory.id()));
  Listing listing(reply, size, plus);
  bool fits = true;
  if (offset < kDotCookie) fits = listing.add_bare(".", directory.id(), FileType::kDirectory, kDotCookie);
  if (fits && offset < kDotDotCookie) {
    InodeId parent = page.parent && &directory != &inodes_.root() ? page.parent : directory.id();
    fits = listing.add_bare("..", parent, FileType::kDirectory, kDotDotCookie);
  }
  // The program looks at each entry, but the kernel asks without attributes. It switches to READDIRPLUS after it has
  // looked up a name that it does not know. A single entry makes it do so soon.
  const size_t most = !plus && offset > kDotDotCookie && open.looks_at_each() ? 1 : SIZE_MAX;
  bool timed = false;  // an entry has a timeout for its name
  std::vector<InodeId> told;
  size_t given = 0;
  size_t position = page.position_after(file_system_cookie(offset)).value_or(page.entries.size());
  for (; fits && given < most && position < page.entries.size(); ++position, ++given) {
    const DirectoryEntry& entry = page.entries[position];
    // The kernel would use outdated attributes as current ones, and would move a directory back to a previous name.
    // Other names may be sent without a timeout even if they are gone: looking up a name that the kernel knows does not
    // wait for a change of the directory that is under way.
    bool known = plus && entry.attributes && !inodes_.attributes_changed_since(entry.inode, page.moment) &&
                 !(names_changed && entry.type == FileType::kDirectory);
    if (!known) {
      fits = listing.add_bare(entry.name, entry.inode, entry.type, entry.cookie);
      continue;
    }
    InodeRef inode = inodes_.get(entry.inode);
    Answers::Told tells = answers_.to_tell(directory, *inode, *entry.attributes,
                                           {.name = name_time, .attributes = file_system_.lease_left(entry.inode)});
    fits = listing.add(entry.name, to_entry_param(tells.attributes, tells.times), entry.cookie);
    if (!fits) continue;
    answers_.tells(directory, *inode, names_changed ? std::string_view() : entry.name, tells);
    timed = timed || tells.times.name > Duration::zero();
    told.push_back(entry.inode);
  }
  open.given(given);
  if (timed) open.plus_given(now);
  answers_.told_all();
  if (reply.bytes(listing.bytes())) return;
  for (InodeId inode : told)
    answers_.take_back(inode, 1);
}

}  // namespace cairn
