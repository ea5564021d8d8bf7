// RealWorld: the World of a real process, with one Asio loop. main() creates it, builds the program on it, and calls
// run().
//
// An idle loop polls for up to `poll` before it sleeps, because waking a sleeping core takes about 50 us on a virtual
// machine (bench/micro/loop_bench.cc). It stops polling while this does not pay off.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "common/runtime/task.h"
#include "common/runtime/world.h"

namespace cairn {

struct LoopOptions {
  Duration poll = Duration::zero();  // zero: never poll
  size_t io_threads = 0;             // see Stream::move_to_thread()
};

// Since the start, for benchmarks and metrics.
struct LoopCounters {
  uint64_t sleeps = 0;       // waits in epoll
  uint64_t wake_ups = 0;     // by posts from other threads
  uint64_t poll_hits = 0;    // polls that found work
  uint64_t poll_misses = 0;  // polls that ended in a sleep
};

class RealWorld : public World {
 public:
  static std::unique_ptr<RealWorld> make(LoopOptions options);

  // Runs `main` on the loop until it returns the exit status. Call it only once.
  virtual int run(Task<int> main) = 0;
  // Returns the number of the next SIGINT, SIGTERM or SIGHUP. The first call starts to catch these signals; signals
  // that arrive between calls are queued.
  virtual Task<int> next_signal() = 0;
  // Use this instead if SIGHUP ends the program. It does not catch SIGHUP under `nohup`.
  virtual Task<int> next_stop_signal() = 0;
  virtual LoopCounters loop_counters() const = 0;
  // Makes transport() return this one, which may use plain_transport() (common/tls). Call it before using the network.
  virtual void use_transport(std::unique_ptr<Transport> transport) = 0;
  // The users that may connect to Unix sockets, besides root and the user of this process.
  virtual void allow_unix_users(std::vector<uint32_t> users) = 0;
  // Calls `ready` on the loop whenever `fd` (not owned) is readable, until the returned handle is destroyed; for
  // /dev/fuse. `ready` must read until EAGAIN. It is not called again while it runs.
  class Watch {
   public:
    virtual ~Watch() = default;
  };
  virtual std::unique_ptr<Watch> watch_readable(int fd, std::function<void()> ready) = 0;
};

}  // namespace cairn
