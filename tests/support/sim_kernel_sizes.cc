// SimKernel: the calls that set a file's attributes or size, or change its content without a WRITE.
#include <algorithm>
#include <fcntl.h>

#include "tests/support/sim_kernel_parts.h"

namespace cairn {

namespace {
constexpr uint32_t kNewMtime = FATTR_MTIME | FATTR_MTIME_NOW;
}  // namespace

// ---- SETATTR

Task<int> SimKernel::set_inode(InodePtr inode, fuse_setattr_in what, uint32_t look) {
  const RwLock::Hold lock = co_await RwLock::exclusive(inode->lock);
  const int failed = co_await set_locked(inode, what, look);
  co_return failed;
}

// fuse_do_setattr(). A truncation waits for the write-backs that were sent, and holds new ones back until its answer.
Task<int> SimKernel::set_locked(InodePtr inode, fuse_setattr_in what, uint32_t look) {
  const bool truncates = (what.valid & FATTR_SIZE) != 0;
  if (truncates) {
    inode->no_write = true;
    while (inode->write_backs > 0)
      co_await inode->moved.wait();
    inode->size_unstable = true;
  }
  const uint64_t version = version_;
  bool had_last_page = false;
  const auto answered = [&](int, std::string_view) {
    if (truncates) inode->grown_to = 0;
    const auto last = inode->pages.find(sim_page_of(inode->size));
    had_last_page = last != inode->pages.end() && last->second->up_to_date;
  };
  const Answer answer = co_await ask(FUSE_SETATTR, inode->number, bytes_of(what), answered, caller_of(look));
  if (std::exchange(inode->no_write, false)) inode->moved.notify_all();
  if (answer.error == 0) {
    const auto out = answer.as<fuse_attr_out>();
    const bool is_old = settings_.checks_setattr && inode->version > version;
    set_attributes(*inode, out.attr, is_old ? TimePoint() : until(out.attr_valid, out.attr_valid_nsec));
    const uint64_t before = std::exchange(inode->size, out.attr.size);
    inode->growth_undone = truncates && inode->grown_to > inode->size;
    if (!inode->directory() && before != out.attr.size) {
      const bool is_read_since = !had_last_page && before < out.attr.size && inode->pages.contains(sim_page_of(before));
      if (is_read_since && settings_.clears_tail) settings_.on_known_gap(Gap::kZerosInTail, inode->number);
      co_await clear_tail(inode, before, out.attr.size);
      co_await truncate_pages(inode, out.attr.size);
      co_await drop_pages(inode, 0, UINT64_MAX);
    }
  }
  inode->size_unstable = false;
  co_return answer.error;
}

Task<int> SimKernel::set_once(std::string path, fuse_setattr_in what, uint32_t look) {
  Sys<InodePtr> inode = co_await walk(std::move(path), look);
  if (!inode) co_return inode.error;
  int failed = co_await set_inode(inode.value, what);
  co_return failed;
}

Task<int> SimKernel::chmod(std::string path, uint32_t mode) {
  co_await pause();
  fuse_setattr_in what{.valid = FATTR_MODE, .mode = mode};
  int failed = co_await set_once(path, what, 0);
  if (failed == ESTALE) failed = co_await set_once(path, what, kRevalidate);
  co_return failed;
}

Task<int> SimKernel::set_mtime(FilePtr file, Duration since_1970) {
  co_await pause();
  const fuse_setattr_in what{.valid = FATTR_MTIME,
                             .mtime = static_cast<uint64_t>(since_1970 / 1s),
                             .mtimensec = static_cast<uint32_t>((since_1970 % 1s).count())};
  const int failed = co_await set_inode(file->inode, what);
  co_return failed;
}

Task<int> SimKernel::set_synced(FilePtr file) {
  constexpr uint32_t kSetFlags = 0x40086602, kSynced = 8;  // <linux/fs.h>: FS_IOC_SETFLAGS, FS_SYNC_FL
  const fuse_ioctl_in call{.fh = file->handle, .cmd = kSetFlags, .in_size = sizeof kSynced};
  const Answer answer = co_await ask(FUSE_IOCTL, file->inode->number, bytes_of(call) + bytes_of(kSynced));
  co_return answer.error;
}

Task<int> SimKernel::truncate(std::string path, uint64_t size) {
  co_await pause();
  fuse_setattr_in what{.valid = FATTR_SIZE, .size = size};
  int failed = co_await set_once(path, what, 0);
  if (failed == ESTALE) failed = co_await set_once(path, what, kRevalidate);
  co_return failed;
}

Task<int> SimKernel::truncate_held(InodePtr inode, uint64_t size) {
  co_await pause();
  const int failed = co_await set_inode(inode, {.valid = FATTR_SIZE, .size = size});
  co_return failed;
}

Task<int> SimKernel::ftruncate(FilePtr file, uint64_t size) {
  co_await pause();
  const fuse_setattr_in what{.valid = FATTR_SIZE | FATTR_FH | kNewMtime, .fh = file->handle, .size = size};
  const int failed = co_await set_inode(file->inode, what);
  co_return failed;
}

// After the answer to OPEN. With FUSE_ATOMIC_O_TRUNC, that request has truncated the file, without the inode's lock,
// and without holding write-backs back. The kernel then empties its cache twice: without the lock, and with it.
Task<int> SimKernel::truncate_in_open(FilePtr file) {
  const InodePtr inode = file->inode;
  if ((flags_ & FUSE_ATOMIC_O_TRUNC) == 0) {
    const int failed = co_await set_inode(inode, {.valid = FATTR_SIZE | kNewMtime, .size = 0});
    co_return failed;
  }
  inode->version = ++version_;
  inode->size = 0;
  invalidate_attributes(*inode);
  co_await truncate_pages(inode, 0);
  const RwLock::Hold lock = co_await RwLock::exclusive(inode->lock);
  const bool hides_growth = inode->size != 0 && world_.clock().now() < inode->attributes_until;
  if (hides_growth) settings_.on_known_gap(Gap::kEmptyAfterTruncatingOpen, inode->number);
  inode->growth_undone = std::exchange(inode->size, 0) > 0 || inode->grown_to > 0;
  co_await truncate_pages(inode, 0);
  co_return 0;
}

// fuse_file_llseek()
Task<int> SimKernel::seek_end(FilePtr file) {
  co_await pause();
  const RwLock::Hold lock = co_await RwLock::exclusive(file->inode->lock);
  const Sys<Stat> known = co_await get_attributes(file->inode, FUSE_GETATTR_FH);
  co_return known.error;
}

// ---- ranges

// fuse_file_fallocate(). Programs can store into the range again after its write-back.
Task<int> SimKernel::allocate(FilePtr file, uint64_t offset, uint64_t size, int mode) {
  co_await pause();
  const InodePtr inode = file->inode;
  const bool zeroes = (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) != 0;
  const bool extends = (mode & FALLOC_FL_KEEP_SIZE) == 0;
  const RwLock::Hold lock = co_await RwLock::exclusive(inode->lock);
  if (zeroes) {
    const int failed = co_await write_back_all(inode, sim_page_of(offset));
    if (failed != 0) co_return failed;
  }
  inode->size_unstable = extends;
  const fuse_fallocate_in range{
      .fh = file->handle, .offset = offset, .length = size, .mode = static_cast<uint32_t>(mode)};
  const auto answered = [&](int error, std::string_view) {
    if (error == 0 && zeroes) inode->zeroing = {offset, offset + size};
  };
  const Answer answer = co_await ask(FUSE_FALLOCATE, inode->number, bytes_of(range), answered);
  if (answer.error == 0 && extends) {
    co_await clear_tail(inode, inode->size, offset + size);
    written(*inode, offset + size);
  }
  if (answer.error == 0 && zeroes) co_await truncate_pages(inode, offset, offset + size);
  inode->zeroing = {};
  if (answer.error == 0) invalidate_attributes(*inode);
  inode->size_unstable = false;
  co_return answer.error;
}

// __fuse_copy_file_range(). The target's pages are dropped after the answer, even if they are dirty again.
Task<Sys<uint64_t>> SimKernel::request_copy(FilePtr from, FilePtr to, uint64_t offset, uint64_t size) {
  const InodePtr target = to->inode;
  RwLock::Hold lock = co_await RwLock::exclusive(from->inode->lock);
  int failed = co_await write_back_all(from->inode, sim_page_of(offset));
  lock.release();
  lock = co_await RwLock::exclusive(target->lock);
  if (failed == 0) failed = co_await write_back_all(target, sim_page_of(offset));
  if (failed != 0) co_return Sys<uint64_t>{.error = failed};
  target->size_unstable = offset + size > target->size;
  const fuse_copy_file_range_in range{.fh_in = from->handle,
                                      .off_in = offset,
                                      .nodeid_out = target->number,
                                      .fh_out = to->handle,
                                      .off_out = offset,
                                      .len = size};
  const Answer answer = co_await ask(FUSE_COPY_FILE_RANGE, from->inode->number, bytes_of(range));
  const uint64_t copied = answer.as<fuse_write_out>().size;
  if (copied > 0) {
    co_await truncate_pages(target, sim_page_of(offset) * kSimPageBytes,
                            (sim_page_of(offset + copied - 1) + 1) * kSimPageBytes);
    written(*target, offset + copied);
  }
  target->size_unstable = false;
  co_return Sys<uint64_t>{.error = answer.error, .value = copied};
}

Task<Sys<SimKernel::Copied>> SimKernel::copy(FilePtr from, FilePtr to, uint64_t offset, uint64_t size) {
  co_await pause();
  if (offset >= from->inode->size) co_return Sys<Copied>{};
  size = std::min(size, from->inode->size - offset);
  const Sys<uint64_t> shared = co_await request_copy(from, to, offset, size);
  if (shared.error != EOPNOTSUPP) co_return Sys<Copied>{shared.error, {.bytes = shared.value, .by_mount = true}};
  Sys<std::string> data = co_await read(from, offset, size);
  if (!data || data.value.empty()) co_return Sys<Copied>{.error = data.error};
  const Sys<uint64_t> done = co_await write(to, offset, std::move(data.value));
  co_return Sys<Copied>{done.error, {.bytes = done.value}};
}

}  // namespace cairn
