// TestWorld: lets the same tests run on the operating system and in the simulator.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "common/runtime/task.h"
#include "common/runtime/world.h"
#include "tests/support/patience.h"

namespace cairn {

class TestWorld {
 public:
  virtual ~TestWorld() = default;
  virtual World& world() = 0;
  // Runs the task until it returns.
  virtual void run(Task<void> body) = 0;
  // An address to listen on, which no other test uses.
  virtual std::string listen_address() = 0;
  virtual bool simulated() const { return false; }
  // A time limit that the test must not reach. It is `exact` in the simulator, and generous in real time.
  Duration patience(Duration exact) const { return simulated() ? exact : Duration(kTestPatience); }
};

std::unique_ptr<TestWorld> make_real_test_world();  // TCP
std::unique_ptr<TestWorld> make_unix_test_world();  // Unix sockets
std::unique_ptr<TestWorld> make_tls_test_world();   // TCP with TLS; both ends are chunkservers
std::unique_ptr<TestWorld> make_sim_test_world();   // one simulated node that connects to itself

}  // namespace cairn
