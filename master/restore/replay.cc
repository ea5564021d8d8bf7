#include "master/restore/replay.h"

#include <algorithm>
#include <memory>

#include "common/base/log.h"
#include "common/kv/write_behind_store.h"
#include "master/core/dump_maker.h"
#include "master/core/log_backup.h"
#include "master/namespace/machine.h"
#include "master/restore/import.h"

namespace cairn {

namespace {

constexpr size_t kHeldBytes = 4 * kMiB;

Result<DumpSummary> load(Disk& disk, const std::string& dump, KvStore& store) {
  return read_dump(disk, dump, [&store](std::string_view key, std::string_view value) {
    WriteBatch batch;
    batch.put(key, value);
    return store.write(batch, false);
  });
}

// If two logs have an entry with the same index and term, they agree up to that entry. So the entries after it continue
// the state. `wall_ns` becomes the time of the last one that is applied. Returns the time of the log if it cannot be
// applied to its end, or else 0.
Result<int64_t> apply_log(Disk& disk, const std::string& path, Machine& machine, int64_t& wall_ns) {
  const uint64_t index = machine.applied_index();
  const uint64_t term = machine.applied_term();
  bool joined = false;
  bool stuck = false;
  Result<DumpSummary> read = read_dump(disk, path, [&](std::string_view key, std::string_view value) -> Result<void> {
    if (stuck) return {};
    Result<LogEntry> entry = decode_backup_entry(key, value);
    if (!joined) {
      joined = entry && entry->context.index == index && entry->context.term == term;
      return {};
    }
    Result<std::vector<Reply>> applied = entry ? machine.apply(*entry) : entry.error();
    if (applied) {
      wall_ns = entry->context.wall_ns;
      return {};
    }
    // Such an entry has changed nothing. The operator can remove other obstacles, such as a full disk.
    if (entry && !applied.failed_with(ErrorCode::kCorrupt)) return applied.error();
    log_warning("rescue.entry_not_applied", "error={}", quoted(applied.error().message()));
    stuck = true;
    return {};
  });
  if (!read) return read.error();
  return joined && !stuck ? 0 : read->header.wall_ns;
}

}  // namespace

Result<Replayed> replay_logs(Disk& disk, const Replay& replay) {
  Result<std::unique_ptr<KvStore>> opened = open_scratch_store(disk, replay.scratch + "/state", replay.open_kv);
  if (!opened) return opened.error();
  WriteBehindStore store(std::move(*opened), kHeldBytes);
  Result<DumpSummary> loaded = load(disk, replay.dump, store);
  if (!loaded) return loaded.error();
  Result<std::unique_ptr<Machine>> machine = Machine::open(store);
  if (!machine) return machine.error();

  Replayed result;
  int64_t wall_ns = loaded->header.wall_ns;
  for (const std::string& log : replay.logs) {
    const uint64_t before = (*machine)->applied_index();
    Result<int64_t> missed_ns = apply_log(disk, log, **machine, wall_ns);
    if (!missed_ns) return missed_ns.error();
    result.missed_ns = std::max(result.missed_ns, *missed_ns);
    if ((*machine)->applied_index() > before) ++result.logs;
  }
  if (result.missed_ns <= wall_ns) result.missed_ns = 0;
  if (result.logs == 0) return result;
  const std::string newer = replay.scratch + "/dump";
  Result<void> step = DumpMaker((*machine)->records(), "cairn-master", wall_ns).write_to(disk, newer);
  if (step) step = disk.rename(newer, replay.dump);
  if (!step) return step.error();
  return result;
}

}  // namespace cairn
