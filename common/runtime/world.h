// World: everything that a process, real or simulated, needs from outside. main() passes it down. It outlives
// everything built on it.
#pragma once

#include <memory>
#include <string>

#include "common/base/metrics.h"
#include "common/base/random.h"
#include "common/runtime/blocking_pool.h"
#include "common/runtime/clock.h"
#include "common/runtime/disk.h"
#include "common/runtime/executor.h"
#include "common/runtime/transport.h"

namespace cairn {

class World {
 public:
  virtual ~World() = default;
  virtual Executor& executor() = 0;
  virtual Clock& clock() = 0;
  virtual Random& random() = 0;
  virtual Disk& disk() = 0;
  virtual Transport& transport() = 0;
  // Never uses TLS; for what other programs read, such as /metrics.
  virtual Transport& plain_transport() { return transport(); }
  virtual Metrics& metrics() = 0;
  virtual std::unique_ptr<BlockingPool> make_pool(std::string name, size_t threads) = 0;
  // A text that changes when the machine restarts, but not when the process does (/proc/sys/kernel/random/boot_id).
  virtual std::string boot_id() = 0;
  // Like boot_id(), but also the same in all containers of a machine.
  virtual std::string machine_id() { return boot_id(); }
  // The machine's name, for people. Empty if it has none.
  virtual std::string host_name() { return {}; }
};

}  // namespace cairn
