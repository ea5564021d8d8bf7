// SimKernel: names and attributes, and the calls that use them.
#include <algorithm>
#include <fcntl.h>
#include <sys/stat.h>

#include "common/base/check.h"
#include "tests/support/sim_kernel_parts.h"

namespace cairn {

// ---- inodes and attributes

SimKernel::InodePtr SimKernel::find(uint64_t number) const {
  auto found = inodes_.find(number);
  if (found == inodes_.end()) return nullptr;
  // The inode may be losing its last user right now; then it does not count as known.
  if (found->second == root_.get()) return root_;
  return found->second->weak_from_this().lock();
}

void SimKernel::evicted(Inode& inode) {
  if (closing_) return;
  auto found = inodes_.find(inode.number);
  if (found != inodes_.end() && found->second == &inode) inodes_.erase(found);
  ++evictions_;
  if (inode.lookups > 0) tell(FUSE_FORGET, inode.number, bytes_of(fuse_forget_in{.nlookup = inode.lookups}));
}

void SimKernel::set_attributes(Inode& inode, const fuse_attr& attributes, TimePoint until) {
  inode.version = ++version_;
  inode.attributes = attributes;
  inode.attributes_until = until;
}

void SimKernel::invalidate_attributes(Inode& inode) {
  inode.attributes_until = {};
}

void SimKernel::directory_changed(Inode& directory) {
  invalidate_attributes(directory);
}

// Applies the attributes of a reply, unless the inode has changed since `version`.
Task<void> SimKernel::change_attributes(InodePtr inode, fuse_attr attributes, TimePoint until, uint64_t version) {
  if ((version != 0 && inode->version > version) || inode->size_unstable) {
    ++inode->put_away;
    co_return;
  }
  set_attributes(*inode, attributes, until);
  inode->growth_undone = false;
  uint64_t before = std::exchange(inode->size, attributes.size);
  if (!inode->directory() && before != attributes.size) co_await truncate_pages(inode, attributes.size);
}

Task<SimKernel::InodePtr> SimKernel::get_inode(fuse_attr attributes, uint64_t number, TimePoint until, uint64_t version,
                                               uint64_t evictions) {
  InodePtr inode = find(number);
  bool fresh = !inode;
  if (fresh) {
    inode = std::make_shared<Inode>(*this, number, world_.executor());
    inodes_[number] = inode.get();
    inode->attributes = attributes;
    inode->size = attributes.size;
    // The inode may have been dropped since the request was sent, together with later invalidations: do not cache these
    // attributes.
    if (evictions != evictions_) until = {};
  }
  ++inode->lookups;
  co_await change_attributes(inode, attributes, until, version);
  co_return inode;
}

Task<Sys<SimKernel::Stat>> SimKernel::get_attributes(InodePtr inode, uint32_t flags, uint32_t look) {
  fuse_attr attributes = inode->attributes;
  attributes.size = inode->size;
  if (world_.clock().now() >= inode->attributes_until) {
    uint64_t version = version_;
    Answer answer = co_await ask(FUSE_GETATTR, inode->number, bytes_of(fuse_getattr_in{.getattr_flags = flags}), {},
                                 caller_of(look));
    if (answer.error != 0) co_return Sys<Stat>{.error = answer.error};
    auto out = answer.as<fuse_attr_out>();
    attributes = out.attr;
    co_await change_attributes(inode, out.attr, until(out.attr_valid, out.attr_valid_nsec), version);
  }
  const Stat stat{.inode = inode->number,
                  .size = attributes.size,
                  .mode = attributes.mode,
                  .nlink = attributes.nlink,
                  .mtime = std::chrono::seconds(attributes.mtime) + Duration(attributes.mtimensec)};
  co_return Sys<Stat>{.value = stat};
}

// ---- names

SimKernel::DentryPtr SimKernel::add_name(const InodePtr& directory, const std::string& name, const InodePtr& inode,
                                         TimePoint until) {
  // A directory has only one name, so this one replaces it.
  if (inode && inode->directory()) {
    InodePtr parent = inode->parent.lock();
    DentryPtr other = inode->dentry.lock();
    if (parent && other) {
      auto found = parent->names.find(other->name);
      if (found != parent->names.end() && found->second == other) parent->names.erase(found);
    }
  }
  auto dentry = std::make_shared<Dentry>(
      Dentry{.name = name, .inode = inode, .until = until, .timed = until > world_.clock().now()});
  directory->names[name] = dentry;
  if (inode && inode->directory()) {
    inode->parent = directory;
    inode->dentry = dentry;
  }
  return dentry;
}

// d_invalidate(): drops the name and, in a directory, all filesystems and unused entries below it. Takes its arguments
// by value, because they may refer to the entry that is dropped.
void SimKernel::drop_name(InodePtr directory, DentryPtr dentry) {
  auto found = directory->names.find(dentry->name);
  if (found != directory->names.end() && found->second == dentry) directory->names.erase(found);
  if (dentry->inode) unmount_below(*dentry->inode);
  if (dentry->inode && dentry->inode->directory()) prune(*dentry->inode);
}

void SimKernel::prune(Inode& directory) {
  std::vector<DentryPtr> dropped;
  for (auto at = directory.names.begin(); at != directory.names.end();) {
    const InodePtr& inode = at->second->inode;
    if (inode && inode->directory()) prune(*inode);
    bool used = inode && (inode->open() || !inode->names.empty());
    if (!used) dropped.push_back(at->second);
    at = used ? std::next(at) : directory.names.erase(at);
  }
}

// FUSE_NOTIFY_PRUNE: drops the file's names if no application has it open.
void SimKernel::prune_file(uint64_t number) {
  InodePtr inode = find(number);
  if (inode && !inode->directory() && !inode->open())
    drop_names([&](const Dentry& dentry) { return dentry.inode == inode; });
}

void SimKernel::drop_untimed_names(bool all) {
  drop_names([all](const Dentry& dentry) {
    return (all || !dentry.timed) && dentry.inode && !dentry.inode->directory() && !dentry.inode->open();
  });
}

void SimKernel::drop_names(const std::function<bool(const Dentry&)>& which) {
  std::vector<DentryPtr> dropped;  // destroyed at the end, because inodes are destroyed with them
  for (auto& [number, directory] : inodes_) {
    for (auto at = directory->names.begin(); at != directory->names.end();) {
      bool goes = which(*at->second);
      if (goes) dropped.push_back(at->second);
      at = goes ? directory->names.erase(at) : std::next(at);
    }
  }
}

// Returns true if the name may be used. Takes no lock.
Task<Sys<bool>> SimKernel::revalidate(InodePtr directory, DentryPtr dentry, uint32_t look) {
  bool asks = world_.clock().now() >= dentry->until || (look & (kRevalidate | kCreates)) != 0;
  if (!asks) co_return Sys<bool>{.value = true};
  InodePtr inode = dentry->inode;
  if (!inode) co_return Sys<bool>{.value = false};
  uint64_t version = version_;
  Answer answer = co_await ask(FUSE_LOOKUP, directory->number, with_name({}, dentry->name), {}, caller_of(look));
  auto out = answer.as<fuse_entry_out>();
  if (answer.error == ENOMEM || answer.error == EINTR) co_return Sys<bool>{.error = answer.error};
  if (answer.error != 0 || out.nodeid == 0) co_return Sys<bool>{.value = false};
  if (out.nodeid != inode->number) {
    tell(FUSE_FORGET, out.nodeid, bytes_of(fuse_forget_in{.nlookup = 1}));
    co_return Sys<bool>{.value = false};
  }
  ++inode->lookups;
  co_await change_attributes(inode, out.attr, until(out.attr_valid, out.attr_valid_nsec), version);
  dentry->until = until(out.entry_valid, out.entry_valid_nsec);
  dentry->timed = dentry->until > world_.clock().now();
  co_return Sys<bool>{.value = true};
}

// Call it with the directory's lock, shared or exclusive.
Task<Sys<SimKernel::InodePtr>> SimKernel::request_lookup(InodePtr directory, std::string name, uint32_t look) {
  RwLock::Hold alone;
  if ((flags_ & FUSE_PARALLEL_DIROPS) == 0) alone = co_await RwLock::exclusive(directory->one_at_a_time);
  uint64_t version = version_;
  uint64_t evictions = evictions_;
  Answer answer = co_await ask(FUSE_LOOKUP, directory->number, with_name({}, name), {}, caller_of(look));
  auto out = answer.as<fuse_entry_out>();
  if (answer.error == ENOENT) co_return Sys<InodePtr>{.error = ENOENT};
  if (answer.error != 0) co_return Sys<InodePtr>{.error = answer.error};
  TimePoint name_until = until(out.entry_valid, out.entry_valid_nsec);
  if (out.nodeid == 0) {
    add_name(directory, name, nullptr, name_until);
    co_return Sys<InodePtr>{.error = ENOENT};
  }
  InodePtr inode =
      co_await get_inode(out.attr, out.nodeid, until(out.attr_valid, out.attr_valid_nsec), version, evictions);
  add_name(directory, name, inode, name_until);
  co_return Sys<InodePtr>{.value = inode};
}

// Call it with the directory's lock.
Task<Sys<SimKernel::InodePtr>> SimKernel::look_up_locked(InodePtr directory, std::string name, uint32_t look) {
  for (;;) {
    while (directory->looked_up.contains(name))
      co_await directory->moved.wait();
    auto found = directory->names.find(name);
    if (found == directory->names.end()) break;
    DentryPtr dentry = found->second;
    Sys<bool> good = co_await revalidate(directory, dentry, look);
    if (!good) co_return Sys<InodePtr>{.error = good.error};
    if (good.value && !dentry->inode) co_return Sys<InodePtr>{.error = ENOENT};
    if (good.value) co_return Sys<InodePtr>{.value = dentry->inode};
    drop_name(directory, dentry);
  }
  directory->looked_up.insert(name);
  Sys<InodePtr> found = co_await request_lookup(directory, name, look);
  directory->looked_up.erase(name);
  directory->moved.notify_all();
  co_return found;
}

Task<Sys<SimKernel::InodePtr>> SimKernel::look_up(InodePtr directory, std::string name, uint32_t look) {
  auto found = directory->names.find(name);
  if (found != directory->names.end()) {
    DentryPtr dentry = found->second;
    bool evict = settings_.evicts_one_in != 0 && random_.chance(1, settings_.evicts_one_in) && dentry->inode &&
                 !dentry->inode->open() && !has_submounts(*dentry->inode);
    Sys<bool> good{.value = false};
    if (!evict) good = co_await revalidate(directory, dentry, look);
    if (!good) co_return Sys<InodePtr>{.error = good.error};
    if (good.value && dentry->inode) co_return Sys<InodePtr>{.value = dentry->inode};
    if (good.value) co_return Sys<InodePtr>{.error = ENOENT};
    drop_name(directory, dentry);
  }
  RwLock::Hold lock = co_await RwLock::shared(directory->lock);
  Sys<InodePtr> looked = co_await look_up_locked(directory, std::move(name), look);
  co_return looked;
}

// default_permissions: needs valid attributes.
Task<int> SimKernel::may_search(InodePtr directory, uint32_t look) {
  Sys<Stat> known = co_await get_attributes(directory, 0, look);
  co_return known.error;
}

Task<Sys<SimKernel::InodePtr>> SimKernel::walk(std::string path, uint32_t look) {
  InodePtr at = root_;
  for (size_t begin = 1; begin < path.size();) {
    size_t end = std::min(path.find('/', begin), path.size());
    int denied = co_await may_search(at, look);
    if (denied != 0) co_return Sys<InodePtr>{.error = denied};
    Sys<InodePtr> next = co_await look_up(at, path.substr(begin, end - begin), look);
    if (!next) co_return next;
    at = next.value;
    begin = end + 1;
  }
  co_return Sys<InodePtr>{.value = at};
}

Task<SimKernel::Walk> SimKernel::walk_to_parent(std::string path, uint32_t look) {
  size_t slash = path.rfind('/');
  Sys<InodePtr> directory = co_await walk(path.substr(0, slash), look);
  if (!directory) co_return Walk{.error = directory.error};
  int denied = co_await may_search(directory.value, look);
  if (denied != 0) co_return Walk{.error = denied};
  co_return Walk{.directory = directory.value, .name = path.substr(slash + 1)};
}

// ---- calls; each is repeated once after ESTALE

Task<Sys<SimKernel::Stat>> SimKernel::stat_once(std::string path, uint32_t look) {
  Sys<InodePtr> inode = co_await walk(std::move(path), look);
  if (!inode) co_return Sys<Stat>{.error = inode.error};
  Sys<Stat> stat = co_await get_attributes(inode.value);
  co_return stat;
}

Task<Sys<SimKernel::Stat>> SimKernel::stat(std::string path) {
  co_await pause();
  Sys<Stat> stat = co_await stat_once(path, 0);
  if (stat.error == ESTALE) stat = co_await stat_once(path, kRevalidate);
  co_return stat;
}

Task<Sys<SimKernel::Stat>> SimKernel::fstat(FilePtr file) {
  co_await pause();
  Sys<Stat> stat = co_await get_attributes(file->inode);
  co_return stat;
}

Task<Sys<SimKernel::InodePtr>> SimKernel::hold(std::string path) {
  co_await pause();
  Sys<InodePtr> held = co_await walk(path, 0);
  if (held.error == ESTALE) held = co_await walk(path, kRevalidate);
  co_return held;
}

Task<Sys<SimKernel::Stat>> SimKernel::stat_held(InodePtr inode) {
  co_await pause();
  Sys<Stat> stat = co_await get_attributes(inode);
  co_return stat;
}

Task<Sys<SimKernel::FilePtr>> SimKernel::open_held(InodePtr inode, int flags) {
  co_await pause();
  Sys<FilePtr> file = co_await open_inode(inode, flags);
  co_return file;
}

Task<Sys<SimKernel::FilePtr>> SimKernel::open_inode(InodePtr inode, int flags) {
  bool atomic = (flags_ & FUSE_ATOMIC_O_TRUNC) != 0;
  bool truncates = (flags & O_TRUNC) != 0;
  auto asked = static_cast<uint32_t>(flags & ~(O_CREAT | O_EXCL | (atomic ? 0 : O_TRUNC)));
  if (truncates && (flags & O_ACCMODE) == O_RDONLY) co_return Sys<FilePtr>{.error = EINVAL};
  if (inode->directory()) co_return Sys<FilePtr>{.error = EISDIR};
  ++inode->opens;
  const auto answered = [&](int, std::string_view) {
    if (truncates) inode->grown_to = 0;
  };
  inode->truncating_opens += truncates ? 1 : 0;
  Answer answer = co_await ask(FUSE_OPEN, inode->number, bytes_of(fuse_open_in{.flags = asked}), answered);
  inode->truncating_opens -= truncates ? 1 : 0;
  if (answer.error != 0) {
    --inode->opens;
    co_return Sys<FilePtr>{.error = answer.error};
  }
  auto out = answer.as<fuse_open_out>();
  auto file = std::make_shared<File>(File{
      .inode = inode, .handle = out.fh, .open_flags = out.open_flags, .flags = flags & ~O_TRUNC, .serial = ++files_});
  if ((flags & O_ACCMODE) == O_RDWR) inode->writers.push_back(file);
  if (truncates) {
    const int failed = co_await truncate_in_open(file);
    if (failed != 0) {
      (void)co_await close(file);
      co_return Sys<FilePtr>{.error = failed};
    }
  }
  if ((out.open_flags & FOPEN_KEEP_CACHE) == 0 && !is_direct(file)) co_await drop_pages(inode, 0, UINT64_MAX);
  co_return Sys<FilePtr>{.value = file};
}

// Sends CREATE. Call it with the directory's lock.
Task<Sys<SimKernel::FilePtr>> SimKernel::create_locked(Walk at, int flags, uint32_t mode) {
  fuse_create_in create{.flags = static_cast<uint32_t>(flags), .mode = S_IFREG | mode, .umask = 022};
  Answer answer = co_await ask(FUSE_CREATE, at.directory->number, with_name(bytes_of(create), at.name));
  if (answer.error != 0) co_return Sys<FilePtr>{.error = answer.error};
  auto entry = answer.as<fuse_entry_out>();
  auto out = answer.as<fuse_open_out>(sizeof entry);
  // Applied even if the inode has been invalidated in the meantime.
  InodePtr inode =
      co_await get_inode(entry.attr, entry.nodeid, until(entry.attr_valid, entry.attr_valid_nsec), 0, evictions_);
  add_name(at.directory, at.name, inode, until(entry.entry_valid, entry.entry_valid_nsec));
  directory_changed(*at.directory);
  raise(*at.directory, at.name, true);
  ++inode->opens;
  auto file = std::make_shared<File>(File{.inode = inode,
                                          .handle = out.fh,
                                          .open_flags = out.open_flags,
                                          .flags = flags & ~(O_TRUNC | O_CREAT | O_EXCL),
                                          .serial = ++files_});
  file->created = true;
  if ((flags & O_ACCMODE) == O_RDWR) inode->writers.push_back(file);
  co_return Sys<FilePtr>{.value = file};
}

Task<Sys<SimKernel::FilePtr>> SimKernel::open_once(std::string path, int flags, uint32_t mode, uint32_t look) {
  if ((flags & O_CREAT) == 0) {
    Sys<InodePtr> inode = co_await walk(std::move(path), look);
    if (!inode) co_return Sys<FilePtr>{.error = inode.error};
    Sys<FilePtr> opened = co_await open_inode(inode.value, flags);
    co_return opened;
  }
  Walk at = co_await walk_to_parent(std::move(path), look);
  if (at.error != 0) co_return Sys<FilePtr>{.error = at.error};
  RwLock::Hold lock = co_await RwLock::exclusive(at.directory->lock);
  Sys<InodePtr> there = co_await look_up_locked(at.directory, at.name, look | kCreates);
  if (there.error == ENOENT) {
    Sys<FilePtr> created = co_await create_locked(std::move(at), flags, mode);
    co_return created;
  }
  if (!there) co_return Sys<FilePtr>{.error = there.error};
  lock.release();
  if ((flags & O_EXCL) != 0) co_return Sys<FilePtr>{.error = EEXIST};
  Sys<FilePtr> opened = co_await open_inode(there.value, flags);
  co_return opened;
}

Task<Sys<SimKernel::FilePtr>> SimKernel::open(std::string path, int flags, uint32_t mode) {
  co_await pause();
  Sys<FilePtr> opened = co_await open_once(path, flags, mode, 0);
  if (opened.error == ESTALE) opened = co_await open_once(path, flags, mode, kRevalidate);
  co_return opened;
}

// Processes the reply to MKDIR and LINK.
Task<int> SimKernel::made(Walk at, Answer answer, uint64_t evictions) {
  if (answer.error != 0) co_return answer.error;
  auto entry = answer.as<fuse_entry_out>();
  InodePtr inode =
      co_await get_inode(entry.attr, entry.nodeid, until(entry.attr_valid, entry.attr_valid_nsec), 0, evictions);
  add_name(at.directory, at.name, inode, until(entry.entry_valid, entry.entry_valid_nsec));
  directory_changed(*at.directory);
  raise(*at.directory, at.name, true);
  co_return 0;
}

Task<int> SimKernel::mkdir_once(std::string path, uint32_t mode, uint32_t look) {
  Walk at = co_await walk_to_parent(std::move(path), look);
  if (at.error != 0) co_return at.error;
  RwLock::Hold lock = co_await RwLock::exclusive(at.directory->lock);
  Sys<InodePtr> there = co_await look_up_locked(at.directory, at.name, look | kCreates);
  if (there) co_return EEXIST;
  if (there.error != ENOENT) co_return there.error;
  const bool is_file = S_ISREG(mode);
  const std::string how =
      is_file ? bytes_of(fuse_mknod_in{.mode = mode}) : bytes_of(fuse_mkdir_in{.mode = mode, .umask = 022});
  Answer answer = co_await ask(is_file ? FUSE_MKNOD : FUSE_MKDIR, at.directory->number, with_name(how, at.name), {},
                               caller_of(look));
  int failed = co_await made(std::move(at), std::move(answer), evictions_);
  co_return failed;
}

Task<int> SimKernel::mkdir(std::string path, uint32_t mode) {
  co_await pause();
  int failed = co_await mkdir_once(path, mode, 0);
  if (failed == ESTALE) failed = co_await mkdir_once(path, mode, kRevalidate);
  co_return failed;
}

Task<int> SimKernel::remove_once(std::string path, bool directory, uint32_t look) {
  Walk at = co_await walk_to_parent(std::move(path), look);
  if (at.error != 0) co_return at.error;
  RwLock::Hold lock = co_await RwLock::exclusive(at.directory->lock);
  Sys<InodePtr> there = co_await look_up_locked(at.directory, at.name, look);
  if (!there) co_return there.error;
  InodePtr inode = there.value;
  if (inode->directory() != directory) co_return directory ? ENOTDIR : EISDIR;
  RwLock::Hold child = co_await RwLock::exclusive(inode->lock);
  Answer answer = co_await ask(directory ? FUSE_RMDIR : FUSE_UNLINK, at.directory->number, with_name({}, at.name), {},
                               caller_of(look));
  auto found = at.directory->names.find(at.name);
  bool known = found != at.directory->names.end() && found->second->inode == inode;
  if (answer.error == 0) {
    inode->version = ++version_;
    invalidate_attributes(*inode);
    if (known) drop_name(at.directory, found->second);
    directory_changed(*at.directory);
    raise(*at.directory, at.name, false);
  } else if (known && (answer.error == EINTR || answer.error == ENOENT)) {
    drop_name(at.directory, found->second);
  }
  co_return answer.error;
}

Task<int> SimKernel::unlink(std::string path) {
  co_await pause();
  int failed = co_await remove_once(path, false, 0);
  if (failed == ESTALE) failed = co_await remove_once(path, false, kRevalidate);
  co_return failed;
}

Task<int> SimKernel::rmdir(std::string path) {
  co_await pause();
  int failed = co_await remove_once(path, true, 0);
  if (failed == ESTALE) failed = co_await remove_once(path, true, kRevalidate);
  co_return failed;
}

// Only files can replace an existing name.
Task<int> SimKernel::rename_once(std::string from, std::string to, uint32_t look) {
  Walk source = co_await walk_to_parent(std::move(from), look);
  if (source.error != 0) co_return source.error;
  Walk target = co_await walk_to_parent(std::move(to), look);
  if (target.error != 0) co_return target.error;
  bool across = source.directory != target.directory;
  RwLock::Hold all;
  RwLock::Hold first;
  RwLock::Hold second;
  if (across) all = co_await RwLock::exclusive(renames_);
  bool swap = across && target.directory->number < source.directory->number;
  first = co_await RwLock::exclusive(swap ? target.directory->lock : source.directory->lock);
  if (across) second = co_await RwLock::exclusive(swap ? source.directory->lock : target.directory->lock);
  Sys<InodePtr> moved = co_await look_up_locked(source.directory, source.name, look);
  if (!moved) co_return moved.error;
  Sys<InodePtr> replaced = co_await look_up_locked(target.directory, target.name, look | kCreates);
  if (!replaced && replaced.error != ENOENT) co_return replaced.error;
  if (replaced && replaced.value == moved.value) co_return 0;
  if (replaced && replaced.value->directory()) co_return moved.value->directory() ? ENOTEMPTY : EISDIR;
  if (replaced && moved.value->directory()) co_return ENOTDIR;
  fuse_rename_in where{.newdir = target.directory->number};
  std::string names = with_name(with_name(bytes_of(where), source.name), target.name);
  Answer answer = co_await ask(FUSE_RENAME, source.directory->number, std::move(names), {}, caller_of(look));
  auto old = source.directory->names.find(source.name);
  bool known = old != source.directory->names.end() && old->second->inode == moved.value;
  if (answer.error != 0) {
    if (known && (answer.error == EINTR || answer.error == ENOENT)) drop_name(source.directory, old->second);
    co_return answer.error;
  }
  invalidate_attributes(*moved.value);
  directory_changed(*source.directory);
  directory_changed(*target.directory);
  raise(*source.directory, source.name, false);
  raise(*target.directory, target.name, true);
  if (replaced) {
    replaced.value->version = ++version_;
    invalidate_attributes(*replaced.value);
  }
  target.directory->names.erase(target.name);
  if (known) {  // keeps the validity time of its old place
    DentryPtr dentry = old->second;
    source.directory->names.erase(old);
    add_name(target.directory, target.name, moved.value, dentry->until);
  }
  co_return 0;
}

Task<int> SimKernel::rename(std::string from, std::string to) {
  co_await pause();
  int failed = co_await rename_once(from, to, 0);
  if (failed == ESTALE) failed = co_await rename_once(from, to, kRevalidate);
  co_return failed;
}

Task<int> SimKernel::link_once(std::string from, std::string to, uint32_t look) {
  Sys<InodePtr> inode = co_await walk(std::move(from), look);
  if (!inode) co_return inode.error;
  Walk at = co_await walk_to_parent(std::move(to), look);
  if (at.error != 0) co_return at.error;
  RwLock::Hold lock = co_await RwLock::exclusive(at.directory->lock);
  Sys<InodePtr> there = co_await look_up_locked(at.directory, at.name, look | kCreates);
  if (there) co_return EEXIST;
  if (there.error != ENOENT) co_return there.error;
  if (inode.value->directory()) co_return EPERM;
  RwLock::Hold child = co_await RwLock::exclusive(inode.value->lock);
  fuse_link_in what{.oldnodeid = inode.value->number};
  Answer answer = co_await ask(FUSE_LINK, at.directory->number, with_name(bytes_of(what), at.name));
  int failed = co_await made(std::move(at), std::move(answer), evictions_);
  co_return failed;
}

Task<int> SimKernel::link(std::string from, std::string to) {
  co_await pause();
  int failed = co_await link_once(from, to, 0);
  if (failed == ESTALE) failed = co_await link_once(from, to, kRevalidate);
  co_return failed;
}

}  // namespace cairn
