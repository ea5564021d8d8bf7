// SimKernel is a small model of how Linux uses a FUSE filesystem, on simulated time: names and attributes with
// timeouts, pages with locks, the locks of directories and files, waiting requests, and the locks that block
// notifications. Applications call it like a kernel; the real fs/fuse serves it (KernelDevice).
//
//   auto kernel = std::make_shared<SimKernel>(kernel_node, settings);
//   Sys<FilePtr> file = co_await kernel->open("/d/x", O_RDWR | O_CREAT, 0644);
//
// Where Linux may do other work between two steps, the model sometimes pauses. It does not have: permissions (except
// for the GETATTRs that checking them causes), extended attributes, symbolic links, cached directory listings (mounts
// do not request them), and signals, except SIGKILL and those to a process that waits for a lock.
//
// One thread. It runs on its own node, because a kernel continues while the mount's process is stopped. Crash the mount
// before the kernel.
#pragma once

#include <deque>
#include <functional>
#include <linux/fuse.h>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/random.h"
#include "common/runtime/future.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "fs/fuse/kernel_device.h"
#include "fs/fuse/replay/replayer.h"
#include "tests/support/gap.h"
#include "tests/support/sim_lock.h"

namespace cairn {

inline constexpr uint64_t kSimPageBytes = 4096;

// The result of a system call: an errno, or a value.
template <class T>
struct Sys {
  int error = 0;
  T value{};
  explicit operator bool() const { return error == 0; }
};

struct SimKernelSettings {
  bool recent = true;  // Linux 7.4: FUSE_NOTIFY_PRUNE, large folios, and no lock for notifications of unknown names
  bool expire_only = true;      // FUSE_HAS_EXPIRE_ONLY (6.5)
  bool parallel_dirops = true;  // otherwise one request at a time per directory
  bool direct_mmap = true;      // FUSE_DIRECT_IO_ALLOW_MMAP (6.6); pages are dropped before a direct write
  bool kills_privileges = true;
  bool readdirplus = true;
  bool checks_setattr =
      true;  // 6.15: ignores the attributes in a reply to SETATTR if they were invalidated in the meantime
  bool clears_tail = false;  // 7.3: clears the last page past the size, in an extension and in a write-back
  uint64_t read_ahead_pages = 8;
  uint32_t thread = 0;  // of all calls; any other than 0 must make one call at a time
  // Maximum delay before a reply takes effect, once in `late_one_in` replies; the others are processed almost
  // immediately.
  Duration late_max = std::chrono::milliseconds(150);
  uint64_t late_one_in = 50;
  // Simulates memory pressure: once in this many path lookups, the cached entry is gone. 0: never.
  uint64_t evicts_one_in = 200;
  // Called when the kernel itself discards a file's newer bytes or size, through a known gap.
  std::function<void(Gap, uint64_t inode)> on_known_gap = [](Gap, uint64_t) {};
  // Linux reports this at the next fsync, which the model does not.
  std::function<void()> on_failed_write_back;
  // Receives one line per request, reply and notification, for people.
  std::function<void(const std::string&)> trace;
};

class SimKernel final : public KernelDevice {
 public:
  struct Inode;
  struct File;
  using InodePtr = std::shared_ptr<Inode>;  // shared by names, open files and running calls
  using FilePtr = std::shared_ptr<File>;

  SimKernel(World& world, SimKernelSettings settings);
  ~SimKernel() override;

  // Connects a process. `readable` is called when there are requests. Only the first process gets INIT.
  void connect(std::function<void()> readable, Executor& executor);
  // The process has died. Requests wait for the next one. Notifications that have not begun are dropped.
  void disconnect();
  const SimKernelSettings& settings() const { return settings_; }
  // INIT has been answered.
  bool connected() const { return initialised_; }

  // ---- for the mount's process
  ssize_t receive(iovec* pieces, int count) override;
  bool has_request() override { return !queued_.empty(); }
  ssize_t send(const iovec* pieces, int count) override;
  Task<int> notify(std::string message, std::shared_ptr<std::atomic<bool>> begun) override;
  std::string about(int thread, const char* file) override;
  // Each thread is a process group.
  uint32_t group_of(int thread) override { return static_cast<uint32_t>(thread); }
  bool has_processes(uint32_t group) override { return !ended_.contains(group); }
  // Set if the process asked for something that is blocked by one of its own callers: a real process would hang.
  const std::string& hangs() const { return hangs_; }
  uint64_t answers() const { return answers_; }

  // ---- for applications. Paths are absolute.
  struct Stat {
    uint64_t inode = 0;
    uint64_t size = 0;
    uint32_t mode = 0;
    uint32_t nlink = 0;
    Duration mtime{};  // since 1970
  };
  Task<Sys<Stat>> stat(std::string path);
  Task<Sys<Stat>> fstat(FilePtr file);
  Task<int> seek_end(FilePtr file);  // lseek(SEEK_END), only for its effect on the kernel's size
  Task<Sys<FilePtr>> open(std::string path, int flags, uint32_t mode = 0644);
  // O_PATH: refers to the inode without opening it, as long as the pointer exists. The next calls go through
  // /proc/self/fd.
  Task<Sys<InodePtr>> hold(std::string path);
  Task<Sys<Stat>> stat_held(InodePtr inode);
  Task<Sys<FilePtr>> open_held(InodePtr inode, int flags);
  Task<int> truncate_held(InodePtr inode, uint64_t size);
  static InodePtr held(const FilePtr& file);
  // With `process` (Lock::process), its locks on the file are removed. The model assumes that the process is in
  // execve(), which holds a lock of the process until the reply has arrived.
  Task<int> close(FilePtr file, uint64_t process = 0);
  Task<int> mkdir(std::string path, uint32_t mode = 0755);
  Task<int> unlink(std::string path);
  Task<int> rmdir(std::string path);
  Task<int> rename(std::string from, std::string to);
  Task<int> link(std::string from, std::string to);
  Task<int> chmod(std::string path, uint32_t mode);
  Task<int> truncate(std::string path, uint64_t size);
  Task<int> ftruncate(FilePtr file, uint64_t size);
  Task<int> set_synced(FilePtr file);                             // only the IOCTL of `chattr +S`
  Task<int> set_mtime(FilePtr file, Duration since_1970);         // futimens(3)
  using Listing = std::vector<std::pair<std::string, uint64_t>>;  // names and inodes
  Task<Sys<Listing>> list(std::string path);
  Task<Sys<std::string>> read(FilePtr file, uint64_t offset, uint64_t size);
  // Appends if the file was opened with O_APPEND. Returns the number of bytes written.
  Task<Sys<uint64_t>> write(FilePtr file, uint64_t offset, std::string data);
  Task<int> allocate(FilePtr file, uint64_t offset, uint64_t size, int mode = 0);  // fallocate(2)
  struct Copied {
    uint64_t bytes = 0;
    bool by_mount = false;  // otherwise the kernel has read and written the bytes
  };
  // copy_file_range(2), with the same offset in both files.
  Task<Sys<Copied>> copy(FilePtr from, FilePtr to, uint64_t offset, uint64_t size);
  Task<int> fsync(FilePtr file);
  // Through a shared mapping. Does not read past the end of the file (SIGBUS).
  Task<Sys<std::string>> load(FilePtr file, uint64_t offset, uint64_t size);
  // Returns EFAULT at the end of the file, after storing the pages before it. `asks_size`: calls fstat(2) first.
  Task<int> store(FilePtr file, uint64_t offset, std::string data, bool asks_size = true);
  // The number of pages whose write-back has waited for a truncation.
  uint64_t held_back() const { return held_back_; }
  // The longest such wait that has not ended yet.
  Duration held_back_for() const;
  // Mounts another filesystem on a directory. Paths still lead to the directory below it.
  Task<int> mount_on(std::string path);
  // The paths of the filesystems that the kernel has unmounted, because it dropped a name above them.
  const std::vector<std::string>& unmounted() const { return unmounted_; }

  // ---- inotify
  // Keeps the directory in the kernel, and records the last event of each name in it.
  Task<int> watch(std::string path);
  std::vector<InodeId> watched() const;
  // By path: whether the last event has said that the name exists. An event of the directory itself makes a watcher
  // list it again, so it removes the directory's names here.
  std::map<std::string, bool> last_events() const;
  // For the mount's process. The call runs on the kernel's node, and outlives that process.
  Task<void> replay(ReplayCall call, std::string ticket, uint32_t thread);
  // The replayed calls that have succeeded since the last call.
  std::vector<ReplayCall::Kind> take_replayed() { return std::exchange(replayed_, {}); }
  uint32_t new_thread() { return next_thread_++; }
  // From now on, this thread makes the calls about this inode, and about the names in it.
  void set_thread(uint64_t inode, uint32_t thread) { threads_[inode] = thread; }
  void end_thread(uint32_t thread) { ended_.insert(thread); }
  bool has_replayers_lock(uint32_t thread) const { return replayers_.contains(thread); }

  struct Lock {
    enum class Kind { kProcess, kOpenFile, kFlock };  // fcntl(F_SETLK), fcntl(F_OFD_SETLK), flock()
    Kind kind = Kind::kFlock;
    uint64_t process = 0;  // for kProcess: the owner
    int type = 0;          // F_RDLCK, F_WRLCK, F_UNLCK
    uint64_t start = 0;
    uint64_t end = INT64_MAX;  // the last byte
  };
  struct Signal {  // to a waiting process
    bool came = false;
    uint64_t request = 0;
  };
  using SignalPtr = std::shared_ptr<Signal>;  // shared by the waiting call and the sender
  // Waits if there is a `signal` that can interrupt it; otherwise returns EAGAIN.
  Task<int> set_lock(FilePtr file, Lock lock, SignalPtr signal);
  void interrupt(const SignalPtr& signal);
  // Sends SIGKILL to all threads that wait for the mount's process. Needs SimKernelSettings::thread.
  void kill_waiting();
  // From now on, /proc shows all threads as exiting.
  void begin_exit() { is_exiting_ = true; }
  // Linux drops a name without a validity time after its last use (fuse_dentry_delete()). The model does so only here.
  // `all`: also those with a validity time, as under memory pressure.
  void drop_untimed_names(bool all = false);
  // Returns whether another lock conflicts.
  Task<Sys<bool>> test_lock(FilePtr file, Lock lock);

  uint64_t last_handle() const { return files_; }
  static uint64_t inode_of(const FilePtr& file);
  static uint64_t handle_of(const FilePtr& file);  // unique in this kernel; not the number that the mount uses
  // Number of replies whose attributes were ignored, because the inode was invalidated or changed in the meantime.
  static uint64_t put_away(const FilePtr& file);
  // Whether the kernel has applied a truncation after a newer, larger size, and has not taken another size since.
  static bool has_undone_growth(const FilePtr& file);
  static bool is_direct(const FilePtr& file);  // reads and writes bypass the pages
  static int flags_of(const FilePtr& file);    // O_*
  static bool writable(const FilePtr& file);
  static bool created(const FilePtr& file);  // by the open() that returned it
  static bool flushes(const FilePtr& file);  // closing it sends a request
  // The pending requests of applications, for people.
  std::string waiting() const;

 private:
  friend struct Inode;
  struct Page;
  struct Dentry;
  struct Pending;
  struct Answer;
  using PagePtr = std::shared_ptr<Page>;      // shared by the cache and running calls
  using DentryPtr = std::shared_ptr<Dentry>;  // shared by its directory and running lookups
  using OnReply = std::function<void(int error, std::string_view body)>;
  struct Walk {  // the result of a path lookup: the directory, and the name in it
    int error = 0;
    InodePtr directory;
    std::string name;
  };
  // The bits above kLookBits are the calling thread, if it is a replayer.
  enum Look : uint32_t { kRevalidate = 1, kCreates = 2, kLookBits = 2 };
  static uint32_t caller_of(uint32_t look) { return look >> kLookBits; }

  // sim_kernel.cc: requests and notifications
  Task<Answer> ask(uint32_t opcode, uint64_t inode, std::string body, OnReply on_reply = {}, uint32_t caller = 0);
  void tell(uint32_t opcode, uint64_t inode, std::string body);  // sends a request without a reply
  void queue(Pending pending, bool first = false);
  std::string text_of(const Pending& pending) const;
  void wake(std::shared_ptr<Promise<bool>> promise, bool late);
  Task<void> pause();
  Duration some(Duration most);
  Task<void> initialise();
  Task<void> run_notification(std::string message, std::shared_ptr<std::atomic<bool>> begun,
                              std::shared_ptr<Promise<int>> done);
  Task<int> invalidate_inode(uint64_t inode, int64_t offset, int64_t size);
  Task<int> store_nothing(uint64_t inode, uint64_t end);
  Task<int> invalidate_entry(uint64_t parent, std::string name, bool expire);
  TimePoint until(uint64_t seconds, uint32_t nanoseconds) const;

  // sim_kernel_locks.cc
  fuse_lk_in lock_request(const FilePtr& file, const Lock& lock) const;
  void send_interrupt(uint64_t unique);
  ssize_t interrupt_answered(const fuse_out_header& head);

  // sim_kernel_names.cc
  InodePtr find(uint64_t inode) const;
  void evicted(Inode& inode);
  Task<InodePtr> get_inode(fuse_attr attributes, uint64_t nodeid, TimePoint until, uint64_t version,
                           uint64_t evictions);
  Task<void> change_attributes(InodePtr inode, fuse_attr attributes, TimePoint until, uint64_t version);
  void set_attributes(Inode& inode, const fuse_attr& attributes, TimePoint until);
  void invalidate_attributes(Inode& inode);
  void directory_changed(Inode& directory);
  DentryPtr add_name(const InodePtr& directory, const std::string& name, const InodePtr& inode, TimePoint until);
  void drop_name(InodePtr directory, DentryPtr dentry);
  void prune(Inode& directory);
  void prune_file(uint64_t inode);
  void drop_names(const std::function<bool(const Dentry&)>& which);
  Task<Sys<bool>> revalidate(InodePtr directory, DentryPtr dentry, uint32_t look);
  Task<Sys<InodePtr>> request_lookup(InodePtr directory, std::string name, uint32_t look);
  Task<Sys<InodePtr>> look_up(InodePtr directory, std::string name, uint32_t look);
  Task<Sys<InodePtr>> look_up_locked(InodePtr directory, std::string name, uint32_t look);
  Task<int> may_search(InodePtr directory, uint32_t look);
  Task<Sys<InodePtr>> walk(std::string path, uint32_t look);
  Task<Walk> walk_to_parent(std::string path, uint32_t look);
  Task<Sys<Stat>> get_attributes(InodePtr inode, uint32_t flags = 0, uint32_t look = 0);
  Task<Sys<Stat>> stat_once(std::string path, uint32_t look);
  Task<Sys<FilePtr>> open_once(std::string path, int flags, uint32_t mode, uint32_t look);
  Task<Sys<FilePtr>> open_inode(InodePtr inode, int flags);
  Task<Sys<FilePtr>> create_locked(Walk at, int flags, uint32_t mode);
  Task<int> made(Walk at, Answer answer, uint64_t evictions);
  // With S_IFREG in `mode`, it is mknod.
  Task<int> mkdir_once(std::string path, uint32_t mode, uint32_t look);
  Task<int> remove_once(std::string path, bool directory, uint32_t look);
  Task<int> rename_once(std::string from, std::string to, uint32_t look);
  Task<int> link_once(std::string from, std::string to, uint32_t look);

  // sim_kernel_sizes.cc
  Task<int> set_once(std::string path, fuse_setattr_in what, uint32_t look);
  Task<int> set_inode(InodePtr inode, fuse_setattr_in what, uint32_t look = 0);
  Task<int> set_locked(InodePtr inode, fuse_setattr_in what, uint32_t look);
  Task<int> truncate_in_open(FilePtr file);
  Task<Sys<uint64_t>> request_copy(FilePtr from, FilePtr to, uint64_t offset, uint64_t size);

  // sim_kernel_replays.cc
  static void raise(Inode& directory, const std::string& name, bool exists);
  Task<void> run_replay(ReplayCall call, std::string ticket, uint32_t thread, std::shared_ptr<Promise<bool>> done);
  Task<int> replay_once(const ReplayCall& call, uint32_t look);
  Task<int> replay_at_name(ReplayCall call, uint32_t look);
  Task<int> replay_on_inode(ReplayCall::Kind kind, InodePtr inode, uint32_t look);

  // sim_kernel_submounts.cc
  static bool has_submounts(const Inode& inode);
  void unmount_below(Inode& inode);

  // sim_kernel_listing.cc
  Task<Sys<Listing>> list_once(std::string path, uint32_t look);
  Task<void> take_listing(InodePtr directory, std::string body, uint64_t version, uint64_t evictions,
                          std::shared_ptr<Listing> listing, std::shared_ptr<uint64_t> offset, bool plus);

  // sim_kernel_pages.cc
  Task<void> lock_page(InodePtr inode, PagePtr page);
  void unlock_page(Inode& inode, Page& page);
  Task<void> truncate_pages(InodePtr inode, uint64_t begin, uint64_t end = UINT64_MAX);
  Task<void> truncate_page(InodePtr inode, PagePtr page, uint64_t begin, uint64_t end);
  Task<void> clear_tail(InodePtr inode, uint64_t size, uint64_t end);
  Task<void> drop_pages(InodePtr inode, uint64_t first, uint64_t last);
  Task<Sys<PagePtr>> get_page(FilePtr file, uint64_t index);
  void read_pages(FilePtr file, uint64_t first, uint64_t last);
  Task<Sys<std::string>> copy_pages(FilePtr file, uint64_t offset, uint64_t size);
  Task<Sys<std::string>> read_direct(FilePtr file, uint64_t offset, uint64_t size);
  Task<Sys<uint64_t>> write_direct(FilePtr file, uint64_t offset, std::string data);
  Task<Sys<uint64_t>> write_pages(FilePtr file, uint64_t offset, std::string data);
  Task<Answer> send_write(FilePtr file, uint64_t offset, std::string data, uint32_t flags);
  void written(Inode& inode, uint64_t end);
  Task<int> write_back(InodePtr inode, PagePtr page);
  Task<void> written_back(InodePtr inode, uint64_t first, uint64_t last);
  Task<int> write_back_all(InodePtr inode, uint64_t first = 0, uint64_t last = UINT64_MAX);

  World& world_;
  Random& random_;
  const SimKernelSettings settings_;
  std::function<void()> readable_;
  Executor* process_ = nullptr;
  uint64_t deaths_ = 0;             // of processes
  uint64_t files_ = 0;              // opened so far
  std::set<uint64_t> interrupted_;  // requests in `waiting_` whose callers have got a signal
  bool closing_ = false;
  bool initialised_ = false;
  uint32_t flags_ = 0;  // negotiated
  uint32_t flags2_ = 0;
  std::deque<Pending> queued_;
  std::map<uint64_t, Pending> waiting_;  // read by the process, by request number
  uint64_t next_unique_ = 2;
  std::set<uint32_t> executing_;  // threads in execve()
  std::set<uint32_t> killed_;     // threads
  std::set<uint32_t> ended_;      // threads
  std::map<uint64_t, uint32_t> threads_;  // by inode
  bool is_exiting_ = false;
  uint32_t next_thread_ = 1000;
  std::string hangs_;
  uint64_t answers_ = 0;
  uint64_t held_back_ = 0;
  std::multiset<TimePoint> held_back_since_;
  uint64_t version_ = 1;  // of attributes
  uint64_t evictions_ = 0;
  std::vector<std::string> unmounted_;
  std::map<uint64_t, Inode*> inodes_;
  InodePtr root_;
  std::map<std::string, InodePtr> watches_;  // by path
  std::set<uint32_t> replayers_;
  std::vector<ReplayCall::Kind> replayed_;
  std::shared_ptr<RwLock> renames_;
  TaskGroup tasks_;
};

}  // namespace cairn
