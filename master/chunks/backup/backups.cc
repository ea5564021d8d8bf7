#include "master/chunks/backup/backups.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "common/base/error_words.h"
#include "common/base/log.h"
#include "common/proto/warnings.h"
#include "master/chunks/backup/backup_file.h"
#include "master/core/dump_maker.h"
#include "master/core/log_backup.h"

namespace cairn {

namespace {
constexpr Duration kDumpPause = std::chrono::seconds(60);  // after an election, and after a failure
constexpr Duration kLogPause = std::chrono::seconds(10);
constexpr int kLooksPerInterval = 100;
constexpr Duration kLookPauseMin = std::chrono::milliseconds(100);
constexpr Duration kLostPause = std::chrono::seconds(1);
}  // namespace

Task<Result<size_t>> drop_lost_backups(ChunkRoom* room) {
  if (room->core.machine().counters().lost == 0) co_return size_t{0};
  struct Lost {
    std::vector<KeptFile> files;
    bool has_readable_dump = false;
  };
  const auto find_lost = [](const RecordReader& records) -> Result<Lost> {
    Lost lost;
    for (const KeptFile& file : kept_files(records)) {
      if (has_lost_chunk(records, file.inode())) lost.files.push_back(file);
      lost.has_readable_dump = lost.has_readable_dump || (!file.is_log() && is_readable(records, file));
    }
    return lost;
  };
  const Result<Lost> lost =
      co_await room->look([find_lost](Machine& machine) { return machine.read(ReadMode::kMayBlock, find_lost); });
  if (!lost) co_return lost.error();
  // The last backups may return with a disk, so they stay until they are replaced. An unfinished one is of no use.
  const bool needless =
      lost->has_readable_dump || room->core.machine().restore() || room->options.dump_interval_ms == 0;
  for (const KeptFile& file : lost->files) {
    if (file.whole && !needless) continue;
    const Result<ReplyBody> dropped = co_await room->core.propose(DropKeptFile{file.inode()}, true);
    if (!dropped) co_return dropped.error();
    log_warning("master.backup_dropped", "inode={}", file.inode());
  }
  co_return lost->files.size();
}

void Backups::start() {
  tasks_.spawn(replace_lost());
  if (interval() == Duration::zero()) return;
  started_ = room_.now();
  dumps_ = {.not_before = room_.now() + std::min(interval(), kDumpPause)};
  logs_ = {.not_before = room_.now() + std::min(interval(), kLogPause)};
  tasks_.spawn(run());
}

void Backups::keep_soon() {
  Series& series = plan().log_continues() ? logs_ : dumps_;
  series.wanted = true;
  series.not_before = room_.now();
  due_.notify_all();
}

// A single failure is common, as when a chunkserver restarts, or a new cluster has none yet.
void Backups::add_warnings(std::vector<Warning>& warnings) const {
  if (failure().empty() || age().value_or(room_.now() - started_) <= 2 * interval()) return;
  warnings.push_back(make_warning(WarningCode::kBackupFailing,
                                  "the chunkservers have no recent backup of the metadata (" + failure() + ")"));
}

BackupPlan Backups::plan() const {
  const Machine& machine = room_.core.machine();
  const CounterRecord counters = machine.counters();
  const LogStatus log = room_.core.log().status();
  const uint64_t period_ms = (counters.inodes + counters.chunks) * 1000 / room_.options.dump_rate;
  return BackupPlan({.files = files_,
                     .interval = interval(),
                     .dump_period = std::chrono::milliseconds(period_ms),
                     .now_ns = room_.clock().wall().ns,
                     .files_changed_at = machine.files_changed_at(),
                     .first = log.first,
                     .checkpoint = log.checkpoint,
                     .applied = log.applied});
}

Task<Result<void>> Backups::read_files() {
  Result<std::vector<KeptFile>> files = co_await room_.look([](Machine& machine) {
    return machine.read(ReadMode::kMayBlock, [](const RecordReader& records) -> Result<std::vector<KeptFile>> {
      std::vector<KeptFile> all = kept_files(records);
      std::erase_if(all, [&records](const KeptFile& file) { return !is_readable(records, file); });
      return all;
    });
  });
  if (!files) co_return files.error();
  files_ = std::move(*files);
  co_return Result<void>();
}

Task<void> Backups::run() {
  Result<void> read = co_await read_files();
  if (!read) files_.clear();  // so a dump is due, which reports the damage
  // A recovered state lists the backups of the lost masters, which do not lead to this state.
  if (room_.core.machine().restore()) files_.clear();
  tasks_.spawn(keep_series(false));
  tasks_.spawn(keep_series(true));
  // A backup can lose its chunks like any file.
  for (;;) {
    (void)co_await tasks_.sleep_for(interval());
    if (!files_.empty()) (void)co_await read_files();
  }
}

// A new backup is due when the plan lacks the lost one. During a recovery, copies may still be reported.
Task<void> Backups::replace_lost() {
  for (;;) {
    (void)co_await tasks_.sleep_for(kLostPause);
    if (room_.restoring()) continue;
    const Result<size_t> lost = co_await drop_lost_backups(&room_);
    if (lost.value_or(0) > 0 && !files_.empty()) (void)co_await read_files();
  }
}

Task<void> Backups::keep_series(bool logs) {
  Series& series = logs ? logs_ : dumps_;
  const Duration first_pause = logs ? kLogPause : kDumpPause;
  Duration pause = first_pause;  // doubles, because each failure leaves chunks until the next dump
  for (;;) {
    const bool may = !room_.restoring() && room_.now() >= series.not_before;
    if (!may || !(series.wanted || (logs ? plan().log_is_due() : plan().dump_is_due()))) {
      (void)co_await due_.wait_until(room_.clock(),
                                     room_.now() + std::max(interval() / kLooksPerInterval, kLookPauseMin));
      continue;
    }
    const bool wanted = std::exchange(series.wanted, false);
    Result<uint64_t> bytes = co_await (logs ? keep_log() : keep_dump());
    Result<void> done = bytes ? Result<void>() : bytes.error();
    if (done) done = co_await read_files();
    series.failure = done ? "" : in_words(done.error());
    if (done) {
      if (logs) log_info("master.log_kept", "bytes={}", *bytes);
      if (!logs) log_info("master.dump_kept", "bytes={}", *bytes);
      if (!logs && !plan().log_continues()) logs_.failure.clear();
      pause = first_pause;
      continue;
    }
    series.wanted |= wanted;
    series.not_before = room_.now() + std::min(interval(), pause);
    if (logs) pause = std::min(interval(), 2 * pause);
    log_warning("master.dump_not_kept", "error={}", quoted(series.failure));
  }
}

Task<Result<uint64_t>> Backups::keep_dump() {
  BackupFile file(room_);
  Result<void> step = co_await file.begin();
  if (!step) co_return step.error();
  BlockingPool& pool = *room_.core.pools().backups;
  // With the locks, so that later log entries have the same effect as they had here. Shared with the pool.
  const auto maker =
      std::make_shared<DumpMaker>(room_.core.machine().records(), "cairn-master", room_.clock().wall().ns, true);
  while (!maker->ended()) {
    Result<std::string> part = co_await pool.run([maker] { return maker->next(); });
    if (!part) co_return part.error();
    step = co_await file.append(std::move(*part));
    if (!step) co_return step.error();
  }
  Result<uint64_t> size = co_await file.close();
  if (!size) co_return size;
  Result<ReplyBody> finished = co_await room_.core.propose(FinishKeptDump{.inode = file.inode(), .size = *size});
  co_return finished ? size : finished.error();
}

Task<Result<uint64_t>> Backups::keep_log() {
  BackupFile file(room_);
  Result<void> step = co_await file.begin();
  if (!step) co_return step.error();
  const LogIndex first = plan().next_log_from();
  BlockingPool& pool = *room_.core.pools().backups;
  const auto writer = std::make_shared<LogBackupWriter>();  // shared with the pool
  Result<std::string> bytes = writer->header(room_.core.cluster(), room_.clock().wall().ns);
  for (LogIndex next = first; next <= file.index();) {
    step = co_await file.append(std::move(*bytes));
    if (!step) co_return step.error();
    Result<LogPart> part = co_await room_.core.log().read(next, file.index());
    if (!part) co_return part.error().in("reading the log for its backup");
    next = part->next;
    bytes = co_await pool.run([writer, entries = std::move(*part)] { return writer->add(entries); });
    if (!bytes) co_return bytes.error();
  }
  Result<std::string> end = co_await pool.run([writer] { return writer->end(); });
  if (!end) co_return end.error();
  step = co_await file.append(*bytes + *end);
  if (!step) co_return step.error();
  Result<uint64_t> size = co_await file.close();
  if (!size) co_return size;
  Result<ReplyBody> finished =
      co_await room_.core.propose(FinishKeptLog{.inode = file.inode(), .size = *size, .first_index = first});
  co_return finished ? size : finished.error();
}

}  // namespace cairn
