// Remounts is the watchdog's side of `cairn remount`. The command sends its own executable. That program must first
// show that it can read the mount's state and reach the masters. Only then does the mount's process have to leave.
//
// For the watchdog's loop: poll descriptor(), and then call step().
#pragma once

#include <optional>
#include <string>
#include <sys/types.h>
#include <vector>

#include "fs/mount/restart/succession.h"

namespace cairn {

class Remounts {
 public:
  // `arguments`: those of `cairn mount`, with the program's name.
  Remounts(OwnedFile listener, std::string path, std::vector<std::string> arguments, const MountFiles& files);
  Remounts(const Remounts&) = delete;
  Remounts& operator=(const Remounts&) = delete;
  ~Remounts();

  struct Request {
    OwnedFile requester;  // waits for "done MILLISECONDS" or "failed REASON"
    OwnedFile program;
  };
  int descriptor() const;
  // Returns a request whose program has passed its check.
  std::optional<Request> step();

 private:
  Result<void> begin_check();
  std::optional<Request> read_check();
  void stop_check();
  void refuse(const std::string& reason);

  OwnedFile listener_;
  std::string path_;
  std::vector<std::string> arguments_;
  MountFiles files_;
  Request request_;  // one at a time
  TimePoint deadline_{};
  pid_t check_ = 0;
  OwnedFile output_;  // of the check
  std::string printed_;
};

// Sends this program to the watchdog at `socket`, and waits until it serves the mount. Returns how long no process did.
// kUnavailable: the watchdog has not taken the request, for example because it was replacing the process itself.
Result<Duration> request_remount(const std::string& socket);

}  // namespace cairn
