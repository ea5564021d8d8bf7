// WorkloadRun is one run of the random workload (random_workload.h): the model of names and files, the workers, and the
// faults. Private to tests/sim.
//
// One thread. Workers are tasks on the mounts' nodes: a crash of a mount destroys them, and abandon() records their
// pending operations.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/cold_user.h"
#include "tests/sim/dead_sessions.h"
#include "tests/sim/lost_names.h"
#include "tests/sim/random_workload.h"
#include "tests/sim/server_image.h"
#include "tests/support/saved_master.h"
#include "tests/support/sim_cluster.h"

namespace cairn {

inline constexpr Duration kSessionIsOver = std::chrono::seconds(15);

Task<void> sleep_on(World& world, Duration duration);
// If this seed has kLateReturn: repair begins soon, and has a server to spare.
void prepare_late_return(uint64_t seed, const WorkloadOptions& options, SimClusterOptions& cluster);

class WorkloadRun {
 public:
  WorkloadRun(uint64_t seed, const WorkloadOptions& options);
  RunResult run();

 private:
  using Object = ModelObject;
  using ObjectPtr = std::shared_ptr<Object>;
  using Slot = ModelName;
  using Change = NameChange;
  struct Worker {
    size_t mount = 0;
    uint32_t left = 0;
    bool running = false;
    NameChanges changes;  // pending changes of names
    ObjectPtr object;     // the object that it works on
    ObjectPtr source;     // the source of a copy to it
    TimePoint began{};    // its current operation
  };
  struct Made {  // a change that was acknowledged
    NameChanges changes;
    TimePoint at{};
    TimePoint began{};
  };
  struct TableDamage {  // until it is repaired
    SimNode* node = nullptr;
    TimePoint since{};
    TimePoint next{};  // when the next step of the repair is due
    bool restarted = false;
  };
  // Names a running operation, and checks its time limit.
  class Running {
   public:
    Running(WorkloadRun& run, std::string what);
    ~Running();
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;

   private:
    WorkloadRun& run_;
    uint64_t number_;
    TimePoint begin_;
  };

  // workload_run.cc
  void fail(const std::string& reason);
  void tell(const std::string& line);
  void start_workers(size_t mount);
  bool work_left() const;
  void abandon(size_t mount);
  void watch_bounds();
  bool run_for(Duration duration);
  bool wait_ready(const std::string& when);
  std::string at_end();
  bool failed() const { return !failure_.empty(); }

  // workload_faults.cc
  void next_fault();
  void kill_unheard(SimNode& node);
  void cut_or_reset(uint32_t kind, Duration most);
  void heal_all();
  void crash(SimNode& node, Crash kind);
  void restart_later(SimNode& node, Duration after);
  void restart(SimNode& node);
  SimNode& any_node(bool with_mounts);
  Duration some_time(Duration most);
  void cut_all_power();
  void fill_disk(SimNode& node);
  void flip_byte(SimNode& node);
  bool may_be_full();
  bool may_be_lost(const Object& object);

  // workload_late_return.cc
  void run_late_return();
  void work_for(Duration duration);
  void remove_absent_server(ServerId server);

  // workload_old_disk.cc
  size_t server_with_old_disk() const { return seed_ % cluster_.servers(); }
  bool old_disk_fault();  // true: no other fault is to begin now
  bool old_disk_is_being_repaired();
  void wait_for_repair_of_old_disk();

  // workload_masters.cc
  bool group() const { return cluster_.masters() > 1; }
  SimNode& some_master();
  std::optional<size_t> master_of(const SimNode& node);
  void group_fault(uint32_t kind, Duration most);
  void isolate(size_t master, Duration most);
  void kill_most(Duration most);
  void stop_master(size_t master, Duration most);
  void change_members();
  Task<void> replace_master(size_t old, size_t fresh, bool dead);
  Task<void> hand_over(MasterId to);
  bool masters_are_open();
  void compare_states();
  bool masters_become_equal();
  std::string masters_said();

  // workload_master_disk.cc
  void restore_master_disk();

  // workload_lookups.cc
  void disturb_lookups();
  void heal_lookups();

  // workload_tables.cc
  SimNode* node_for_damage();
  void damage_tables();
  void restart_damaged();
  bool tend_damaged_master(size_t master);
  bool tend_damaged_server(ChunkServer& server);
  void tend_damage();

  // workload_ops.cc
  Task<void> work(Worker& worker);
  Task<void> one(FileSystem& fs, Worker& worker);
  Task<void> do_create(FileSystem& fs, Worker& worker, Slot& slot, bool folder);
  Task<void> do_remove(FileSystem& fs, Worker& worker, Slot& slot);
  Task<void> do_rename(FileSystem& fs, Worker& worker, Slot& from, Slot& to);
  Task<void> do_lookup(FileSystem& fs, Worker& worker, Slot& slot);
  Task<void> drop_handle(FileSystem& fs, size_t mount, ObjectPtr object);
  Task<void> do_write(FileSystem& fs, Worker& worker, ObjectPtr object);
  Task<void> do_truncate(FileSystem& fs, Worker& worker, ObjectPtr object);
  Task<void> do_read(FileSystem& fs, Worker& worker, ObjectPtr object);
  Task<void> do_sync(FileSystem& fs, Worker& worker, ObjectPtr object);
  Task<void> do_close(FileSystem& fs, Worker& worker, ObjectPtr object);
  Task<void> on_file(FileSystem& fs, Worker& worker, ObjectPtr object);
  Task<void> look_up_again(FileSystem& fs, size_t mount, ObjectPtr object);
  Task<Result<FileSystem::HandleId>> handle_of(FileSystem& fs, size_t mount, ObjectPtr object);
  // Returns true if the change was made. `error`: the actual result; `expected`: that of the model.
  bool end_names(Worker& worker, const std::string& what, std::optional<Error> error,
                 std::optional<ErrorCode> expected);
  // Returns false after an error. Fails the run, unless its faults allow the error.
  bool answered(const std::string& what, const std::optional<Error>& error);
  bool may_use(const Object& object, size_t mount);

  // workload_names.cc
  void note_told_by_time();
  void names_changed(const Worker& worker, const NameChanges& changes);
  void names_seen(size_t mount, size_t folder);
  void names_synced(size_t mount, const ObjectPtr& object);
  void names_told(size_t mount, const std::function<bool(const Change&)>& last);
  void lose_names(size_t mount, std::vector<NameChanges> unanswered);
  Task<Result<void>> resolve_lost_names(FileSystem& fs);
  void take_found(Slot& slot, const ObjectPtr& object, const Attributes& attributes);

  // workload_copy.cc
  Task<void> do_copy(FileSystem& fs, Worker& worker, ObjectPtr target);
  Task<void> copy_file(FileSystem& fs, size_t mount, ObjectPtr source, ObjectPtr target, std::string what);

  // workload_check.cc
  Task<Result<void>> make_folders(FileSystem& fs);
  Task<Result<void>> resolve_names(FileSystem& fs, size_t mount);
  Task<Result<void>> learn_file(FileSystem& fs, ObjectPtr object);
  Task<Result<void>> read_and_adopt(FileSystem& fs, FileSystem::HandleId handle, ObjectPtr object);
  Task<Result<void>> resolve_all(FileSystem& fs, size_t mount);
  void verify_parts();
  Task<Result<void>> verify_all(FileSystem& fs);
  Task<Result<void>> verify_file(FileSystem& fs, ObjectPtr object, std::string name);
  bool do_on(size_t mount, const std::string& what, std::function<Task<Result<void>>(FileSystem&)> operation);

  WorkloadOptions options_;
  uint64_t seed_;
  std::unique_ptr<Random> random_;
  bool rough_ = false;
  std::string failure_;
  RunResult result_;
  uint64_t next_write_ = 1;
  uint64_t next_object_ = 1;
  uint64_t next_running_ = 1;
  std::map<uint64_t, std::pair<std::string, TimePoint>> running_;
  std::vector<InodeId> folders_;
  std::deque<Slot> slots_;
  std::vector<ObjectPtr> objects_;
  std::vector<NameChanges> unsure_names_;
  std::array<std::deque<Made>, 2> untold_;  // by mount, with --names: changes that may not have reached the masters yet
  LostNames lost_names_;
  TimePoint handed_over_at_{};
  TimePoint told_until_{};  // earlier changes are on the masters' disks
  DeadSessions dead_sessions_;
  TableDamage damage_;
  std::array<uint64_t, 2> lives_{1, 1};
  std::deque<Worker> workers_;
  std::multimap<TimePoint, std::function<void()>> later_;
  TimePoint calm_at_{};
  Duration quiet_time_ = std::chrono::seconds(1);  // after a fault, without kRough
  TimePoint full_until_{};                         // until then, some disk was full
  std::set<SimNode*> ill_;
  std::set<SimNode*> stopping_;          // got SIGTERM; must be killed if still running
  bool changing_ = false;                // a change of the group is in progress
  std::optional<SavedMaster> saved_master_;
  std::map<uint64_t, uint64_t> states_;  // hash of the masters' state after each log entry
  bool rotten_ = false;                  // a byte has flipped
  std::optional<ServerImage> server_snapshot_;
  bool has_old_disk_ = false;  // a chunkserver has, and is not repaired yet
  SimCluster cluster_;
  std::optional<ColdUser> cold_;
};

}  // namespace cairn
