// IoThreads: further event loops, each on its own thread, that do the work per byte of busy connections. They hold no
// state of the program (docs/decisions/029-threads.md). Internal to common/runtime, because it includes Asio.
//
// Main loop only. The destructor runs what was posted to the threads, and ends them.
#pragma once

#include <cstddef>
#include <memory>
#include <thread>
#include <vector>

#include "common/runtime/asio_loop.h"

namespace cairn {

class IoThreads {
 public:
  // Starts fewer threads if the system permits no more, or too few open files.
  explicit IoThreads(size_t count);
  ~IoThreads();
  IoThreads(const IoThreads&) = delete;
  IoThreads& operator=(const IoThreads&) = delete;

  // The loop with the fewest connections; null if there are no threads. Keep the pointer as long as the connection
  // uses the loop, but not longer than this object exists.
  std::shared_ptr<AsioLoop> take();

 private:
  struct Thread {
    std::shared_ptr<AsioLoop> loop;
    bool ends = false;  // only for this thread
    std::thread thread;
  };

  std::vector<std::unique_ptr<Thread>> threads_;
};

}  // namespace cairn
