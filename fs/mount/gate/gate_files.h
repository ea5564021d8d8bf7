// The descriptors that keep a sync gate (sync_gate.h) alive while no process serves it. Any thread.
//
// Closing a loop device can wait for the gate: for its dirty page, or for a `sync` that has locked the device. A killed
// process closes its descriptors in no defined order, so it could wait for a connection that only it keeps open.
// Therefore the device travels in an *envelope*: a socket with one unread message. The kernel closes the descriptors in
// such a message only after all others of the process.
#pragma once

#include <chrono>

#include "common/base/result.h"
#include "common/runtime/owned_file.h"

namespace cairn {

// The longest time for which a gate blocks `sync` without progress. After 90 s, systemd gives up an unmount, and sends
// SIGTERM to the mount's process.
inline constexpr std::chrono::seconds kGateWaitMax{60};

// Does not own them. A process with the connection must also have the envelope.
struct GateFiles {
  int connection = -1;  // /dev/fuse of the loop device's backing file
  int envelope = -1;

  struct Contents {
    OwnedFile device;
    OwnedFile abort;  // the connection's control file
  };
  struct OpenEnvelope {
    OwnedFile envelope;
    OwnedFile opening;
  };
  static Result<OpenEnvelope> make_envelope();
  static Result<void> enclose(int opening, int device, int abort);
  // Returns copies. They must be closed before the envelope.
  Contents contents() const;

  explicit operator bool() const { return connection >= 0 && envelope >= 0; }
  // Whether a request of the kernel is unread.
  bool is_awaited() const;
  // Ends the connection, so that nothing waits for the gate any more.
  void abort() const;
  void close();
};

}  // namespace cairn
