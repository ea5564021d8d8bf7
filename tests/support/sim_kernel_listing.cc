// SimKernel: listings of directories.
#include <fcntl.h>

#include "tests/support/sim_kernel_parts.h"

namespace cairn {

// A fuse_dirent ends with an array of unknown size, so a coroutine cannot keep one in its frame.
struct DirentFields {
  uint64_t ino, off;
  uint32_t namelen, type;
};
static_assert(sizeof(DirentFields) == offsetof(fuse_dirent, name));

// Call it with the directory's lock. Adds the listed names and inodes as if they had just been looked up.
Task<void> SimKernel::take_listing(InodePtr directory, std::string body, uint64_t version, uint64_t evictions,
                                   std::shared_ptr<Listing> listing, std::shared_ptr<uint64_t> offset, bool plus) {
  size_t head = plus ? sizeof(fuse_entry_out) : 0;
  for (size_t at = 0; at + head + sizeof(fuse_dirent) <= body.size();) {
    fuse_entry_out entry{};
    DirentFields one{};
    if (plus) std::memcpy(&entry, body.data() + at, sizeof entry);
    std::memcpy(&one, body.data() + at + head, sizeof one);
    std::string name(body.data() + at + head + offsetof(fuse_dirent, name), one.namelen);
    at += (head + offsetof(fuse_dirent, name) + one.namelen + 7) / 8 * 8;
    *offset = one.off;
    if (name == "." || name == "..") continue;
    listing->emplace_back(name, one.ino);
    if (!plus || entry.nodeid == 0) continue;
    while (directory->looked_up.contains(name))
      co_await directory->moved.wait();
    TimePoint good_until = until(entry.attr_valid, entry.attr_valid_nsec);
    auto found = directory->names.find(name);
    if (found != directory->names.end() && (!found->second->inode || found->second->inode->number != entry.nodeid)) {
      drop_name(directory, found->second);
      found = directory->names.end();
    }
    if (found != directory->names.end()) {
      DentryPtr dentry = found->second;
      InodePtr inode = dentry->inode;
      ++inode->lookups;
      co_await change_attributes(inode, entry.attr, good_until, version);
      dentry->until = until(entry.entry_valid, entry.entry_valid_nsec);
      continue;
    }
    InodePtr inode = co_await get_inode(entry.attr, entry.nodeid, good_until, version, evictions);
    add_name(directory, name, inode, until(entry.entry_valid, entry.entry_valid_nsec));
  }
}

Task<Sys<SimKernel::Listing>> SimKernel::list_once(std::string path, uint32_t look) {
  Sys<InodePtr> walked = co_await walk(std::move(path), look);
  if (!walked) co_return Sys<Listing>{.error = walked.error};
  InodePtr directory = walked.value;
  Answer opened = co_await ask(FUSE_OPENDIR, directory->number, bytes_of(fuse_open_in{}));
  if (opened.error != 0) co_return Sys<Listing>{.error = opened.error};
  uint64_t handle = opened.as<fuse_open_out>().fh;
  auto listing = std::make_shared<Listing>();
  auto offset = std::make_shared<uint64_t>(0);
  int failed = 0;
  for (bool end = false; !end && failed == 0;) {
    RwLock::Hold lock = co_await RwLock::shared(directory->lock);
    RwLock::Hold alone;
    if ((flags_ & FUSE_PARALLEL_DIROPS) == 0) alone = co_await RwLock::exclusive(directory->one_at_a_time);
    bool plus = (flags_ & FUSE_DO_READDIRPLUS) != 0 && (*offset == 0 || random_.chance(1, 2));
    uint64_t version = version_;
    uint64_t evictions = evictions_;
    fuse_read_in read{.fh = handle, .offset = *offset, .size = random_.chance(1, 4) ? 600u : 4096u};
    Answer answer = co_await ask(plus ? FUSE_READDIRPLUS : FUSE_READDIR, directory->number, bytes_of(read));
    alone.release();
    failed = answer.error;
    end = answer.body.empty();
    if (failed == 0)
      co_await take_listing(directory, std::move(answer.body), version, evictions, listing, offset, plus);
    lock.release();
    co_await pause();
  }
  tell(FUSE_RELEASEDIR, directory->number, bytes_of(fuse_release_in{.fh = handle}));
  co_return Sys<Listing>{.error = failed, .value = *listing};
}

Task<Sys<SimKernel::Listing>> SimKernel::list(std::string path) {
  co_await pause();
  Sys<Listing> listing = co_await list_once(path, 0);
  if (listing.error == ESTALE) listing = co_await list_once(path, kRevalidate);
  co_return listing;
}

}  // namespace cairn
