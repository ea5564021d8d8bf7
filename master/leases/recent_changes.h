// RecentChanges records when inodes were last changed, in a fixed number of hash slots. So it may report a change of
// an unrelated inode, but misses none. Times are values of the LeaseTable's counter. Pure.
#pragma once

#include <bit>
#include <cstdint>
#include <vector>

#include "common/base/check.h"
#include "common/base/ids.h"

namespace cairn {

class RecentChanges {
 public:
  explicit RecentChanges(size_t slots) : slots_(slots) { CHECK(std::has_single_bit(slots)); }

  void add(InodeId inode, SessionId by, uint64_t at) {
    Slot& slot = slots_[index_of(inode)];
    if (slot.who != by) slot = {.last_other = slot.last, .who = by};
    slot.last = at;
  }
  bool any_since(InodeId inode, uint64_t at) const { return slots_[index_of(inode)].last > at; }
  bool by_others_since(InodeId inode, SessionId session, uint64_t at) const {
    const Slot& slot = slots_[index_of(inode)];
    return (slot.who == session ? slot.last_other : slot.last) > at;
  }

 private:
  // The last change, which `who` has made, and the last one by any other session.
  struct Slot {
    uint64_t last = 0;
    uint64_t last_other = 0;
    SessionId who;
  };
  // Uses the upper half: the hash is a product, so its lower bits depend only on the inode's lower bits.
  size_t index_of(InodeId inode) const { return (std::hash<InodeId>()(inode) >> 32) & (slots_.size() - 1); }

  std::vector<Slot> slots_;
};

}  // namespace cairn
