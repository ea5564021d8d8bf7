// Backups stores the metadata on the chunkservers: dumps, and in a large cluster the log since the last dump. If all
// masters are lost, `cairn rescue` starts from these files. BackupPlan says when each is due.
//
// Event-loop thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "master/chunks/backup/backup_plan.h"
#include "master/chunks/chunk_room.h"

namespace cairn {

// Removes the backups that have lost a chunk, if they are unfinished or replaced: their chunks would count as lost
// data. Returns how many have lost one.
Task<Result<size_t>> drop_lost_backups(ChunkRoom* room);

class Backups {
 public:
  explicit Backups(ChunkRoom& room) : room_(room), due_(room.core.world().executor()), tasks_(room.make_tasks()) {}
  // Call this once, when the term begins.
  void start();
  // Makes a backup soon, because a server was removed: a rescue from an older one would wait for that server.
  void keep_soon();
  // Why the last attempt has failed; empty if it has not.
  const std::string& failure() const { return dumps_.failure.empty() ? logs_.failure : dumps_.failure; }
  // See BackupPlan::age().
  std::optional<Duration> age() const { return plan().age(); }
  // Warns while attempts fail and the backup is overdue.
  void add_warnings(std::vector<Warning>& warnings) const;

 private:
  // Dumps and logs are written independently, because a dump can take longer than the interval.
  struct Series {
    bool wanted = false;
    TimePoint not_before{};
    std::string failure;
  };
  Task<void> run();
  Task<void> replace_lost();
  Task<void> keep_series(bool logs);
  Task<Result<uint64_t>> keep_dump();
  Task<Result<uint64_t>> keep_log();
  Task<Result<void>> read_files();
  BackupPlan plan() const;
  Duration interval() const { return std::chrono::milliseconds(room_.options.dump_interval_ms); }

  ChunkRoom& room_;
  Condition due_;
  std::vector<KeptFile> files_;
  Series dumps_, logs_;
  TimePoint started_{};
  TaskGroup tasks_;
};

}  // namespace cairn
