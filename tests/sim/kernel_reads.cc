// KernelRun: reads, and the checks of the bytes, sizes and attributes that calls see.
#include <algorithm>
#include <fcntl.h>
#include <fmt/format.h>

#include "tests/sim/kernel_run.h"

namespace cairn {

namespace {
using namespace std::chrono_literals;
constexpr uint32_t kPermissions = 0777;
}  // namespace

// ---- attributes

void KernelRun::seen_attributes(const CallPtr& call, const SimKernel::Stat& stat) {
  FileHistoryPtr file = file_of(stat.inode);
  if (!file || (stat.mode & 0170000) != 0100000) return;
  if (!file->mode.may_be(call->begin, now(), stat.mode & kPermissions))
    fail(fmt::format("call {} ({}) sees mode {:o} of inode {};{}", call->number, call->what, stat.mode & kPermissions,
                     stat.inode, file->mode.describe()));
  if (!file->is_known_at(call->begin)) return;
  if (!file->size.may_be(call->begin, now(), stat.size))
    fail(fmt::format("call {} ({}) sees size {} of inode {};{}", call->number, call->what, stat.size, stat.inode,
                     file->size.describe()));
  if (file->stores.empty() && file->changed_at < call->begin) file->size.seen(call->begin, now(), stat.size);
  const auto set_by = static_cast<uint64_t>(stat.mtime < 1s ? stat.mtime.count() : 0);
  if (file->mtime.may_be(call->begin, now(), set_by)) return;
  if ((file->time_lost || options_.restarts) && gaps_.excuse(Gap::kTimeAfterDeadWriter)) return;
  fail(fmt::format("call {} ({}) sees time {} of inode {};{}", call->number, call->what, set_by, stat.inode,
                   file->mtime.describe()));
}

// ---- the end of a file

// During the call, its kernel may have used the size that the file had at this time, or a later one.
TimePoint KernelRun::size_since(const Call& call) const {
  TimePoint since = std::min(call.begin, call.restored_from);
  for (const auto& [number, other] : calls_) {
    if (other->restores_size && other->mount == call.mount) since = std::min(since, other->begin);
  }
  return since;
}

// For a call that has found the file shorter than it is.
std::optional<Gap> KernelRun::gap_of_mapping(const Call& call, const FilePtr& file, bool asked_size,
                                             const std::function<bool(uint64_t)>& fits) {
  if (!asked_size) return Gap::kSigbusAtCachedSize;
  FileHistory& history = *file_of(SimKernel::inode_of(file));
  if (history.size.may_be(size_since(call), now(), fits)) return Gap::kDelayedCall;
  // After a truncation that has undone growth, the mount relies on an answer, which the kernel may ignore.
  const bool truncates = history.truncating.contains(call.mount) ||
                         (SimKernel::has_undone_growth(file) && SimKernel::put_away(file) != call.put_away);
  if (truncates || call.is_crowded) return Gap::kSigbusAfterFstat;
  return history.mode_changed ? std::optional(Gap::kSizeAfterChmod) : std::nullopt;
}

// For a read that has ended where the file never did during the call.
std::optional<Gap> KernelRun::gap_of_end(const Call& call, const FilePtr& file, const Read& read) {
  FileHistory& history = *file_of(SimKernel::inode_of(file));
  const auto fits = [&read](uint64_t size) { return read.may_end_at(size); };
  const auto is_shorter = [&read](uint64_t size) { return size <= read.end(); };
  if (read.is_short() && history.size.may_be(size_since(call), now(), fits)) return Gap::kReadEndsEarly;

  // The kernel adds its mount's appends to the size that it has cached.
  uint64_t appended = 0;
  for (const FileUse& use : call.met)
    appended += use.kind == FileUse::Kind::kAppend && use.mount == call.mount ? (use.end - use.first) * kCellBytes : 0;
  const auto is_longer = [&](uint64_t size) { return size + appended >= read.end(); };
  if (read.is_short() && appended > 0 && history.size.may_be(call.begin, now(), is_longer) &&
      history.size.may_be(call.begin, now(), is_shorter))
    return Gap::kReadEndsInAppend;

  // The kernel has ignored the attributes that it had requested, and used the end that it knew before.
  if (read.is_short() && SimKernel::put_away(file) != call.put_away)
    return history.size.may_be(call.begin, now(), is_longer) ? Gap::kReadEndsEarly : Gap::kZerosInTruncation;

  // It has read pages past the end. A store that has raced with the truncation may have replaced their zeros.
  if (read.data.empty() || (read.is_short() && read.end() % kSimPageBytes != 0)) return std::nullopt;
  const uint64_t last = read.end() / kCellBytes - 1;
  const auto has_stored = [&](const auto& item) {
    const FileHistory::Store& store = item.second;
    return store.way == FileHistory::Way::kMapped && store.mount == call.mount && store.first <= last &&
           last < store.first + store.count;
  };
  const bool ends_with_zeros = read.data.find_last_not_of('\0') + 1 <= read.data.size() - kCellBytes;
  if (ends_with_zeros || std::ranges::any_of(history.stores, has_stored)) return Gap::kZerosInTruncation;
  return std::nullopt;
}

// Returns whether the end is right without an excuse.
bool KernelRun::seen_end(const Call& call, const FilePtr& file, const Read& read) {
  Register& size = file_of(SimKernel::inode_of(file))->size;
  const auto may_be = [&](const std::function<bool(uint64_t)>& fits) { return size.may_be(call.begin, now(), fits); };
  const auto is_shorter = [&read](uint64_t one) { return one <= read.end(); };
  if (may_be([&read](uint64_t one) { return read.may_end_at(one); })) return true;
  // As on a local disk, a mapping may show zeros past the end, and a read beside a truncation may end after any page.
  if (read.is_mapped && (!read.is_short() || may_be(is_shorter))) return true;
  const bool is_torn = read.is_short() && read.end() % kSimPageBytes == 0 && may_be(is_shorter) &&
                       may_be([&read](uint64_t one) { return one >= read.end(); });
  if (is_torn) return true;
  const std::optional<Gap> gap =
      read.is_mapped ? gap_of_mapping(call, file, read.asked_size, is_shorter) : gap_of_end(call, file, read);
  if (!gap || !gaps_.excuse(*gap))
    fail(fmt::format("call {} ({}) finds the end {} {};{}", call.number, call.what, read.is_short() ? "at" : "beyond",
                     read.end(), size.describe()));
  return false;
}

// ---- bytes

// Returns whether they are right without an excuse.
bool KernelRun::seen_bytes(const Call& call, FileHistory& file, const Read& read) {
  bool is_exact = true;
  for (uint64_t at = 0; at + kCellBytes <= read.data.size() && !failed(); at += kCellBytes) {
    const uint64_t offset = read.offset + at, index = offset / kCellBytes;
    Register& cell = file.cell(index);
    const std::optional<uint64_t> write = write_of(std::string_view(read.data).substr(at, kCellBytes), offset);
    const auto cuts = [index](const FileUse& use) { return use.truncates() && use.first <= index; };
    const auto is_data = [](uint64_t value) { return value != 0; };
    std::optional<Gap> gap;
    if (write && cell.has_only_come_back(call.begin, now(), *write)) gap = Gap::kStoreUndoesWrite;
    // A local disk returns the old bytes, or none.
    if (write == 0 && !read.is_mapped && std::ranges::any_of(call.met, cuts) && cell.may_be(call.begin, now(), is_data))
      gap = Gap::kZerosInTruncation;
    if (write && cell.may_be(call.begin, now(), *write) && (!gap || gaps_.excuse(*gap))) {
      cell.seen(call.begin, now(), *write);
      is_exact = is_exact && !gap;
      continue;
    }
    fail(fmt::format("call {} ({}), begun at {:.6f}, reads {} of inode {} as of {};{}", call.number, call.what,
                     call.begin.time_since_epoch() / 1.0s, offset, file.inode,
                     write ? fmt::format("write {}", *write) : "no write at all", cell.describe()));
  }
  return is_exact;
}

Task<void> KernelRun::do_read(Worker& worker) {
  const FilePtr file =
      any_open(worker, [](const FilePtr& one) { return (SimKernel::flags_of(one) & O_ACCMODE) != O_WRONLY; });
  const FileHistoryPtr history = file ? file_of(SimKernel::inode_of(file)) : nullptr;
  if (!history) co_return;
  const uint64_t cells_max = random_->chance(1, 4) ? kFileCells : likely_cells(*history) + 1;
  const Cells cells{.first = random_->below(cells_max),
                    .count = 1 + random_->below(random_->chance(1, 4) ? kFileCells : kCellsAtOnce)};
  Read read{.offset = cells.offset(), .bytes = cells.bytes(), .is_mapped = random_->chance(1, 4) && can_map(file)};
  const FileUse use = use_of(read.is_mapped ? FileUse::Kind::kLoad : FileUse::Kind::kRead, worker, *history, cells);
  if (avoids(use)) co_return;
  read.asked_size = read.is_mapped ? gaps_.avoids(Gap::kSigbusAtCachedSize)
                                   : use.may_know_old_end && gaps_.avoids(Gap::kZerosInTruncation);
  const CallPtr call =
      begin(worker.mount, fmt::format("{} inode {} {}+{}{}", read.is_mapped ? "load" : "read", history->inode,
                                      read.offset, read.bytes, SimKernel::is_direct(file) ? " direct" : ""));
  add_use(*call, use);
  note_size(*call, file);
  SimKernel& vfs = *kernel(worker.mount);
  Sys<std::string> data;
  if (read.asked_size) data.error = co_await seek_after_chmod(worker.mount, file);
  if (read.asked_size && data) {
    const Sys<SimKernel::Stat> stat = co_await vfs.fstat(file);
    data.error = stat.error;
  }
  if (data && read.is_mapped) data = co_await vfs.load(file, read.offset, read.bytes);
  if (data && !read.is_mapped) data = co_await vfs.read(file, read.offset, read.bytes);
  if (!end(call, data.error, {}) || !data) co_return;
  if (!history->is_known_at(call->begin) || call->may_be_old) co_return gaps_.count_read(false);
  read.data = std::move(data.value);
  const bool has_learned_end = !read.is_mapped && !SimKernel::is_direct(file) && read.is_short();
  if (has_learned_end && std::ranges::all_of(call->met, &FileUse::only_reads)) history->old_ends.erase(worker.mount);
  const bool has_exact_end = seen_end(*call, file, read);
  gaps_.count_read(seen_bytes(*call, *history, read) && has_exact_end);
}

}  // namespace cairn
