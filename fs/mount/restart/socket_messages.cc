#include "fs/mount/restart/socket_messages.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/check.h"

namespace cairn {

namespace {
constexpr size_t kFilesMax = 6;
constexpr size_t kTextBytesMax = 8192;  // a path, and some words
constexpr int kBacklog = 64;

struct Control {
  alignas(cmsghdr) char bytes[CMSG_SPACE(kFilesMax * sizeof(int))]{};
};

Result<sockaddr_un> address_of(const std::string& path) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (path.empty() || path.size() >= sizeof address.sun_path)
    return Error(ErrorCode::kInvalid, "socket '" + path + "': use a path of 1 to 107 bytes");
  path.copy(address.sun_path, path.size());
  return address;
}

OwnedFile new_socket() {
  return OwnedFile(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

std::optional<ucred> peer_of(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return std::nullopt;
  return peer;
}

// A process has an id in its PID namespace, and in each one above it. 0: unknown.
size_t pid_namespace_depth(const std::string& process) {
  std::ifstream status("/proc/" + process + "/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("NSpid:")) return static_cast<size_t>(std::ranges::count(line, '\t'));
  }
  return 0;
}

bool is_trusted(int socket) {
  const std::optional<ucred> peer = peer_of(socket);
  return peer && (peer->uid == 0 || peer->uid == ::geteuid());
}

std::optional<SocketMessage> read_message(int socket, int flags) {
  std::array<char, kTextBytesMax> bytes{};
  iovec piece{bytes.data(), bytes.size()};
  Control control;
  msghdr head{};
  head.msg_iov = &piece;
  head.msg_iovlen = 1;
  head.msg_control = control.bytes;
  head.msg_controllen = sizeof control.bytes;
  ssize_t got = ::recvmsg(socket, &head, flags | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
  // A peer that has left messages unread causes this error once, before its own last messages.
  if (got < 0 && errno == ECONNRESET) got = ::recvmsg(socket, &head, flags | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return std::nullopt;
  SocketMessage message;
  if (got <= 0) return message;
  const std::string_view text(bytes.data(), static_cast<size_t>(got));
  message.verb = text.substr(0, text.find(' '));
  message.rest = text.substr(std::min(message.verb.size() + 1, text.size()));
  const cmsghdr* rights = CMSG_FIRSTHDR(&head);
  if (!rights || rights->cmsg_type != SCM_RIGHTS) return message;
  std::vector<int> files((rights->cmsg_len - CMSG_LEN(0)) / sizeof(int));
  std::memcpy(files.data(), CMSG_DATA(rights), files.size() * sizeof(int));
  for (int fd : files)
    message.files.emplace_back(fd);
  return message;
}
}  // namespace

bool send_message(int socket, std::string_view text, std::span<const int> files) {
  std::vector<int> open;
  std::ranges::copy_if(files, std::back_inserter(open), [](int fd) { return fd >= 0; });
  CHECK(open.size() <= kFilesMax);
  iovec piece{const_cast<char*>(text.data()), std::min(text.size(), kTextBytesMax)};
  msghdr head{};
  head.msg_iov = &piece;
  head.msg_iovlen = 1;
  Control control;
  if (!open.empty()) {
    head.msg_control = control.bytes;
    head.msg_controllen = CMSG_SPACE(open.size() * sizeof(int));
    cmsghdr* rights = CMSG_FIRSTHDR(&head);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(open.size() * sizeof(int));
    std::memcpy(CMSG_DATA(rights), open.data(), open.size() * sizeof(int));
  }
  return ::sendmsg(socket, &head, MSG_NOSIGNAL | MSG_DONTWAIT) >= 0;
}

std::optional<SocketMessage> receive_message(int socket, Duration wait) {
  pollfd readable{.fd = socket, .events = POLLIN, .revents = 0};
  if (wait > Duration::zero()) ::poll(&readable, 1, static_cast<int>(wait / std::chrono::milliseconds(1)));
  return read_message(socket, 0);
}

std::vector<OwnedFile> peek_files(int socket) {
  std::optional<SocketMessage> message = read_message(socket, MSG_PEEK);
  return message ? std::move(message->files) : std::vector<OwnedFile>();
}

Result<OwnedFile> listen_for_messages(const std::string& path) {
  Result<sockaddr_un> address = address_of(path);
  if (!address) return address.error();
  if (connect_for_messages(path)) return Error(ErrorCode::kBusy, "another process listens on " + path);
  struct stat file{};
  if (::lstat(path.c_str(), &file) == 0 && S_ISSOCK(file.st_mode)) ::unlink(path.c_str());
  OwnedFile listener = new_socket();
  if (::bind(listener.fd(), reinterpret_cast<const sockaddr*>(&*address), sizeof *address) != 0 ||
      ::listen(listener.fd(), kBacklog) != 0)
    return errno_error("listening on " + path);
  return listener;
}

OwnedFile accept_messages(int listener) {
  OwnedFile connection(::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  return connection && is_trusted(connection.fd()) ? std::move(connection) : OwnedFile();
}

bool is_in_own_pid_namespace(int socket) {
  // The id is 0 unless the peer is in this namespace, or in one below it.
  const pid_t peer = peer_of(socket).value_or(ucred{}).pid;
  return peer != 0 && pid_namespace_depth(std::to_string(peer)) == pid_namespace_depth("self");
}

Result<OwnedFile> connect_for_messages(const std::string& path) {
  Result<sockaddr_un> address = address_of(path);
  if (!address) return address.error();
  OwnedFile connection = new_socket();
  if (::connect(connection.fd(), reinterpret_cast<const sockaddr*>(&*address), sizeof *address) != 0)
    return errno_error("connecting to " + path);
  if (!is_trusted(connection.fd())) return Error(ErrorCode::kPermission, path + " belongs to another user");
  return connection;
}

}  // namespace cairn
