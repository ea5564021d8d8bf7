// LossWitness checks two rules while a mount is silent for long, and afterwards:
//   - a handle that has lost its lock changes nothing and gets no lock, but a new handle does;
//   - no fsync succeeds across a loss that was not reported.
// A holder on that mount locks one file, and leaves unsynced data in another. A rival on another mount may take the
// lock. They use their own files, because the run's history no longer checks a file that may have lost data.
//
// One thread. Its tasks own it, and run on the kernels' nodes.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/sim/sim_world.h"
#include "tests/support/sim_kernel.h"

namespace cairn {

class LossWitness {
 public:
  struct Parts {
    Simulator& simulator;
    SimNode& holder;
    SimNode& rival;
    uint64_t seed = 0;  // also names its files
    Duration silence{};                             // begins when is_ready()
    std::function<void()> replace_process;          // of the holder's mount, soon; or does nothing
    std::function<void(const std::string&)> count;  // notes an event
    std::function<void(const std::string&)> fail;
  };
  // The result expires when both programs have ended.
  static std::weak_ptr<const LossWitness> start(Parts parts);
  bool is_ready() const { return silent_until_ != kNever; }

  explicit LossWitness(Parts parts);

 private:
  using FilePtr = SimKernel::FilePtr;
  static Task<void> hold(std::shared_ptr<LossWitness> self);
  static Task<void> compete(std::shared_ptr<LossWitness> self);
  Task<bool> prepare();
  Task<void> check_changes();
  Task<int> change(uint64_t how);
  Task<void> check_next_lock();
  Task<void> check_sync();
  Task<void> expect_content(std::string path, std::string content, std::string otherwise);
  Task<void> pause();
  SimKernel& kernel() { return *parts_.holder.program<SimKernel>(); }

  const Parts parts_;
  const std::unique_ptr<Random> random_;
  const std::string locked_path_, unsynced_path_;
  SimKernel::Lock lock_;
  FilePtr locked_, unsynced_;  // the holder's
  std::string unsynced_content_;
  TimePoint silent_until_ = kNever;
  bool is_taken_ = false;     // the rival has got the lock
  bool is_replaced_ = false;  // and has synced its content
};

}  // namespace cairn
