#include "common/runtime/notify_ready.h"

#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/log.h"

namespace cairn {

void notify_ready() {
  notify_service_manager("READY=1");
}

// Does not use libsystemd, because the whole protocol is one datagram.
void notify_service_manager(std::string_view text, int file) {
  const char* path = std::getenv("NOTIFY_SOCKET");
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (path == nullptr || path[0] == '\0' || std::strlen(path) >= sizeof address.sun_path) return;
  std::memcpy(address.sun_path, path, std::strlen(path));
  if (path[0] == '@') address.sun_path[0] = '\0';
  int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return;
  iovec piece{const_cast<char*>(text.data()), text.size()};
  msghdr head{};
  head.msg_name = &address;
  head.msg_namelen = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + std::strlen(path));
  head.msg_iov = &piece;
  head.msg_iovlen = 1;
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof file)]{};
  if (file >= 0) {
    head.msg_control = control;
    head.msg_controllen = sizeof control;
    cmsghdr* rights = CMSG_FIRSTHDR(&head);
    *rights = {.cmsg_len = CMSG_LEN(sizeof file), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    std::memcpy(CMSG_DATA(rights), &file, sizeof file);
  }
  ssize_t sent = ::sendmsg(fd, &head, MSG_NOSIGNAL);
  if (sent < 0) log_warning("server.notify_failed", "socket={}", cairn::quoted(path));
  ::close(fd);
}

}  // namespace cairn
