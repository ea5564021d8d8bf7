// Messages between a mount's process and its watchdog (guardian.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/ids.h"
#include "fs/fuse/loop_watch.h"
#include "fs/mount/gate/gate_files.h"
#include "fs/mount/kernel_connection.h"
#include "fs/mount/restart/socket_messages.h"

namespace cairn {

// The mount's side. Sending fails only if the watchdog is gone. Its death also sends a signal, which ends this process.
class GuardianLink {
 public:
  // Takes ownership of `fd`. The watchdog reads `loop`. `memory`: the StateMemory; -1 if this process cannot be
  // replaced.
  GuardianLink(int fd, LoopWatch& loop, int memory) : socket_(fd), loop_(loop), memory_(memory) {}

  LoopWatch& loop() { return loop_; }
  int memory() const { return memory_; }
  // From now until ended_cleanly(), the watchdog acts if this process dies or its loop hangs.
  void mounted(const KernelConnection& connection, int device, GateFiles gate);
  // Another process could continue from now on.
  void ready() { send_message(socket(), "ready"); }
  // It was asked to unmount, so it must not be replaced.
  void ending() { send_message(socket(), "ending"); }
  // The mount is gone, and this process still writes back data. Another mount may be at the mountpoint by now.
  void unmounted() { send_message(socket(), "unmounted"); }
  // Call it whenever the session with the masters is a new one.
  void session(SessionId session) { send_message(socket(), "session " + std::to_string(session.value)); }
  // From now on, no program depends on this process.
  void ended_cleanly() { send_message(socket(), "ended"); }
  // The watchdog needs the status if the kernel holds up the exit.
  void exits(int status) { send_message(socket(), "exits " + std::to_string(status)); }

  // Becomes readable for hear().
  int socket() const { return socket_.fd(); }
  enum class Order : uint8_t { kNone, kHandOver, kWatchdogGone };
  Order hear();
  // This process no longer uses the device and the memory.
  void handed_over() { send_message(socket(), "handed-over"); }

 private:
  OwnedFile socket_;
  LoopWatch& loop_;
  int memory_;
};

// The watchdog's side: the contents of the messages so far.
class GuardianEar {
 public:
  GuardianEar(int fd, std::string mountpoint) : socket_(fd), mountpoint_(std::move(mountpoint)) {}

  // Becomes readable for hear(); -1 once the process has closed it.
  int socket() const { return socket_.fd(); }
  // Reads all waiting messages.
  void hear();
  // Asks the process to make room for its successor.
  void ask_to_hand_over() { send_message(socket(), "hand-over"); }

  struct Heard {
    std::optional<KernelConnection> connection;  // set once the filesystem is mounted
    OwnedFile device;
    GateFiles gate;
    SessionId session;
    bool ready = false;
    bool ending = false;
    bool unmounted = false;
    bool handed_over = false;
    bool ended_cleanly = false;
    int exit_status = 1;
  };
  Heard& heard() { return heard_; }

 private:
  void take(SocketMessage message);

  OwnedFile socket_;
  std::string mountpoint_;
  Heard heard_;
};

}  // namespace cairn
