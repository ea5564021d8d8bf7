// KernelRun: stores into mappings, including those of two mounts into the same page. A kernel writes back whole pages:
// if two mounts have stored data in a page, the last one to write it back determines its contents (docs/consistency.md,
// "mmap"). One mount's data may therefore be replaced by the other's page until one of them has synced. After that, all
// such pages are written back, and all mounts see the same data.
#include <algorithm>
#include <cerrno>
#include <fmt/format.h>

#include "tests/sim/kernel_run.h"
#include "tests/sim/sleep_on.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
constexpr uint64_t kCellsOfPage = kSimPageBytes / kCellBytes;
}  // namespace

// Records that a value may come back when two calls change the same page, and at least one of them stores into a
// mapping. This includes concurrent writes by another mount or past the kernel's pages, because the page may have been
// read before them (docs/limits.md, "Known gaps").
void KernelRun::may_go_back(const CallPtr& call, FileHistory& file, const FileHistory::Store& store) {
  for (auto& [number, other] : file.stores) {
    using Way = FileHistory::Way;
    bool mapped = other.way == Way::kMapped || store.way == Way::kMapped;
    bool one_page = other.mount == store.mount && other.way != Way::kDirect && store.way != Way::kDirect;
    if (number == call->number || !mapped) continue;
    uint64_t first = std::max(store.first / kCellsOfPage, other.first / kCellsOfPage) * kCellsOfPage;
    uint64_t last =
        std::min((store.first + store.count - 1) / kCellsOfPage, (other.first + other.count - 1) / kCellsOfPage);
    for (uint64_t index = first; index < (last + 1) * kCellsOfPage; ++index) {
      bool here = index >= store.first && index < store.first + store.count;
      bool there = index >= other.first && index < other.first + other.count;
      // Within a page of one kernel, the mount does not send stored data with a WRITE of other data: other mounts may
      // briefly see neither.
      if (one_page ? !here || !there : !here && !there) continue;
      Register& cell = file.cell(index);
      for (uint64_t value : cell.possible(now())) {
        std::pair<Register*, Register::Change> older{&cell, cell.begin(value, now())};
        other.older.push_back(older);
        file.stores[call->number].older.push_back(older);
      }
    }
  }
}

void KernelRun::begin_store(const CallPtr& call, const FileHistoryPtr& file, FileHistory::Store store) {
  ++file->writers;
  file->stores[call->number] = store;
  may_go_back(call, *file, store);
  call->after.push_back([this, file, number = call->number] {
    --file->writers;
    // The old value may come back until both calls have ended.
    FileHistory::Store over = file->stores.extract(number).mapped();
    for (const auto& older : over.older) {
      bool other_goes_on = std::ranges::any_of(file->stores, [&older](const auto& store) {
        return std::ranges::find(store.second.older, older) != store.second.older.end();
      });
      if (!other_goes_on) older.first->unsure(older.second, now());
    }
  });
}

Task<void> KernelRun::do_store(Worker& worker) {
  FilePtr file = any_open(worker);
  // Prefer files with other stores.
  for (const FilePtr& one : worker.open) {
    FileHistoryPtr known = file_of(SimKernel::inode_of(one));
    if (known && !known->stores.empty() && random_->chance(3, 4)) file = one;
  }
  FileHistoryPtr history = file ? file_of(SimKernel::inode_of(file)) : nullptr;
  std::optional<uint64_t> size = history ? history->size.certain() : std::nullopt;
  if (!size || *size == 0 || history->sizing || history->lost || !SimKernel::writable(file)) co_return;
  uint64_t cells = *size / kCellBytes;
  uint64_t first = random_->below(cells);
  uint64_t count = 1 + random_->below(std::min(cells - first, random_->chance(1, 2) ? 2 : kCellsAtOnce));
  uint64_t write = next_write_++;
  CallPtr call = begin(worker.mount, fmt::format("store {} inode {} {}+{}", write, history->inode, first * kCellBytes,
                                                 count * kCellBytes));
  through(call, file);
  begin_store(call, history, {.way = FileHistory::Way::kMapped, .mount = worker.mount, .first = first, .count = count});
  for (uint64_t cell = first; cell < first + count; ++cell)
    change(call, history->cell(cell), write);
  SimKernel& vfs = *kernel(worker.mount);
  history->written[worker.mount] = kNever;
  int error = co_await vfs.store(file, first * kCellBytes, cells_of(write, first * kCellBytes, count * kCellBytes));
  if (error == 0 && random_->chance(1, 2)) co_await sleep_on(cluster_.kernel_node(worker.mount), some(50ms));
  if (error == 0) error = co_await vfs.fsync(file);
  history->written[worker.mount] = now();
  // EFAULT: past the end of the file that the kernel knows.
  if (!end(call, error, {EFAULT}) || mounted_[worker.mount].ill) history->lost = true;
}

}  // namespace cairn
