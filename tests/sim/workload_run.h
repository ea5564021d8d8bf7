// WorkloadRun is one run of the random workload (random_workload.h): the model of names and files, and the workers.
// Private to tests/sim.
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
#include <string>
#include <vector>

#include "tests/sim/cold_user.h"
#include "tests/sim/faults/cluster_faults.h"
#include "tests/sim/faults/master_states.h"
#include "tests/sim/lost_names.h"
#include "tests/sim/random_workload.h"
#include "tests/sim/sleep_on.h"
#include "tests/support/sim_cluster.h"

namespace cairn {

class WorkloadRun final : private FaultedRun {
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
  void fail(const std::string& reason) override;
  void tell(const std::string& line) override;
  bool run_for(Duration duration) override;
  void add_work() override;
  void client_died(const SimNode& node) override;
  FaultOptions fault_options();
  void start_workers(size_t mount);
  bool work_left() const;
  void abandon(size_t mount);
  void watch_bounds();
  void work_with_faults();
  std::string at_end();
  bool failed() const { return !failure_.empty(); }
  bool group() const { return cluster_.masters() > 1; }
  uint64_t leader_term();  // 0 while no master leads
  // Whether another master has led, or a wall clock has jumped, since the work began.
  bool clock_may_have_stepped();
  bool may_be_full();
  bool may_be_lost(const Object& object);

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
  Task<void> do_stat(FileSystem& fs, size_t mount, ObjectPtr object, bool changes_mode = false);
  void check_times(const std::string& what, Object& object, const Attributes& attributes);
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
  uint64_t first_term_ = 0;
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
  TimePoint told_until_{};  // earlier changes are on the masters' disks
  std::array<uint64_t, 2> lives_{1, 1};
  std::deque<Worker> workers_;
  SimCluster cluster_;
  ClusterFaults faults_;
  MasterStates states_{cluster_};
  std::optional<ColdUser> cold_;
};

}  // namespace cairn
