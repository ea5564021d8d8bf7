#include "tests/sim/silence/silence_run.h"

#include <algorithm>
#include <deque>
#include <vector>

#include "tests/sim/silence/job.h"
#include "tests/sim/silence/shared_files.h"
#include "tests/support/check_machine.h"

namespace cairn::silence {

using namespace std::chrono_literals;

namespace {

constexpr uint32_t kStepsPerRound = 20;

// Each round has one outage, and ends with a check of everything.
class SilenceRun {
 public:
  SilenceRun(uint64_t seed, const WorkloadOptions& options) : scene_(seed, options) {
    for (size_t mount = 1; mount < scene_.mounts.size(); ++mount) {
      readers_.push_back(mount);
      jobs_.emplace_back(scene_, mount);
    }
  }
  // An open file refers to its kernel, and a kernel's tasks refer to this object. So they end in this order.
  ~SilenceRun() {
    shared_.drop_files();
    for (Job& one : jobs_)
      one.drop_files();
    for (size_t mount = 0; mount < scene_.mounts.size(); ++mount) {
      for (SimNode* node : {&cluster_.mount_node(mount), &cluster_.kernel_node(mount)}) {
        if (node->running()) node->crash(Crash::kProcess);
      }
    }
  }

  RunResult run() {
    scene_.start();
    if (scene_.ok()) start_programs();
    for (uint32_t step = 0; step < scene_.options.operations && scene_.ok(); step += kStepsPerRound) {
      begin_round();
      const bool is_total = random_.chance(1, 4) && scene_.grace > 5min;
      if (scene_.options.faults != 0 && scene_.ok()) is_total ? silence_all() : silence_some();
      end_round();
    }
    if (const std::optional<size_t> leader = cluster_.leading_master(); leader && scene_.ok()) {
      const std::string errors = testing::errors_of(testing::check_machine(cluster_.master_server(*leader)->machine()));
      if (!errors.empty()) scene_.fail("fsck: " + errors);
    }
    RunResult& result = scene_.result;
    result.masters = cluster_.masters();
    result.trace_hash = cluster_.simulator().trace_hash();
    result.events = cluster_.simulator().events();
    result.simulated = scene_.now().time_since_epoch() - 1000s;
    return result;
  }

 private:
  Job& job(size_t mount) { return jobs_[mount - 1]; }
  void complete(size_t mount, Task<void> task) { scene_.complete(cluster_.kernel_node(mount), std::move(task)); }

  void start_programs() {
    complete(kChanger, shared_.prepare());
    cluster_.kernel_node(kChanger).spawn(shared_.change_forever());
    for (const size_t mount : readers_) {
      scene_.complete(cluster_.mount_node(kChanger), job(mount).prepare());
      complete(mount, shared_.open_mapping(mount));
      complete(mount, job(mount).append());
      cluster_.kernel_node(mount).spawn(job(mount).run());
      cluster_.kernel_node(mount).spawn(shared_.read_forever(mount));
    }
  }

  void begin_round() {
    shared_.draw_habits();
    for (Job& one : jobs_)
      one.is_idle = random_.chance(1, 2);
    scene_.rests = false;
    scene_.run_for(scene_.some(6s));
    for (const size_t mount : readers_) {
      if (random_.chance(1, 2)) complete(mount, shared_.store(mount));
    }
  }

  void end_round() {
    scene_.wait_calm();
    rest();
    for (const size_t mount : readers_) {
      complete(mount, job(mount).append());
      complete(mount, shared_.sync_stores(mount));
    }
    for (const size_t mount : readers_) {
      const bool may_be_fenced = scene_.mounts[mount].failed_write_backs > 0;
      complete(kChanger, shared_.check_stores(mount));
      if (may_be_fenced) complete(mount, shared_.open_mapping(mount));
      wait_until_saved(mount);
      scene_.mounts[mount].may_lose = false;
      complete(kChanger, job(mount).check());
    }
    scene_.mounts[kChanger].has_time_since = scene_.now();
    scene_.had_election = false;
  }

  void wait_until_saved(size_t mount) {
    const auto is_done = [&] {
      return scene_.mounts[mount].process && cluster_.file_system(mount)->backlog().size == 0;
    };
    if (scene_.mounts[mount].losses > 0 && !scene_.run_until(is_done, 30s)) scene_.fail("lost files are not saved");
  }

  void rest() {
    scene_.rests = true;
    scene_.wait_idle();
  }

  // ---------------------------------------------------------------- outages

  Duration some_length() {
    const uint64_t kind = random_.below(8);
    if (kind < 2) return kSessionTime - 3s + scene_.some(5s);
    return kind < 7 ? kSessionTime + scene_.some(35s) : 1min + scene_.some(2min);
  }

  void begin_silence(size_t mount, uint64_t kinds = 5) {
    if (shared_.may_write_pages(mount)) scene_.mounts[mount].may_lose = true;
    scene_.begin_silence(mount, static_cast<Silence>(random_.below(kinds)));
  }

  void end_silence(size_t mount) {
    Scene::Mount& state = scene_.mounts[mount];
    if (scene_.now() + kSessionTime > state.silent_since + scene_.grace) state.may_lose = true;
    if (shared_.may_write_pages(mount)) state.may_lose = true;  // its recall may be overdue before they are written
    if (mount != kChanger) job(mount).interrupt_need();
    shared_.draw_habits();
    scene_.end_silence(mount);
  }

  // The new leader must know what the silent mounts hold before the others can work.
  void elect_with_needs(const std::vector<size_t>& silent) {
    for (const size_t mount : silent)
      scene_.mounts[mount].may_lose = true;
    scene_.elect();
  }

  void replace_process(size_t mount) {
    scene_.mounts[mount].dies = true;
    scene_.mounts[mount].may_lose = true;
  }

  // Often while the mount answers the recalls that it has missed.
  void fall_silent_again(size_t mount) {
    const auto recalls = [&] {
      return cluster_.mount_node(mount).metrics().counter("cairn_client_recalls_total", "").value();
    };
    const double before = recalls();
    scene_.run_until([&] { return recalls() != before; }, 5s);
    scene_.run_for(scene_.some(random_.chance(1, 2) ? Duration(2ms) : 50ms));
    // It may be writing its stores. And the grace time may still count from its first silence.
    if (shared_.has_stores(mount) || scene_.grace < 5min) scene_.mounts[mount].may_lose = true;
    begin_silence(mount);
    scene_.run_for(scene_.some(25s));
    end_silence(mount);
  }

  void silence_some() {
    std::vector<size_t> silent = readers_;
    while (silent.size() > 1 && random_.chance(1, 2))
      silent.erase(silent.begin() + static_cast<ptrdiff_t>(random_.below(silent.size())));
    const size_t chosen = silent[random_.below(silent.size())];
    const uint64_t plot = random_.below(14);
    if (plot == 0) elect_with_needs(silent);
    for (const size_t mount : silent) {
      scene_.run_for(scene_.some(1s));
      begin_silence(mount);
    }
    const Duration length = some_length(), first_part = scene_.some(length);
    scene_.run_for(first_part);
    if (plot == 1) elect_with_needs(silent);
    if (plot == 2) replace_process(chosen);
    if (plot >= 3 && plot <= 6) {
      cluster_.kernel_node(kChanger).spawn(job(chosen).need());
      if (random_.chance(2, 3)) scene_.run_for(2 * kSessionTime);  // longer than a need may wait
    }
    scene_.run_for(length - first_part);
    if (plot == 7 || plot == 8) {  // without other requests, the sessions can survive this
      rest();
      scene_.run_for(1s);
      elect_with_needs(silent);
    }
    for (const size_t mount : silent) {
      end_silence(mount);
      if (plot == 9 || plot == 10) fall_silent_again(mount);
      scene_.run_for(scene_.some(1s));
    }
    if (plot == 11) elect_with_needs(silent);
    if (plot == 12) replace_process(chosen);
    scene_.rests = false;
  }

  // As behind a switch that restarts. Some mounts may have missed changes before.
  void silence_all() {
    constexpr uint64_t kTwoWayKinds = 3;
    const size_t first = readers_[random_.below(readers_.size())];
    if (random_.chance(2, 3)) {
      begin_silence(first, kTwoWayKinds);
      scene_.wait_calm();
      scene_.run_for(scene_.some(10s));
    }
    rest();  // a recall of an exclusive lease that is under way would be a need
    std::vector<size_t> silent = readers_;
    silent.push_back(kChanger);
    for (const size_t mount : silent) {
      if (!scene_.mounts[mount].is_silent) begin_silence(mount, kTwoWayKinds);
    }
    scene_.rests = false;
    if (random_.chance(1, 2)) {
      scene_.run_for(5s + scene_.some(15s));  // the last requests have timed out
      scene_.elect();
    }
    scene_.wait_calm();  // a mount that returns before its lapse is an ordinary asker
    scene_.run_for(some_length() - kSessionTime);
    while (!silent.empty()) {
      std::swap(silent[random_.below(silent.size())], silent.back());
      end_silence(silent.back());
      silent.pop_back();
      scene_.run_for(scene_.some(1500ms));
    }
  }

  Scene scene_;
  SimCluster& cluster_ = scene_.cluster;
  Random& random_ = *scene_.random;
  SharedFiles shared_{scene_};
  std::vector<size_t> readers_;  // all mounts except the changer's
  std::deque<Job> jobs_;
};

}  // namespace

RunResult run_silence_seed(uint64_t seed, const WorkloadOptions& options) {
  return SilenceRun(seed, options).run();
}

}  // namespace cairn::silence
