#include "fs/mount/restart/holder.h"

#include <csignal>
#include <fmt/core.h>
#include <map>
#include <poll.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/notify_ready.h"
#include "fs/fuse/leading_number.h"
#include "fs/mount/gate/gate_place.h"
#include "fs/mount/restart/standby.h"
#include "fs/mount/restart/succession.h"

namespace cairn {

namespace {

constexpr int kTendEveryMs = 1000;
constexpr size_t kConnectionsMax = 4096;

class Holder {
 public:
  Holder(OwnedFile listener, HolderOptions options) : listener_(std::move(listener)), options_(std::move(options)) {}

  void run(int signals) {
    while (!stop_by_ || (!mounts_.empty() && boot_time_now() < *stop_by_)) {
      std::vector<pollfd> all{{signals, POLLIN, 0}, {listener_.fd(), POLLIN, 0}};
      for (const auto& [fd, connection] : connections_)
        all.push_back({fd, POLLIN, 0});
      ::poll(all.data(), all.size(), mounts_.empty() ? -1 : kTendEveryMs);
      take_signals(signals);
      for (const pollfd& one : std::span(all).subspan(2)) {
        if (one.revents != 0) hear(one.fd);
      }
      OwnedFile connection = accept_messages(listener_.fd());
      const int fd = connection.fd();
      if (connection && connections_.size() < kConnectionsMax) connections_.emplace(fd, std::move(connection));
      for (auto it = mounts_.begin(); it != mounts_.end();)
        it = tend(it->first, it->second) ? mounts_.erase(it) : std::next(it);
    }
    // A standby that has no keeper writes its data back, and unmounts.
    ::unlink(options_.socket.c_str());
    listener_ = {};
    connections_.clear();
    for (auto& [mountpoint, mount] : mounts_) {
      mount.files.close();
      mount.standby.ask_to_end();
    }
    while (::wait(nullptr) > 0) {
    }
  }

 private:
  struct Mount {
    MountFiles files;
    int watchdog = -1;  // connections
    int claimant = -1;
    bool handed_over = false;
    TimePoint left{};  // when its watchdog disconnected
    Standby standby = {};
    bool adopted = false;   // the watchdog is a standby
    bool ready = false;     // the watchdog's process serves the mount
    bool stopping = false;  // the watchdog knows that this process wants to end
  };

  void take_signals(int signals) {
    signalfd_siginfo info{};
    while (::read(signals, &info, sizeof info) == sizeof info) {
      if (info.ssi_signo != SIGCHLD && !stop_by_) stop_by_ = boot_time_now() + options_.stay;
    }
    for (pid_t ended = 0; (ended = ::waitpid(-1, nullptr, WNOHANG)) > 0;) {
      for (auto& [mountpoint, mount] : mounts_)
        mount.standby.has_ended(ended);
    }
  }

  void hear(int from) {
    std::optional<SocketMessage> message = receive_message(from);
    if (!message) return;
    if (message->verb == "look") look(from, message->rest);
    if (message->verb == "claim") claim(from, message->rest);
    if (message->verb == "adopt") adopt(from, message->rest);
    if (message->verb == "keep") keep(from, *message);
    for (auto& [mountpoint, mount] : mounts_) {
      if (message->verb.empty() && mount.claimant == from) mount.claimant = -1;
      if (mount.watchdog != from) continue;
      if (message->verb == "left") mount.handed_over = true;
      if (message->verb == "release" || message->verb == "bye") mount.files.close();
      if (message->verb == "ready") {
        mount.ready = true;
        mount.standby.set_arguments(message->rest);
      }
      if (!message->verb.empty()) continue;
      mount.watchdog = -1;
      if (mount.ready || !mount.adopted) mount.left = boot_time_now();  // failing standbys do not extend the wait
      mount.adopted = mount.ready = mount.stopping = false;
      log_info("hold.waiting", "mountpoint={} handed_over={}", quoted(mountpoint), mount.handed_over);
    }
    if (message->verb.empty()) connections_.erase(from);
  }

  void look(int from, const std::string& mountpoint) {
    auto found = mounts_.find(mountpoint);
    if (found == mounts_.end()) {
      send_message(from, "none");
      return;
    }
    const Mount& mount = found->second;
    const char* state = mount.watchdog >= 0 ? "served" : "waiting";
    send_message(from, fmt::format("{} {}{}", state, mount.files.device_number, mount.adopted ? " standby" : ""),
                 mount.files.all());
  }

  void claim(int from, const std::string& mountpoint) {
    auto found = mounts_.find(mountpoint);
    if (found == mounts_.end()) {
      send_message(from, "refused the mount has just ended");
    } else if (found->second.claimant >= 0) {
      send_message(from, "refused another 'cairn mount' is taking it over");
    } else {
      found->second.claimant = from;
      if (found->second.watchdog >= 0) send_message(found->second.watchdog, "yield");
    }
  }

  void adopt(int from, const std::string& mountpoint) {
    auto found = mounts_.find(mountpoint);
    if (found == mounts_.end() || found->second.watchdog >= 0 || found->second.claimant >= 0) {
      send_message(from, "refused it needs no standby");
      return;
    }
    found->second.adopted = true;
    hand_over(mountpoint, found->second, from);
  }

  static void hand_over(const std::string& mountpoint, Mount& mount, int to) {
    mount.watchdog = to;
    send_message(to, std::exchange(mount.handed_over, false) ? "yours handed over" : "yours abandoned");
    log_info("hold.keeping", "mountpoint={} standby={}", quoted(mountpoint), mount.adopted);
  }

  void keep(int from, SocketMessage& message) {
    const size_t space = message.rest.find(' ');
    if (space == std::string::npos) return;
    const uint32_t device_number = leading_number<uint32_t>(message.rest);
    const std::string mountpoint = message.rest.substr(space + 1);
    Mount& mount = mounts_[mountpoint];
    mount.files.close();
    if (mount.claimant >= 0) send_message(mount.claimant, "refused it was mounted again");
    mount = {.files = MountFiles::take(std::move(message.files), device_number), .watchdog = from};
    log_info("hold.keeping", "mountpoint={}", quoted(mountpoint));
  }

  // Returns true if the mount has ended.
  bool tend(const std::string& mountpoint, Mount& mount) const {
    const bool abandoned = mount.watchdog < 0 && mount.claimant < 0 && boot_time_now() > mount.left + options_.patience;
    if (abandoned || !mount.files.connected()) {
      log_at(abandoned ? LogLevel::kError : LogLevel::kInfo, "hold.ended", "mountpoint={} timed_out={}",
             quoted(mountpoint), abandoned);
      if (mount.claimant >= 0) send_message(mount.claimant, "refused the mount has just ended");
      // A dead process may still have the device open.
      [[maybe_unused]] const ssize_t aborted = abandoned ? ::write(mount.files.control[0], "1", 1) : 0;
      if (abandoned) mount.files.gate.abort();
      mount.files.close();
      return true;
    }
    if (mount.watchdog < 0 && mount.claimant >= 0) hand_over(mountpoint, mount, std::exchange(mount.claimant, -1));
    if (mount.watchdog < 0 && boot_time_now() > mount.left + kGateWaitMax && mount.files.gate.is_awaited()) {
      log_warning("hold.gate_aborted", "mountpoint={}", quoted(mountpoint));
      mount.files.gate.abort();
    }
    if (mount.watchdog < 0 && options_.standby) mount.standby.start();
    const bool can_do_without = mount.ready && !mount.adopted && mount.claimant < 0;
    if (stop_by_ && can_do_without && !std::exchange(mount.stopping, true)) send_message(mount.watchdog, "stopping");
    return false;
  }

  OwnedFile listener_;
  const HolderOptions options_;
  std::optional<TimePoint> stop_by_;  // after SIGTERM
  std::map<int, OwnedFile> connections_;
  std::map<std::string, Mount> mounts_;  // by mountpoint
};

}  // namespace

Result<void> run_holder(const HolderOptions& options) {
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGTERM);
  ::sigaddset(&signals, SIGINT);
  ::sigaddset(&signals, SIGCHLD);
  ::sigprocmask(SIG_BLOCK, &signals, nullptr);
  const OwnedFile signalled(::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK));
  if (!signalled) return errno_error("signalfd");
  const OwnedFile own_namespace = open_mount_namespace();
  Result<OwnedFile> listener = listen_for_messages(options.socket);
  if (!listener) return listener.error();
  log_info("hold.ready", "socket={}", quoted(options.socket));
  notify_ready();
  Holder(std::move(*listener), options).run(signalled.fd());
  return {};
}

}  // namespace cairn
