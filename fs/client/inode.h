// Inode: everything that this mount knows about one inode: its attributes, its lease, operations in progress and open
// handles. Most of the hundreds of thousands of inodes are only cached, so members that few of them need are behind
// pointers.
//
// A plain record; event-loop thread only. Inodes creates and deletes these records and updates the cached attributes.
// LeaseKeeper updates the lease and the recalls, LocalFiles the open handles.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/intrusive/list_hook.hpp>

#include "common/proto/messages.h"
#include "common/runtime/clock.h"
#include "fs/client/author.h"
#include "fs/client/file_losses.h"
#include "fs/client/state/state_memory.h"

namespace cairn {

class FileReader;
class FileWriter;

// The lease that this mount has on an inode.
struct HeldState {
  enum class Stage : uint8_t {
    kNone,
    kHeld,
    kReturning,  // no longer used; returned to the masters when the kernel's timeouts have expired
    kInDoubt,    // return sent, but not confirmed: neither reported to a new leader nor granted again
  };
  uint64_t term = 0;  // term and sequence of the newest grant
  uint64_t sequence = 0;
  uint64_t tenure = 0;   // identifies this period of holding it exclusively; 0: it is shared
  uint32_t returns = 0;  // number of its entries in LeaseKeeper::returns_
  Stage stage = Stage::kNone;
  uint8_t told_in_vain = 0;   // recalls since its last use
  uint8_t files_in_vain = 0;  // of a directory: its files that were recalled since the last use of it or of any of them
  bool claimed = false;       // included in the report to a new leader
  bool writes = false;        // exclusive, and all replicas agree on what a dead writer has left
  bool decides_locks = false;
  bool lowering = false;  // no longer exclusive, but the masters have not confirmed this
};

// Recalls of an inode that are queued or being handled.
struct PendingRecalls {
  std::deque<std::pair<uint64_t, Recall>> waiting;  // with their terms
  bool going = false;                               // the one being handled takes the lease away
  uint64_t term = 0;                                // of the leader that sent it
  uint32_t beside = 0;                              // others being handled concurrently
  bool for_nobody = false;                          // the session has ended, and no master waits for the answer
  uint64_t newest = 0;                  // counted by this process, because the masters' numbers restart with each term
  std::vector<ReleasedChunk> released;  // chunks released by the one being handled
};

// A file that is or was open on this mount. Exists until the kernel has forgotten the inode, because the kernel also
// caches pages of closed files.
struct LocalFile {
  enum class Removed : uint8_t {
    kNo,
    kKept,  // this mount removed its last name; the masters keep it until the kernel has forgotten it
    kGone,  // it has no name, and no program can reach it: unwritten data is discarded
  };
  LocalFile();
  ~LocalFile();
  LocalFile(const LocalFile&) = delete;
  LocalFile& operator=(const LocalFile&) = delete;

  uint64_t pages_of = 0;  // Attributes::data_change of the pages in the kernel
  JobId creator = kNoJob;  // for FileSystem::opened_by_create()
  uint32_t opens = 0;     // open handles
  Removed removed = Removed::kNo;
  bool pages_given = false;
  bool reads_unleased = false;  // the last read has asked for a lease in vain, so the next one asks only once
  bool forgotten = false;      // by the kernel
  bool here_only = false;      // created here, and no other mount has needed its exclusive lease since
  bool hold_reads = false;     // the kernel has dropped its pages, and the recall is about to be answered
  TimePoint openable_until{};  // held open until then after lookup_again(); 0: not held
  std::list<TimePoint> reads;  // when each read began that is fetching its data, oldest first
  std::unique_ptr<FileWriter> writer;
  std::unique_ptr<FileReader> reader;
};

// Whether the masters count an inode as open on this mount. They keep a deleted file while any mount has it open.
enum class Counted : uint8_t {
  kNo,
  kOpen,
  kMaybe,    // open here, and a request that reports this has no answer: the close must be reported
  kParked,   // deferred close: not open here, but can be opened again without a request
  kWritten,  // like kParked, but only until the next report of closed files
  kClosed,   // not open here, which must still be reported
};

// Whether the masters' lists of changes must still learn that a written file was closed (CloseReports).
enum class CloseReport : uint8_t { kNone, kInherited, kWaiting, kSent };

struct Inode {
  explicit Inode(InodeId id) { attributes.inode = id; }
  Inode(const Inode&) = delete;
  Inode& operator=(const Inode&) = delete;

  InodeId id() const { return attributes.inode; }
  FileWriter* writer() const { return file ? file->writer.get() : nullptr; }
  FileReader* reader() const { return file ? file->reader.get() : nullptr; }
  bool has_handles() const { return file && file->opens > 0; }
  // Whether the record can be deleted.
  bool unused() const {
    bool leased = lease.stage != HeldState::Stage::kNone || lease.lowering || lease.returns > 0;
    bool counted_open = counted != Counted::kNo || close_on_its_way;
    bool busy =
        uses > 0 || changing > 0 || opening > 0 || in_journal || losses.any() || close_report != CloseReport::kNone;
    return !leased && !recalls && edition == 0 && !file && !counted_open && !busy && !has_old_pages();
  }
  bool has_old_pages() const { return dropping_pages > 0 || pages_void; }

  // ---- extended attributes, symlink target and chunk, valid for the current cache generation
  void heard_xattrs(uint64_t change, std::vector<std::string> names);  // `change`: of the attributes they came with
  const std::vector<std::string>* xattrs() const;                      // null: unknown
  // Stores the value of an extended attribute if it is small, as ACLs are.
  void heard_xattr(uint64_t change, const std::string& name, const std::string& value);
  const std::string* xattr(const std::string& name) const;
  // This mount has set an extended attribute, or removed it (null). All names must be known.
  void changed_xattr(const std::string& name, const std::string* value);
  void heard_target(std::string target);
  const std::string* target() const;
  // The location of a small file's chunk, which came with `attributes`.
  void heard_only_chunk(const Attributes& of_answer, ChunkLocation chunk, TimePoint now);
  const ChunkLocation* only_chunk(TimePoint now) const;  // null: unknown
  void forget_only_chunk();

  // ---- cached attributes (Inodes)
  Attributes attributes;  // the newest ones received, with or without a lease; change 0: none
  // The cache generation. Not 0: the attributes came with a lease, and are valid until another mount changes the inode,
  // which recalls the lease. A new one begins whenever other mounts may have changed the inode or its names.
  uint64_t edition = 0;
  struct Details {
    std::string target;
    bool xattrs_known = false;
    std::vector<std::string> xattrs;
    std::vector<std::pair<std::string, std::string>> values;  // of some of them
    struct OnlyChunk {
      ChunkLocation location;
      uint64_t data_change = 0;
      TimePoint until;
    };
    std::unique_ptr<OnlyChunk> chunk;
  };
  std::unique_ptr<Details> details;
  InodeId parent;  // a directory that has, or had, a name of it; 0: unknown

  // ---- the lease (LeaseKeeper)
  HeldState lease;
  std::unique_ptr<PendingRecalls> recalls;
  // Links the inodes in LeaseKeeper::uses_, in the order of last use.
  boost::intrusive::list_member_hook<boost::intrusive::link_mode<boost::intrusive::normal_link>> use;

  // ---- operations in progress
  uint32_t uses = 0;  // number of Using objects
  // Own changes without an answer. Until it arrives, the cache does not answer for this inode, because other mounts may
  // already see the change.
  uint32_t changing = 0;
  uint32_t opening = 0;  // opens in progress, which the masters may already count

  // ---- own changes under an exclusive lease (Journal)
  uint64_t journaled = 0;     // position of the last change in the journal
  bool in_journal = false;    // some are not yet reported to the masters, so their attributes are outdated
  bool synced = false;        // by a program: later changes of its names are on disk when they return

  // ---- pages in the kernel that no recall has dropped, although the file has changed (View::drop_old_pages())
  uint32_t dropping_pages = 0;  // number of drops under way
  bool pages_void = false;      // their recall was answered before this process could reach the kernel

  // ---- losses (Inodes)
  FileLosses losses;

  // ---- open handles (LocalFiles)
  Counted counted = Counted::kNo;
  CloseReport close_report = CloseReport::kNone;
  bool close_on_its_way = false;  // a close is being reported, and the next open waits for that
  std::unique_ptr<LocalFile> file;

  // ---- for lists of changes
  std::unique_ptr<Origin> written_by;  // see Origins::of_writer()

  Record record;  // KeptInode (Inodes::keep())
};

// Keeps an inode, its writer and its reader alive while an operation uses them.
class Using {
 public:
  explicit Using(Inode& inode) : inode_(inode) { ++inode_.uses; }
  ~Using() { --inode_.uses; }
  Using(const Using&) = delete;
  Using& operator=(const Using&) = delete;

 private:
  Inode& inode_;
};

}  // namespace cairn
