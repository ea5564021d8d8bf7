// Tallies counts calls by user, program, directory and file, separately for each Viewer.
//
// A call only adds to the sum of its thread and inode. These sums reach the viewers' tables in batches, so the cost of
// a call does not depend on the number of viewers. Event-loop thread only.
#pragma once

#include <map>
#include <string>
#include <utility>

#include <boost/unordered/unordered_flat_map.hpp>

#include "fs/fuse/activity/heavy_keys.h"
#include "fs/fuse/activity/programs.h"
#include "fs/fuse/activity/viewer.h"

namespace cairn {

class Tallies {
 public:
  Tallies(KernelInodes& inodes, Programs& programs) : inodes_(inodes), programs_(programs) {}

  bool empty() const { return tallies_.empty(); }
  void add(uint32_t thread, InodeId inode, const Load& load, TimePoint now) {
    const auto found = sums_.find({thread, inode.value});
    (found == sums_.end() ? new_sum(thread, inode, now) : found->second).load += load;
  }
  // The viewer's counts since its previous request; incomplete for its first one. kBusy: too many viewers.
  Result<ActivityReply> take(const Viewer& viewer, TimePoint now);
  // Stops counting for viewers that no longer ask.
  void expire(TimePoint now);

 private:
  struct Sum {
    Load load;
    ProgramRef program;
    InodeId directory;    // the inode itself, or its parent
    bool shared = false;  // see CallPlace
  };
  struct Tally {
    TimePoint began{};
    TimePoint asked{};
    Load total;
    HeavyKeys<uint32_t> users;
    HeavyKeys<std::string> programs;
    HeavyKeys<InodeId> directories;
    HeavyKeys<InodeId> files;
    ActivityReply last;
  };
  Sum& new_sum(uint32_t thread, InodeId inode, TimePoint now);
  void pass_on_sums();
  void add_sums(const Viewer& viewer, Tally& tally);

  KernelInodes& inodes_;
  Programs& programs_;
  boost::unordered_flat_map<std::pair<uint32_t, uint64_t>, Sum> sums_;  // by thread and inode
  std::map<Viewer, Tally> tallies_;
};

}  // namespace cairn
