#include "tests/sim/rules/rules_run.h"

#include <algorithm>

#include "tests/sim/rules/administrator.h"
#include "tests/sim/rules/rule_faults.h"
#include "tests/support/check_machine.h"

namespace cairn::rule_sim {
namespace {

using std::chrono::milliseconds;

constexpr size_t kRounds = 4;
constexpr Duration kRoundMax = std::chrono::seconds(90);

class RulesRun {
 public:
  RulesRun(uint64_t seed, const WorkloadOptions& options) : scene_(seed, options) {}
  // The tasks on the mounts use the members.
  ~RulesRun() {
    for (size_t mount = 0; mount < kMounts; ++mount) {
      SimNode& node = scene_.cluster.mount_node(kMounts - 1 - mount);
      if (node.running()) node.crash(Crash::kProcess);
    }
  }

  RunResult run() {
    if (!scene_.cluster.start()) scene_.fail("the cluster did not start");
    run_on(0, "the preparation", administrator_.prepare());
    if (scene_.ok()) faults_.recover();
    for (size_t round = 0; round < kRounds && scene_.ok(); ++round) {
      work_with_faults();
      if (scene_.ok()) faults_.recover();
      if (scene_.random->chance(1, 2)) sync_mounts();
      run_on(0, "the inspection", inspect(false));
    }
    run_on(0, "the check of the settings", administrator_.check_settings());
    run_on(0, "the last commands", administrator_.lift_restrictions());
    sync_mounts();
    run_on(0, "the last inspection", inspect(true));
    check_masters();
    RunResult& result = scene_.result;
    result.masters = scene_.cluster.masters();
    result.trace_hash = scene_.simulator().trace_hash();
    result.events = scene_.simulator().events();
    result.simulated = scene_.simulator().now().time_since_epoch() - std::chrono::seconds(1000);
    return result;
  }

 private:
  void wait_for(const std::string& what, const std::function<bool()>& has_ended) {
    if (!scene_.simulator().run_until([&] { return !scene_.ok() || has_ended(); }, kRoundMax))
      scene_.fail(what + " did not end");
  }
  Task<void> note_end(Task<void> task) {
    co_await std::move(task);
    has_ended_ = true;
  }
  void run_on(size_t mount, const std::string& what, Task<void> task) {
    if (!scene_.ok()) return;
    has_ended_ = false;
    scene_.cluster.mount_node(mount).spawn(note_end(std::move(task)));
    wait_for(what, [this] { return has_ended_; });
  }
  void run_up_to(Duration time) { scene_.simulator().run_for(Duration(scene_.random->below(time.count()))); }

  // Most commands take only milliseconds, so a fault at a random time would rarely hit one.
  void wait_for_a_moment() {
    const uint64_t begun = administrator_.commands_begun();
    if (scene_.random->chance(1, 2)) return run_up_to(milliseconds(100));
    scene_.simulator().run_until([&] { return administrator_.commands_begun() != begun; }, milliseconds(100));
    run_up_to(milliseconds(6));
  }

  void work_with_faults() {
    Random& random = *scene_.random;
    const size_t calls = scene_.options.operations / kRounds;
    programs_.start(calls);
    administrator_.start(6);
    run_up_to(milliseconds(15) * (calls + 1));
    const uint64_t kind = scene_.options.faults == 0 ? 0 : random.below(8);
    const size_t mount = 1 + random.below(kMounts - 1);
    if (kind >= 3) {
      wait_for_a_moment();
      faults_.hit_mount(mount);
      administrator_.start(2, mount);
    }
    if (kind >= 1 && kind <= 4) {
      wait_for_a_moment();
      faults_.hit_server();
    }
    wait_for("the faults", [this] { return faults_.have_ended(); });
    programs_.start(calls / 2);
    administrator_.start(3);
    wait_for("the commands", [this] { return administrator_.is_idle(); });
    wait_for("the calls of the programs", [this] { return programs_.are_idle(); });
  }

  void sync_mounts() {
    for (size_t mount = 1; mount < kMounts; ++mount)
      run_on(mount, "a sync", programs_.sync_everything(mount));
  }

  // Before the end, it reads few files, so that the mounts keep their leases.
  Task<void> inspect(bool is_last) {
    for (File& file : scene_.files) {
      if (is_last && FileCalls::can_restore(file)) co_await calls_.restore(0, &file);
      const bool is_gone = file.has_sure_place() && file.place() == 0;
      if (!is_gone && (is_last || !file.has_sure_place() || scene_.random->chance(1, 6)))
        co_await inspector_.inspect(&file);
    }
    if (is_last) co_await inspector_.check_listings();
  }

  void check_masters() {
    SimCluster& cluster = scene_.cluster;
    if (!cluster.fatal().empty()) scene_.fail(cluster.fatal());
    wait_for("the election", [&] { return cluster.leading_master().has_value(); });
    if (!scene_.ok()) return;
    const Machine& machine = cluster.master_server(*cluster.leading_master())->machine();
    const std::string errors = testing::errors_of(testing::check_machine(machine));
    if (!errors.empty()) scene_.fail("fsck: " + errors);
  }

  Scene scene_;
  FileCalls calls_{scene_};
  Inspector inspector_{scene_};
  Programs programs_{scene_, calls_, inspector_};
  Administrator administrator_{scene_, calls_, inspector_};
  RuleFaults faults_{scene_, programs_};
  bool has_ended_ = false;
};

}  // namespace

RunResult run_rules_seed(uint64_t seed, const WorkloadOptions& options) {
  return RulesRun(seed, options).run();
}

}  // namespace cairn::rule_sim
