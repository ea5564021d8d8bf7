// SimulatedLoop is a World in simulated time, for tests of code with timers. It must outlive all that use its World.
#pragma once

#include <gtest/gtest.h>
#include <utility>

#include "common/sim/sim_world.h"

namespace cairn {

class SimulatedLoop {
 public:
  SimulatedLoop() { node_.start(); }

  World& world() { return node_; }
  // Runs the task until it returns.
  void run(Task<void> body) {
    done_ = false;
    node_.spawn(run_to_end(std::move(body)));
    EXPECT_TRUE(simulator_.run_until([this] { return done_; }, 600s)) << "the test hangs";
  }

 private:
  Task<void> run_to_end(Task<void> body) {
    co_await std::move(body);
    done_ = true;
  }

  Simulator simulator_{1};
  SimNode& node_ = simulator_.add_node("mount");
  bool done_ = false;
};

}  // namespace cairn
