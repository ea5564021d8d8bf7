// Succession: what a watchdog passes on when it replaces the mount's process. It executes `cairn mount` again, with the
// same options and with this as text (--take-over). The program may belong to another release, so keys are only added.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "fs/mount/gate/gate_files.h"
#include "fs/mount/restart/socket_messages.h"

namespace cairn {

// The descriptors that keep a mount alive. Does not own them.
struct MountFiles {
  int device = -1;                     // /dev/fuse
  int memory = -1;                     // StateMemory
  std::array<int, 2> control{-1, -1};  // KernelConnection::Files
  uint32_t device_number = 0;
  GateFiles gate = {};  // only with the control files

  std::array<int, 6> all() const { return {device, memory, control[0], control[1], gate.connection, gate.envelope}; }
  // From a message with all(), without those that are missing.
  static MountFiles take(std::vector<OwnedFile> files, uint32_t device_number);
  // False once the kernel has ended the connection.
  bool connected() const;
  void close();
};

struct Succession {
  // After this many failed starts in a row, a process does not rely on the state any more, and opens a new session.
  static constexpr uint32_t kFailedStartsTrusted = 6;
  static constexpr uint32_t kFailedStartsMax = 10;

  MountFiles files;
  std::string reason;
  bool planned = false;    // a remount
  bool own_fault = false;  // the previous process has crashed or hung
  uint32_t failed_starts = 0;
  TimePoint since{};          // when the previous process was found dead
  SessionId session;          // its last one, if known
  int previous_program = -1;  // to return to if the process of a remount fails
  int requester = -1;         // `cairn remount`, which waits for the outcome
  int keeper = -1;            // the connection to `cairn hold`
  int credentials = -1;       // kept_credentials.h
  int mount_namespace = -1;   // open_mount_namespace()

  std::vector<int> descriptors() const;
};

std::string to_text(const Succession& succession);
Result<Succession> parse_succession(std::string_view text);

// How a mount's process has ended.
struct Death {
  bool own_fault = false;
  bool was_ready = false;
  Duration worked{};  // after it was ready
};
// The number of failed starts in a row, with this process. `before`: without it.
uint32_t count_failed_starts(uint32_t before, const Death& death);
// How long to wait before the next start, so that a passing cause does not use up all attempts. The trusted ones fit
// into the 7 s for which the session lasts.
Duration pause_before_start(uint32_t failed_starts);

}  // namespace cairn
