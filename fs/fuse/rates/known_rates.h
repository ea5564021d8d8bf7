// KnownRates finds the rate limits that apply to an inode, and owns their buckets. It asks the masters about each
// directory in use, in the background, and repeats that every few seconds. No call waits for the answer: until it
// arrives, the limits of the nearest known directory above apply.
//
// Event-loop thread only. Its task runs in the TaskGroup of the requests.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/rates/rate_bucket.h"

namespace cairn {

// The state of one tree's or export's limit on this mount.
struct RateBuckets {
  RateBucket bytes, changes;
};

class KnownRates {
 public:
  using Applying = std::vector<std::shared_ptr<RateBuckets>>;  // shared by all directories below a limit

  KnownRates(FileSystem& file_system, KernelInodes& inodes, TaskGroup& tasks)
      : file_system_(file_system), inodes_(inodes), tasks_(tasks) {}

  // The result is valid until the next call or await.
  const Applying& of(InodeId inode, TimePoint now);
  // Gives a file the limits of a directory, until the masters are asked about it.
  void inherit(InodeId file, InodeId directory, TimePoint now);
  void clear();

 private:
  struct Known {
    std::optional<Applying> applying;     // none: the masters have not answered, or do not know the inode
    TimePoint ask_at = TimePoint::min();  // kNever: it is being asked about
  };

  // Adds the inode to the questions if that is due. Null: the table is full.
  const Known* look_up(InodeId inode, TimePoint now);
  // Drops unused entries if the table is full.
  bool has_room(TimePoint now);
  Task<void> ask_masters();
  Applying buckets_for(const std::vector<AppliedRate>& rates, TimePoint now);

  FileSystem& file_system_;
  KernelInodes& inodes_;
  TaskGroup& tasks_;
  std::unordered_map<InodeId, Known> known_;
  std::map<std::pair<InodeId, bool>, std::weak_ptr<RateBuckets>> buckets_;  // by directory and AppliedRate::of_export
  std::deque<InodeId> questions_;
  const Applying none_;
  TimePoint drop_at_{};
  bool asking_ = false;
};

}  // namespace cairn
