#include "fs/mount/restart/mount_keeper.h"

#include <cstdlib>
#include <fcntl.h>
#include <fmt/format.h>
#include <ranges>
#include <unistd.h>
#include <utility>

#include "common/base/error_words.h"
#include "common/runtime/boot_clock.h"
#include "common/runtime/notify_ready.h"
#include "fs/fuse/leading_number.h"
#include "fs/mount/gate/gate_place.h"

namespace cairn {

namespace {

std::string_view from_environment(const char* name) {
  const char* value = std::getenv(name);
  return value ? value : "";
}

// See sd_listen_fds(3), and FDSTORE in sd_notify(3).
class SystemdKeeper final : public MountKeeper {
 public:
  Result<std::optional<Offer>> look() override {
    if (from_environment("NOTIFY_SOCKET").empty())
      return Error(ErrorCode::kInvalid, "--hold systemd needs a service with Type=notify");
    if (leading_number<uint32_t>(from_environment("LISTEN_PID")) != static_cast<uint32_t>(::getpid()))
      return std::optional<Offer>();
    Offer offer;
    int fd = STDERR_FILENO;
    for (auto part : from_environment("LISTEN_FDNAMES") | std::views::split(':')) {
      ::fcntl(++fd, F_SETFD, FD_CLOEXEC);
      const std::string_view name(part);
      if (name.starts_with(kDevice)) {
        offer.files.device = fd;
        offer.files.device_number = leading_number<uint32_t>(name.substr(kDevice.size()));
      }
      if (name == "memory") offer.files.memory = fd;
      if (name == "abort") offer.files.control[0] = fd;
      if (name == "waiting") offer.files.control[1] = fd;
      if (name == "gate") offer.files.gate.connection = fd;
      if (name == "envelope") offer.files.gate.envelope = fd;
      if (name == kNamespace) ::close(fd);
    }
    if (!offer.files.gate) {  // SELinux may leave half of a gate, which no process could serve
      notify_service_manager("FDSTOREREMOVE=1\nFDNAME=gate");
      offer.files.gate.close();
    }
    return std::optional(offer);
  }

  void keep(const MountFiles& files, bool is_new) override {
    if (!is_new) return;
    const OwnedFile own(files.gate ? open_mount_namespace() : OwnedFile());
    if (own) notify_service_manager(fmt::format("FDSTORE=1\nFDNAME={}\nFDPOLL=0", kNamespace), own.fd());
    for (const auto& [name, fd] : named(files)) {
      // systemd drops a descriptor that it cannot poll, such as one with O_PATH.
      const std::string polled = name == "waiting" ? "\nFDPOLL=0" : "";
      if (fd >= 0) notify_service_manager(fmt::format("FDSTORE=1\nFDNAME={}{}", name, polled), fd);
    }
  }

  void release(const MountFiles& files) override {
    for (const auto& [name, fd] : named(files) | std::views::reverse)
      notify_service_manager("FDSTOREREMOVE=1\nFDNAME=" + name);
    notify_service_manager(fmt::format("FDSTOREREMOVE=1\nFDNAME={}", kNamespace));
  }

 private:
  static constexpr std::string_view kDevice = "device-";
  static constexpr std::string_view kNamespace = "namespace";
  // systemd must never have the gate's connection without its envelope.
  static std::vector<std::pair<std::string, int>> named(const MountFiles& files) {
    return {{"memory", files.memory},        {"abort", files.control[0]},
            {"waiting", files.control[1]},   {"envelope", files.gate.envelope},
            {"gate", files.gate.connection}, {fmt::format("{}{}", kDevice, files.device_number), files.device}};
  }
};

// holder.h lists the messages.
class HoldKeeper final : public MountKeeper {
 public:
  HoldKeeper(std::string socket, std::string mountpoint, int connection)
      : socket_(std::move(socket)), mountpoint_(std::move(mountpoint)), connection_(connection) {}

  Result<std::optional<Offer>> look() override {
    Result<OwnedFile> connected = connect_for_messages(socket_);
    if (!connected) return Error(connected.code(), in_words(connected.error()) + "; start 'cairn hold' first");
    connection_ = std::move(*connected);
    Result<SocketMessage> answer = ask("look " + mountpoint_, kLookWait);
    if (!answer) return answer.error();
    if (answer->verb == "none") return std::optional<Offer>();
    return std::optional(
        Offer{.files = MountFiles::take(std::move(answer->files), leading_number<uint32_t>(answer->rest)),
              .served = answer->verb == "served",
              .standby = answer->rest.ends_with(" standby")});
  }

  Result<bool> claim(bool as_standby) override {
    Result<SocketMessage> answer = ask((as_standby ? "adopt " : "claim ") + mountpoint_, kClaimWait);
    if (answer.failed_with(ErrorCode::kTimeout))
      return Error(ErrorCode::kBusy, "the previous 'cairn mount' of " + mountpoint_ + " does not leave: kill it");
    if (!answer) return answer.error();
    if (answer->verb != "yours") return Error(ErrorCode::kBusy, mountpoint_ + ": " + answer->rest);
    return answer->rest == "handed over";
  }

  void keep(const MountFiles& files, bool is_new) override {
    files_ = files;
    if (is_new) send_files();
  }

  void set_standby(const std::vector<std::string>& arguments) override {
    ready_ = "ready ";
    for (const std::string& argument : arguments)
      ready_ += argument + '\0';
    send_message(connection_.fd(), ready_);
  }
  void release(const MountFiles&) override {
    files_.reset();
    send_message(connection_.fd(), "release");
  }

  bool outlasts_stop() const override { return bool{connection_}; }
  int connection() const override { return connection_.fd(); }

  bool is_claimed() override {
    if (!connection_ && files_ && boot_time_now() >= reconnect_at_) {  // `cairn hold` may have been restarted
      connection_ = connect_for_messages(socket_).value_or(OwnedFile());
      send_files();
      send_message(connection_.fd(), ready_);
    }
    std::optional<SocketMessage> message = connection_ ? receive_message(connection_.fd()) : std::nullopt;
    const bool stopping = message && message->verb == "stopping";
    if (stopping) send_message(connection_.fd(), "bye");
    if (stopping || (message && message->verb.empty())) connection_ = {};
    if (stopping) reconnect_at_ = boot_time_now() + kReconnectPause;
    return message && message->verb == "yield";
  }

  void leave() override { send_message(connection_.fd(), "left"); }

 private:
  static constexpr Duration kLookWait = std::chrono::seconds(5);
  static constexpr Duration kReconnectPause = std::chrono::milliseconds(900);  // it may be waiting for other mounts
  static constexpr Duration kClaimWait = std::chrono::seconds(30);

  Result<SocketMessage> ask(const std::string& text, Duration wait) {
    send_message(connection_.fd(), text);
    std::optional<SocketMessage> answer = receive_message(connection_.fd(), wait);
    if (!answer) return Error(ErrorCode::kTimeout, "'cairn hold' at " + socket_ + " does not answer");
    if (answer->verb.empty())
      return Error(ErrorCode::kUnavailable, "'cairn hold' at " + socket_ + " refuses this user");
    return std::move(*answer);
  }
  void send_files() {
    if (files_)
      send_message(connection_.fd(), fmt::format("keep {} {}", files_->device_number, mountpoint_), files_->all());
  }

  const std::string socket_;
  const std::string mountpoint_;
  OwnedFile connection_;
  std::optional<MountFiles> files_;
  std::string ready_;  // the message
  TimePoint reconnect_at_{};
};

}  // namespace

std::unique_ptr<MountKeeper> MountKeeper::make(const std::string& where, std::string mountpoint, int connection) {
  if (where == "systemd") return std::make_unique<SystemdKeeper>();
  return std::make_unique<HoldKeeper>(where, std::move(mountpoint), connection);
}

}  // namespace cairn
