// ReadAhead fetches the next small files of a directory while a program reads one after another, as `cp -r`, `tar` and
// `grep -r` do. Otherwise each file would wait for the master, and then for a chunkserver. The kernel reads ahead only
// within a file.
//
// It expects the order of the directory's listing. The number of files that it fetches grows with each correct guess,
// and halves with each wrong one. The FileReader of a fetched file has the data.
//
// Event-loop thread only. Its tasks run in the client's TaskGroup.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <set>

#include "common/base/metrics.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "fs/client/inodes.h"
#include "fs/client/local_files.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/names.h"

namespace cairn {

class ReadAhead {
 public:
  // Prepares an open for reading, so that it needs no request (ops::open_early).
  using OpenEarly = std::function<Task<void>(Inode&)>;
  ReadAhead(World& world, LeaseKeeper& leases, Inodes& inodes, Names& names, LocalFiles& files, TaskGroup& tasks,
            OpenEarly open_early);

  // A program reads the start of this file, and the kernel does not have it.
  void note_read(const Inode& file);
  // Call it before opening a file for reading. Waits briefly if the file is being fetched.
  Task<void> wait_for(InodeId file);

 private:
  bool is_worth_fetching(InodeId file) const;
  bool is_expected(InodeId file) const;
  void expect(InodeId file);
  Task<void> fetch(InodeId file);
  Task<void> fetch_data(Inode& file, Promise<void> done);

  World& world_;
  LeaseKeeper& leases_;
  Inodes& inodes_;
  Names& names_;
  LocalFiles& files_;
  TaskGroup& tasks_;
  OpenEarly open_early_;
  size_t window_ = 0;             // in files
  std::deque<InodeId> expected_;  // the oldest first; only these keep fetched data
  std::set<InodeId> started_;     // expected files that were fetched, and not read since
  std::set<InodeId> fetching_;
  Condition fetched_;
  Counter& fetched_files_;
};

}  // namespace cairn
