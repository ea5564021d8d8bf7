// DirectoryOffers: decides when a session should get a directory's exclusive lease, to change names there without
// asking (docs/decisions/009-journals.md). There are two ways:
// 1. with its second change of names in a row within 5 s
// 2. when it creates the directory, or finds it unused in a parent that it holds exclusively
// When another session asks for a directory, the second way pauses for it and for new directories in it. The pause is
// 5 s, and doubles up to 5 min if that happens again soon.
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

  // The session has changed names in the directory. Returns true if it should get the exclusive lease, provided that no
  // other session has a lease.
  bool changed(SessionId session, InodeId directory, uint64_t now_ms);
  // Another session has asked for a directory that was held exclusively.
  void taken_back(InodeId directory, uint64_t now_ms);
  // Whether that was recently, so that the directory is not offered before its names change.
  bool is_shared(InodeId directory, uint64_t now_ms) const;
  // Call this regularly.
  void expire(uint64_t now_ms);
  void clear() { known_.clear(); }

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
