// BusyTrees finds the trees in which another mount changes names while programs here use them. The kernel gets no
// timeouts for names in such a tree, so that the writer does not wait for a timeout in each directory.
//
// A collision is the recall of a name in a directory that is in use here. A busy tree is the smallest one that contains
// a collision and one just before. So it grows and shrinks with the writer's work, and other trees keep their timeouts.
//
// Pure: time arrives as an argument. Event-loop thread only. Its size is bounded.
#pragma once

#include <functional>
#include <utility>

#include <boost/unordered/unordered_flat_map.hpp>

#include "common/base/ids.h"
#include "common/runtime/clock.h"

namespace cairn {

class BusyTrees {
 public:
  // Returns 0 for the mount's root, and if the parent is unknown.
  using ParentOf = std::function<InodeId(InodeId)>;

  explicit BusyTrees(ParentOf parent_of) : parent_of_(std::move(parent_of)) {}

  // `waits`: the recalled name has a timeout that is still running.
  void collided(InodeId directory, bool waits, TimePoint now);
  bool contains(InodeId directory, TimePoint now) const;

 private:
  struct Tree {
    TimePoint collided = TimePoint::min();  // the last time
    TimePoint busy_until{};
  };
  void guess_around(InodeId top, TimePoint now);
  void make_busy(InodeId top, TimePoint until);

  ParentOf parent_of_;
  boost::unordered_flat_map<InodeId, Tree, std::hash<InodeId>> trees_;  // by top directory
  TimePoint any_busy_until_{};
  int guessed_levels_ = 0;
  TimePoint guessed_until_{};
};

}  // namespace cairn
