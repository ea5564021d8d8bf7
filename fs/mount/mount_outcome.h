// MountOutcome tells `cairn umount` whether a mount's process has written everything. The log cannot do that: it may
// go to the journal or to a full disk. The outcome is an anonymous file of that process. The command opens it through
// /proc while the process runs, and reads it afterwards.
//
// Any thread.
#pragma once

#include <optional>
#include <string>
#include <sys/types.h>

#include "common/runtime/owned_file.h"

namespace cairn {

class MountOutcome {
 public:
  // For the mount's process.
  static MountOutcome create();
  // None: the process has ended, or may not be inspected.
  static std::optional<MountOutcome> of_process(pid_t process);

  // `unwritten` describes what was lost; empty: nothing. Call it once.
  void set(const std::string& unwritten) const;
  // None: the process has not called set().
  std::optional<std::string> get() const;

 private:
  explicit MountOutcome(int fd) : file_(fd) {}

  OwnedFile file_;
};

}  // namespace cairn
