// Notifications sends the calls that make the kernel forget something. Such a call may block behind requests that the
// event loop has yet to answer. So the loop continues meanwhile, and a caller may stop waiting for it.
//
// One that blocks too long is logged, and finally the connection is given up: a mount that ends is better than one that
// hangs. Event-loop thread only. `kernel` must outlive the last call.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/metrics.h"
#include "common/runtime/sync.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"
#include "fs/fuse/kernel_device.h"

namespace cairn {

// So many notifications run at the same time, and further ones wait. Those that were left alone do not count: they may
// block until another mount's recall is answered, which needs further notifications.
inline constexpr size_t kNotificationsAtOnce = 32;

struct Notification {
  enum class Kind { kAttributes, kPages, kEntry, kInodes, kSize };
  Kind kind = Kind::kAttributes;
  InodeId inode;        // for a name: its directory
  uint64_t offset = 0;  // for pages; their attributes are dropped, too
  uint64_t size = 0;    // 0: to the end. For kSize: the file is at least this long
  std::string name;
  bool expire = false;          // for a name: only end its timeout; needs expires_names()
  std::vector<InodeId> inodes;  // for kInodes: drop those that no program uses
};

// The kernel's side, implemented by KernelChannel and by an in-memory twin in tests. Returns 0 or -errno.
class KernelNotifications {
 public:
  virtual ~KernelNotifications() = default;
  // See KernelDevice::notify().
  virtual Task<int> notify(Notification what, std::shared_ptr<std::atomic<bool>> begun) = 0;
  // The kernel supports Notification::expire (it reports that since 6.5).
  virtual bool expires_names() const { return false; }
};

struct NotifierOptions {
  Duration log_after = std::chrono::seconds(10);
  // Longer than any request may take (fuse_server.cc): a notification that still blocks will never return.
  Duration give_up_after = std::chrono::minutes(6);
  // While this is true, a request may take any time, and that limit begins again.
  std::function<bool()> waits_for_servers = {};
  // Likewise for the notifications of one file. See FileSystem::awaits_handover().
  std::function<bool(InodeId)> awaits_handover = {};
  // Is told regularly whether a caller waits for a notification that blocks, although the servers answer.
  std::function<void(bool)> tell_blocked = {};
  // How long the kernel gets before the mount checks which request the notification may be waiting for.
  Duration patience = std::chrono::milliseconds(10);
  // The same if no request of this mount is known that the kernel could be waiting for.
  Duration long_patience = std::chrono::milliseconds(500);
};

class Notifications {
 public:
  // `give_up` is called once, when a notification has blocked too long.
  Notifications(World& world, KernelNotifications& kernel, std::function<void()> give_up, NotifierOptions options);
  Notifications(const Notifications&) = delete;
  Notifications& operator=(const Notifications&) = delete;

  // A notification that was sent. Shared by the task that runs it and by its caller, which may stop waiting.
  class Call;
  using CallPtr = std::shared_ptr<Call>;
  CallPtr send(Notification what);
  // The kernel's answer, if it comes within `patience` after the start of the call.
  Task<std::optional<int>> answer_within(CallPtr call, Duration patience);
  Task<int> answer(CallPtr call);
  // The kernel's call has started; before that, the notification waits for a free thread.
  static bool begun(const CallPtr& call);
  // Stops waiting for a notification that has begun. `returned` is called when it returns.
  void leave(const CallPtr& call, std::function<void()> returned = {});
  // The inodes whose notifications take so long that they probably wait for a request.
  std::vector<InodeId> blocked_inodes() const;

  const NotifierOptions& options() const { return options_; }
  // Tasks that wait for notifications belong here: they end together with them.
  TaskGroup& tasks() { return tasks_; }

 private:
  Task<void> run(CallPtr call, Notification what);
  Task<void> watch();

  World& world_;
  KernelNotifications& kernel_;
  std::function<void()> give_up_;
  const NotifierOptions options_;
  Counter& sent_;
  Counter& left_alone_;
  Semaphore places_;  // kNotificationsAtOnce
  std::map<uint64_t, CallPtr> running_;
  uint64_t next_ = 1;
  bool gave_up_ = false;
  TaskGroup tasks_;
};

}  // namespace cairn
