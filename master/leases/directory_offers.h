// DirectoryOffers: decides when a session should get a directory's exclusive lease, to change names there without
// asking (docs/decisions/009-journals.md). There are two ways:
// 1. with its second change of names in a row within 5 s
// 2. when it creates the directory, or looks it up or lists it in a parent that it holds exclusively
// Both require that no other session has a lease on the directory. After taken_back(), the second way pauses for the
// directory and for new directories in it. The caller checks is_shared() and grants the lease.
//
// Pure: time (milliseconds of the leader's boot clock) is an argument. Loop thread only. Bounded: when the table is
// full, changed() and is_shared() return false for further directories. These are offered only in the second way, and
// without a pause.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "common/base/ids.h"

namespace cairn {

class DirectoryOffers {
 public:
  explicit DirectoryOffers(size_t directories_max = 100'000) : directories_max_(directories_max) {}

  // Records a change of names. Returns true if the first way applies, even during a pause. The caller reports only
  // changes within one directory after which the session was granted a shared lease on it.
  bool changed(SessionId session, InodeId directory, uint64_t now_ms);
  // Call this when a session needs a directory that another one holds exclusively. Starts a pause of 5 s. If the last
  // pause ended less than its own length ago, the new one is twice as long, up to 5 min. No effect during a pause.
  void taken_back(InodeId directory, uint64_t now_ms);
  // True during a pause. Unrelated to shared leases.
  bool is_shared(InodeId directory, uint64_t now_ms) const;
  // Call this regularly.
  void expire(uint64_t now_ms);

 private:
  struct Known {
    SessionId last;  // the last session that changed names
    uint64_t changed_ms = 0;
    uint64_t free_ms = 0;  // the end of the pause
    uint64_t pause_ms = 0;
  };
  Known* find(InodeId directory);

  size_t directories_max_;
  std::unordered_map<InodeId, Known> known_;
};

}  // namespace cairn
