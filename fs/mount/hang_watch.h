// HangWatch is the watchdog's view of the event loop of the mount's process. It counts looks instead of time: there are
// none while the machine sleeps or has no processor to spare. A process that was stopped by a signal or is held by a
// debugger does not count as hanging. A loop that is ready to run is charged only the processor time of its process.
#pragma once

#include <cstdint>
#include <string>
#include <sys/types.h>

#include "fs/fuse/loop_watch.h"

namespace cairn {

class HangWatch {
 public:
  static constexpr Duration kLookPeriod = std::chrono::seconds(1);

  // After `looks_until_logged` looks without a pass of the loop, logs where it is stuck, and which requests wait.
  HangWatch(LoopWatch& loop, pid_t process, std::string mountpoint, int looks_until_logged)
      : loop_(loop), process_(process), mountpoint_(std::move(mountpoint)), looks_until_logged_(looks_until_logged) {}

  // Call it every kLookPeriod. Returns the number of looks since the loop last ran.
  int look();
  int still() const { return static_cast<int>(still_ / kLookPeriod); }
  // The process has crashed, and writes a core dump. As of the last look.
  bool is_dumping() const { return dumping_; }

 private:
  void log_where_it_stands(const std::string& status);

  LoopWatch& loop_;
  const pid_t process_;
  const std::string mountpoint_;
  const int looks_until_logged_;
  uint64_t passes_ = 0;
  Duration processor_time_{};  // of the process, at the last look
  Duration still_{};
  bool dumping_ = false;
};

}  // namespace cairn
