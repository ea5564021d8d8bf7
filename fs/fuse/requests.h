// Requests receives the kernel's requests from libfuse, and starts the operations that answer them. To handle another
// request, add a function to the file in ops/ that fits the subject, and a callback in requests.cc that copies the
// arguments and starts it.
//
// Event-loop thread only. Await stop() before destroying the fuse_session.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/metrics.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "fs/client/file_system.h"
#include "fs/fuse/caches/answers.h"
#include "fs/fuse/caches/directory_moves.h"
#include "fs/fuse/caches/inode_limit.h"
#include "fs/fuse/caches/kernel_inodes.h"
#include "fs/fuse/caches/notifier.h"
#include "fs/fuse/callers/caller_state.h"
#include "fs/fuse/callers/caller_watch.h"
#include "fs/fuse/kernel_channel.h"
#include "fs/fuse/open_directory.h"
#include "fs/fuse/ops/ops.h"
#include "fs/fuse/ops/privileges.h"
#include "fs/fuse/reply.h"

struct fuse_lowlevel_ops;

namespace cairn {

class Requests {
 public:
  // See FuseServer::Options for the limits and `root_path`.
  Requests(World& world, FileSystem& file_system, KernelChannel& channel, KernelInodes& inodes,
           OpenDirectories& directories, Notifier& notifier, ReadAnswers& read_answers, size_t inodes_max,
           uint32_t listing_entries_max, Duration request_timeout, std::string root_path);
  Requests(const Requests&) = delete;
  Requests& operator=(const Requests&) = delete;

  // For fuse_session_new(), which copies them. Its userdata must be a FuseContext that contains this object.
  static fuse_lowlevel_ops callbacks();

  // See FuseServer::set_root_finder(). Empty: the root is known.
  void set_root_finder(std::function<Task<Result<void>>()> find_root) { find_root_ = std::move(find_root); }

  // Operations do not begin before FileSystem::wait_taken_over() has returned, but killed callers are released. `after`
  // runs when they have begun.
  void hold_until_taken_over(std::function<void()> after);

  RequestGate& gate() { return gate_; }
  fuse_ops::Mount& mount() { return mount_; }
  // Updates the gauges.
  void collect();
  Task<void> stop() { return tasks_.stop(); }

 private:
  // These set the callbacks of one subject.
  static void handle_names(fuse_lowlevel_ops& ops);
  static void handle_directories(fuse_lowlevel_ops& ops);
  static void handle_attributes(fuse_lowlevel_ops& ops);
  static void handle_xattrs(fuse_lowlevel_ops& ops);
  static void handle_ioctls(fuse_lowlevel_ops& ops);
  static void handle_files(fuse_lowlevel_ops& ops);
  static void handle_locks(fuse_lowlevel_ops& ops);

  // Creates the Reply for the last request that was received. With a `name` from its message, start() must follow.
  Reply reply_to(fuse_req* request, const char* name = nullptr, uint64_t bytes = 0);
  // Reports the last request to the Removers.
  void tell_removers(const fuse_in_header& head);
  void start(Task<void> operation);
  Task<void> release_held(std::function<void()> after);

  World& world_;
  KernelChannel& channel_;
  const CallerInfo callers_;
  InodeLimit limit_;
  Answers answers_;
  Privileges privileges_;
  DirectoryMoves moves_;
  Removers removers_;
  const std::shared_ptr<MountActivity> activity_;  // the file system may outlive it, and has a weak reference
  const std::shared_ptr<Throttle> throttle_;       // likewise
  fuse_ops::Mount mount_;
  RequestGate gate_;
  const std::shared_ptr<OriginSource> origins_;  // like `activity_`
  const std::shared_ptr<JobSource> jobs_;        // likewise
  CallerWatch watch_;
  std::function<Task<Result<void>>()> find_root_;
  std::optional<std::vector<Task<void>>> held_;  // see hold_until_taken_over()
  std::array<Histogram*, 64> seconds_{};  // by opcode; created on first use
  Gauge& requests_;
  Gauge& known_;
  TaskGroup tasks_;
};

}  // namespace cairn
