// KernelRun: the calls that change a file's bytes, size or time. They may all overlap, with two exceptions that keep
// their results known: only appends change the size during an append, and the source of a copy does not change.
#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>
#include <ranges>

#include "tests/sim/kernel_run.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
using Way = FileHistory::Way;
constexpr Duration kRefusedAfter = 2s;  // the least time after which a truncation may fail

bool writes_in_place(const SimKernel::FilePtr& file) {
  return SimKernel::writable(file) && (SimKernel::flags_of(file) & O_APPEND) == 0;
}

Way way_of(const FileUse& use) {
  if (use.kind == FileUse::Kind::kReserve) return Way::kNoBytes;  // so it cannot undo a store
  if (use.kind == FileUse::Kind::kWrite) return Way::kPages;
  return use.is_mapped_change() ? Way::kMapped : Way::kDirect;
}

int error_of(const Sys<uint64_t>& written, uint64_t bytes) {
  return written && written.value != bytes ? EIO : written.error;
}
}  // namespace

KernelRun::FileHistoryPtr KernelRun::changeable(const FilePtr& file) {
  const FileHistoryPtr history = file ? file_of(SimKernel::inode_of(file)) : nullptr;
  return history && history->is_known_at(now()) && history->copies == 0 ? history : nullptr;
}

void KernelRun::spoil(FileHistory& file) {
  file.known_since = kNever;
  file.spoiled_at = now();
}

// One of the sizes that the file may have.
uint64_t KernelRun::likely_cells(FileHistory& file) {
  const std::vector<uint64_t> sizes = file.size.possible(now());
  return sizes[random_->below(sizes.size())] / kCellBytes;
}

// Prefers the end of the file. May be empty.
KernelRun::Cells KernelRun::any_cells(FileHistory& file, bool may_grow) {
  const uint64_t size = file.appends.calls.empty() || !may_grow ? likely_cells(file) : file.appends.begin;
  const uint64_t most = random_->chance(2, 3) ? 3 : kCellsAtOnce;
  uint64_t first = size + (random_->chance(1, 3) ? random_->below(10) : 0);
  uint64_t limit = kFileCells;
  if (!may_grow || !file.appends.calls.empty() || first >= limit || (size > 0 && random_->chance(1, 2))) {
    if (size == 0) return {};
    limit = size;
    first = size - 1 - random_->below(random_->chance(1, 2) ? size : std::min<uint64_t>(size, 6));
  }
  return {.first = first, .count = 1 + random_->below(std::min(limit - first, most))};
}

KernelRun::CallPtr KernelRun::begin_content(const Worker& worker, const FilePtr& file, const std::string& what,
                                            const FileUse& use) {
  const Cells cells{.first = use.first, .count = use.end - use.first};
  const FileHistoryPtr history = file_of(SimKernel::inode_of(file));
  const CallPtr call = begin(worker.mount, fmt::format("{} inode {} {}+{}{}", what, history->inode, cells.offset(),
                                                       cells.bytes(), SimKernel::is_direct(file) ? " direct" : ""));
  through(call, file);
  add_use(*call, use);
  begin_store(call, history, {.way = way_of(use), .mount = worker.mount, .first = cells.first, .count = cells.count});
  return call;
}

// The call makes the file reach at least to the end of `cells`. The kernel may split a write at each page.
void KernelRun::grow(const CallPtr& call, FileHistory& file, Cells cells) {
  const uint64_t end = cells.end() * kCellBytes;
  std::vector<uint64_t> on_the_way;
  for (uint64_t page = cells.offset() / kSimPageBytes + 1; page * kSimPageBytes < end; ++page)
    on_the_way.push_back(page * kSimPageBytes);
  call->changes.push_back({&file.size, file.size.begin_growth(end, now(), std::move(on_the_way))});
}

// The call may change the file's time, or not.
void KernelRun::may_touch(const CallPtr& call, FileHistory& file) {
  call->after.push_back([this, &file, change = file.mtime.begin(0, now())] { file.mtime.unsure(change, now()); });
}

void KernelRun::end_content(const CallPtr& call, FileHistory& file, int error, std::initializer_list<int> refused) {
  file.written[call->mount] = now();
  if (!end(call, error, refused) || mounted_[call->mount].ill) file.lost = true;
}

Task<void> KernelRun::do_write(Worker& worker) {
  const FilePtr file = any_open(worker, writes_in_place);
  const FileHistoryPtr history = changeable(file);
  const Cells cells = history ? any_cells(*history, true) : Cells();
  if (cells.count == 0) co_return;
  using enum FileUse::Kind;
  const FileUse use = use_of(SimKernel::is_direct(file) ? kDirectWrite : kWrite, worker, *history, cells);
  if (avoids(use)) co_return;
  const uint64_t write = next_write_++;
  const CallPtr call = begin_content(worker, file, fmt::format("write {}", write), use);
  for (uint64_t cell = cells.first; cell < cells.end(); ++cell)
    change(call, history->cell(cell), write);
  grow(call, *history, cells);
  change(call, history->mtime, 0);
  ++result_.counts[SimKernel::is_direct(file) ? "direct writes" : "writes through pages"];
  const Sys<uint64_t> done =
      co_await kernel(worker.mount)->write(file, cells.offset(), cells_of(write, cells.offset(), cells.bytes()));
  end_content(call, *history, error_of(done, cells.bytes()));
}

Task<void> KernelRun::do_append(Worker& worker) {
  FilePtr file = any_open(worker);
  if (!file) co_return;
  const auto appends_there = [&](const FilePtr& one) {
    return (SimKernel::flags_of(one) & O_APPEND) != 0 && SimKernel::inode_of(one) == SimKernel::inode_of(file);
  };
  if (const auto found = std::ranges::find_if(worker.open, appends_there); found != worker.open.end()) {
    file = *found;
  } else {
    const CallPtr call = begin(worker.mount, fmt::format("open inode {} to append", SimKernel::inode_of(file)));
    const int access = random_->chance(1, 2) ? O_RDWR : O_WRONLY;
    const int flags = O_APPEND | access | (random_->chance(1, 8) ? O_SYNC : 0);
    const Sys<FilePtr> opened = co_await kernel(worker.mount)->open_held(SimKernel::held(file), flags);
    if (!end(call, opened.error, {}) || !opened) co_return;
    worker.open.push_back(file = opened.value);
  }
  const FileHistoryPtr history = changeable(file);
  if (!history) co_return;
  history->was_synced |= (SimKernel::flags_of(file) & O_SYNC) != 0;
  FileHistory::Appends& appends = history->appends;
  if (appends.calls.empty()) {
    const std::vector<uint64_t> sizes = history->size.possible(now());
    if (sizes.size() > 1 || !history->truncating.empty()) co_return;
    const uint64_t end = sizes.front() / kCellBytes;
    appends = {.write = kAppended + next_write_++, .cells = 1 + random_->below(3), .begin = end, .end = end};
  }
  const Cells cells{.first = appends.end, .count = appends.cells};
  const FileUse use = use_of(FileUse::Kind::kAppend, worker, *history, cells);
  if (cells.end() > kFileCells || avoids(use)) co_return;
  appends.end = cells.end();
  const CallPtr call = begin_content(worker, file, fmt::format("append {}", appends.write), use);
  for (uint64_t cell = cells.first; cell < cells.end(); ++cell)
    change(call, history->cell(cell), appends.write);
  grow(call, *history, cells);
  may_touch(call, *history);
  ++result_.counts[appends.calls.empty() ? "appends" : "appends during another one"];
  appends.calls.push_back(call->number);
  call->after.push_back([history, number = call->number] { std::erase(history->appends.calls, number); });
  const Sys<uint64_t> done = co_await kernel(worker.mount)->write(file, 0, cells_of(appends.write, 0, cells.bytes()));
  // Each append that ends acknowledges the first record that is still pending.
  const std::vector<uint64_t> earlier(appends.calls.begin(), std::ranges::find(appends.calls, call->number));
  for (const uint64_t number : std::views::reverse(earlier)) {
    std::swap(call->changes, calls_.at(number)->changes);
    std::swap(history->stores.at(call->number), history->stores.at(number));
  }
  end_content(call, *history, error_of(done, cells.bytes()));
}

// Whether the truncating mount had unwritten stores, and another mount had some too, or may not have answered.
bool KernelRun::may_refuse_truncation(const Call& call, const FileHistory& file) const {
  std::set<size_t> storing;
  for (const auto& [number, store] : file.stores) {
    if (store.way == Way::kMapped) storing.insert(store.mount);
  }
  for (const auto& [mount, until] : file.stored) {
    if (until >= call.begin) storing.insert(mount);
  }
  return storing.contains(call.mount) && (storing.size() > 1 || call.begin < calm_at_ + kWellAfter);
}

// By ftruncate(2), truncate(2) or O_TRUNC. It may also extend the file. A spoiled file is emptied.
Task<void> KernelRun::do_truncate(Worker& worker) {
  const FilePtr file = any_open(worker, SimKernel::writable);
  const FileHistoryPtr history = file ? file_of(SimKernel::inode_of(file)) : nullptr;
  const bool heals = history && history->is_spoiled() && !history->lost && history->stores.empty();
  if (!(heals || changeable(file)) || !history->appends.calls.empty()) co_return;
  const bool opens = random_->chance(1, 6), by_handle = !opens && random_->chance(3, 4);
  const uint64_t size = likely_cells(*history);
  const uint64_t to =
      random_->chance(1, 4) ? random_->below(size + 1) : std::max<uint64_t>(size, 5) - 5 + random_->below(9);
  const uint64_t first = opens || heals ? 0 : std::min(to, kFileCells - 1);
  const Cells cells{.first = first, .count = kFileCells - first};
  const FileUse use =
      use_of(opens ? FileUse::Kind::kTruncatingOpen : FileUse::Kind::kTruncate, worker, *history, cells);
  if (avoids(use)) co_return;
  const std::string what = opens ? "open with O_TRUNC" : by_handle ? "ftruncate" : "truncate";
  ++result_.counts[history->stores.empty() ? "truncations" : "truncations during other changes"];
  const CallPtr call = begin_content(worker, file, what, use);
  if (!by_handle) call->file = 0;
  call->after.push_back([history, one = history->truncating.insert(worker.mount)] { history->truncating.erase(one); });
  for (size_t mount = 0; mount < mounted_.size(); ++mount) {
    if (mount != worker.mount) history->old_ends.insert(mount);
  }
  change(call, history->size, cells.offset());
  for (uint64_t cell = cells.first; cell < cells.end(); ++cell)
    change(call, history->cell(cell), 0);
  if (opens || by_handle) change(call, history->mtime, 0);
  may_touch(call, *history);
  SimKernel& vfs = *kernel(worker.mount);
  Sys<FilePtr> done;
  if (opens) {
    done = co_await vfs.open_held(SimKernel::held(file), O_RDWR | O_TRUNC);
  } else if (by_handle) {
    done.error = co_await vfs.ftruncate(file, cells.offset());
  } else {
    done.error = co_await vfs.truncate_held(SimKernel::held(file), cells.offset());
  }
  const bool may_refuse = now() >= call->begin + kRefusedAfter && may_refuse_truncation(*call, *history);
  // If the refused request was a repetition, the first one may have had an effect. The mount then reports EIO.
  const bool is_unsure = done.error == EIO && !may_fail(EIO) && (result_.faults > 0 || options_.restarts);
  const bool is_excused = may_refuse && (done.error == EBUSY || is_unsure) && gaps_.excuse(Gap::kTruncationRefused);
  if (is_excused && is_unsure) may_fail_until_ = now() + 1ns;
  end_content(call, *history, done.error, {is_excused ? EBUSY : 0});
  if (heals && done && history->spoiled_at < call->begin) {
    history->known_since = now();
    ++result_.counts["spoiled files that were emptied"];
  }
  if (done.value) worker.open.push_back(done.value);
}

Task<void> KernelRun::do_allocate(Worker& worker) {
  const FilePtr file = any_open(worker, SimKernel::writable);
  const FileHistoryPtr history = changeable(file);
  Cells cells = history ? any_cells(*history, true) : Cells();
  if (cells.count == 0) co_return;
  constexpr std::array<int, 6> kModes = {0,
                                         0,
                                         FALLOC_FL_KEEP_SIZE,
                                         FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                         FALLOC_FL_ZERO_RANGE,
                                         FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE};
  const int mode = kModes[random_->below(kModes.size())];
  const bool zeroes = (mode & ~FALLOC_FL_KEEP_SIZE) != 0;
  if (!zeroes && random_->chance(1, 2)) cells = {.first = 0, .count = cells.end()};
  const FileUse use = use_of(zeroes ? FileUse::Kind::kZero : FileUse::Kind::kReserve, worker, *history, cells);
  if (avoids(use)) co_return;
  const CallPtr call = begin_content(worker, file, fmt::format("fallocate {:#x}", mode), use);
  call->file = 0;  // it leaves the report of a loss to other calls
  for (uint64_t cell = cells.first; zeroes && cell < cells.end(); ++cell)
    change(call, history->cell(cell), 0);
  if ((mode & FALLOC_FL_KEEP_SIZE) == 0) grow(call, *history, {.first = cells.end()});
  may_touch(call, *history);
  ++result_.counts[zeroes ? "ranges zeroed" : "ranges reserved"];
  const int error = co_await kernel(worker.mount)->allocate(file, cells.offset(), cells.bytes(), mode);
  end_content(call, *history, error);
}

// Like cp(1). The mount shares the data of a whole file, unless the target is longer.
Task<void> KernelRun::do_copy(Worker& worker) {
  const FilePtr to = any_open(worker, writes_in_place);
  if (!to) co_return;
  FilePtr from;
  for (const FilePtr& one : worker.open) {
    const bool reads = (SimKernel::flags_of(one) & O_ACCMODE) != O_WRONLY;
    if (reads && SimKernel::inode_of(one) != SimKernel::inode_of(to)) from = one;
  }
  const FileHistoryPtr source = from ? file_of(SimKernel::inode_of(from)) : nullptr;
  const FileHistoryPtr target = changeable(to);
  if (!source || !source->is_known_at(now()) || !source->truncating.empty() || !target ||
      !target->appends.calls.empty())
    co_return;
  const std::vector<uint64_t> sizes = source->size.possible(now());
  if (sizes.size() > 1 || sizes.front() == 0) co_return;
  const uint64_t first = random_->chance(1, 4) ? random_->below(sizes.front() / kCellBytes) : 0;
  const Cells cells{.first = first, .count = sizes.front() / kCellBytes - first};
  FileUse reading = use_of(FileUse::Kind::kRead, worker, *source, cells);
  reading.trusts_fstat = true;
  const FileUse writing = use_of(FileUse::Kind::kCopy, worker, *target, cells);
  if (avoids(reading) || avoids(writing)) co_return;
  const CallPtr call = begin_content(worker, to, fmt::format("copy inode {} to", source->inode), writing);
  add_use(*call, reading);
  call->file = 0;  // it leaves the report of a loss to other calls
  ++source->copies;
  call->after.push_back([source] { --source->copies; });
  for (uint64_t cell = cells.first; cell < cells.end(); ++cell) {
    for (const uint64_t value : source->cell(cell).possible(now()))
      change(call, target->cell(cell), value);
  }
  grow(call, *target, cells);
  change(call, target->mtime, 0);
  SimKernel& vfs = *kernel(worker.mount);
  Sys<SimKernel::Stat> known;
  known.error = co_await seek_after_chmod(worker.mount, from);
  if (known) known = co_await vfs.fstat(from);
  Sys<SimKernel::Copied> done{.error = known.error};
  if (known) done = co_await vfs.copy(from, to, cells.offset(), cells.bytes());
  const bool is_short = done && done.value.bytes != cells.bytes();
  ++result_.counts[is_short ? "short copies" : done.value.by_mount ? "clones" : "copies by the kernel"];
  if (source->lost || call->may_be_old || may_have_old_pages(worker.mount)) {
    target->lost = true;
  } else if (!source->is_known_at(call->begin) || (is_short && gaps_.excuse(Gap::kShortCopy))) {
    spoil(*target);
  } else if (is_short) {
    fail(fmt::format("call {} ({}) copies only {} bytes", call->number, call->what, done.value.bytes));
  }
  end_content(call, *target, done.error);
}

Task<void> KernelRun::do_set_time(Worker& worker) {
  const FilePtr file = any_open(worker);
  const FileHistoryPtr history = file ? file_of(SimKernel::inode_of(file)) : nullptr;
  if (!history) co_return;
  const FileUse use = use_of(FileUse::Kind::kSetAttributes, worker, *history, {});
  if (avoids(use) || (options_.restarts && history->was_synced && gaps_.avoids(Gap::kTimeAfterDeadWriter))) co_return;
  const uint64_t number = next_write_++;
  const CallPtr call = begin(worker.mount, fmt::format("utime {} inode {}", number, history->inode));
  call->restores_size = true;
  add_use(*call, use);
  change(call, history->mtime, number);
  ++result_.counts["times set"];
  const int error = co_await kernel(worker.mount)->set_mtime(file, Duration(number));
  (void)end(call, error, {});
}

}  // namespace cairn
