// CallerInfo reads from /proc what the kernel knows about a thread that waits for this mount: pending signals,
// capabilities and ids. The signals show whether the thread is being killed, because FUSE reports only that a signal
// arrived, not which one. Stateless.
//
// A thread of the kernel has neither ids nor capabilities here. /proc shows it as root, even while it acts for another
// user, as the threads of the NFS server do.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn {

enum class CallerState {
  kWaits,        // no signal, or one that it handles and survives (timers, children, ...)
  kAskedToStop,  // a pending SIGINT, SIGTERM, SIGQUIT or SIGHUP that it handles, or that dumps core; or a suspend
  kKilled,       // it exits as soon as it has an answer, without seeing it; or it has exited
};

enum class Fate {
  kLives,  // or /proc does not show it
  kIsBeingKilled,
  kHasEnded,
};

class CallerInfo {
 public:
  // Reads a file of a thread in /proc (KernelDevice::about()).
  using About = std::function<std::string(int thread, const char* file)>;
  explicit CallerInfo(About about) : about_(std::move(about)) {}

  // Whether the thread has this capability now (capabilities(7)). Capabilities in another user namespace do not count:
  // everyone can have all of them there, and they say nothing about our users. False if unknown.
  bool has_capability(int thread, int capability) const;
  // The same for a file with this owner and group. A capability in another user namespace counts if both are mapped
  // there.
  bool has_capability_for(int thread, int capability, uint32_t uid, uint32_t gid) const;
  // The ids that count for file access (credentials(7)), numbered as in this process. None if /proc does not show
  // them.
  struct Identity {
    uint32_t uid = 0, gid = 0;
    std::vector<uint32_t> groups;  // supplementary groups
    uint32_t process = 0;          // the id of the thread's process; 0: unknown
  };
  std::optional<Identity> identity(int thread) const;
  // An unknown thread (0) counts as kAskedToStop.
  CallerState state(int thread) const;
  // Whether the thread is exiting or has exited, and will not see an answer. False if unknown.
  bool is_ending(int thread) const;
  // For a thread or process about which the kernel has reported no signal.
  Fate fate(int thread) const;

 private:
  std::string status_of(int thread) const { return about_(thread, "status"); }
  bool is_effective(int thread, int capability) const;
  bool has_our_users(int thread) const;
  bool is_mapped(int thread, const char* map, uint32_t id) const;

  About about_;
};

// These parse /proc/THREAD/status.
CallerState caller_state_of(std::string_view status);
bool is_ending_by(std::string_view status);
Fate fate_of(std::string_view status);
bool is_kernel_thread(std::string_view status);
std::optional<CallerInfo::Identity> identity_in(std::string_view status);
// Parses /proc/THREAD/syscall. False only if the thread certainly makes another call than a rename.
bool may_rename_by(std::string_view call);
// Likewise. True if the thread writes to a file, false if it calls ftruncate(2), and otherwise none.
std::optional<bool> is_writing_by(std::string_view call);
// Likewise. True if the thread certainly reads from a file, and so does not wait for a page of a mapping.
bool is_reading_by(std::string_view call);

}  // namespace cairn
