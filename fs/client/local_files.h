// LocalFiles tracks which files are open on this mount, and which of them the masters count as open. They keep a
// deleted file while any mount has it open. So an open must be reported before another mount can remove the last name,
// and a close only when no program can reach the file.
//
// A mount reads a file under its lease without reporting the open (untold()). If it was reported, the file stays open
// at the masters for a while after its close (deferred close). Closes are reported later, many in one message.
//
// Event-loop thread only. Its tasks run in the client's TaskGroup.
#pragma once

#include <deque>
#include <set>
#include <utility>
#include <vector>

#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "fs/client/file_system.h"
#include "fs/client/inodes.h"
#include "fs/client/master/lease_keeper.h"
#include "fs/client/master/master_link.h"
#include "fs/client/read/file_reader.h"
#include "fs/client/view.h"
#include "fs/client/write/file_writer.h"

namespace cairn {

class LocalFiles {
 public:
  LocalFiles(World& world, MasterLink& master, LeaseKeeper& leases, Inodes& inodes, View& view, WriterShared& writers,
             ReaderShared& readers, TaskGroup& tasks);

  FileWriter& writer(Inode& inode);  // created if it does not exist
  FileReader& reader(Inode& inode);
  std::vector<Inode*> written() const;  // inodes with a writer, sorted by number
  std::vector<FileSystem::Unsynced> unsynced() const;

  // ---- opening and closing
  // While an Opening exists, no close of its inode is reported.
  class Opening {
   public:
    explicit Opening(Inode& inode) : inode_(inode) { ++inode_.opening; }
    ~Opening() { --inode_.opening; }
    Opening(const Opening&) = delete;
    Opening& operator=(const Opening&) = delete;

   private:
    Inode& inode_;
  };
  // Waits while a close of the inode is being reported.
  Task<void> wait_closed(Inode& inode);
  // The masters now count the inode as open on this mount.
  void counted(Inode& inode);
  bool counted_open(const Inode& inode) const {
    return inode.counted == Counted::kOpen || inode.counted == Counted::kParked || inode.counted == Counted::kWritten;
  }
  void opened(Inode& inode, bool write);  // adds a handle
  // In use, but not reported to the masters. This is safe under a lease, which is recalled before another
  // mount can remove the last name.
  bool untold(const Inode& inode) const { return in_use(inode) && !counted_open(inode); }
  void closed(Inode& inode, bool write);
  // An open has failed, but the masters may count it, so a close must be reported: now, or after the last handle.
  void not_opened(Inode& inode);
  // Call before a request that reports an existing open, so that the close is reported even if this process dies.
  void report_begins(Inode& inode);
  // Like not_opened(), for such a request. Does nothing if another request has succeeded.
  void report_failed(InodeId inode);
  // All inodes that may be open here, for the report to a new leader.
  std::vector<InodeId> open_inodes();

  // ---- deleted files, and inodes in the kernel
  // This mount has removed a name. If it was the file's last one, the masters keep the file and count it as open here.
  // `may_be_in_trash`: its unwritten data is still needed.
  void removed(const Attributes& attributes, bool may_be_in_trash);
  // The file is deleted, and no program can reach it. False again when it has returned from the trash.
  bool gone(const Inode& inode) const {
    return inode.file && inode.file->removed == LocalFile::Removed::kGone && inode.attributes.nlink == 0;
  }
  // Whether a program may still reach the file: through a handle, or through the kernel without one (O_PATH, a FIFO, a
  // bind mount of the file).
  bool in_use(const Inode& inode) const;
  void forgotten(InodeId inode);  // the kernel has forgotten the inode
  // For a file that the mount has used without the kernel. If the kernel does not know it, no FORGET follows.
  void note_if_unknown_to_kernel(Inode& inode);

  // For an inode of the previous process, whose handles are restored.
  void restore(Inode& inode, const KeptInode& kept);

  // ---- when another mount needs the file
  // Ends a deferred close, which is then reported.
  void unpark(Inode& inode);
  // Other mounts may have it open from now on.
  void not_here_only(Inode& inode);

  // ---- in the background
  Task<void> tell_closed();  // reports closes until the tasks are stopped
  // Deletes idle writers and readers, and files that the kernel has forgotten.
  Task<void> drop_idle();
  // Makes the kernel drop deleted files that it still refers to, unless a program uses them.
  void drop_removed_in_kernel();
  // The session has ended: the masters count nothing as open, and data that was not durable is lost.
  void lost();
  Task<void> open_again();

 private:
  // No other mount has it open. So if it is deleted, its unwritten data can be discarded.
  bool known_here_only(const Inode& inode) const { return inode.file->here_only && leases_.exclusive(inode); }
  void drop_removed(Inode& inode);
  void park(Inode& inode);
  void set_counted(Inode& inode, Counted counted);

  World& world_;
  MasterLink& master_;
  LeaseKeeper& leases_;
  Inodes& inodes_;
  View& view_;
  WriterShared& writers_;
  ReaderShared& readers_;
  TaskGroup& tasks_;
  std::set<InodeId> closed_;    // Counted::kWritten and kClosed
  std::deque<InodeId> parked_;  // Counted::kParked, the oldest first
  // Removed::kKept, with the time when the kernel is next asked to drop them.
  std::deque<std::pair<TimePoint, InodeId>> kept_;
  Condition told_closed_;
};

}  // namespace cairn
