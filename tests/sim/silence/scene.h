// Scene is the cluster of `cairn_sim --silence`: it makes the faults, and knows which errors, delays and lost sessions
// they cause. One thread. Crash the nodes before destroying the objects that their tasks use.
#pragma once

#include <deque>
#include <functional>
#include <initializer_list>
#include <list>
#include <memory>
#include <string>

#include "tests/sim/random_workload.h"
#include "tests/support/sim_kernel_mount.h"

namespace cairn::silence {

inline constexpr size_t kChanger = 0;  // this mount is only silent with all others, and never loses its session
inline constexpr Duration kSessionTime = std::chrono::seconds(10);

enum class Silence { kCable, kStop, kNoMasters, kUnheard, kDeaf };

class Scene {
 public:
  Scene(uint64_t seed, const WorkloadOptions& options);

  struct Mount {
    KernelMount* process = nullptr;  // null while it is being replaced
    SessionId session;
    bool is_silent = false;
    bool has_lapsed = false;
    bool dies = false;  // at its next message
    TimePoint silent_since{};
    TimePoint returned_at{};
    TimePoint has_time_since{};  // its cached pages are current from then on; kNever: not known yet
    TimePoint timed_out_at{};
    Duration patience{};    // calls that meet its last silence may fail after so long
    bool may_lose = false;  // its session, in this round
    uint64_t losses = 0;    // of sessions
    uint64_t failed_write_backs = 0;
  };
  struct Call {
    size_t mount = 0;
    std::string what;
    TimePoint begin{};
  };
  using CallRef = std::list<Call>::iterator;

  void start();
  bool ok() const { return result.failure.empty(); }
  void fail(const std::string& why);
  void tell(const std::string& line);
  void count(const std::string& name) { ++result.counts[name]; }
  TimePoint now() { return cluster.simulator().now(); }
  Duration some(Duration most) { return Duration(1 + random->below(most.count())); }
  SimKernel& kernel(size_t mount) { return *cluster.kernel_node(mount).program<SimKernel>(); }

  // ---- these run the simulation, and check sessions and the duration of calls
  void run_for(Duration time);
  bool run_until(const std::function<bool()>& condition, Duration limit);
  // Runs a task on the node until it ends.
  void complete(SimNode& node, Task<void> task);
  // Until no call is under way. Set `rests` first.
  void wait_idle();
  void wait_calm() { run_for(calm_at_ - now()); }
  // Replaces the leader, or restarts the only master.
  void elect();

  // ---- faults
  void begin_silence(size_t mount, Silence kind);
  void end_silence(size_t mount);

  // ---- for programs
  // Waits before a program's next call, and for as long as `rests` is set.
  Task<void> pause(size_t mount);
  CallRef begin(size_t mount, std::string what);
  // Returns whether the call has succeeded. Fails the run for an error that is neither expected nor a timeout.
  bool end(CallRef call, int error, std::initializer_list<int> expected = {});
  // EIO if the mount may report the loss of a session, else 0.
  int loss_error(size_t mount) const;
  // A call that began then, and needs a valid session, has succeeded.
  void has_time(size_t mount, TimePoint since);

  const WorkloadOptions& options;
  const std::unique_ptr<Random> random;
  const Duration grace;
  RunResult result;
  bool had_election = false;  // in this round
  bool rests = true;          // programs begin no calls
  std::deque<Mount> mounts;
  std::deque<SimWatchdog> watchdogs;
  SimCluster cluster;

 private:
  SimClusterOptions cluster_options(uint64_t seed);
  void disturb(Duration time);
  void watch();
  void watch_session(size_t index);

  std::list<Call> calls_;
  TimePoint calm_at_{};  // from then on, no call on a connected mount waits for a fault
};

}  // namespace cairn::silence
