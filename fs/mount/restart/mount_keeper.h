// MountKeeper is a process outside the mount that has a copy of its MountFiles, so that the mount also survives the end
// of its watchdog: systemd with its file descriptor store, or `cairn hold` (holder.h).
//
// For the watchdog, and for `cairn mount` before it has one.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "fs/mount/restart/succession.h"

namespace cairn {

class MountKeeper {
 public:
  // `where`: "systemd", or the socket of `cairn hold`. `connection`: from the previous watchdog, or -1.
  static std::unique_ptr<MountKeeper> make(const std::string& where, std::string mountpoint, int connection);
  virtual ~MountKeeper() = default;

  struct Offer {
    MountFiles files;     // belong to the caller
    bool served = false;  // another watchdog still has the mount
    bool standby = false;  // that is the standby of `cairn hold`
  };
  // No value: it has no mount for this mountpoint.
  virtual Result<std::optional<Offer>> look() = 0;
  // Waits until no other watchdog has the mount. Returns whether the previous one has handed it over. A
  // standby does not wait, and displaces no watchdog.
  virtual Result<bool> claim(bool /*as_standby*/) { return false; }

  // `is_new`: the keeper does not have them yet. They must stay open until release().
  virtual void keep(const MountFiles& files, bool is_new) = 0;
  // The mount's process is ready. `arguments`: with which a standby can continue the mount.
  virtual void set_standby(const std::vector<std::string>& /*arguments*/) {}
  // The mount has ended.
  virtual void release(const MountFiles& files) = 0;

  // Whether SIGTERM leaves the mount to the keeper, instead of unmounting it.
  virtual bool outlasts_stop() const { return false; }
  // To poll for is_claimed(); -1: none.
  virtual int connection() const { return -1; }
  // Whether another watchdog waits for the mount. Call it at least once per second.
  virtual bool is_claimed() { return false; }
  // The process has handed the mount over, and this watchdog ends.
  virtual void leave() {}
};

}  // namespace cairn
