// MountActivity sees each call of a mount just before its answer. It always keeps their sum and the slowest ones. While
// a command watches, it also feeds `cairn top`, `cairn trace` and the leader.
//
// Event-loop thread only. Its task runs in the TaskGroup of the requests.
#pragma once

#include <cstdint>
#include <linux/fuse.h>
#include <memory>
#include <string>
#include <vector>

#include "common/activity/load.h"
#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"
#include "fs/fuse/activity/programs.h"
#include "fs/fuse/activity/slow_calls.h"
#include "fs/fuse/activity/tallies.h"
#include "fs/fuse/activity/trace_readers.h"

namespace cairn {

class MountActivity final : public ActivitySource {
 public:
  // `root_path`: the mounted directory of the cluster, like "/a/b"; empty: its root.
  MountActivity(FileSystem& file_system, KernelInodes& inodes, CallerInfo::About about, TaskGroup& tasks,
                std::string root_path);

  struct Call {
    uint32_t opcode = 0;
    uint32_t thread = 0;  // 0: unknown
    InodeId inode;
    const char* name = nullptr;  // in the directory `inode`, if the call has one
    std::shared_ptr<const LockWait> lock_wait = nullptr;  // shared with the operation
    Duration limited{};                                   // it has waited for a rate limit
  };
  // `error`: an errno, or 0. `bytes`: of the data that was moved. Load::wait_us leaves out the waits for a lock
  // and for a rate limit.
  void ended(const Call& call, Duration took, TimePoint now, int error, uint32_t bytes) {
    const Duration queued = call.lock_wait ? time_queued(*call.lock_wait, now) : Duration::zero();
    const Load load{.calls = 1,
                    .read_bytes = call.opcode == FUSE_READ ? bytes : 0,
                    .written_bytes = call.opcode == FUSE_WRITE ? bytes : 0,
                    .wait_us = static_cast<uint64_t>((took - queued - call.limited).count()) / 1000,
                    .limited_us = static_cast<uint64_t>(call.limited.count()) / 1000};
    sum_ += load;
    if (took >= noted_from_) note(call, load, took, now, error);
  }

  // The program of a thread that waits for an answer. Valid until the next call.
  void doubt_program(uint32_t thread) { programs_.doubt(thread); }
  const Program& program_of(uint32_t thread, TimePoint now) { return *programs_.of(thread, now); }

  static bool answers(uint16_t method);
  // Answers the ioctl of a command, which `thread` has made on `directory`.
  Result<std::string> answer(uint16_t method, const std::string& message, InodeId directory, const User& user,
                             uint32_t thread);

  Load load() override;
  void watched() override;

 private:
  static Duration time_queued(const LockWait& wait, TimePoint now);
  std::vector<Wait> explain(const Call& call, Duration took, TimePoint now) const;
  void note(const Call& call, const Load& load, Duration took, TimePoint now, int error);
  void record(const Call& call, const Load& load, Duration took, TimePoint now, int error);
  // Ends what has expired, and computes the thresholds again.
  void refresh(TimePoint now);
  Result<ActivityReply> activity_for(const Viewer& viewer);
  Task<void> report_while_watched();

  FileSystem& file_system_;
  KernelInodes& inodes_;
  TaskGroup& tasks_;
  const std::string root_path_;
  Load sum_;
  Duration noted_from_{};     // quicker calls only add to `sum_`
  Duration recorded_from_{};  // quicker calls need no CallRecord
  TimePoint refresh_at_{};
  LoadRate rate_;
  Programs programs_;
  Tallies tallies_;
  SlowCalls slow_;
  TraceReaders readers_;
  bool reporting_ = false;
};

}  // namespace cairn
