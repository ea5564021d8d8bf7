#define FUSE_USE_VERSION 314

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <optional>
#include <utility>

#include "common/namespace/actor.h"
#include "fs/fuse/ops/ops.h"

namespace cairn::fuse_ops {

namespace {

using WriteWay = PageTraffic::WriteWay;

// How often to try again if other mounts remove and recreate a name that CREATE found. Then the kernel looks it up
// again.
constexpr int kNameAttemptsMax = 50;

// Without O_APPEND: each WRITE contains that flag, because fcntl() may change it, and dirty pages of mappings have
// fixed positions.
OpenFlagsFs open_flags(int flags) {
  int access = flags & O_ACCMODE;
  return {.read = access != O_WRONLY,
          .write = access != O_RDONLY,
          .truncate = (flags & O_TRUNC) != 0,
          .no_atime = (flags & O_NOATIME) != 0};
}

// Whether a handle bypasses the kernel's pages. While several mounts work on a file, each change elsewhere drops its
// pages, so they are not worth having for a program that only writes. A program that also reads needs them: a database
// reads the same pages many times between two changes. Appends always bypass the pages: the kernel would store the data
// at the end that it knows, which others may have moved, and would hold a partial page while the write waits for them.
bool opens_direct(const KernelInode& inode, int flags) {
  bool only_writes = (flags & O_ACCMODE) == O_WRONLY;
  return (flags & O_APPEND) != 0 || (only_writes && inode.is_contended());
}

// The kernel keeps its pages across opens: the file system invalidates outdated ones before open() returns. Without
// keep_cache, the kernel would drop all of them, and could block behind a READ (docs/internals/protocol.md). `flushes`:
// the kernel reports each close of a descriptor. It always does so if the file is open for writing.
fuse_file_info file_info(uint64_t handle, const KernelInode& inode, int flags, bool flushes) {
  fuse_file_info file{};
  file.fh = handle;
  file.keep_cache = 1;
  file.direct_io = opens_direct(inode, flags) ? 1 : 0;
  file.noflush = open_flags(flags).write || flushes ? 0 : 1;
  return file;
}

// Storing in a shared mapping requires a descriptor that reads and writes.
bool may_map(int flags) {
  return (flags & O_ACCMODE) == O_RDWR;
}

void note_opener(Mount& mount, InodeId id, uint64_t handle, int flags, const Caller& caller) {
  if (may_map(flags) && mount.file_system.is_hard())
    mount.mappings.opened(id, handle, mount.activity.program_of(caller.pid, mount.clock.now()).process);
}

struct Made {
  InodeRef inode;
  Entry entry;
  uint64_t handle = 0;
};

Task<Result<FileSystem::Opened>> open_file(Mount& mount, InodeRef inode, int flags, bool kill_set_id, Caller caller) {
  const OpenFlagsFs how = open_flags(flags);
  if (kill_set_id && how.truncate) {
    Result<void> dropped = co_await mount.privileges.drop_before_cut(inode, caller);
    if (!dropped) co_return dropped.error();
  }
  if (may_map(flags)) inode->opened_for_mapping();  // already now, so that late_before() protects the first stores
  // If a larger size has overtaken a late answer, that answer could discard these stores.
  const std::optional<LateAnswer> late = inode->late_before(inode->size().max());
  if (late && may_map(flags) && !how.truncate) co_await mount.notifier.wait_until_applied(inode, *late);
  Result<FileSystem::Opened> opened = co_await mount.file_system.open(inode->id(), how, caller.request);
  if (opened && how.truncate) {
    inode->attributes_change();
    co_await mount.notifier.sizes().wait(inode);
    inode->report(&KernelSize::set, 0);
  }
  if (!opened && may_map(flags)) inode->closed_for_mapping();
  co_return opened;
}

Task<Result<Made>> make(Mount& mount, InodeId parent, std::string name, CreateHow how, Caller caller) {
  Result<Entry> entry = Entry{};
  if (name.empty()) {
    entry = co_await mount.file_system.create_unnamed(parent, how.mode, caller);
  } else {
    entry = co_await mount.file_system.create(parent, std::move(name), how.mode, caller);
  }
  if (!entry) co_return entry.error();
  Result<uint64_t> handle = mount.file_system.opened_by_create(entry->attributes.inode, open_flags(how.flags));
  if (!handle) co_return handle.error();
  const InodeRef inode = mount.inodes.get(entry->attributes.inode);
  if (may_map(how.flags)) inode->opened_for_mapping();
  co_return Made{.inode = inode, .entry = std::move(*entry), .handle = *handle};
}

Task<Result<Made>> open_found(Mount& mount, InodeId parent, std::string name, CreateHow how, Caller caller, bool last) {
  Result<Entry> entry = co_await mount.file_system.lookup_again(parent, std::move(name));
  if (!entry) co_return entry.error();
  const InodeId id = entry->attributes.inode;
  if (!id) co_return Error(ErrorCode::kNotFound);
  const FileType type = entry->attributes.type;
  if (type != FileType::kRegular)
    co_return Error(type == FileType::kDirectory && last ? ErrorCode::kIsDirectory : ErrorCode::kExists);
  const OpenFlagsFs flags = open_flags(how.flags);
  const uint32_t wanted = (flags.read ? kMayRead : 0) | (flags.write || flags.truncate ? kMayWrite : 0);
  Result<void> may = co_await mount.privileges.may_open(entry->attributes, wanted, caller);
  if (!may) co_return last ? may.error() : Error(ErrorCode::kExists);
  InodeRef inode = mount.inodes.get(id);
  Result<FileSystem::Opened> opened = co_await open_file(mount, inode, how.flags, how.kill_set_id, caller);
  if (!opened) co_return opened.failed_with(ErrorCode::kStale) ? Error(ErrorCode::kNotFound) : opened.error();
  // The kernel applies the answer to a CREATE even if a change has overtaken it.
  inode->owner_applied_late(mount.inodes.late_answer(opened->attributes.size));
  co_return Made{.inode = inode, .entry = {.attributes = opened->attributes}, .handle = opened->handle};
}

// Returns kExists if the kernel must look the name up again. `last`: it will not do so.
Task<Result<Made>> make_or_open(Mount& mount, InodeId parent, std::string name, CreateHow how, Caller caller,
                                bool last) {
  for (int attempt = 0; attempt < kNameAttemptsMax; ++attempt) {
    Result<Made> made = co_await make(mount, parent, name, how, caller);
    if (!made.failed_with(ErrorCode::kExists) || (how.flags & O_EXCL) != 0) co_return made;
    Result<Made> found = co_await open_found(mount, parent, name, how, caller, last);
    if (!found.failed_with(ErrorCode::kNotFound)) co_return found;  // otherwise it was removed again
  }
  co_return Error(ErrorCode::kExists);
}

Task<void> close_file(Mount& mount, InodeId id, uint64_t handle, int flags) {
  mount.executed.erase({id, handle});
  mount.mappings.closed(id, handle);
  co_await mount.file_system.release(handle);
  KernelInode* inode = mount.inodes.find(id);
  if (inode && may_map(flags)) inode->closed_for_mapping();
}

// For an open that was interrupted. The kernel has not truncated its pages then.
Task<void> undo_open(Mount& mount, InodeId id, uint64_t handle, int flags) {
  if ((flags & O_TRUNC) != 0) co_await mount.notifier.forget_pages(id);
  co_await close_file(mount, id, handle, flags);
}

// Writes dirty pages of a mapping, except for parts that were read before a WRITE changed them, or that the kernel has
// cleared.
Task<Result<void>> write_stored(Mount& mount, InodeRef inode, uint64_t handle, ByteRange range, Buffer data,
                                RequestId request) {
  const ByteRange cleared = inode->size().cleared_in(range.begin, data.view());
  if (mount.throttle.is_on()) co_await mount.throttle.write_back(inode->id(), data.size());
  const MappingWatch::Write watched(mount.mappings, inode->id(), request);
  std::vector<ByteRange> outdated = inode->traffic().read_too_early(range);
  if (cleared.begin < cleared.end) outdated.push_back(cleared);
  for (const ByteRange& part : without(range, std::move(outdated))) {
    Buffer bytes = data.slice(part.begin - range.begin, part.end - part.begin);
    Result<void> written = co_await mount.file_system.write_pages(handle, part.begin, std::move(bytes), request);
    if (!written) co_return written;
  }
  co_return Result<void>();
}

// Writes the data of a program's call at `*at`. An append stores its real position there.
Task<Result<void>> write_for_caller(Mount& mount, Reply* reply, InodeRef inode, uint64_t handle, uint64_t* at,
                                    Buffer data, WriteHow how) {
  if (mount.throttle.is_on()) co_await mount.throttle.write(reply, inode->id(), data.size());
  auto wanted = [reply] { return reply->wanted(); };
  Result<void> done = co_await mount.privileges.drop_before_write(inode, handle, how.caller, how.kill_set_id, wanted);
  if (done && how.append) {
    Result<uint64_t> appended = co_await mount.file_system.append(handle, std::move(data), wanted, reply->number());
    if (!appended) co_return appended.error();
    *at = *appended;
  } else if (done) {
    done = co_await mount.file_system.write(handle, *at, std::move(data), wanted, reply->number());
  }
  co_return done;
}

// For fallocate(2) and copy_file_range(2). Their errors do not count as the report of a loss, because programs ignore
// them, or fall back to write(2). Returns false if it has answered with an error.
Task<bool> drop_privileges(Mount& mount, Reply* reply, InodeRef inode, uint64_t handle, Caller caller) {
  Result<void> done = co_await mount.privileges.drop_before_write(inode, handle, caller, {}, [] { return false; });
  if (!done) reply->error(done.error());
  co_return done.has_value();
}

// A read that starts after the answer to a WRITE must not find older pages.
Task<void> drop_pages_behind(Mount& mount, InodeRef inode, PageTraffic::Write* write) {
  while (write->was_read()) {
    const std::vector<ByteRange> read = write->read_meanwhile();
    for (const ByteRange& pages : read)
      co_await mount.notifier.drop_range(inode, pages);
  }
}

// Kernels before 6.6 keep their pages after a direct write. Returns whether the file's other pages should go, too.
Task<bool> drop_bypassed_pages(Mount& mount, InodeRef inode, ByteRange written, bool o_direct) {
  if (!inode->may_have_pages()) co_return false;
  co_await mount.notifier.drop_range(inode, written);
  co_return o_direct && inode->unused_pages().bypassed();
}

// Call it before an answer that makes the kernel extend the file to `end`.
Task<void> prepare_extension(Mount& mount, InodeRef inode, uint64_t end) {
  const ByteRange added{inode->size().min(), end};
  if (added.begin >= end) co_return;
  inode->report(&KernelSize::tail_cleared, end);
  inode->will_grow_to(end);
  // The kernel would clear its last page after the answer, when a program may have read it again. With the right size,
  // it clears nothing.
  bool needs_size =
      inode->size().cleared_end() != 0 || inode->is_contended() || inode->traffic().read_or_written_back(added);
  while (needs_size) {
    const Result<AttributesView> view = co_await mount.file_system.get_attributes(inode->id());
    if (!view || !inode->size().may_end_before(view->attributes.size)) break;
    const bool extended = co_await mount.notifier.sizes().extend(inode, view->attributes.size);
    needs_size = !extended;
  }
  co_await drop_cleared_page(mount, inode);
}

constexpr int kOpensForExecve = 040;  // __FMODE_EXEC

// During a replayed close, execve() would fail with ETXTBSY just after the answer to its OPEN.
Task<void> wait_for_replayer(Mount& mount, InodeId file) {
  constexpr Duration kWaitMax = std::chrono::seconds(5);
  constexpr Duration kPoll = std::chrono::microseconds(200);
  for (const TimePoint end = mount.clock.now() + kWaitMax; mount.replayed_open == file && mount.clock.now() < end;) {
    const Result<void> slept = co_await mount.tasks.sleep_for(kPoll);
    if (!slept) break;
  }
}

}  // namespace

Task<void> drop_cleared_page(Mount& mount, InodeRef inode) {
  const uint64_t end = inode->size().cleared_end();
  if (end == 0) co_return;
  const ByteRange page = inode->traffic().kernel().page_of(end - 1);
  if (inode->traffic().partial_pages(page, kNever).empty()) {
    co_await mount.notifier.drop_range(inode, page);
  } else {
    co_await mount.notifier.drop_pages(inode);  // only this call does not wait for a page that a WRITE holds
  }
  inode->report(&KernelSize::cleared_page_dropped, end);
}

// ---------------------------------------------------------------- opening and closing

Task<void> create(Mount& mount, Reply reply, InodeId parent, std::string name, CreateHow how, Caller caller) {
  InodeRef directory = mount.inodes.get(parent);
  std::optional<OwnChange> change;  // without a name, the kernel does not lock the directory
  if (!name.empty()) change.emplace(directory);
  const bool last = reply.tries_again();  // this expires during a wait
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, parent);
  Result<Made> made = co_await make_or_open(mount, parent, name, how, caller, last);
  if (!made) {
    // With ESTALE, the kernel looks the name up again, and checks permissions itself.
    bool again = made.failed_with(ErrorCode::kExists) && (how.flags & O_EXCL) == 0;
    reply.error(again ? Error(ErrorCode::kStale) : error_in_directory(*directory, made.error()));
    co_return;
  }
  const InodeRef& inode = made->inode;
  if (mount.throttle.is_on() && name.empty()) mount.throttle.inherit(inode->id(), parent);
  const fuse_file_info file = file_info(made->handle, *inode, how.flags, true);
  if ((how.flags & O_DIRECT) != 0) inode->report(&KernelSize::used_with_o_direct);
  note_opener(mount, inode->id(), made->handle, how.flags, caller);
  if (!mount.answers.created(reply, *directory, name, made->entry, file))
    co_await undo_open(mount, inode->id(), made->handle, how.flags);
}

Task<void> open(Mount& mount, Reply reply, InodeId id, int flags, bool kill_set_id, Caller caller) {
  InodeRef inode = mount.inodes.get(id);
  if (mount.throttle.is_on() && (flags & O_TRUNC) != 0) co_await mount.throttle.change(&reply, id);
  const Result<FileSystem::Opened> opened = co_await open_file(mount, inode, flags, kill_set_id, caller);
  if (!opened) {
    reply.error(opened.error());
    if ((flags & O_TRUNC) != 0 && opened.error().as_errno() == EIO) co_await mount.notifier.forget_pages(id);
    co_return;
  }
  // `tar --sparse` does not read a file without blocks, so stores into a mapping must count before its fstat(2).
  const bool looks_empty = opened->attributes.allocated_bytes == 0 && opened->attributes.size > 0;
  if (looks_empty && !open_flags(flags).write && inode->may_have_dirty_pages())
    co_await mount.notifier.drop_pages(inode);
  if ((flags & kOpensForExecve) != 0) {
    mount.executed.emplace(id, opened->handle);
    if (mount.replayed_open == id) co_await wait_for_replayer(mount, id);
  }
  // Without these reports, closing a descriptor does not release locks that its process takes later. They are released
  // with the RELEASE of the handle through which they were taken.
  bool busy = !open_flags(flags).write && mount.openers.opens(reply.caller(), mount.clock.now());
  bool flushes = !busy || mount.file_system.has_locks(id);
  const fuse_file_info file = file_info(opened->handle, *inode, flags, flushes);
  if ((flags & O_DIRECT) != 0) inode->report(&KernelSize::used_with_o_direct);
  note_opener(mount, id, opened->handle, flags, caller);
  if (!reply.opened(file)) co_await undo_open(mount, id, opened->handle, flags);
}

Task<void> flush(Mount& mount, Reply reply, uint64_t handle, uint64_t lock_owner) {
  // Many programs leave the close of their output to their exit. It cannot be interrupted, so its wait needs a limit.
  reply.caller_may_end(mount.file_system.has_durable_close() ? mount.request_timeout : Duration::zero());
  // The locks must not be released after the answer: the kernel gives an exited process's number to the next one.
  reply.before_giving_up([&] { mount.tasks.spawn(mount.file_system.release_locks(handle, lock_owner)); });
  Result<void> flushed = co_await mount.file_system.flush(handle, reply.number());
  reply.before_giving_up(nullptr);
  if (!reply.wanted()) co_return;
  co_await mount.file_system.release_locks(handle, lock_owner);
  reply.result(flushed);
}

Task<void> fsync(Mount& mount, Reply reply, uint64_t handle, bool data_only) {
  if (mount.synced_appenders.contains(handle)) reply.cannot_be_repeated();
  Result<void> synced = co_await mount.file_system.fsync(handle, data_only, reply.number());
  reply.result(synced);
}

Task<void> release(Mount& mount, Reply reply, InodeId id, uint64_t handle, int flags) {
  mount.synced_appenders.erase(handle);
  co_await close_file(mount, id, handle, flags);
  reply.error(0);
}

// ---------------------------------------------------------------- reading

Task<void> read(Mount& mount, Reply reply, InodeId id, uint64_t handle, uint64_t offset, uint32_t size, bool direct) {
  if (direct) {
    Result<Payload> data = co_await mount.file_system.read(handle, offset, size, reply.number());
    if (mount.throttle.is_on() && data) co_await mount.throttle.read(&reply, id, payload_size(*data));
    if (mount.read_answers.suits(data, size)) {
      co_await mount.read_answers.send(&reply, std::move(*data));
    } else {
      reply.data(data);
    }
    co_return;
  }
  InodeRef inode = mount.inodes.get(id);
  ByteRange range{offset, offset + size};
  inode->pages_given();
  if (inode->traffic().holds(range)) co_await mount.notifier.read_may_begin(inode, range);
  PageTraffic::Read read(inode->traffic(), range);  // until it is answered
  Result<Payload> data = co_await mount.file_system.read(handle, offset, size, reply.number());
  if (mount.throttle.is_on() && data) co_await mount.throttle.read(&reply, id, payload_size(*data));
  while (read.is_old())
    data = co_await mount.file_system.read(handle, offset, size, reply.number());
  if (data) inode->report(&KernelSize::read_answered, range, payload_size(*data));
  if (mount.read_answers.suits(data, size) && read.may_answer_later()) {
    co_await mount.read_answers.send(&reply, std::move(*data));
    co_return;
  }
  reply.data(data);
}

Task<void> seek(Mount& mount, Reply reply, uint64_t handle, uint64_t offset, bool data) {
  Result<uint64_t> found = co_await mount.file_system.seek(handle, offset, data);
  if (found) {
    reply.offset(*found);
  } else if (found.failed_with(ErrorCode::kNotSupported)) {
    reply.error(ENOSYS);  // then the kernel treats the whole file as data
  } else {
    reply.error(found.error());
  }
}

// ---------------------------------------------------------------- changing content

Task<void> write(Mount& mount, Reply reply, InodeId id, uint64_t handle, uint64_t offset, Buffer data, WriteHow how) {
  InodeRef inode = mount.inodes.get(id);
  const bool direct = how.way == WriteWay::kDirect;
  const bool mapped = how.way == WriteWay::kMapped;
  const uint64_t size = data.size();
  const ByteRange range{offset, offset + size};
  const KernelPages& pages = inode->traffic().kernel();
  if (!direct) inode->pages_given();
  inode->report(&KernelSize::write_arrived, range, mapped, pages);
  const TimePoint began = mount.clock.now();
  PageTraffic::Write write(inode->traffic(), range, began, how.way);
  if (how.append) write.appends();
  auto ended = [&](bool failed) { inode->report(&KernelSize::o_direct_write_ended, began, failed, mount.clock.now()); };
  if (how.o_direct) reply.before_giving_up([&] { ended(true); });
  uint64_t at = offset;
  Result<void> written;
  if (mapped) {
    written = co_await write_stored(mount, inode, handle, range, std::move(data), reply.number());
  } else {
    written = co_await write_for_caller(mount, &reply, inode, handle, &at, std::move(data), how);
  }
  if (written) {
    write.took_effect({at, at + size});
    if (how.append) reply.cannot_be_repeated();
    if (how.sync != 0) written = co_await mount.file_system.fsync(handle, how.sync != O_SYNC, reply.number());
  }
  inode->attributes_change();
  bool has_unused_pages = false;
  if (direct) has_unused_pages = co_await drop_bypassed_pages(mount, inode, {at, at + size}, how.o_direct);
  // Only the previous process knew whether it had answered a READ of these pages with the old data.
  if (how.is_inherited && !direct && !mapped) co_await mount.notifier.drop_pages(inode);
  if (!mapped) {
    inode->will_grow_to(range.end);
    co_await drop_cleared_page(mount, inode);
  }
  co_await drop_pages_behind(mount, inode, &write);
  if (written) inode->report(&KernelSize::written, range.end, reply.caller());
  std::optional<KernelInode::Dropping> dropping;  // begins before the answer, which commits it
  if (!written || (at != offset && !direct)) dropping.emplace(*inode);
  if (how.o_direct && reply.wanted()) ended(!written);
  bool known = written ? reply.written(size) : reply.error(written.error());
  write.answered();
  // The kernel's pages may be wrong: they may contain data that was not written, or that was appended elsewhere than at
  // the end that the kernel knew, or they may lack data that was written, because the caller is being killed. Drop them
  // after the answer, because until then the kernel holds the page that was written in part.
  if (dropping || !known || has_unused_pages) co_await mount.notifier.drop_pages(inode);
  if (mapped) co_await drop_cleared_page(mount, inode);
}

Task<void> change_range(Mount& mount, Reply reply, InodeId id, uint64_t handle, int mode, uint64_t offset,
                        uint64_t length, Caller caller) {
  constexpr int kPunch = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
  bool keep_size = (mode & FALLOC_FL_KEEP_SIZE) != 0;
  bool zero = mode == kPunch || (mode & ~FALLOC_FL_KEEP_SIZE) == FALLOC_FL_ZERO_RANGE;
  if (!zero && (mode & ~FALLOC_FL_KEEP_SIZE) != 0) {
    reply.error(EOPNOTSUPP);
    co_return;
  }
  InodeRef inode = mount.inodes.get(id);
  inode->report(&KernelSize::file_locked);
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, id);
  auto wanted = [&reply] { return reply.wanted(); };
  const bool dropped = co_await drop_privileges(mount, &reply, inode, handle, caller);
  if (!dropped) co_return;
  auto change = zero ? FileSystem::RangeChange::kZero : FileSystem::RangeChange::kAllocate;
  if (mode == kPunch) change = FileSystem::RangeChange::kPunch;
  // Zeroing counts as a WRITE of whole pages, because a concurrent READ may return older data. The kernel itself drops
  // the pages after the answer. Reserving changes no byte, so it must not count: write_stored() would skip its range.
  std::optional<PageTraffic::Write> write;
  if (zero) write.emplace(inode->traffic(), ByteRange{offset, offset + length}, mount.clock.now(), WriteWay::kDirect);
  Result<void> done =
      co_await mount.file_system.change_range(handle, change, offset, length, keep_size, wanted, reply.number());
  if (done && write) write->took_effect({offset, offset + length});
  inode->attributes_change();
  if (done && !keep_size) co_await prepare_extension(mount, inode, offset + length);
  if (write) co_await drop_pages_behind(mount, inode, &*write);
  if (done && !keep_size) inode->report(&KernelSize::written, offset + length, reply.caller());
  std::optional<KernelInode::Dropping> dropping;
  if (!done) dropping.emplace(*inode);
  bool known = reply.result(done);
  write.reset();
  if (done && known) co_return;
  // Part of the change may be done, but the kernel still has the previous pages and size.
  co_await mount.notifier.drop_pages(inode);
  co_await mount.notifier.forget_attributes(id);
}

// Before this request, the kernel has written back the mappings of both files. It locks the target, and drops its pages
// of the range after the answer.
Task<void> copy_range(Mount& mount, Reply reply, Copy copy, Caller caller) {
  InodeRef inode = mount.inodes.get(copy.to);
  inode->report(&KernelSize::file_locked);
  if (mount.throttle.is_on()) co_await mount.throttle.change(&reply, copy.to, 0);  // most copies cannot share
  auto wanted = [&reply] { return reply.wanted(); };
  const bool dropped = co_await drop_privileges(mount, &reply, inode, copy.to_handle, caller);
  if (!dropped) co_return;
  PageTraffic::Write write(inode->traffic(), copy.range, mount.clock.now(), WriteWay::kDirect);
  Result<uint64_t> copied =
      co_await mount.file_system.copy_range(copy.from_handle, copy.from_offset, copy.to_handle, copy.range.begin,
                                            copy.range.end - copy.range.begin, wanted, reply.number());
  inode->set_copy_was_shared(copied && copy.range.begin % kChunkSizeBytes == 0);
  if (copied) {
    write.took_effect({copy.range.begin, copy.range.begin + *copied});
    inode->attributes_change();
    co_await prepare_extension(mount, inode, copy.range.begin);
    co_await drop_pages_behind(mount, inode, &write);
    inode->report(&KernelSize::written, copy.range.begin + *copied, reply.caller());
    if (mount.throttle.is_on()) {
      const uint64_t to_border = (kChunkSizeBytes - copy.range.begin % kChunkSizeBytes) % kChunkSizeBytes;
      mount.throttle.charge_bytes(copy.to, std::min(*copied, to_border));  // the rest is shared
      mount.throttle.charge_change(copy.to);
    }
  }
  bool known = copied ? reply.offset(*copied) : reply.error(copied.error());
  write.answered();
  // kNotSupported: nothing was done, and the kernel copies the data itself.
  if (copied.failed_with(ErrorCode::kNotSupported) || (copied && known)) co_return;
  co_await mount.notifier.drop_pages(inode);
  co_await mount.notifier.forget_attributes(copy.to);
}

}  // namespace cairn::fuse_ops
