// Reaper frees deleted snapshots and volumes in the background, and what interrupted calls have left. It finds its work
// by the names on the mount, so it continues after a restart.
//
// Its thread runs until the process ends, so neither it nor the constructor's arguments may be destroyed.
#pragma once

#include <condition_variable>
#include <mutex>
#include <set>
#include <string>

#include "fs/csi/controller/snapshots.h"
#include "fs/csi/layout.h"
#include "fs/csi/operation_locks.h"

namespace cairn::csi_driver {

class Reaper {
 public:
  Reaper(const Layout& layout, OperationLocks& locks, Snapshots& snapshots)
      : layout_(layout), locks_(locks), snapshots_(snapshots) {}

  void start();
  // There may be new work. Any thread.
  void wake();

 private:
  [[noreturn]] void run();
  // These return false if work is left. `thorough`: also checks the snapshots that are not marked.
  bool reap_snapshots(bool thorough);
  bool reap_tenants();
  Result<void> reap_volume(const std::string& tenant, const std::string& name);

  const Layout& layout_;
  OperationLocks& locks_;
  Snapshots& snapshots_;
  std::mutex mutex_;
  std::condition_variable woken_;
  std::set<std::string> locked_;  // marked snapshots that only thorough passes try; the thread's own
  bool has_news_ = false;  // guarded by mutex_
};

}  // namespace cairn::csi_driver
