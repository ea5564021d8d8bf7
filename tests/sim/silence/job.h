// Job is a program that works alone in its directory: it locks its log, appends to it without fsync, and creates files.
// Its mount's silence must cost it nothing, unless the changer's mount needs what it holds. Then the job must be
// fenced, and all that it has lost must be saved.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/silence/scene.h"

namespace cairn::silence {

class Job {
 public:
  Job(Scene& scene, size_t mount);

  // ---- on the job's kernel
  Task<void> run();
  // Appends a record. After an error, the next call opens and locks the log again.
  Task<void> append();

  // ---- on the changer's mount
  // Creates the directory, sometimes with a quota or a schedule.
  Task<void> prepare();
  // Needs something that the job's mount holds, in a random way.
  Task<void> need();
  // Ends a wait of need() for the lock, which a returned job would keep.
  void interrupt_need();
  // The lock, the log and the files must be intact, except for what the mount may have lost since the last check.
  Task<void> check();

  void drop_files() { log_.reset(); }

  bool is_idle = false;  // while its mount is connected; so the masters keep its lock

 private:
  struct Output {  // since the last check
    std::string text;
    bool is_sure = false;
  };

  Task<void> lock();
  Task<void> create();
  void start_again();              // as another process group
  Task<std::string> read_saved();  // the names and contents of all saved files
  Task<void> take_lock(bool waits);
  Task<void> break_lock();
  Task<void> make_snapshot();
  void check_log(const std::string& found, const std::string& saved);
  bool has_lock() const;

  Scene& scene_;
  const size_t mount_;
  const std::string directory_, log_path_;
  const SimKernel::Lock::Kind lock_kind_;
  InodeId directory_inode_, log_inode_;
  SimKernel::FilePtr log_;  // null unless it is locked
  uint32_t group_ = 0;
  SessionId lock_session_;  // in which it was locked
  bool lock_is_taken_ = false;
  bool is_appending_ = false;
  SimKernel::SignalPtr rival_signal_;
  uint64_t next_number_ = 0;
  std::vector<Output> records_, names_;
  std::string checked_log_;
  uint64_t checked_losses_ = 0;
};

}  // namespace cairn::silence
