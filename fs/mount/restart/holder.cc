#include "fs/mount/restart/holder.h"

#include <csignal>
#include <map>
#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>
#include <utility>

#include "common/base/log.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/notify_ready.h"
#include "fs/fuse/leading_number.h"
#include "fs/mount/restart/succession.h"

namespace cairn {

namespace {

constexpr int kTendEveryMs = 1000;
constexpr size_t kConnectionsMax = 4096;

class Holder {
 public:
  Holder(OwnedFile listener, Duration patience) : listener_(std::move(listener)), patience_(patience) {}

  void run(int signals) {
    for (;;) {
      std::vector<pollfd> all{{signals, POLLIN, 0}, {listener_.fd(), POLLIN, 0}};
      for (const auto& [fd, connection] : connections_)
        all.push_back({fd, POLLIN, 0});
      ::poll(all.data(), all.size(), mounts_.empty() ? -1 : kTendEveryMs);
      if (all[0].revents != 0) return;
      for (const pollfd& one : std::span(all).subspan(2)) {
        if (one.revents != 0) hear(one.fd);
      }
      OwnedFile connection = accept_messages(listener_.fd());
      const int fd = connection.fd();
      if (connection && connections_.size() < kConnectionsMax) connections_.emplace(fd, std::move(connection));
      for (auto it = mounts_.begin(); it != mounts_.end();)
        it = tend(it->first, it->second) ? mounts_.erase(it) : std::next(it);
    }
  }

 private:
  struct Mount {
    MountFiles files;
    int watchdog = -1;  // connections
    int claimant = -1;
    bool handed_over = false;
    TimePoint left{};  // when its watchdog disconnected
  };

  void hear(int from) {
    std::optional<SocketMessage> message = receive_message(from);
    if (!message) return;
    if (message->verb == "look") look(from, message->rest);
    if (message->verb == "claim") claim(from, message->rest);
    if (message->verb == "keep") keep(from, *message);
    for (auto& [mountpoint, mount] : mounts_) {
      if (message->verb.empty() && mount.claimant == from) mount.claimant = -1;
      if (mount.watchdog != from) continue;
      if (message->verb == "left") mount.handed_over = true;
      if (message->verb == "release") mount.files.close();
      if (!message->verb.empty()) continue;
      mount.watchdog = -1;
      mount.left = boot_time_now();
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
    send_message(from, (mount.watchdog >= 0 ? "served " : "waiting ") + std::to_string(mount.files.device_minor),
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

  void keep(int from, SocketMessage& message) {
    const size_t space = message.rest.find(' ');
    if (space == std::string::npos) return;
    const uint32_t device_minor = leading_number<uint32_t>(message.rest);
    const std::string mountpoint = message.rest.substr(space + 1);
    Mount& mount = mounts_[mountpoint];
    mount.files.close();
    if (mount.claimant >= 0) send_message(mount.claimant, "refused it was mounted again");
    mount = {.files = MountFiles::take(std::move(message.files), device_minor), .watchdog = from};
    log_info("hold.keeping", "mountpoint={}", quoted(mountpoint));
  }

  // Returns true if the mount has ended.
  bool tend(const std::string& mountpoint, Mount& mount) const {
    const bool abandoned = mount.watchdog < 0 && mount.claimant < 0 && boot_time_now() > mount.left + patience_;
    if (abandoned || !mount.files.connected()) {
      log_at(abandoned ? LogLevel::kError : LogLevel::kInfo, "hold.ended", "mountpoint={} timed_out={}",
             quoted(mountpoint), abandoned);
      if (mount.claimant >= 0) send_message(mount.claimant, "refused the mount has just ended");
      // A dead process may still have the device open.
      [[maybe_unused]] const ssize_t aborted = abandoned ? ::write(mount.files.control[0], "1", 1) : 0;
      mount.files.close();
      return true;
    }
    if (mount.watchdog < 0 && mount.claimant >= 0) {
      mount.watchdog = std::exchange(mount.claimant, -1);
      send_message(mount.watchdog, std::exchange(mount.handed_over, false) ? "yours handed over" : "yours abandoned");
      log_info("hold.keeping", "mountpoint={}", quoted(mountpoint));
    }
    return false;
  }

  OwnedFile listener_;
  const Duration patience_;
  std::map<int, OwnedFile> connections_;
  std::map<std::string, Mount> mounts_;  // by mountpoint
};

}  // namespace

Result<void> run_holder(const std::string& socket, Duration patience) {
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGTERM);
  ::sigaddset(&signals, SIGINT);
  ::sigprocmask(SIG_BLOCK, &signals, nullptr);
  const OwnedFile signalled(::signalfd(-1, &signals, SFD_CLOEXEC));
  if (!signalled) return errno_error("signalfd");
  Result<OwnedFile> listener = listen_for_messages(socket);
  if (!listener) return listener.error();
  log_info("hold.ready", "socket={}", quoted(socket));
  notify_ready();
  Holder(std::move(*listener), patience).run(signalled.fd());
  ::unlink(socket.c_str());
  return {};
}

}  // namespace cairn
