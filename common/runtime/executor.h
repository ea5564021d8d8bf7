// Executor: an event loop that runs functions one after the other on one thread.
//
// The state of a component is used only on its loop; this is the threading rule of the whole project. Blocking work
// runs on a BlockingPool, and returns its result with post().
#pragma once

#include <functional>

#include "common/runtime/causes.h"

namespace cairn {

class Executor {
 public:
  virtual ~Executor() = default;
  // Runs `fn` on the loop, after everything posted before, never inside this call. Thread-safe.
  virtual void post(std::move_only_function<void()> fn) = 0;
  // True on the loop's own thread.
  virtual bool on_loop() const = 0;
  Causes& causes() { return causes_; }

 private:
  Causes causes_;
};

}  // namespace cairn
