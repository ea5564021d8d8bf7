// KernelRun: stores into mappings, including those of two mounts into the same page. A kernel writes back whole pages:
// if two mounts have stored data in a page, the last one to write it back determines its contents (docs/consistency.md,
// "mmap"). One mount's data may therefore be replaced by the other's page until one of them has synced. After that, all
// such pages are written back, and all mounts see the same data.
#include <algorithm>
#include <array>
#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>

#include "tests/sim/kernel_run.h"
#include "tests/sim/sleep_on.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
constexpr uint64_t kCellsOfPage = kSimPageBytes / kCellBytes;
constexpr int kDrawsAfterStore = 6;

bool shares_page(const FileHistory::Store& store, uint64_t cell) {
  const uint64_t page = cell / kCellsOfPage;
  return store.first / kCellsOfPage <= page && page <= (store.first + store.count - 1) / kCellsOfPage;
}

// Whether a cell may get its previous value again. Both calls must change its page, and at least one through a mapping.
// The other one may be a write by another mount or past the kernel's pages, because the page may have been read before
// that write.
bool may_undo(const FileHistory::Store& one, const FileHistory::Store& other, uint64_t cell) {
  using enum FileHistory::Way;
  if ((one.way != kMapped && other.way != kMapped) || one.way == kNoBytes || other.way == kNoBytes) return false;
  const bool here = cell >= one.first && cell < one.first + one.count;
  const bool there = cell >= other.first && cell < other.first + other.count;
  // Within a page of one kernel, the mount does not send stored data with a WRITE of other data: other mounts may
  // briefly see neither.
  const bool one_page = other.mount == one.mount && other.way != kDirect && one.way != kDirect;
  return shares_page(other, cell) && (one_page ? here && there : here || there);
}

// The manual promises no more for two stores, or for changes in one kernel's page.
bool undoes_by_gap(const FileHistory::Store& one, const FileHistory::Store& other) {
  using enum FileHistory::Way;
  return one.way != other.way && (one.mount != other.mount || one.way == kDirect || other.way == kDirect);
}
}  // namespace

// Records the values that may come back because of other calls, until all these calls have ended.
void KernelRun::may_go_back(FileHistory& file, FileHistory::Store& store) {
  const uint64_t first = store.first / kCellsOfPage * kCellsOfPage;
  for (uint64_t index = first; shares_page(store, index); ++index) {
    std::vector<FileHistory::Store*> others;
    for (auto& [number, other] : file.stores) {
      if (&other != &store && may_undo(store, other, index)) others.push_back(&other);
    }
    if (others.empty()) continue;
    const bool is_gap = std::ranges::all_of(others, [&store](auto* other) { return undoes_by_gap(store, *other); });
    if (is_gap && gaps_.is_strict()) continue;
    Register& cell = file.cell(index);
    for (const uint64_t value : cell.possible(now())) {
      const Register::Change change = is_gap ? cell.begin_return(value, now()) : cell.begin(value, now());
      store.older.push_back(std::make_shared<std::pair<Register*, Register::Change>>(&cell, change));
      for (FileHistory::Store* other : others)
        other->older.push_back(store.older.back());
    }
  }
}

void KernelRun::begin_store(const CallPtr& call, const FileHistoryPtr& file, const FileHistory::Store& store) {
  may_go_back(*file, file->stores[call->number] = store);
  call->after.push_back([this, file, number = call->number] {
    file->changed_at = now();
    const FileHistory::Store over = std::move(file->stores.extract(number).mapped());
    if (over.way == FileHistory::Way::kMapped) file->stored[over.mount] = now();
    for (const auto& older : over.older) {
      if (older.use_count() == 1) older->first->unsure(older->second, now());
    }
  });
}

bool KernelRun::can_map(const FilePtr& file) const {
  return (SimKernel::flags_of(file) & O_APPEND) == 0 || settings_.direct_mmap;
}

Task<void> KernelRun::do_store(Worker& worker) {
  const FilePtr file =
      any_open(worker, [](const FilePtr& one) { return (SimKernel::flags_of(one) & O_ACCMODE) == O_RDWR; });
  const FileHistoryPtr history = changeable(file);
  const Cells cells = history && can_map(file) ? any_cells(*history, false) : Cells();
  if (cells.count == 0) co_return;
  const FileUse use = use_of(FileUse::Kind::kStore, worker, *history, cells);
  if (avoids(use)) co_return;
  const uint64_t write = next_write_++;
  const bool asks_size = random_->chance(2, 3) || gaps_.avoids(Gap::kSigbusAtCachedSize);
  const CallPtr call =
      begin_content(worker, file, fmt::format("store {}{}", write, asks_size ? " after fstat" : ""), use);
  for (uint64_t cell = cells.first; cell < cells.end(); ++cell)
    change(call, history->cell(cell), write);
  may_touch(call, *history);
  note_size(*call, file);
  SimKernel& vfs = *kernel(worker.mount);
  int stored = co_await seek_after_chmod(worker.mount, file);
  if (stored == 0)
    stored = co_await vfs.store(file, cells.offset(), cells_of(write, cells.offset(), cells.bytes()), asks_size);
  call->uses.front().kind = FileUse::Kind::kUnsynced;
  call->uses.front().trusts_fstat = false;
  int error = stored == EFAULT ? 0 : stored;
  const auto is_shorter = [&](uint64_t size) { return size < cells.end() * kCellBytes; };
  if (stored == EFAULT && history->is_known_at(call->begin) && !call->may_be_old &&
      !history->size.may_be(call->begin, now(), is_shorter)) {
    const std::optional<Gap> gap = gap_of_mapping(*call, file, asks_size, is_shorter);
    if (!gap || !gaps_.excuse(*gap))
      fail(fmt::format("call {} ({}) gets SIGBUS;{}", call->number, call->what, history->size.describe()));
  }
  // Without fstat, the kernel may still have the size from before a truncation.
  const bool may_miss = stored == EFAULT || (!asks_size && history->size.may_be(call->begin, now(), is_shorter));
  if (error == 0 && random_->chance(1, 2)) co_await sleep_on(cluster_.kernel_node(worker.mount), some(50ms));
  // Often another call meets the dirty pages.
  for (int draws = 0; draws < kDrawsAfterStore && stored == 0; ++draws) {
    constexpr std::array kMeeting = {&KernelRun::do_truncate, &KernelRun::do_allocate, &KernelRun::do_copy,
                                     &KernelRun::do_set_time};
    const Step step = next_step(worker);
    if (std::ranges::find(kMeeting, step) != kMeeting.end()) co_await (this->*step)(worker);
  }
  history->was_synced = true;
  if (error == 0) error = co_await vfs.fsync(file);
  if (may_miss) {
    for (const Change& one : std::exchange(call->changes, {}))
      one.target->unsure(one.change, error == 0 ? now() : kNever);
  }
  ++result_.counts[stored == EFAULT ? "stores past the kernel's size" : "stores"];
  end_content(call, *history, error);
}

}  // namespace cairn
