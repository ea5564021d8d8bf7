// Text messages with file descriptors on Unix sockets (SOCK_SEQPACKET): between a mount's process, its watchdog,
// `cairn remount` and `cairn hold`. Any thread.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/runtime/clock.h"
#include "common/runtime/owned_file.h"

namespace cairn {

struct SocketMessage {
  std::string verb;  // the first word; empty: the other side has closed the socket
  std::string rest;
  std::vector<OwnedFile> files;
};

// Never blocks. Skips descriptors of -1. False if the other side is gone.
bool send_message(int socket, std::string_view text, std::span<const int> files = {});
// No value if none arrives in time.
std::optional<SocketMessage> receive_message(int socket, Duration wait = {});
// Copies of the descriptors in the next message, which stays in the socket.
std::vector<OwnedFile> peek_files(int socket);

// Replaces a socket file on which nothing listens.
Result<OwnedFile> listen_for_messages(const std::string& path);
// These two refuse processes of other users, except root.
OwnedFile accept_messages(int listener);
Result<OwnedFile> connect_for_messages(const std::string& path);
// Whether the other end is in the same PID namespace as this process.
bool is_in_own_pid_namespace(int socket);

}  // namespace cairn
