#include "fs/mount/guardian_link.h"

#include <array>
#include <utility>

#include "fs/fuse/leading_number.h"

namespace cairn {

void GuardianLink::mounted(const KernelConnection& connection, int device, GateFiles gate) {
  // The kernel's control files cannot always be opened.
  KernelConnection::Files control = connection.files();
  if (control[0] < 0 || control[1] < 0) {
    control = {-1, -1};
    gate = {};
  }
  send_message(socket(), "mounted " + std::to_string(connection.device_number()),
               std::array{device, control[0], control[1], gate.connection, gate.envelope});
}

GuardianLink::Order GuardianLink::hear() {
  std::optional<SocketMessage> message = receive_message(socket());
  if (!message) return Order::kNone;
  return message->verb.empty() ? Order::kWatchdogGone : Order::kHandOver;
}

void GuardianEar::hear() {
  while (socket_) {
    std::optional<SocketMessage> message = receive_message(socket());
    if (!message) return;
    take(std::move(*message));
  }
}

void GuardianEar::take(SocketMessage message) {
  const uint64_t number = leading_number<uint64_t>(message.rest);
  if (message.verb.empty()) socket_ = {};
  if (message.verb == "ready") heard_.ready = true;
  if (message.verb == "ending") heard_.ending = true;
  if (message.verb == "handed-over") heard_.handed_over = true;
  if (message.verb == "ended") heard_.ended_cleanly = true;
  if (message.verb == "exits") heard_.exit_status = static_cast<int>(number);
  if (message.verb == "session") heard_.session = SessionId(number);
  if (message.verb == "unmounted") {
    heard_.unmounted = true;
    if (heard_.connection) heard_.connection->forget_mountpoint();
  }
  if (message.verb == "mounted") {
    message.files.resize(5);
    heard_.gate = {.connection = message.files[3].release(), .envelope = message.files[4].release()};
    heard_.device = std::move(message.files[0]);
    heard_.connection.emplace(static_cast<uint32_t>(number), mountpoint_,
                              KernelConnection::Files{message.files[1].release(), message.files[2].release()});
  }
}

}  // namespace cairn
