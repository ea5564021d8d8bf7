// SimKernel: pages, and the calls that read and write them.
#include <algorithm>
#include <fcntl.h>

#include "common/base/check.h"
#include "tests/support/sim_kernel_parts.h"

namespace cairn {

namespace {
constexpr uint64_t kWriteMax = 1 << 20;

// Whether a running fallocate() will clear a part of this page, and `data` has more than zeros there.
bool will_be_cleared(const SimKernel::Inode& inode, uint64_t page, std::string_view data) {
  const uint64_t at = page * kSimPageBytes;
  const uint64_t from = std::clamp(inode.zeroing.first, at, at + kSimPageBytes) - at;
  const uint64_t to = std::clamp(inode.zeroing.second, at, at + kSimPageBytes) - at;
  return to - from < kSimPageBytes && data.find_first_not_of('\0', from) < to;
}
}  // namespace

// ---- page locks

Task<void> SimKernel::lock_page(InodePtr inode, PagePtr page) {
  while (page->locked)
    co_await inode->moved.wait();
  page->locked = true;
}

void SimKernel::unlock_page(Inode& inode, Page& page) {
  page.locked = false;
  inode.moved.notify_all();
}

// truncate_inode_pages_range(): fills the bytes from `begin` to `end` with zeros. Drops the whole pages among them,
// also dirty ones.
Task<void> SimKernel::truncate_pages(InodePtr inode, uint64_t begin, uint64_t end) {
  const auto is_inside = [=](const auto& item) {
    return item.first * kSimPageBytes >= begin && (item.first + 1) * kSimPageBytes <= end;
  };
  // The first pass waits for nothing.
  std::erase_if(inode->pages, [&](const auto& item) {
    Page& page = *item.second;
    if (is_inside(item) && !page.locked && !page.write_back) page.in_cache = page.dirty = false;
    return !page.in_cache;
  });
  for (const uint64_t index : std::set{sim_page_of(begin), sim_page_of(end - 1)}) {
    const auto edge = inode->pages.find(index);
    if (edge != inode->pages.end()) co_await truncate_page(inode, edge->second, begin, end);
  }
  for (;;) {
    const auto left = std::ranges::find_if(inode->pages, is_inside);
    if (left == inode->pages.end()) co_return;
    co_await truncate_page(inode, left->second, begin, end);
  }
}

Task<void> SimKernel::truncate_page(InodePtr inode, PagePtr page, uint64_t begin, uint64_t end) {
  co_await lock_page(inode, page);
  while (page->write_back)
    co_await inode->moved.wait();
  const uint64_t at = page->index * kSimPageBytes;
  const uint64_t from = std::max(begin, at) - at, to = std::min(end - at, kSimPageBytes);
  if (page->in_cache && to - from == kSimPageBytes) {
    page->in_cache = page->dirty = false;
    inode->pages.erase(page->index);
  } else if (page->in_cache) {
    std::fill_n(page->data.begin() + static_cast<ptrdiff_t>(from), to - from, '\0');
  }
  unlock_page(*inode, *page);
}

// For a call that extends the file from `size`, and leaves a hole up to `end`.
Task<void> SimKernel::clear_tail(InodePtr inode, uint64_t size, uint64_t end) {
  if (!settings_.clears_tail || size >= end) co_return;
  const uint64_t before = inode->size;
  co_await truncate_pages(inode, size, end);
  // A notice has raised the size while a READ held the page, so the zeros are inside the file.
  if (inode->size > before) settings_.on_known_gap(Gap::kZerosInTail, inode->number);
}

// invalidate_inode_pages2_range(): in ascending order, in a single pass.
Task<void> SimKernel::drop_pages(InodePtr inode, uint64_t first, uint64_t last) {
  for (uint64_t index = first;;) {
    auto at = inode->pages.lower_bound(index);
    if (at == inode->pages.end() || at->first > last) co_return;
    index = at->first + 1;
    PagePtr page = at->second;
    co_await lock_page(inode, page);
    if (page->in_cache && page->dirty) (void)co_await write_back(inode, page);
    while (page->write_back)
      co_await inode->moved.wait();
    if (page->in_cache && !page->dirty) {
      page->in_cache = false;
      inode->pages.erase(page->index);
    }
    unlock_page(*inode, *page);
    if (index == 0) co_return;
  }
}

// ---- reading

// Adds missing pages in locked state. The reply fills them while the process still writes it to the device.
void SimKernel::read_pages(FilePtr file, uint64_t first, uint64_t last) {
  InodePtr inode = file->inode;
  std::vector<PagePtr> pages;
  for (uint64_t index = first; index <= last; ++index) {
    auto page = std::make_shared<Page>(Page{.index = index, .locked = true});
    inode->pages[index] = page;
    pages.push_back(std::move(page));
  }
  uint64_t version = version_;
  auto size = static_cast<uint32_t>(pages.size() * kSimPageBytes);
  fuse_read_in read{
      .fh = file->handle, .offset = first * kSimPageBytes, .size = size, .flags = static_cast<uint32_t>(file->flags)};
  auto fill = [this, inode, pages, version, size, first](int error, std::string_view body) {
    for (const PagePtr& page : pages) {
      if (error == 0) {
        std::string_view part = body.substr(std::min(body.size(), (page->index - first) * kSimPageBytes));
        part = part.substr(0, kSimPageBytes);
        std::ranges::copy(part, page->data.begin());
        std::fill(page->data.begin() + static_cast<ptrdiff_t>(part.size()), page->data.end(), '\0');
        page->up_to_date = true;
        if (will_be_cleared(*inode, page->index, part)) settings_.on_known_gap(Gap::kZerosAfterPunch, inode->number);
      }
      unlock_page(*inode, *page);
    }
    // A short reply means that the file ends here, unless the file has changed in the meantime.
    uint64_t end = first * kSimPageBytes + body.size();
    if (error == 0 && body.size() < size && inode->version <= version && end < inode->size && !inode->size_unstable) {
      inode->version = ++version_;
      inode->size = end;
      if (inode->truncating_opens > 0 && body.empty() && end > 0)
        settings_.on_known_gap(Gap::kSizeInTruncatingOpen, inode->number);
    }
  };
  fuse_in_header head{
      .len = sizeof head + sizeof read, .opcode = FUSE_READ, .unique = next_unique_, .nodeid = inode->number};
  next_unique_ += 2;
  queue({.unique = head.unique,
         .opcode = FUSE_READ,
         .message = bytes_of(head) + bytes_of(read),
         .on_reply = std::move(fill)});
}

// Returns an up-to-date page. Reads ahead.
Task<Sys<SimKernel::PagePtr>> SimKernel::get_page(FilePtr file, uint64_t index) {
  InodePtr inode = file->inode;
  for (int failures = 0; failures < 3;) {
    auto found = inode->pages.find(index);
    if (found == inode->pages.end()) {
      uint64_t end = std::max(index, inode->size == 0 ? 0 : sim_page_of(inode->size - 1));
      uint64_t last = index;
      uint64_t most = failures == 0 ? random_.below(settings_.read_ahead_pages) : 0;
      while (last < end && last - index < most && !inode->pages.contains(last + 1))
        ++last;
      read_pages(file, index, last);
      continue;
    }
    PagePtr page = found->second;
    while (page->locked && page->in_cache)
      co_await inode->moved.wait();
    if (page->in_cache && page->up_to_date) co_return Sys<PagePtr>{.value = page};
    if (!page->in_cache || page->locked) continue;
    // Partly filled by a WRITE, or empty after a failed READ: read this page alone.
    inode->pages.erase(index);
    page->in_cache = false;
    ++failures;
  }
  co_return Sys<PagePtr>{.error = EIO};
}

// Reads up to the size of the file, which each reply may change.
Task<Sys<std::string>> SimKernel::copy_pages(FilePtr file, uint64_t offset, uint64_t size) {
  std::string out;
  while (out.size() < size) {
    uint64_t at = offset + out.size();
    if (at >= file->inode->size) break;
    Sys<PagePtr> page = co_await get_page(file, sim_page_of(at));
    if (!page) co_return Sys<std::string>{.error = page.error};
    uint64_t end = std::min({offset + size, (sim_page_of(at) + 1) * kSimPageBytes, file->inode->size});
    if (at >= end) break;
    out.append(page.value->data.data() + at % kSimPageBytes, end - at);
    if (random_.chance(1, 8)) co_await pause();
  }
  co_return Sys<std::string>{.value = std::move(out)};
}

Task<Sys<std::string>> SimKernel::read_direct(FilePtr file, uint64_t offset, uint64_t size) {
  if ((flags2_ & 16) != 0 || (file->open_flags & FOPEN_DIRECT_IO) == 0)
    (void)co_await write_back_all(file->inode, sim_page_of(offset), sim_page_of(offset + size - 1));
  fuse_read_in read{.fh = file->handle,
                    .offset = offset,
                    .size = static_cast<uint32_t>(size),
                    .read_flags = FUSE_READ_LOCKOWNER,
                    .lock_owner = 1,
                    .flags = static_cast<uint32_t>(file->flags)};
  Answer answer = co_await ask(FUSE_READ, file->inode->number, bytes_of(read));
  co_return Sys<std::string>{.error = answer.error, .value = std::move(answer.body)};
}

Task<Sys<std::string>> SimKernel::read(FilePtr file, uint64_t offset, uint64_t size) {
  co_await pause();
  // With O_DIRECT alone, a read ends at the kernel's size, like one through the pages.
  const bool knows_size = (file->open_flags & FOPEN_DIRECT_IO) == 0;
  if (knows_size && offset + size > file->inode->size) {
    Sys<Stat> known = co_await get_attributes(file->inode, FUSE_GETATTR_FH);
    if (!known) co_return Sys<std::string>{.error = known.error};
  }
  if (!is_direct(file)) {
    Sys<std::string> data = co_await copy_pages(file, offset, size);
    co_return data;
  }
  if (knows_size && offset >= file->inode->size) co_return Sys<std::string>{};
  if (knows_size) size = std::min(size, file->inode->size - offset);
  Sys<std::string> data = co_await read_direct(file, offset, size);
  co_return data;
}

Task<Sys<std::string>> SimKernel::load(FilePtr file, uint64_t offset, uint64_t size) {
  co_await pause();
  Sys<std::string> data = co_await copy_pages(file, offset, size);
  co_return data;
}

// ---- writing

Task<SimKernel::Answer> SimKernel::send_write(FilePtr file, uint64_t offset, std::string data, uint32_t flags) {
  fuse_write_in write{.fh = file->handle,
                      .offset = offset,
                      .size = static_cast<uint32_t>(data.size()),
                      .write_flags = flags,
                      .lock_owner = 0,
                      .flags = flags == FUSE_WRITE_CACHE ? 0 : static_cast<uint32_t>(file->flags)};
  Answer answer = co_await ask(FUSE_WRITE, file->inode->number, bytes_of(write) + data);
  if (answer.error == 0 && answer.as<fuse_write_out>().size != data.size()) answer.error = EIO;
  co_return answer;
}

void SimKernel::written(Inode& inode, uint64_t end) {
  inode.version = ++version_;
  inode.size = std::max(inode.size, end);
  inode.grown_to = std::max(inode.grown_to, end);
  inode.size_unstable = false;
  invalidate_attributes(inode);
}

// Waits until earlier data of these pages is written back, so that it is not sent in parallel with new data
// (fuse_wait_on_folio_writeback()).
Task<void> SimKernel::written_back(InodePtr inode, uint64_t first, uint64_t last) {
  for (uint64_t index = first; index <= last; ++index) {
    auto found = inode->pages.find(index);
    if (found == inode->pages.end()) continue;
    PagePtr page = found->second;
    while (page->write_back)
      co_await inode->moved.wait();
  }
}

// Sends one WRITE after the other. Each covers whole pages, up to a page that it fills only partly and that is not up
// to date. That page stays locked until the reply.
Task<Sys<uint64_t>> SimKernel::write_pages(FilePtr file, uint64_t offset, std::string data) {
  InodePtr inode = file->inode;
  uint64_t done = 0;
  int error = 0;
  co_await clear_tail(inode, inode->size, offset);
  if (inode->size < offset + data.size()) inode->size_unstable = true;
  while (done < data.size() && error == 0) {
    std::vector<PagePtr> pages;
    PagePtr held;
    uint64_t begin = done;
    while (done < data.size() && !held && done - begin < kWriteMax) {
      uint64_t at = offset + done;
      uint64_t part = std::min<uint64_t>(kSimPageBytes - at % kSimPageBytes, data.size() - done);
      PagePtr& slot = inode->pages[sim_page_of(at)];
      if (!slot) slot = std::make_shared<Page>(Page{.index = sim_page_of(at)});
      PagePtr page = slot;
      co_await lock_page(inode, page);
      if (!page->in_cache) {
        unlock_page(*inode, *page);
        continue;
      }
      std::copy_n(data.begin() + static_cast<ptrdiff_t>(done), part,
                  page->data.begin() + static_cast<ptrdiff_t>(at % kSimPageBytes));
      if (part == kSimPageBytes) page->up_to_date = true;
      page->written_past_end = at + part > inode->size;
      pages.push_back(page);
      done += part;
      if (page->up_to_date) {
        unlock_page(*inode, *page);
      } else {
        held = page;
      }
    }
    co_await written_back(inode, sim_page_of(offset + begin), sim_page_of(offset + done - 1));
    Answer answer = co_await send_write(file, offset + begin, data.substr(begin, done - begin), 0);
    error = answer.error;
    if (error != 0) {
      for (const PagePtr& page : pages)
        page->up_to_date = false;
      done = begin;
    }
    if (held) unlock_page(*inode, *held);
  }
  for (const auto& [index, page] : inode->pages)
    page->written_past_end = false;
  written(*inode, done > 0 ? offset + done : 0);
  co_return Sys<uint64_t>{.error = done > 0 ? 0 : error, .value = done};
}

// Before Linux 6.6, a handle with FOPEN_DIRECT_IO leaves the pages alone.
Task<Sys<uint64_t>> SimKernel::write_direct(FilePtr file, uint64_t offset, std::string data) {
  const InodePtr inode = file->inode;
  const uint64_t size = data.size(), first = sim_page_of(offset), last = sim_page_of(offset + size - 1);
  const bool o_direct = (file->open_flags & FOPEN_DIRECT_IO) == 0;
  if (o_direct || settings_.direct_mmap) {
    (void)co_await write_back_all(inode, first, last);
    co_await drop_pages(inode, first, last);
  }
  const bool extends = inode->size < offset + size;
  co_await written_back(inode, first, last);
  const Answer answer = co_await send_write(file, offset, std::move(data), FUSE_WRITE_LOCKOWNER);
  written(*inode, answer.error == 0 ? offset + size : 0);
  if (answer.error == 0 && (o_direct || settings_.recent)) co_await drop_pages(inode, first, last);
  // fuse_do_truncate(): the kernel tries to undo a failed extension.
  if (answer.error != 0 && o_direct && extends)
    (void)co_await set_locked(inode, {.valid = FATTR_SIZE | FATTR_FH, .fh = file->handle, .size = inode->size}, 0);
  co_return Sys<uint64_t>{.error = answer.error, .value = answer.error == 0 ? size : 0};
}

Task<Sys<uint64_t>> SimKernel::write(FilePtr file, uint64_t offset, std::string data) {
  co_await pause();
  InodePtr inode = file->inode;
  RwLock::Hold lock = co_await RwLock::exclusive(inode->lock);
  if ((file->flags & O_APPEND) != 0) offset = inode->size;  // this size may be outdated
  Sys<uint64_t> done;
  if (is_direct(file)) {
    done = co_await write_direct(file, offset, std::move(data));
  } else {
    done = co_await write_pages(file, offset, std::move(data));
  }
  co_return done;
}

// ---- mappings

// The caller must have locked the page, or be its only user. During a truncation, the WRITE waits, and then ends at
// the new size (fuse_flush_writepages()).
Task<int> SimKernel::write_back(InodePtr inode, PagePtr page) {
  while (page->write_back)
    co_await inode->moved.wait();
  if (!page->dirty || !page->in_cache) co_return 0;
  FilePtr file;
  for (const std::weak_ptr<File>& writer : inode->writers) {
    if (FilePtr one = writer.lock(); one && !one->closed) file = one;
  }
  page->dirty = false;
  const uint64_t at = page->index * kSimPageBytes;
  if (!file || at >= inode->size) co_return 0;
  if (settings_.clears_tail && inode->size - at < kSimPageBytes) {
    std::fill(page->data.begin() + static_cast<ptrdiff_t>(inode->size - at), page->data.end(), '\0');
    if (page->written_past_end) settings_.on_known_gap(Gap::kWriteBecomesZeros, inode->number);
  }
  page->write_back = true;
  ++file->write_backs;
  if (inode->no_write) ++held_back_;
  const auto since = held_back_since_.insert(world_.clock().now());
  while (inode->no_write)
    co_await inode->moved.wait();
  held_back_since_.erase(since);
  Answer answer;
  if (at < inode->size) {
    ++inode->write_backs;
    std::string data(page->data.data(), std::min(kSimPageBytes, inode->size - at));
    answer = co_await send_write(file, at, std::move(data), FUSE_WRITE_CACHE);
    --inode->write_backs;
    if (answer.error != 0 && settings_.on_failed_write_back) settings_.on_failed_write_back();
    invalidate_attributes(*inode);
  }
  page->write_back = false;
  --file->write_backs;
  inode->moved.notify_all();
  co_return answer.error;
}

Duration SimKernel::held_back_for() const {
  return held_back_since_.empty() ? Duration::zero() : world_.clock().now() - *held_back_since_.begin();
}

Task<int> SimKernel::write_back_all(InodePtr inode, uint64_t first, uint64_t last) {
  int failed = 0;
  std::vector<PagePtr> pages;
  for (const auto& [index, page] : inode->pages) {
    if (index >= first && index <= last && (page->dirty || page->write_back)) pages.push_back(page);
  }
  for (const PagePtr& page : pages) {
    co_await lock_page(inode, page);
    unlock_page(*inode, *page);  // not held during the WRITE, which sends a copy
    int error = co_await write_back(inode, page);
    if (failed == 0) failed = error;
    while (page->write_back)
      co_await inode->moved.wait();
  }
  co_return failed;
}

// Like a careful program, it stores nothing past the kernel's size, not even in the last page.
Task<int> SimKernel::store(FilePtr file, uint64_t offset, std::string data, bool asks_size) {
  co_await pause();
  const InodePtr inode = file->inode;
  if (asks_size) {
    const Sys<Stat> known = co_await get_attributes(inode);
    if (!known) co_return known.error;
    if (offset + data.size() > known.value.size) co_return EFAULT;
  }
  if (offset + data.size() > inode->size) co_return EFAULT;
  for (uint64_t done = 0; done < data.size();) {
    const uint64_t at = offset + done;
    const uint64_t part = std::min<uint64_t>(kSimPageBytes - at % kSimPageBytes, data.size() - done);
    if (at + part > inode->size) co_return EFAULT;
    const Sys<PagePtr> page = co_await get_page(file, sim_page_of(at));
    if (!page) co_return page.error;
    co_await lock_page(inode, page.value);
    while (page.value->write_back)
      co_await inode->moved.wait();
    if (page.value->in_cache && page.value->up_to_date && at + part <= inode->size) {
      std::copy_n(data.begin() + static_cast<ptrdiff_t>(done), part,
                  page.value->data.begin() + static_cast<ptrdiff_t>(at % kSimPageBytes));
      page.value->dirty = true;
      done += part;
    }
    unlock_page(*inode, *page.value);
  }
  co_return 0;
}

Task<int> SimKernel::fsync(FilePtr file) {
  co_await pause();
  const RwLock::Hold lock = co_await RwLock::exclusive(file->inode->lock);
  int failed = co_await write_back_all(file->inode);
  Answer answer = co_await ask(FUSE_FSYNC, file->inode->number, bytes_of(fuse_fsync_in{.fh = file->handle}));
  co_return failed != 0 ? failed : answer.error;
}

Task<int> SimKernel::close(FilePtr file, uint64_t process) {
  int failed = co_await write_back_all(file->inode);
  if (flushes(file)) {
    const uint32_t thread = is_exiting_ ? next_thread_ : next_thread_++;  // one thread closes all files of an exit
    executing_.insert(thread);
    Answer answer = co_await ask(FUSE_FLUSH, file->inode->number,
                                 bytes_of(fuse_flush_in{.fh = file->handle, .lock_owner = process}), {}, thread);
    executing_.erase(thread);
    if (failed == 0) failed = answer.error;
  }
  file->closed = true;
  std::erase_if(file->inode->writers, [&](const auto& writer) { return writer.lock() == file; });
  while (file->write_backs > 0)
    co_await file->inode->moved.wait();
  --file->inode->opens;
  tell(FUSE_RELEASE, file->inode->number,
       bytes_of(fuse_release_in{.fh = file->handle,
                                .flags = static_cast<uint32_t>(file->flags),
                                .release_flags = file->flocked ? FUSE_RELEASE_FLOCK_UNLOCK : 0U}));
  co_return failed;
}

}  // namespace cairn
