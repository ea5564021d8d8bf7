// FileSystem is the client API for one mount or one command. It identifies files by inode numbers, and does not depend
// on FUSE.
//
// Event-loop thread only. Operations fail if no master responds within ClientOptions::request_timeout, unless
// ClientOptions::hard is set. to_errno() converts their errors for programs.
//
// Durability (docs/consistency.md): write() returns when this mount has the data, which it soon sends to all replicas.
// flush() (close) returns when all replicas have it in memory, so that kNoSpace and kIo are reported here at the
// latest; small files may skip this if there is certainly enough space. fsync() returns when all replicas and the
// masters have everything on disk. So does flush() if has_durable_close().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <source_location>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/units.h"
#include "common/base/wait.h"
#include "common/proto/messages.h"
#include "common/runtime/world.h"
#include "fs/client/cache/cache_options.h"

namespace cairn {

class StateMemory;

// The kernel's number of the request that a call serves; 0: none. If the request comes again after a crash of the
// mount's process, the call does not repeat its change (Effects).
using RequestId = uint64_t;

// The default for commands and tests. It does not compile in the kernel's operations, which must name their request:
// otherwise the call would miss that its program was killed.
consteval RequestId no_request(std::source_location caller = std::source_location::current()) {
  if (std::string_view(caller.file_name()).contains("fs/fuse/ops/")) throw "pass the number of the kernel's request";
  return 0;
}

// Which reads of a file, directory or symlink update its atime.
enum class AccessTimeRule : uint8_t {
  kRelative,  // relatime: if atime is not later than the last change, or is a day old
  kStrict,    // strictatime: always
  kNever,     // noatime
};

struct ClientOptions {
  std::vector<Address> masters;
  std::string host;        // for `cairn status`
  std::string mountpoint;  // likewise; empty: a command, not a mount
  std::string program;
  std::string domain;      // empty: that of the chunkservers on this machine
  bool reads_near = true;  // false: reads rotate over all copies
  bool read_only = false;
  bool no_admin = false;     // commands cannot change settings, quotas or snapshots, even for root
  bool names_local = false;  // change names under an exclusive lease without asking the masters first
  bool jobs_are_handles = false;  // a loss fences no process group, as a file server needs it
  // The mount's user. Without one, or without KernelCaches, lost files are not saved (WithheldFiles).
  std::optional<Ownership> saves_files_as;
  AccessTimeRule access_times = AccessTimeRule::kNever;
  bool directory_access_times = true;                   // nodiratime: false
  Duration connect_timeout = std::chrono::seconds(8);   // of connect()
  Duration request_timeout = std::chrono::seconds(60);  // of an operation while no master responds
  bool hard = false;                                    // operations wait for servers without a limit (Patience)
  uint64_t write_buffer_bytes = 256 * kMiB;             // written data that is not yet durable, over all files
  uint64_t read_ahead_bytes = 256 * kMiB;               // data that no program has asked for yet, over all files
  uint64_t cache_entries = 500'000;                     // maximum each of names, attributes, leases and kernel inodes
  uint32_t threads = 4;  // that move file data; as many lanes go to each chunkserver, up to 8
  uint64_t clone_min_bytes = kMiB;                      // copy_range() copies less than this by reading and writing
  bool reports_snapshot_reads = true;                   // the snapshots that it reads do not expire meanwhile
  uint32_t reclaim_page = 32'768;                       // open files or leases in one message to a new leader
  DiskCacheOptions disk_cache;
  // Keeps the mount's state for its next process; null: nothing is kept. If it has the state of a previous process,
  // connect() continues that session, and the caller must call FileSystem::kernel_is_served().
  std::shared_ptr<StateMemory> memory;
  bool starts_new_session = false;  // and reports what was lost with the previous one
  bool mount_anyway = false;        // connect() succeeds even if no master responds; calls then wait for a session
  MountRestarts restarts;           // for `cairn status`
};

// How long the kernel may cache an answer: at most for the rest of the session's time, and zero without a lease or
// while the lease is being recalled. If an answer does not go to the kernel immediately, ask again with
// FileSystem::lease_left().
struct Entry {
  Attributes attributes;      // inode 0: the name does not exist
  Duration valid_for{};       // of the attributes, under the inode's lease
  Duration name_valid_for{};  // of the name, under the directory's lease; zero for an absent one (docs/decisions/007)
};
struct AttributesView {
  Attributes attributes;
  Duration valid_for{};
};

struct Caller {  // the calling process, whose user owns new files
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t pid = 0;
  uint32_t umask = 0;  // ignored in directories with a default ACL
  RequestId request = 0;
};

struct Remover {  // the process that removes a name, mostly for the trash: see UnlinkOp
  std::optional<uint32_t> user;
  uint64_t removal = 0;
  bool under_lock = false;
  bool writes_files = false;  // unlike `rm`, it has also created, renamed or synced a file
};

// KernelCaches invalidates what the kernel has cached. A mount does this through FUSE notifications; commands need
// none. Each call runs concurrently with requests, and completes when the kernel has dropped the entries. Until then,
// keep answering requests for the object, above all reads of its data: the kernel may be waiting for them. Reads that
// begin after forget_pages() has completed must return new data.
class KernelCaches {
 public:
  virtual ~KernelCaches() = default;
  virtual Task<void> forget_pages(InodeId inode) = 0;  // all pages and the attributes of the inode
  virtual Task<void> forget_attributes(InodeId inode) = 0;
  // Like forget_attributes(), and the kernel looks the inode's name up again, because it uses the cached owner without
  // asking.
  virtual Task<void> forget_owner(InodeId inode) { return forget_attributes(inode); }
  // Makes the kernel look the name up before it uses it again, and invalidates the directory's attributes.
  virtual Task<void> forget_name(InodeId directory, std::string name) = 0;
  // Invalidates all names in the directory: this mount will not learn of further changes there.
  virtual Task<void> forget_names(InodeId) { co_return; }
  // Another mount may change a name of the inode next. Invalidates its names that no directory's lease covers.
  virtual Task<void> forget_moved_names(InodeId /*inode*/) { co_return; }
  // Invalidates everything. The session has ended, and other mounts may have changed any inode.
  virtual Task<void> forget_everything() = 0;
  // The masters have refused to create an inode that the kernel has already received.
  virtual void creation_refused(InodeId /*inode*/) {}
  // Whether the kernel refers to the inode. If so, FileSystem::forget() follows when it no longer does.
  virtual bool knows(InodeId) const { return true; }
  // Makes the kernel drop these deleted files unless a program uses them. It may still have old names for them.
  virtual Task<void> drop_removed(std::vector<InodeId>) { co_return; }
};

struct OpenFlagsFs {
  bool read = false;
  bool write = false;
  bool truncate = false;  // O_TRUNC
  bool append = false;    // O_APPEND
  bool no_atime = false;  // O_NOATIME
};

// Cancels a wait for a lock. Shared by the waiting operation and the one that cancels it.
class LockWait {
 public:
  bool given_up() const { return given_up_; }
  void give_up() {
    given_up_ = true;
    if (callback_) callback_();
  }
  void when_given_up(std::function<void()> callback) { callback_ = std::move(callback); }

  // The time that the call has waited for its turn, which says nothing about the speed of the cluster.
  struct Queued {
    TimePoint from{};
    std::optional<TimePoint> until = {};  // none: it still waits
    std::vector<Wait> before = {};        // the call's other waits up to `from`
  };
  std::optional<Queued> queued;

 private:
  bool given_up_ = false;
  std::function<void()> callback_;
};

// Stores the flags S and D of chattr(1), as letters. Changes of such a file, or in such a directory, are on disk when
// they return.
inline constexpr std::string_view kSyncedXattr = "trusted.cairn.synced";

// Counts the calls of programs, for the leader (fs/fuse/activity).
class ActivitySource {
 public:
  virtual ~ActivitySource() = default;
  // The rate since the previous call.
  virtual Load load() = 0;
  // The leader wants FileSystem::report_activity() every second.
  virtual void watched() = 0;
};

// Enforces rate limits (fs/fuse/rates).
class RateListener {
 public:
  virtual ~RateListener() = default;
  // Whether any limit may apply to this mount. Called again with each renewal of the session.
  virtual void limits_exist(bool exist) = 0;
  // The mount is being frozen.
  virtual void release_waiting() = 0;
  // The lowest limit on bytes that applies to a file or directory; UINT64_MAX: none.
  virtual uint64_t bytes_per_second(InodeId inode) = 0;
  // Counts bytes for which no call waits. Later calls wait longer instead.
  virtual void charge_bytes(InodeId inode, uint64_t bytes) = 0;
};

// What the kernel knows about operations, for lists of changes (fs/fuse/callers).
class OriginSource {
 public:
  virtual ~OriginSource() = default;
  // The user and the program that wait for this request.
  virtual Origin caller_of(RequestId request) = 0;
  // Sets the origin's directory and name, if the kernel has a name for the inode.
  virtual void set_name(Origin& origin, InodeId inode) = 0;
};

// The process groups of callers (fs/fuse/callers). A loss fences a whole group.
class JobSource {
 public:
  virtual ~JobSource() = default;
  // The group of the thread that waits for this request; 0: it has none. No value: the mount cannot see that thread.
  virtual std::optional<uint32_t> group_of(RequestId request) = 0;
  virtual bool has_processes(uint32_t group) = 0;
};

class FileSystem {
 public:
  // Opens a session with the masters. If none responds within connect_timeout, fails with kUnavailable and their
  // addresses.
  static Task<Result<std::unique_ptr<FileSystem>>> connect(World& world, ClientOptions options);
  virtual ~FileSystem() = default;
  virtual void set_kernel_caches(KernelCaches* caches) = 0;

  // after the mount's process was replaced (ClientOptions::memory)
  // Whether connect() has returned without the masters, as it does for a hard mount. Until kernel_is_served(), which
  // must follow wait_taken_over(), no operation may begin.
  virtual bool is_taking_over() const { return false; }
  virtual Task<void> wait_taken_over() { co_return; }
  // The KernelCaches work, and the requests of the previous process have begun again.
  virtual void kernel_is_served() {}
  // Whether a recall precedes changes of the inode by others. If not, the kernel's pages may be outdated.
  virtual bool has_lease(InodeId) const { return true; }
  // Whether a previous process has made the request's change, or may have made it.
  virtual bool began_earlier(RequestId) const { return false; }
  // Call it just before the answer to a request. Returns whether a change was recorded for the request.
  virtual bool answering(RequestId) { return true; }

  // The request was answered early, because of a signal. Its operation must begin no change, which could undo later
  // calls, and must leave a handle's error to them. Call answering() again when the operation has ended. On a hard
  // mount it stops waiting for servers, unless it has sent a change.
  virtual void abandon(RequestId) {}

  // hard mounts (docs/decisions/067-hard-mounts.md). On soft ones, all conditions are false.
  virtual bool is_hard() const { return false; }
  // Makes the mount soft, because it is about to end. Operations that are under way get one more request timeout.
  virtual void soften() {}
  // Whether an attempt has just failed for lack of masters or chunkservers, and is repeated.
  virtual bool waits_for_servers() const { return false; }
  // Whether this mount asks for the inode's exclusive lease, or writes back to return it. Either can take minutes
  // although nothing has failed. Inode 0: any.
  virtual bool awaits_handover(InodeId) const { return false; }
  // Whether no leader has answered for some seconds.
  virtual bool masters_are_away() const { return false; }
  // Whether no operation can succeed before the masters return, not even from the cache.
  virtual bool is_cut_off() const { return false; }
  // Waits while is_cut_off(). False: the request was abandoned, or the mount ends.
  virtual Task<bool> wait_for_masters(RequestId) { co_return true; }

  // names
  virtual Task<Result<Entry>> lookup(InodeId parent, std::string name) = 0;  // a missing name is an Entry with inode 0
  // Like lookup(), after the kernel failed to open a file because it had been deleted. The file that is found now can
  // be opened for some seconds, even if another mount removes its name.
  virtual Task<Result<Entry>> lookup_again(InodeId parent, std::string name) { return lookup(parent, std::move(name)); }
  virtual Task<Result<Entry>> create(InodeId parent, std::string name, uint32_t mode,
                                     Caller caller) = 0;  // a regular file, held open like by open()
  // O_TMPFILE: creates a regular file without a name and holds it open; link() can name it. Its group and goal are
  // determined by the directory, as for files with a name.
  virtual Task<Result<Entry>> create_unnamed(InodeId parent, uint32_t mode, Caller caller);
  virtual Task<Result<Entry>> make_node(InodeId parent, std::string name, FileType type, uint32_t mode, uint32_t rdev,
                                        Caller caller) = 0;
  virtual Task<Result<Entry>> make_directory(InodeId parent, std::string name, uint32_t mode, Caller caller) = 0;
  virtual Task<Result<Entry>> make_symlink(InodeId parent, std::string name, std::string target, Caller caller) = 0;
  virtual Task<Result<Entry>> link(InodeId inode, InodeId new_parent, std::string new_name,
                                   RequestId request = no_request()) = 0;
  virtual bool has_trash() const { return false; }  // anywhere in the cluster
  virtual Task<Result<void>> unlink(InodeId parent, std::string name, Remover by = {},
                                    RequestId request = no_request()) = 0;
  virtual Task<Result<void>> remove_directory(InodeId parent, std::string name, Remover by = {},
                                              RequestId request = no_request()) = 0;
  virtual Task<Result<void>> rename(InodeId parent, std::string name, InodeId new_parent, std::string new_name,
                                    uint32_t flags, Remover by = {},
                                    RequestId request = no_request()) = 0;  // flags: RENAME_*
  // Passes the request of a command to the masters, and returns their answer (fs/fuse/tree_ioctl.h).
  virtual Task<Result<std::string>> command(InodeId directory, User user, uint16_t method, std::string message,
                                            RequestId request);
  virtual Task<Result<std::string>> read_link(InodeId inode) = 0;
  // Returns at most `count_max` entries after `cookie` (0: from the start), without "." and "..". `end`: see
  // ReadDirectoryReply. With `plus`, entries have attributes, which may be cached for lease_left() of their inodes.
  struct Listing {
    std::vector<DirectoryEntry> entries;
    bool end = false;
    InodeId parent;
    Duration valid_for{};      // of the names, under the directory's lease
    uint64_t last_cookie = 0;  // entries created later have higher cookies
  };
  virtual Task<Result<Listing>> read_directory(InodeId directory, uint64_t cookie, uint32_t count_max, bool plus) = 0;

  // How long the kernel may cache data of the inode from now on (for a directory, also its names). Zero without a
  // lease, while it is being recalled, and while the session is suspended. A lease does not make older answers valid
  // again: KernelCaches invalidates what was recalled.
  virtual Duration lease_left(InodeId inode) const = 0;
  // Whether the mount has the inode's lease, and no recall of it is under way. Own changes do not count here.
  virtual bool keeps_lease(InodeId inode) const { return lease_left(inode) > Duration::zero(); }

  // attributes
  virtual Task<Result<AttributesView>> get_attributes(InodeId inode) = 0;
  struct Changes {  // unset fields stay as they are
    std::optional<uint32_t> mode, uid, gid;
    std::optional<uint64_t> size;
    std::optional<FileTime> atime, mtime;
    bool atime_now = false, mtime_now = false;
    bool clear_set_id = false;          // like a write
    bool clear_set_gid = false;         // also if the group may not execute
    bool drop_capability = false;       // security.capability
    std::optional<Ownership> owned_by;  // kConflict unless this is still the owner
    RequestId request = 0;
    uint64_t handle = 0;  // of an ftruncate(2), which fails if the handle is fenced
  };
  virtual Task<Result<AttributesView>> set_attributes(InodeId inode, Changes changes) = 0;
  virtual Task<Result<std::string>> get_xattr(InodeId inode, std::string name) = 0;
  virtual Task<Result<std::vector<std::string>>> list_xattr(InodeId inode) = 0;
  virtual Task<Result<void>> set_xattr(InodeId inode, std::string name, std::string value, bool create_only,
                                       bool replace_only, RequestId request = no_request()) = 0;
  virtual Task<Result<void>> remove_xattr(InodeId inode, std::string name, std::optional<Ownership> owned_by,
                                          RequestId request = no_request()) = 0;
  // Sets an access control list in the kernel's format; the mode changes with it. To read, list or remove it, use the
  // functions for extended attributes. `clear_set_gid`: the caller is not in the file's group.
  virtual Task<Result<void>> set_acl(InodeId inode, AclKind kind, std::string value, bool clear_set_gid,
                                     std::optional<Ownership> owned_by, RequestId request = no_request());
  virtual Task<Result<StatFsReply>> stat_fs(InodeId inode) = 0;

  // File data. Opens are counted per inode. Written data belongs to the inode, errors to its handles: each open handle
  // gets a write error once, from write or fsync. Until then, each flush returns it. A handle that has lost data or
  // locks is fenced, and so is its job: their changes fail with kIo from then on.
  using HandleId = uint64_t;  // never 0
  struct Opened {
    HandleId handle = 0;
    Attributes attributes;
  };
  virtual Task<Result<Opened>> open(InodeId inode, OpenFlagsFs flags, RequestId request = no_request()) = 0;
  virtual Result<HandleId> opened_by_create(InodeId inode,
                                            OpenFlagsFs flags) = 0;  // the handle for a file just made by create()
  // Up to `size` bytes; fewer only at the end of the file.
  virtual Task<Result<Payload>> read(HandleId handle, uint64_t offset, uint32_t size,
                                     RequestId request = no_request()) = 0;
  // Puts the block of 1 MiB that contains `offset` into the disk cache. May evict blocks that were last used before
  // `began`.
  virtual Task<Result<Warmed>> warm(HandleId /*handle*/, uint64_t /*offset*/, WallTime /*began*/) {
    co_return Warmed::kNoCache;
  }
  // Called when a change of content has had to wait, and before each step of a long one. False: the caller has stopped
  // waiting, and others may have written there since. Nothing more is changed then (kInterrupted). Empty: always true.
  using StillWanted = std::function<bool()>;
  // Call before a write. Returns the current attributes, so that set-id bits and capabilities can be removed first. If
  // they are not cached, takes the lease that the write needs anyway.
  virtual Task<Result<Attributes>> prepare_write(HandleId handle, StillWanted wanted);
  virtual Task<Result<void>> write(HandleId handle, uint64_t offset, Buffer data, StillWanted wanted = {},
                                   RequestId request = no_request()) = 0;
  // Writes dirty pages of a mapping at `offset`, whatever the handle's flags are. Must work while KernelCaches
  // invalidates the inode's pages, which waits for these writes.
  virtual Task<Result<void>> write_pages(HandleId handle, uint64_t offset, Buffer data,
                                         RequestId request = no_request()) = 0;
  // Like write(), but at the end that the file has when the write is applied, whatever the handle's flags are. Returns
  // the offset of the data.
  virtual Task<Result<uint64_t>> append(HandleId handle, Buffer data, StillWanted wanted = {},
                                        RequestId request = no_request()) = 0;
  // fallocate(2). kAllocate reserves space for [offset, offset + length), or fails with kNoSpace. kPunch makes the
  // range read as zeros and frees its space. kZero makes it read as zeros and reserves it. Unless `keep_size`, the file
  // then extends at least to the end of the range.
  enum class RangeChange : uint8_t { kAllocate, kZero, kPunch };
  virtual Task<Result<void>> change_range(HandleId handle, RangeChange change, uint64_t offset, uint64_t length,
                                          bool keep_size, StillWanted wanted, RequestId request = no_request());
  // copy_file_range(2). Copies as much as one call can, and shares chunks instead of moving data where possible.
  // kNotSupported: no chunk can be shared, and the caller must copy by reading and writing. The ranges must not
  // overlap.
  virtual Task<Result<uint64_t>> copy_range(HandleId from, uint64_t from_offset, HandleId to, uint64_t to_offset,
                                            uint64_t length, StillWanted wanted, RequestId request = no_request());
  // lseek(2) with SEEK_DATA or SEEK_HOLE: where data, or a hole, begins at or after `offset`. Each file ends with a
  // hole. kBeyondEnd: none follows.
  virtual Task<Result<uint64_t>> seek(HandleId handle, uint64_t offset, bool data);
  // ---- for comparing the files of two snapshots without reading them
  // The chunks with indexes in [first, first + count); only the first kLayoutChunksMax of them.
  virtual Task<Result<std::vector<ChunkLocation>>> layout(InodeId inode, uint64_t first, uint32_t count);
  // The ranges of the file's chunk at `index` that contain data.
  using ChunkRanges = std::vector<ChunkMapReply::Range>;
  virtual Task<Result<ChunkRanges>> data_ranges(HandleId handle, uint64_t index);
  // Ranges in which two sealed chunks are certainly equal, because they share the blocks on a disk.
  virtual Task<ChunkRanges> shared_ranges(ChunkLocation one, ChunkLocation other);

  // Whether the flush() of a handle that can write makes the file durable. That holds for a kernel's calls without
  // ClientOptions::names_local. Commands sync their files themselves.
  virtual bool has_durable_close() const { return false; }
  virtual Task<Result<void>> flush(HandleId handle, RequestId request = no_request()) = 0;
  virtual Task<Result<void>> fsync(HandleId handle, bool data_only, RequestId request = no_request()) = 0;
  virtual Task<Result<void>> fsync_directory(InodeId directory, RequestId request = no_request()) = 0;
  virtual Task<void> release(HandleId handle) = 0;
  // ---- locks, valid on all mounts (docs/decisions/008-locks.md). `lock.session` is ignored.
  // Sets or releases a lock on a range. On a conflict, fails with kAgain if `wait` is null. Otherwise it waits until
  // the lock is free, until `wait` is cancelled (kInterrupted; nothing has changed then), or fails with kDeadlock if
  // the lock's owner waits for this one. A fenced handle or job can only unlock.
  virtual Task<Result<void>> set_lock(HandleId handle, FileLock lock, std::shared_ptr<LockWait> wait,
                                      RequestId request = no_request()) = 0;
  // Returns the conflicting lock, if any. Its pid is 0 if the owner is on another machine.
  virtual Task<Result<std::optional<FileLock>>> test_lock(HandleId handle, FileLock lock) = 0;
  // A descriptor of this owner was closed, which releases all its locks on the file. release() does the same for all
  // owners that have locked through the handle.
  virtual Task<void> release_locks(HandleId handle, uint64_t owner) = 0;
  // Whether programs on this mount have locked the inode. If so, every close of its descriptors must be reported.
  virtual bool has_locks(InodeId inode) const = 0;
  // Whether a program on this mount has the file open or mapped.
  virtual bool is_open(InodeId /*inode*/) const { return false; }
  virtual bool is_open_for_writing(InodeId /*inode*/) const { return false; }
  // The kernel no longer knows the inode, and caches nothing of it.
  virtual void forget(InodeId inode) = 0;

  // Makes everything that this mount has written durable. `deadline` kNever: waits as long as necessary.
  virtual Task<Result<void>> sync_all(TimePoint deadline) = 0;
  // The first reason since the last call why a change that had succeeded may be lost: an error of the write-back, also
  // after a close, or the end of the session. sync_all() does not report these.
  virtual std::optional<Error> take_loss() { return std::nullopt; }
  // Fails once if data or changes were lost, and no fsync has reported that. Also works after close().
  virtual Task<Result<void>> report_losses() { co_return Result<void>(); }
  // Makes the kernel write back the dirty pages of mappings.
  virtual Task<void> write_mappings() { co_return; }
  // For `cairn sync`: write_mappings(), sync_all(), and then report_losses().
  virtual Task<Result<void>> sync_mount(TimePoint deadline) { return sync_all(deadline); }
  // The same as sync_mount(), but may skip files outside the directory.
  virtual Task<Result<void>> sync_tree(InodeId /*directory*/) { return sync_all(kNever); }
  // Prepares the end of this process while programs go on: slows down writes for good, and syncs until little is left.
  virtual Task<Result<void>> drain(TimePoint deadline) = 0;
  // Files with data that is not yet durable, for the message when a mount ends.
  struct Unsynced {
    InodeId inode;
    uint64_t bytes = 0;
  };
  virtual std::vector<Unsynced> unsynced() const = 0;
  // What a sync of the whole mount would have to wait for.
  struct Backlog {
    uint64_t size = 0;          // bytes and changes together; 0: everything is durable
    bool has_mappings = false;  // programs may change files without a request
    uint64_t losses = 0;        // increases with each loss of accepted data or changes
    // While this process takes over from the previous one.
    static constexpr Backlog unknown() { return {.size = UINT64_MAX, .has_mappings = true}; }
  };
  virtual Backlog backlog() const { return {.size = unsynced().size()}; }
  // Resets ClientOptions::names_local.
  virtual void defer_nothing() {}
  // The addresses of the masters: the members of their group, as far as they are known.
  virtual std::vector<Address> masters() const = 0;

  virtual SessionId session() const = 0;
  virtual ClusterId cluster() const = 0;
  virtual void set_activity(const std::weak_ptr<ActivitySource>& /*source*/) {}
  // Returns whether the leader wants further reports.
  virtual Task<bool> report_activity(Activity /*activity*/) { co_return false; }
  virtual void set_origin_source(const std::weak_ptr<OriginSource>& /*source*/) {}
  virtual void set_job_source(const std::weak_ptr<JobSource>& /*source*/) {}
  virtual void set_rate_listener(const std::weak_ptr<RateListener>& /*listener*/) {}
  // The limits that apply to at most kRatesAskedMax inodes. Gives up after some seconds.
  virtual Task<Result<RatesReply>> rates_of(std::vector<InodeId> /*inodes*/) { co_return RatesReply(); }
  // Returns how many bytes of the file were requested from chunkservers: all that reads have waited for, and from those
  // that were read ahead, as many as make it `bytes_max`. Each is returned once.
  virtual uint64_t take_fetched_bytes(InodeId /*inode*/, uint64_t /*bytes_max*/) { return 0; }
  // Names the mount's `subdir`. Once that was inside an export, its listings are complete or fail with kStale.
  virtual Task<void> set_subdir(InodeId /*directory*/) { co_return; }
  // The mount is gone, so no program waits for the calls that are under way. Unless changes must still be written,
  // these calls stop waiting for the masters. close() must follow.
  virtual void callers_are_gone() {}
  // Writes back all data (until `deadline`), ends the session and stops all tasks. Afterwards only call the destructor.
  virtual Task<Result<void>> close(TimePoint deadline) = 0;
};

}  // namespace cairn
