// FuseSession is one mount in the kernel, served by the event loop. It mounts, and reads requests from /dev/fuse. It
// ends after umount, or when its owner calls abort().
//
// Event-loop thread only. After mount(), await ended() and stop() before destroying it.
#pragma once

#include <memory>

#include "common/runtime/future.h"
#include "common/runtime/real_world.h"
#include "fs/client/file_system.h"
#include "fs/fuse/fuse_server.h"
#include "fs/fuse/kernel_device.h"
#include "fs/fuse/loop_watch.h"
#include "fs/mount/kernel_connection.h"
#include "fs/mount/replay/real_replayer.h"
#include "fs/mount/run_mount.h"

namespace cairn {

// How a session ended.
enum class SessionEnd {
  kUnmounted,  // or aborted from outside, which looks the same
  kFailed,     // an unexpected error of /dev/fuse, or a stuck notification; already logged
};

class FuseSession {
 public:
  // Registers with `file_system` to invalidate the kernel's caches.
  FuseSession(RealWorld& world, FileSystem& file_system, const MountOptions& options, InodeId root, LoopWatch& watch);
  FuseSession(const FuseSession&) = delete;
  FuseSession& operator=(const FuseSession&) = delete;

  // Mounts and starts to serve. `options.mountpoint` must be absolute.
  Result<void> mount();
  // Instead: mounts on this block device. After a failure, mount() may be tried.
  Task<Result<void>> mount_on(int block_device);
  // Instead: continues the mount of a previous process. `device` reads from the descriptor in `succession`.
  Result<void> take_over(const Succession& succession, std::unique_ptr<DeviceFile> device);
  // Completes when the kernel and libfuse have agreed on features. Fails if the kernel is too old.
  Task<Result<void>> initialised();
  // See KernelChannel.
  std::string missing_features() const { return server_.kernel().missing_features(); }
  // Valid after mount().
  const KernelConnection& connection() const { return connection_; }
  int device();
  // See FuseServer.
  void set_root_finder(FuseServer::FindRoot find_root) { server_.set_root_finder(std::move(find_root)); }
  void set_root(InodeId root) { server_.set_root(root); }
  void before_changes_return(std::function<void()> callback) { server_.before_changes_return(std::move(callback)); }
  void before_unmount(std::function<Task<void>()> wait) { server_.before_unmount(std::move(wait)); }
  Task<void> take_written_pages() { return server_.take_written_pages(); }
  Task<void> stop_reader() { return server_.stop_reader(); }
  // Updates the gauges.
  void collect() { server_.collect(); }
  Task<SessionEnd> ended();
  // Removes the mount from the namespace. Files that are open are still served.
  void detach() { connection_.detach(); }
  // Ends the connection immediately: programs get ENOTCONN.
  void abort() { connection_.abort(); }
  // Call it after ended() or abort(). Waits for the operations under way, each of which has a deadline.
  Task<void> stop();

 private:
  Result<void> mount_with(std::vector<std::string> arguments);
  Result<void> begin_serving();
  void watch();
  void receive_requests();
  void end(SessionEnd why);
  void give_up();

  RealWorld& world_;
  const MountOptions options_;
  std::unique_ptr<DeviceFile> device_;
  std::unique_ptr<RealReplayer> replayer_;  // may be null
  FuseServer server_;
  std::unique_ptr<RealWorld::Watch> watch_;
  LoopWatch& loop_;
  KernelConnection connection_;
  bool over_ = false;
  bool gave_up_ = false;  // a notification was stuck
  Promise<void> agreed_;
  Promise<SessionEnd> end_;
};

}  // namespace cairn
