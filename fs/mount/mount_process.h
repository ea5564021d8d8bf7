// MountProcess runs in the mount's own process, from the connection to the masters to the last flush. It owns the
// filesystem client, the session with the kernel, the run file and the control socket.
//
// Event-loop thread only.
#pragma once

#include <memory>
#include <string>

#include "common/http/http_server.h"
#include "common/runtime/owned_file.h"
#include "common/runtime/real_world.h"
#include "common/runtime/task_group.h"
#include "common/tls/credentials.h"
#include "fs/client/file_system.h"
#include "fs/mount/gate/kernel_syncs.h"
#include "fs/mount/guardian_link.h"
#include "fs/mount/mount_outcome.h"
#include "fs/mount/run_files.h"
#include "fs/mount/run_mount.h"
#include "fs/mount/session.h"

namespace cairn {

// Reports to the caller of run_mount() whether mounting succeeded, through a pipe if the caller is another process.
class Readiness {
 public:
  explicit Readiness(int fd) : pipe_(fd) {}  // -1: same process; it reads untold() after the loop has ended

  void ready();
  void failed(const std::string& why);
  // The error, if there is no pipe.
  const std::string& untold() const { return untold_; }

 private:
  void tell(const std::string& text);
  OwnedFile pipe_;
  std::string untold_;
};

class MountProcess {
 public:
  // `options.mountpoint` must be absolute and checked. `credentials` is null without TLS.
  MountProcess(RealWorld& world, MountOptions options, std::shared_ptr<const Credentials> credentials,
               GuardianLink& guardian, Readiness& readiness);

  // Runs the mount from start to end. Returns the exit status.
  Task<int> run();

 private:
  Task<Result<void>> start();
  Result<void> open_memory();
  Task<Result<void>> mount_new();
  void create_session();
  Task<Result<void>> learn_root();
  Task<void> find_root_later();
  Result<void> take_over();
  void keep_mount();
  void hear_watchdog();
  Task<void> hand_over();
  Task<void> flush_for_successor(TimePoint deadline);
  Task<void> count_passes();
  Task<void> leave_mountpoint();
  Task<void> note_masters();
  Task<void> remember_for_next_mount();
  void tell_session();
  Task<void> watch_signals();
  Task<void> watch_session();
  Task<void> detach();
  Task<void> write_mappings();
  Task<void> detach_on_pool();
  Task<int> finish();
  Task<void> give_up_after_signal(TimePoint deadline, TaskGroup* tasks);
  void log_unsynced();
  void add_monitoring_pages(HttpServer& server);
  Task<void> serve_monitoring(Address address);
  Result<void> serve_control_socket();
  Task<HttpResponse> answer_sync();

  RealWorld& world_;
  MountOptions options_;
  std::shared_ptr<const Credentials> credentials_;  // shared with the transport
  GuardianLink& guardian_;
  Readiness& readiness_;
  const MountOutcome outcome_ = MountOutcome::create();
  MountRecord record_;
  bool recorded_ = false;
  bool record_outdated_ = false;        // writing it has failed
  SessionId session_told_;              // the last one that the watchdog knows
  std::unique_ptr<BlockingPool> pool_;  // for calls that may access our own mount
  RunFiles run_files_;
  KeptMount kept_;
  Record kept_record_;
  std::unique_ptr<DeviceFile> inherited_device_;  // until the session has it
  std::unique_ptr<RealWorld::Watch> orders_;      // from the watchdog
  bool flushed_ = false;                          // for the successor
  std::unique_ptr<FileSystem> file_system_;
  std::unique_ptr<FuseSession> session_;
  KernelSyncs syncs_;
  HttpServer control_;
  HttpServer monitoring_;  // MountOptions::http
  int signals_ = 0;  // requests to end
  TimePoint asked_to_end_{};
  bool over_ = false;
  SessionEnd end_ = SessionEnd::kFailed;
  Condition changed_;
  TaskGroup tasks_;
  // These run to the very end: they are destroyed, not stopped.
  TaskGroup endless_tasks_;
};

}  // namespace cairn
