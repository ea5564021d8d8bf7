// KernelRun runs one seed with two or three mounts that have simulated kernels (tests/support/sim_kernel.h).
// Applications work on the same few names and files, with faults, and a history checks everything that they see. Each
// call must end within a time limit. Private to tests/sim; the public interface is random_workload.h.
//
// One thread. An application is a task on its kernel's node. If a mount's process is killed, its machine is, too: its
// applications are gone, and their pending calls may have taken effect or not. With --restarts, processes also die
// alone, and applications must not notice that.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cold_user.h"
#include "tests/sim/faults/dead_sessions.h"
#include "tests/sim/footprint_check.h"
#include "tests/sim/kernel_history.h"
#include "tests/sim/kernel_overlaps.h"
#include "tests/sim/lock_history.h"
#include "tests/sim/loss_witness.h"
#include "tests/sim/progress_check.h"
#include "tests/sim/random_workload.h"
#include "tests/support/sim_kernel_mount.h"

namespace cairn {

inline constexpr uint64_t kFileCells = 64;  // 32 KiB: eight pages
inline constexpr uint64_t kCellsAtOnce = 20;
inline constexpr size_t kOpenFilesMax = 3;  // per worker

class KernelRun {
 public:
  KernelRun(uint64_t seed, const WorkloadOptions& options);
  RunResult run();

 private:
  using FilePtr = SimKernel::FilePtr;
  using FileHistoryPtr = std::shared_ptr<FileHistory>;  // shared by the map and calls under way
  struct Slot {                                         // a name
    size_t folder = 0;
    std::string name;
    Register value{0};       // the inode; 0: none
    uint32_t changing = 0;   // pending creations and removals
    bool exclusive = false;  // a pending rename
    uint32_t pinned = 0;     // must stay, because its inode is being linked or changed
    bool stays() const { return exclusive || pinned > 0; }
  };
  struct Change {
    Register* target = nullptr;
    Register::Change change = 0;
  };
  // A pending call, with the changes that it may make.
  struct Call {
    uint64_t number = 0;
    size_t mount = 0;
    std::string what;
    TimePoint begin{};
    bool may_be_old = false;  // see may_have_old_pages()
    // After chmod, utime and link, the kernel takes the size of the reply, however late that is.
    bool restores_size = false;
    TimePoint restored_from = kNever;  // the earliest begin of such a call that has ended during this one
    std::vector<FileUse> uses;
    std::vector<FileUse> met;  // the uses of the same files by calls that overlap this one
    uint64_t put_away = 0;     // SimKernel::put_away() at its begin
    bool is_crowded = false;   // a write on its mount had waited for a second, so the mount sends no notices of sizes
    std::vector<Change> changes;
    std::vector<std::function<void()>> after;  // run when the call has ended
    uint64_t file = 0;                         // the open file through which it would report lost data; 0: none
    uint64_t handle = 0;                       // of that file
    LockHistory::Attempt lock = 0;
    SimKernel::SignalPtr signal;  // only if it waits for a lock; shared with the waiting call
    TimePoint signal_sent = kNever;
  };
  using CallPtr = std::shared_ptr<Call>;  // shared by the run and the calling task
  struct Locked {
    FilePtr file;
    SimKernel::Lock lock;
  };
  struct Worker {
    size_t mount = 0;
    uint32_t left = 0;
    bool running = false;
    std::vector<FilePtr> open;
    std::vector<Locked> locked;
  };

  struct Cells {
    uint64_t first = 0;
    uint64_t count = 0;
    uint64_t end() const { return first + count; }
    uint64_t offset() const { return first * kCellBytes; }
    uint64_t bytes() const { return count * kCellBytes; }
  };

  // kernel_run.cc
  std::string at_end();
  void wait_freed();
  bool start();
  bool prepare();
  void start_mount(size_t mount);
  void start_workers(size_t mount);
  bool work_left() const;
  bool run_for(Duration duration);
  void watch();
  void watch_session(size_t mount);
  void abandon(size_t mount);
  void fail(const std::string& reason);
  void tell(const std::string& line);
  bool failed() const { return !failure_.empty(); }
  SimKernel* kernel(size_t mount);
  TimePoint now() { return cluster_.simulator().now(); }
  Duration some(Duration most);
  void next_fault();
  void next_election();
  void watch_footprints();
  void watch_progress();
  std::optional<Duration> fate(size_t mount);
  void crash_mount(size_t mount);
  Duration silence_mount(size_t mount, Duration duration);
  Duration vary_lapse(Duration duration);
  bool may_have_old_pages(size_t mount);
  void stop_mount(size_t mount, Duration duration);
  void cut_mount(size_t mount, Duration duration);
  void data_may_be_lost(size_t mount, TimePoint calm_since);
  void ill_until(size_t mount, Duration duration);
  void master_changes();
  void later(Duration after, std::function<void()> what);
  bool may_fail(int error);

  // kernel_outages.cc
  bool next_outage();
  void next_stall();
  void stall(size_t master, Duration longest, TimePoint until);
  bool has_met_outage(const Call& call) const;
  void watch_outage();

  // kernel_choices.cc
  using Step = Task<void> (KernelRun::*)(Worker&);
  void draw_habits();
  void gather();
  Step next_step(const Worker& worker);
  Slot& any_slot();
  // `fits`: the open files to choose from.
  FilePtr any_open(const Worker& worker, bool (*fits)(const FilePtr&) = nullptr);
  FileUse use_of(FileUse::Kind kind, const Worker& worker, FileHistory& file, Cells cells);
  std::vector<FileUse> pending_uses() const;
  // Whether a strict seed must leave this call out.
  bool avoids(const FileUse& use);
  // Whether no fault may begin now. The first is true only in a strict seed, while a truncation holds pages back.
  bool spares_truncation();
  bool avoids_faults();
  // In a strict seed, gives the kernel the size that fstat may miss. Returns an errno.
  Task<int> seek_after_chmod(size_t mount, FilePtr file);

  // kernel_ops.cc
  Task<void> work(size_t worker);
  CallPtr begin(size_t mount, std::string what);
  void add_use(Call& call, const FileUse& use);
  // Call it before a call that depends on the kernel's size.
  void note_size(Call& call, const FilePtr& file);
  void change(const CallPtr& call, Register& target, uint64_t value, std::vector<uint64_t> on_the_way = {});
  // Records how the call has ended: its changes have taken effect (0), have not (an error in `refused`), or may have.
  // `made`: the inode that its first change created. Returns false if the outcome is uncertain, or the error is
  // unexpected.
  bool end(const CallPtr& call, int error, std::initializer_list<int> refused, uint64_t made = 0);
  void seen_name(const CallPtr& call, Slot& slot, int error, uint64_t inode);
  FileHistoryPtr file_of(uint64_t inode);
  std::set<uint64_t> inodes_in(size_t folder) const;
  std::string path(const Slot& slot) const;
  Task<void> do_create(Worker& worker);
  Task<void> do_open(Worker& worker);
  Task<void> do_close(Worker& worker);
  Task<void> close_file(Worker& worker, size_t which);
  Task<void> close_fenced(Worker& worker);
  Task<void> do_stat(Worker& worker);
  Task<void> do_list(Worker& worker);
  Task<void> do_remove(Worker& worker);
  Task<void> do_move(Worker& worker, bool link);
  Task<void> do_rename(Worker& worker) { return do_move(worker, false); }
  Task<void> do_link(Worker& worker) { return do_move(worker, true); }
  Task<void> do_fsync(Worker& worker);
  Task<void> do_chmod(Worker& worker);

  // kernel_reads.cc
  struct Read {
    uint64_t offset = 0;
    uint64_t bytes = 0;  // requested
    bool is_mapped = false;
    bool asked_size = false;  // with fstat
    std::string data;
    uint64_t end() const { return offset + data.size(); }
    bool is_short() const { return data.size() < bytes; }
    bool may_end_at(uint64_t size) const {
      return data.empty() ? size <= end() : is_short() ? size == end() : size >= end();
    }
  };
  void seen_attributes(const CallPtr& call, const SimKernel::Stat& stat);
  TimePoint size_since(const Call& call) const;
  // `fits`: the sizes that would explain the result.
  std::optional<Gap> gap_of_mapping(const Call& call, const FilePtr& file, bool asked_size,
                                    const std::function<bool(uint64_t)>& fits);
  std::optional<Gap> gap_of_end(const Call& call, const FilePtr& file, const Read& read);
  bool seen_end(const Call& call, const FilePtr& file, const Read& read);
  bool seen_bytes(const Call& call, FileHistory& file, const Read& read);
  Task<void> do_read(Worker& worker);

  // kernel_content.cc
  // Null if the file's content must not change now.
  FileHistoryPtr changeable(const FilePtr& file);
  uint64_t likely_cells(FileHistory& file);
  Cells any_cells(FileHistory& file, bool may_grow);
  CallPtr begin_content(const Worker& worker, const FilePtr& file, const std::string& what, const FileUse& use);
  void spoil(FileHistory& file);
  void grow(const CallPtr& call, FileHistory& file, Cells cells);
  void may_touch(const CallPtr& call, FileHistory& file);
  void end_content(const CallPtr& call, FileHistory& file, int error, std::initializer_list<int> refused = {});
  bool may_refuse_truncation(const Call& call, const FileHistory& file) const;
  Task<void> do_write(Worker& worker);
  Task<void> do_append(Worker& worker);
  Task<void> do_truncate(Worker& worker);
  Task<void> do_allocate(Worker& worker);
  Task<void> do_copy(Worker& worker);
  Task<void> do_set_time(Worker& worker);

  // kernel_names.cc
  void names_changed(const CallPtr& call);
  void names_seen(const CallPtr& call, const Register& target);
  void names_may_be_lost(size_t mount);

  // kernel_events.cc
  void watch_folders(size_t mount);
  void check_last_events();

  // kernel_stores.cc
  bool can_map(const FilePtr& file) const;
  Task<void> do_store(Worker& worker);
  void begin_store(const CallPtr& call, const FileHistoryPtr& file, const FileHistory::Store& store);
  void may_go_back(FileHistory& file, FileHistory::Store& store);

  // kernel_locks.cc
  uint64_t process_of(const Worker& worker) const;
  uint64_t number_of(size_t mount, const FilePtr& file) const;
  void through(const CallPtr& call, const FilePtr& file) {
    call->file = number_of(call->mount, file);
    call->handle = SimKernel::handle_of(file);
  }
  LockHistory::Wanted wanted(const Worker& worker, const Locked& what) const;
  SimKernel::Lock any_lock(const Worker& worker, const FilePtr& file);
  Task<void> do_lock(Worker& worker);
  Task<void> let_go_later(CallPtr call);
  Task<void> do_test_lock(Worker& worker, Locked what);
  Task<void> do_unlock(Worker& worker);
  Task<void> unlock(Worker& worker, Locked what);
  std::string check_refusal(const Call& call, const LockHistory::Wanted& asked);
  void forget_locked(Worker& worker, const FilePtr& file);
  void watch_locks();
  bool start_witness(size_t mount, Duration silence);

  const WorkloadOptions options_;
  Gaps& gaps_ = *options_.gaps;
  const bool has_submounts_;
  const InotifyMode inotify_;  // with --inotify
  std::unique_ptr<Random> random_;
  SimKernelSettings settings_;
  std::deque<SimWatchdog> watchdogs_;  // by mount, with --restarts
  uint64_t dies_one_in_ = 0;
  bool has_list_ = false;  // a process that dies would take the request for the list along
  SimCluster cluster_;
  FootprintCheck footprints_;
  ProgressCheck progress_{cluster_};
  std::optional<ColdUser> cold_;
  std::vector<Slot> slots_;
  std::map<uint64_t, FileHistoryPtr> files_;
  std::set<uint64_t> known_;             // inodes of all files and directories that were seen
  std::map<uint64_t, TimePoint> moved_;  // when an inode last lost its place in listings
  std::vector<Worker> workers_;
  struct Crowd {
    enum class At { kNothing, kFile, kNames, kContent };
    At at = At::kNothing;
    TimePoint until{};
    size_t slot = 0;
  };
  Crowd crowd_;
  bool prefers_content_ = false;   // most crowds change the content of a file
  std::vector<uint32_t> factors_;  // of the steps' shares
  std::map<uint64_t, CallPtr> calls_;
  uint64_t next_call_ = 1;
  struct Mounted {
    bool uses_submount = false;
    bool watches = false;
    bool must_die = false;  // with --restarts, at the next message
    KernelMount* process = nullptr;
    uint64_t life = 0;      // counted over all kernels of all mounts
    bool stopped = false;   // for long, and has not replied since: its kernel may have old pages
    uint64_t answers = 0;   // before it continued
    TimePoint served_at{};  // when a process last had a valid session
    SessionId session;
    bool ill = false;                          // its session may end, and lose data that is not durable
    TimePoint silent_since{}, silent_until{};  // when it last could not reach the masters
    bool has_lost = false;                     // its session or stores, while it was ill
    uint64_t last_fenced = 0;                  // the handles up to this one may be fenced
    bool was_cut_off = false;                  // in that silence, for long
  };
  std::vector<Mounted> mounted_;
  struct Told {  // a change that was acknowledged
    Change change;
    TimePoint at{};
  };
  std::vector<std::deque<Told>> untold_;  // by mount, with journals: changes that may not have reached the masters yet
  TimePoint told_until_{};                // earlier changes are on the masters' disks
  uint64_t lives_ = 0;
  LockHistory locks_;
  std::weak_ptr<const LossWitness> witness_;
  std::multimap<TimePoint, std::function<void()>> later_;
  Duration long_silence_{};  // zero: there was none
  TimePoint calm_at_{};
  TimePoint connections_cut_at_{};  // by a reset, or by a transfer of the leadership
  DeadSessions dead_sessions_;
  Duration quiet_time_{};
  uint64_t outages_ = 0;
  TimePoint outage_end_{};      // of the last one
  Duration outage_time_{};      // of all
  TimePoint may_fail_until_{};  // until then, a session may have ended and lost data that was not durable
  uint64_t next_write_ = 1;
  std::string failure_;
  RunResult result_;
};

}  // namespace cairn
