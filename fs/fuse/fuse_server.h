// FuseServer serves one connection to a kernel, with libfuse's session, the operations and the notifier. Its owner has
// the device (FuseSession, or the simulator), and calls serve() when there are requests.
//
// Event-loop thread only. Await stop() before destroying it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/runtime/world.h"
#include "fs/client/file_system.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/caches/notifier.h"
#include "fs/fuse/kernel_channel.h"
#include "fs/fuse/kernel_features.h"
#include "fs/fuse/open_directory.h"
#include "fs/fuse/replay/replayer.h"

struct fuse_session;

namespace cairn {

class ReadAnswers;
class RequestReader;
class EventReplay;

class FuseServer {
 public:
  struct Options {
    KernelFeatures features;
    bool read_only = false;
    Duration conflict_time{};
    Duration request_timeout = ClientOptions().request_timeout;  // of the file system
    uint32_t max_background = 0;
    size_t inodes_max = SIZE_MAX;                       // that the kernel may keep
    uint32_t listing_entries_max = kListingEntriesMax;  // per request to the file system
    InodeId root = kRootInode;                          // the directory that is mounted
    std::string root_path;                              // of that directory, like "/a/b"; empty for the root
    KernelPages pages;
    uint32_t threads = 4;  // see ReadAnswers
    uint32_t thread_bytes_min = 128 * kKiB;
    uint32_t large_write_bytes = 512 * kKiB;  // see RequestReader, also for the next one
    std::function<void()> on_reader_start = nullptr;
    std::shared_ptr<StateMemory> memory = std::make_shared<StateMemory>();  // that of the file system
    Replayer* replayer = nullptr;  // must outlive the server; null: no process of this mount has had one
    InotifyMode inotify = InotifyMode::kOff;
  };
  // Registers with `file_system` to invalidate this kernel's caches. `give_up` is called when a notification is stuck:
  // the connection must then be ended.
  FuseServer(World& world, FileSystem& file_system, const Options& options, std::function<void()> give_up);
  ~FuseServer();
  FuseServer(const FuseServer&) = delete;
  FuseServer& operator=(const FuseServer&) = delete;

  // Creates libfuse's session from command-line arguments.
  Result<void> open(std::vector<std::string> arguments);
  // Mounts the open session in the kernel. With `captures_messages`, an error contains the system's reason. Standard
  // error is then redirected during the call, so the log must not use it.
  Result<void> mount(const std::string& mountpoint, bool captures_messages);
  // The descriptor of /dev/fuse, after mount() or attach().
  int device() const;
  // Requests come from this device from now on. It must outlive the server. `fd` is the descriptor for libfuse.
  Result<void> attach(KernelDevice& device, int fd);

  // Continues the connection of the previous process, and starts its requests again. Call it directly after attach().
  Result<void> take_over(KeptRequests::Blame blame);

  // For an Options::root that is only a placeholder. Until set_root(), each request first awaits `find_root`, which
  // calls set_root() or fails. Call it before any request is served.
  using FindRoot = std::function<Task<Result<void>>()>;
  void set_root_finder(FindRoot find_root);
  // Replaces the placeholder.
  void set_root(InodeId root);

  // ---- for `sync` and `umount`
  // See RequestGate::before_changes_return().
  void before_changes_return(std::function<void()> callback);
  // The kernel sends DESTROY when it unmounts a block device, and `umount` waits for the answer. That answer then
  // follows `wait`, which must end before stop() does.
  void before_unmount(std::function<Task<void>()> wait) { before_unmount_ = std::move(wait); }
  // A sync only queues the WRITEs for the dirty pages of mappings. This waits until the file system has them.
  Task<void> take_written_pages();

  enum class Served {
    kAll,      // no request is waiting
    kSome,     // let the loop run; there may be more requests
    kFull,     // too many are under way: see when_open()
    kReading,  // a thread reads the next request: see when_read()
    kEnded,    // the kernel has ended the connection
  };
  // Receives requests and starts their operations.
  Result<Served> serve();
  // Whether the kernel and libfuse have agreed on features.
  bool agreed() const { return agreed_; }
  // Tells what the kernel has offered, once agreed().
  const KernelChannel& kernel() const { return channel_; }
  KernelInodes& inodes() { return inodes_; }
  // Calls `callback` once, when further requests can be accepted.
  void when_open(std::function<void()> callback);
  // Calls `callback` once, when the thread has read. Then serve() must be called, even if the device has no request.
  void when_read(std::function<void()> callback);
  // Afterwards, only the event loop changes the StateMemory.
  Task<void> stop_reader();

  // Updates the gauges.
  void collect();
  // Waits for all operations and notifications. The connection must still be served, or have been aborted: otherwise a
  // notification may never return.
  Task<void> stop();
  // Simulates a crash: drops all operations. The file system may then be destroyed.
  void abandon();

 private:
  void process();
  void features_agreed();
  void end_takeover();
  Task<void> answer_destroy(uint64_t request);

  const Clock& clock_;
  FileSystem& file_system_;
  const bool read_only_;
  const uint32_t max_background_;
  const std::shared_ptr<StateMemory> memory_;
  KernelDevice* device_ = nullptr;
  KeptRequests kept_;
  Record init_;
  KernelChannel channel_;
  std::unique_ptr<ReadAnswers> read_answers_;
  FuseContext context_;
  std::unique_ptr<fuse_session, void (*)(fuse_session*)> session_;
  std::unique_ptr<RequestReader> reader_;  // after the session, which closes the device
  KernelInodes inodes_;
  OpenDirectories directories_;
  Notifier notifier_;
  std::unique_ptr<Requests> requests_;
  std::unique_ptr<EventReplay> replay_;  // may be null
  std::function<Task<void>()> before_unmount_;
  uint64_t emptied_ = 0;  // how often serve() has found no request
  bool agreed_ = false;
};

}  // namespace cairn
