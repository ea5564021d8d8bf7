// View decides what programs on this mount see. It processes the masters' answers, and answers from the cache:
// attributes that include this mount's own reads and writes, names, and how long the kernel may cache both.
//
// Event-loop thread only. The constructor's arguments must outlive it.
#pragma once

#include <string>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/access_times.h"
#include "fs/client/file_system.h"
#include "fs/client/inodes.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/names.h"

namespace cairn {

class View {
 public:
  View(Executor& executor, Inodes& inodes, Names& names, LeaseKeeper& leases, AccessTimes& access_times,
       TaskGroup& tasks)
      : inodes_(inodes),
        names_(names),
        leases_(leases),
        access_times_(access_times),
        tasks_(tasks),
        pages_dropped_(executor) {}

  // Null: a command, without kernel caches.
  void set_kernel(KernelCaches* kernel) { kernel_ = kernel; }
  KernelCaches* kernel() const { return kernel_; }
  void forget_pages(InodeId inode);  // in the kernel, without waiting
  // Begins to drop pages that are outdated although no recall is under way. Answers about the file wait for that.
  void drop_old_pages(Inode& inode);
  Task<void> wait_for_old_pages(InodeId inode);

  // ---- processing the masters' answers
  // Updates an inode's attributes. Returns whether they came with a lease, so that they are cached.
  bool hear(const Attributes& attributes, const Lease& lease);
  // Updates a file that is or was open here. Returns true if another mount has changed the content, so that the
  // kernel's pages are outdated. `ours`: this mount has changed the file. `committed`: by a commit, after which readers
  // get the chunks from the writer.
  bool learn(const Attributes& attributes, bool ours, bool committed = false);
  // Call before the kernel gets attributes from an answer.
  Task<void> learn_and_forget_pages(Attributes attributes);
  // Processes the answer to a commit or to a request for the exclusive lease (WriterShared::learned).
  void writer_heard(const Attributes& attributes, const Lease& lease, bool ours);
  // Written data may be lost, but still be in the kernel's pages (WriterShared::gave_up).
  void writer_gave_up(InodeId inode);
  void forget_name(InodeId directory, const std::string& name);  // also the directory's attributes
  void forget_attributes(InodeId inode);
  void forget(InodeId inode);  // its attributes and the names in it

  // ---- answers from the cache
  // The cached attributes. Null unless the lease is held, and neither a recall nor an own change is in progress.
  const Attributes* known(InodeId inode);
  // The newest attributes, including what this mount has written and read.
  Attributes seen(Attributes attributes) const;
  // How long the kernel may cache the inode's attributes.
  Duration left(const Inode& inode) const;
  Duration left(InodeId inode) const;
  // Likewise, for attributes from an answer. Zero unless they are the ones that are cached under the lease: during a
  // recall answers come without a lease, and they may be outdated when the recall is over and the lease still held.
  Duration left_of(const Attributes& attributes);
  Entry entry(InodeId parent, const std::string& name, const Attributes& attributes);

  // Records a read for atime. `seen`: as returned by seen(). `from_kernel`: the kernel may answer it from its cache.
  void note_read(const Attributes& seen, bool from_kernel);

 private:
  Task<void> drop_pages(Inode& inode);

  Inodes& inodes_;
  Names& names_;
  LeaseKeeper& leases_;
  AccessTimes& access_times_;
  TaskGroup& tasks_;
  Condition pages_dropped_;
  KernelCaches* kernel_ = nullptr;
};

}  // namespace cairn
